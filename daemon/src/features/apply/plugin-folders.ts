// Plugins in a folder, such as `use: ./wall`. `plan` and `apply` pack the folder and give its entry the digest, so nodes run it like any packed plugin.
// A node without the folder gets a copy, which follows the version in use until somebody edits it. No other folder is ever written.
import { join, resolve } from "node:path";
import { advised } from "@systole/core/command-lines";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { glob } from "../../kit/glob.js";
import type { Machine } from "../../kit/machine.js";
import { orUndefined } from "../../kit/or-undefined.js";
import type { DaemonContext } from "../../node/peers/service.js";
import type { DaemonTask } from "../../node/peers/lazy-providers.js";
import { isPath, packedPlace, withParents } from "../../node/plugins/locate-plugin.js";
import { withSettings } from "../../node/reconfigure/edit-settings.js";
import { entriesIn, inSubprocess, pruneArchives } from "../../node/reconfigure/plugin-copies.js";
import type { InUse } from "../../node/reconfigure/questions.js";

/** Returns `text` with the digests of its folders. A folder that the daemons have loaded as it is stays so until it `hasNewCode`. */
export async function withPackedFolders(
  machine: Machine,
  text: string,
  { text: running, haDir }: InUse,
  { hasNewCode, warn }: { hasNewCode(use: string): boolean; warn(sentence: string): void },
): Promise<string> {
  const { files } = machine;
  const [entries, inUse] = [entriesIn(text), entriesIn(running)];
  await pruneArchives(files, [...entries, ...inUse], haDir);
  let packed = text;
  for (const [index, entry] of entries.entries()) {
    const [folder, former] = [resolve(haDir, entry.use), inUse.filter(({ use }) => use === entry.use)];
    if (!isPath(entry.use) || withParents(haDir).includes(folder)) continue;
    let digest = [entry, ...former].find((one) => one.digest)?.digest;
    if (digest === undefined && former.length > 0 && !hasNewCode(entry.use)) continue;
    const archive = archiveOf(haDir, digest ?? "");
    const sinceMs = orUndefined(() => files.blocking.info(archive).mtimeMs);
    if (
      files.blocking.exists(join(folder, "package.json")) &&
      !(sinceMs && copiedDigest(files, folder, haDir))
    ) {
      const own = await inSubprocess(machine, { folder, haDirectory: haDir });
      if (!sinceMs || changeTimes(files, folder).some((atMs) => atMs > sinceMs)) digest = own;
      else if (own !== digest)
        warn(
          `${folder} is older than the code in use, and is left out; to apply it, run ${advised`touch ${folder}`}`,
        );
      if (!files.blocking.exists(packedPlace(haDir, own)))
        await unpack(machine, haDir, own, packedPlace(haDir, own));
    }
    packed = withSettings(packed, (draft) => draft.setIn(["plugins", index, "digest"], digest));
  }
  return packed;
}

export function copyFoldersTask({ machine, requests, directories, log }: DaemonContext): DaemonTask {
  void copyFolders(machine, requests.shared?.text() ?? "", directories.ha).catch((error: unknown) =>
    log.error("daemon.service.failed", { service: "apply", reason: errorText(error) }),
  );
  return { stop: () => undefined };
}

/** Makes or replaces this node's copies of the folders that `text` names. */
export async function copyFolders(machine: Machine, text: string, haDir: string): Promise<void> {
  const { files } = machine;
  for (const { use, digest } of entriesIn(text)) {
    if (!isPath(use) || digest === undefined) continue;
    const folder = resolve(haDir, use);
    const isDue = (): boolean =>
      !files.blocking.exists(folder) || (copiedDigest(files, folder, haDir) ?? digest) !== digest;
    if (!isDue()) continue;
    const fresh = `${folder}.${digest}`;
    await unpack(machine, haDir, digest, fresh);
    // Nothing is awaited between the last look at the folder and the note.
    if (isDue()) {
      files.blocking.remove(folder, "tree");
      files.blocking.rename(fresh, folder);
      files.blocking.write(noteOf(folder, haDir), `${digest} ${changeTimes(files, folder).join()}`);
    }
    await files.remove(fresh, "tree");
  }
}

const archiveOf = (haDir: string, digest: string): string => `${packedPlace(haDir, digest)}.tgz`;
const unpack = (machine: Machine, haDir: string, digest: string, target: string): Promise<string> =>
  inSubprocess(machine, { archive: archiveOf(haDir, digest), digest, target });
const noteOf = (folder: string, haDir: string): string =>
  packedPlace(haDir, `${encodeURIComponent(folder)}.copy`);

/** The version of which the folder is an unedited copy. Undefined: the folder is the operator's. */
function copiedDigest(files: Files, folder: string, haDir: string): string | undefined {
  const [digest, times] = orUndefined(() => files.blocking.text(noteOf(folder, haDir)).split(" ")) ?? [];
  return digest && times === changeTimes(files, folder).join() ? digest : undefined;
}

/** The ctime of the folder and of all that it holds. An installation may keep the modification time. */
function changeTimes(files: Files, folder: string): readonly number[] {
  const names = ["", ...glob(files, "**", { cwd: folder, dot: true, onlyFiles: false })];
  return names.map((name) => files.blocking.info(join(folder, name)).ctimeMs);
}
