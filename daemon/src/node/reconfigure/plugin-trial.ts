// What the faults of plugins mean for a change. Only the plugins that it adds or changes are on trial: another one would fail without it too.
import type { RunningPlugin } from "../control/cluster-handle.js";
import { isProblem } from "../problems/problems.js";
import type { Alert } from "../status/status-schema.js";

export interface PluginTrial {
  /** It is not yet known whether a plugin on trial starts. */
  readonly isPending: boolean;
  /** The plugins on trial that have failed, each with the problem's text. */
  readonly failing: Record<string, string>;
  /** The agents of the other plugins that have failed. Their obstacles say nothing about the change. */
  readonly excused: readonly string[];
}

export function pluginTrial(
  changed: readonly string[],
  plugins: readonly RunningPlugin[],
  alerts: readonly Alert[],
): PluginTrial {
  const isOnTrial = ({ configuredAs }: RunningPlugin): boolean => changed.includes(configuredAs);
  const faults = plugins.flatMap((plugin) => {
    const alert = alerts.find((one) => isProblem(one, "plugin-fails") && one.about[0] === plugin.name);
    return alert === undefined ? [] : { ...plugin, text: alert.text };
  });
  return {
    isPending: plugins.some((one) => isOnTrial(one) && one.supervisor?.isStarting === true),
    failing: Object.fromEntries(faults.filter(isOnTrial).map(({ name, text }) => [name, text])),
    excused: faults.flatMap((one) => (isOnTrial(one) ? [] : (one.supervisor?.agents ?? []))),
  };
}
