// Finds plugins whose code has changed since the daemon loaded it.
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import type { PluginUse } from "@systole/core";
import { orUndefined } from "../../kit/or-undefined.js";
import { builtInPlugin } from "../plugins/load-plugins.js";
import { locatePlugin } from "../plugins/locate-plugin.js";

/** Maximum number of files that are checked in one package. */
const MAX_FILES = 2000;

/** Returns the plugins whose code has changed since `sinceMs`, a time of the wall clock. */
export function pluginsWithNewCode(plugins: readonly PluginUse[], sinceMs: number): readonly string[] {
  return plugins.flatMap(({ from }) => {
    if (from === undefined || from.digest !== undefined || builtInPlugin(from.specifier) !== undefined)
      return [];
    const located = locatePlugin(from);
    return located.ok && changedSince(located.directory, sinceMs) ? [from.specifier] : [];
  });
}

/** Compares ctime, because an installation may keep the modification time of a file. */
function changedSince(directory: string, sinceMs: number): boolean {
  const waiting = [directory];
  let looked = 0;
  for (let next = waiting.pop(); next !== undefined && looked < MAX_FILES; next = waiting.pop()) {
    for (const entry of entriesOf(next)) {
      const path = join(next, entry.name);
      if (entry.isDirectory() && entry.name !== "node_modules") waiting.push(path);
      if (!/^package\.json$|\.[cm]?js$/.test(entry.name)) continue;
      looked += 1;
      if ((statSync(path, { throwIfNoEntry: false })?.ctimeMs ?? 0) > sinceMs) return true;
    }
  }
  return false;
}

function entriesOf(directory: string) {
  return orUndefined(() => readdirSync(directory, { withFileTypes: true })) ?? [];
}
