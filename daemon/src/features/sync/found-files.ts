// Gives a machine that leaves its cluster the files back that it had before the first copy replaced them. No daemon may run.
import { join } from "node:path";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { changedPaths, isInScope } from "./file-list.js";
import { placeFiles } from "./place-files.js";
import { COPY_MS } from "./sync-calls.js";
import { FOUND_HERE, VersionStore } from "./version-store.js";
import { Scanner } from "./scanner.js";

/** Returns lines about what was restored, and about the copies that stay, which may be keys. */
export async function restoreFoundFiles(
  machine: Machine,
  stateDirectory: string,
): Promise<readonly string[]> {
  const lines: string[] = [];
  for (const name of await machine.files.list(join(stateDirectory, "sync")).catch(() => [])) {
    const store = await VersionStore.open(machine, join(stateDirectory, "sync", name));
    const {
      kept: [oldest],
      found = [],
    } = store.record;
    // Release 1.1 has only kept it among the versions.
    const first = oldest?.number === 1 && oldest.origin === FOUND_HERE ? [oldest.snapshot] : [];
    let left = (await store.current())?.scope.paths ?? [];
    for (const digest of [...found.toReversed(), ...first]) {
      const { scope, files: after } = await store.snapshot(digest);
      left = left.filter((path) => !isInScope(path, scope));
      const before = await new Scanner(machine).scan(scope, timeLimit(machine.clock, COPY_MS));
      if (changedPaths(before, after).length === 0) continue;
      await placeFiles(machine, { scope, before, after, contents: store.contents });
      lines.push(`restored ${scope.paths.join(", ")} as it was before the cluster replaced it`);
    }
    if (left.length > 0) lines.push(`left ${left.join(", ")} as the cluster had it`);
  }
  return lines;
}
