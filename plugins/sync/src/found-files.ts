// The files of a machine that leaves its cluster. The files that the first copy replaced are restored. The store of versions is deleted
// afterwards, so any version that may be the last copy is first saved as plain files. Saving and restoring need the daemon to be stopped.
import { dirname, join } from "node:path";
import {
  changedPaths,
  type Entry,
  type FileList,
  filledIn,
  isInScope,
  type Machine,
  Scanner,
  type Scope,
  timeLimit,
} from "@systole/daemon/internal/host";
import { differingFiles, equalNodes } from "./differing-files.js";
import { placeFiles } from "./place-files.js";
import { COPY_MS } from "./sync-calls.js";
import { storeName, VersionStore } from "./version-store.js";
import type { Leaving } from "@systole/daemon/internal";

/** Returns lines about what was restored, and about the copies that stay, which may be keys. */
export async function restoreFoundFiles(
  machine: Machine,
  stateDirectory: string,
): Promise<readonly string[]> {
  const lines: string[] = [];
  for await (const [, store] of storesIn(machine, stateDirectory)) {
    let left = (await store.current())?.scope.paths ?? [];
    for (const digest of foundIn(store)) {
      const { scope, files: after } = await store.snapshot(digest);
      left = left.filter((path) => !isInScope(path, scope));
      const before = await scan(machine, scope);
      if (changedPaths(before, after).length === 0) continue;
      await placeFiles(machine, { scope, before, after, contents: store.contents });
      lines.push(`restored ${scope.paths.join(", ")} as it was before the cluster replaced it`);
    }
    if (left.length > 0) lines.push(`left ${left.join(", ")} as the cluster had it`);
  }
  return lines;
}

/** The groups whose files a peer has exactly as this node does. It asks through the daemon, which must still be a member. */
export async function groupsOnPeers(machine: Machine, runDirectory: string, self: string): Promise<string[]> {
  const comparisons = await differingFiles(machine, runDirectory).catch(() => []);
  return comparisons.flatMap((comparison) => {
    const { group } = comparison;
    const equal = equalNodes(comparison);
    return group !== undefined && equal.includes(self) && equal.length > 1 ? group : [];
  });
}

/** Saves below `directory` each file that will be neither on this machine nor on a peer, once, as `GROUP/VERSION/PATH`. */
export async function saveLastCopies(
  machine: Machine,
  stateDirectory: string,
  directory: string,
  { keepsFiles, onPeers }: Leaving,
): Promise<void> {
  for await (const [name, store] of storesIn(machine, stateDirectory)) {
    const { scope = { paths: [], exclude: [] } } = (await store.current()) ?? {};
    const { kept, replacedEdits = [] } = store.record;
    const isOnPeer = onPeers.some((group) => storeName(group) === name);
    const present = await scan(machine, scope);
    const found = await Promise.all(foundIn(store).map((digest) => store.snapshot(digest)));
    const restored = keepsFiles ? [] : found;
    const staying = present.filter(
      ({ path }) => isOnPeer || !restored.some((one) => isInScope(path, one.scope)),
    );
    const safe = new Set([...staying, ...restored.flatMap(({ files }) => files)].map(keyOf));
    const save = async (version: string, digest: string, paths?: readonly string[]): Promise<void> => {
      const snapshot = await store.snapshot(digest);
      for (const entry of snapshot.files.filter(({ path }) => paths?.includes(path) ?? true)) {
        if (!safe.has(keyOf(entry)))
          await saveEntry(machine, store, entry, snapshot.scope, join(directory, name, version, entry.path));
        safe.add(keyOf(entry));
      }
    };
    if (staying.length < present.length) await save("latest", await store.save(scope, present));
    for (const digest of foundIn(store)) await save("before-the-cluster", digest);
    for (const { number, snapshot, paths } of replacedEdits) await save(`${number}`, snapshot, paths);
    for (const { number, snapshot } of isOnPeer ? [] : kept.toReversed()) await save(`${number}`, snapshot);
  }
}

const keyOf = ({ path, content }: Entry): string => `${path} ${content}`;

/** Only root can read it, whoever owned it. */
async function saveEntry(
  { files }: Machine,
  store: VersionStore,
  { kind, content, isTemplate }: Entry,
  { own }: Scope,
  path: string,
): Promise<void> {
  if (kind !== "file" && kind !== "link") return;
  await files.makeDirectory(dirname(path), 0o700);
  await files.remove(path);
  if (kind === "link") return files.link("symbolic", content, path);
  const bytes = await files.read(join(store.contents, content));
  const text = isTemplate ? filledIn(bytes.toString("latin1"), own) : undefined;
  await files.replace(path, text === undefined ? bytes : Buffer.from(text, "latin1"), { mode: 0o600 });
}

async function* storesIn(
  machine: Machine,
  stateDirectory: string,
): AsyncGenerator<[name: string, VersionStore]> {
  for (const name of await machine.files.list(join(stateDirectory, "sync")).catch(() => []))
    yield [name, await VersionStore.open(machine, join(stateDirectory, "sync", name))];
}

/** The snapshots of what the first copies have replaced, in the order in which they are restored. */
function foundIn({ record: { found = [] } }: VersionStore): readonly string[] {
  return found.toReversed();
}

function scan(machine: Machine, scope: Scope): Promise<FileList> {
  return new Scanner(machine).scan(scope, timeLimit(machine.clock, COPY_MS));
}
