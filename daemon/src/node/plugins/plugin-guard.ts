// Handles exceptions that a plugin throws outside of the daemon's calls, such as in a timer: each is logged and counted for its plugin. An error of
// Systole's own code ends the daemon, as does a plugin that fails again and again.
import { dirname, sep } from "node:path";
import { fileURLToPath } from "node:url";
import { errorText } from "@systole/core/errors";
import type { Logger } from "@systole/core/ports";
import type { LoadedPlugin } from "./load-plugins.js";
import { locatePlugin, programDirectory } from "./locate-plugin.js";

export const GUARD_LIMITS = {
  /** @limit Resources: Exceptions that plugins do not catch, in a minute. The daemon ends, and a peer takes over. */
  failures: 10,
  windowMs: 60_000,
} as const;

/** Systole's own packages: an error thrown there is not a plugin's. */
const OWN_PACKAGES = ["@systole/core", "@systole/sdk"];

export class PluginGuard {
  private plugins: readonly LoadedPlugin[] = [];
  private readonly own: readonly string[];
  private failedAtMs: readonly number[] = [];

  constructor(
    private readonly log: Logger,
    private readonly nowMs: () => number = () => performance.now(),
  ) {
    const here = programDirectory();
    const packages = OWN_PACKAGES.flatMap((specifier) => {
      const located = locatePlugin({ specifier, directory: here });
      return located.ok ? [located.directory] : [];
    });
    this.own = [dirname(dirname(here)), ...packages];
  }

  /** Errors are attributed to these plugins from now on. */
  watch(plugins: readonly LoadedPlugin[]): void {
    this.plugins = plugins;
  }

  /** Returns true if a plugin has thrown the error and the daemon can continue, and false if the daemon must end. */
  survives(thrown: unknown): boolean {
    const plugin = this.blamed(thrown);
    if (plugin === undefined) return false;
    const nowMs = this.nowMs();
    this.failedAtMs = [...this.failedAtMs.filter((atMs) => nowMs - atMs < GUARD_LIMITS.windowMs), nowMs];
    const failures = this.failedAtMs.length;
    const { name } = plugin.plugin;
    const { packageName, version } = plugin;
    const reason = errorText(thrown);
    const stack = thrown instanceof Error ? thrown.stack : undefined;
    this.log.error("plugin.failed", { plugin: name, packageName, version, reason, failures, stack });
    return failures <= GUARD_LIMITS.failures;
  }

  /** The plugin whose code threw it: the innermost stack frame in a known package decides. */
  private blamed(thrown: unknown): LoadedPlugin | undefined {
    for (const path of pathsOf(thrown)) {
      const owner = this.plugins.find(({ directory }) => isBelow(path, directory));
      if (owner !== undefined) return owner;
      if (this.own.some((directory) => isBelow(path, directory))) return undefined;
    }
    return undefined;
  }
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
