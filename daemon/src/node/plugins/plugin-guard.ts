// Keeps the faults of plugins from the daemon: each is logged, and shown in the status for a while. An uncaught error of Systole's own code ends the daemon.
import { dirname, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { errorText, faultText, type Logger, withoutSecrets } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { newAlert } from "../problems/problems.js";
import type { LoadedPlugin } from "./load-plugins.js";
import { locatePlugin, programDirectory } from "./locate-plugin.js";
import { runningPlugin } from "./plugin-context.js";

/** How long the status shows the last fault of a plugin. */
export const SHOWN_MS = 300_000;
/** Of a plugin that fails again and again, so many faults are logged, and then one a minute. */
export const LOGGED = { first: 10, everyMs: 60_000 } as const;
const MAX_REASON_CHARACTERS = 300;

/** Systole's own packages: an error thrown there is not a plugin's. */
const OWN_PACKAGES = ["@systole/core", "@systole/sdk"];

interface Faults {
  readonly reason: string;
  readonly count: number;
  readonly atMs: number;
  readonly loggedAtMs: number;
}

export class PluginGuard {
  plugins: readonly LoadedPlugin[] = [];
  private readonly own: readonly string[];
  /** By the name of the plugin. */
  private readonly faults = new Map<string, Faults>();

  constructor(
    machine: Machine,
    private readonly log: Logger,
    private readonly nowMs: () => number = () => machine.clock.nowMs(),
  ) {
    const here = programDirectory();
    const packages = OWN_PACKAGES.flatMap((specifier) => {
      const located = locatePlugin(machine, { specifier, directory: here });
      return located.ok ? [located.directory] : [];
    });
    this.own = [dirname(dirname(here)), ...packages];
  }

  /** Errors are attributed to these plugins from now on. */
  watch(plugins: readonly LoadedPlugin[]): void {
    this.plugins = plugins;
    for (const { plugin, supervisor } of plugins)
      if (supervisor !== undefined) supervisor.onFault = (error) => this.report(plugin.name, error);
  }

  /** Returns true if a plugin has thrown the error and the daemon can continue, and false if the daemon must end. */
  survives(thrown: unknown): boolean {
    const name = runningPlugin() ?? this.blamed(thrown)?.plugin.name;
    if (name !== undefined) this.report(name, thrown);
    return name !== undefined;
  }

  report(name: string, error: unknown): void {
    const atMs = this.nowMs();
    const { count: before = 0, loggedAtMs = 0 } = new Map(this.recent()).get(name) ?? {};
    const [count, reason] = [before + 1, shortened(error)];
    const isLogged = count <= LOGGED.first || atMs - loggedAtMs >= LOGGED.everyMs;
    this.faults.set(name, { reason, count, atMs, loggedAtMs: isLogged ? atMs : loggedAtMs });
    if (!isLogged) return;
    const { packageName, version } = this.plugins.find(({ plugin }) => plugin.name === name) ?? {};
    const stack = error instanceof Error ? error.stack : undefined;
    this.log.error("plugin.failed", { plugin: name, packageName, version, reason, failures: count, stack });
  }

  /** Its fault is over. */
  recovered(name: string): void {
    this.faults.delete(name);
  }

  alerts(): readonly ReturnType<typeof newAlert>[] {
    return this.recent().map(([plugin, { reason }]) =>
      newAlert("plugin-fails", [plugin], { plugin, reason }),
    );
  }

  private recent(): readonly (readonly [string, Faults])[] {
    return [...this.faults].filter(([, { atMs }]) => this.nowMs() - atMs < SHOWN_MS);
  }

  /** For code that runs in no context, such as that of a built-in plugin: the innermost stack frame in a known package decides. */
  private blamed(thrown: unknown): LoadedPlugin | undefined {
    for (const path of pathsOf(thrown)) {
      const owner = this.plugins.find(({ directory }) => isBelow(path, directory));
      if (owner !== undefined) return owner;
      if (this.own.some((directory) => isBelow(path, directory))) return undefined;
    }
    return undefined;
  }
}

/** Keeps the place of the fault. */
function shortened(error: unknown): string {
  const text = errorText(error);
  return withoutSecrets(text).slice(0, MAX_REASON_CHARACTERS) + faultText(error).slice(text.length);
}

/** Files of the stack, the innermost first. */
function pathsOf(thrown: unknown): readonly string[] {
  const stack = thrown instanceof Error ? (thrown.stack ?? "") : "";
  return stack.split("\n").flatMap((line) => {
    const [, url, path] = /(?:(file:\/\/\/[^)]+)|(\/[^():]+)):\d+:\d+\)?$/.exec(line) ?? [];
    if (url !== undefined) return [fileURLToPath(url)];
    return path === undefined ? [] : [path];
  });
}

function isBelow(path: string, directory: string): boolean {
  return path.startsWith(`${directory}${sep}`);
}
