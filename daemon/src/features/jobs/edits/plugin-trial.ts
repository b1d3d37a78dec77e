// What the faults of plugins mean for an edit. Only the plugins that it adds or changes are on trial: another one would fail without the edit too.
import type { RunningPlugin } from "../../../node/control/cluster-handle.js";
import { isProblem } from "../../../node/problems/problems.js";
import { pluginChanges } from "../../../node/reconfigure/plugin-changes.js";
import type { Alert } from "../../../node/status/status-schema.js";
import type { NamedEdit } from "./named-edits.js";

export interface PluginTrial {
  /** It is not yet known whether a plugin on trial starts. */
  readonly isPending: boolean;
  /** The plugins on trial that have failed, each with the problem's text. */
  readonly failing: Record<string, string>;
  /** The agents of the other plugins that have failed. Their obstacles say nothing about the edit. */
  readonly excused: readonly string[];
}

export function pluginTrial(
  edit: NamedEdit,
  plugins: readonly RunningPlugin[],
  alerts: readonly Alert[],
): PluginTrial {
  const changed = edit.name === "settings" ? edit.changes.flatMap(pluginChanges).map(({ use }) => use) : [];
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
