// Finds plugins whose code has changed since the daemon loaded it.
import { join } from "node:path";
import type { PluginUse } from "@systole/core";
import type { Files } from "@systole/core/files";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { isBuiltIn } from "../plugins/load-plugins.js";
import { locatePlugin } from "../plugins/locate-plugin.js";

/** Maximum number of files that are checked in one package. */
const MAX_FILES = 2000;

/** Returns the plugins whose code has changed since `sinceMs`, a time of the wall clock. */
export function pluginsWithNewCode(
  machine: Machine,
  plugins: readonly PluginUse[],
  sinceMs: number,
): readonly string[] {
  return plugins.flatMap(({ from }) => {
    if (from === undefined || from.digest !== undefined || isBuiltIn(machine, from.specifier)) return [];
    const located = locatePlugin(machine, from);
    return located.ok && changedSince(machine.files, located.directory, sinceMs) ? [from.specifier] : [];
  });
}

/** Compares ctime, because an installation may keep the modification time of a file. */
function changedSince(files: Files, directory: string, sinceMs: number): boolean {
  const waiting = [directory];
  let looked = 0;
  for (let next = waiting.pop(); next !== undefined && looked < MAX_FILES; next = waiting.pop()) {
    for (const name of orUndefined(() => files.blocking.list(next)) ?? []) {
      const path = join(next, name);
      if (orUndefined(() => files.blocking.linkInfo(path).isDirectory()) && name !== "node_modules")
        waiting.push(path);
      if (!/^package\.json$|\.[cm]?js$/.test(name)) continue;
      looked += 1;
      if ((orUndefined(() => files.blocking.info(path))?.ctimeMs ?? 0) > sinceMs) return true;
    }
  }
  return false;
}
