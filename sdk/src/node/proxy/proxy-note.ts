// What the process table does not show about a proxy: whether it serves its group, and which files it has loaded. It is noted beside the pid file, so
// that the next daemon and commands know it too.
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { readRegularFile } from "@systole/core/files";
import { readNote, writeNote } from "../notes.js";
import { changedSince, type ProcessIdentity } from "../process-table.js";
import { untilChanged } from "../until-changed.js";

const MAX_FILE_BYTES = 16_777_216;

/** `idle`: for a switchover. `standby`: idle too, and without the group's addresses. */
export type ProxyUse = "serving" | "idle" | "standby";

export interface ProxyNote {
  readonly use: ProxyUse;
  /** `worker` has loaded the files with this digest. Empty: others than those on disk. */
  readonly digest: string;
  /** As `nameOf` writes it. Empty: unknown. */
  readonly worker: string;
}

/** Undefined if there is none, or if it was written before the last boot. */
export async function readProxyNote(path: string): Promise<ProxyNote | undefined> {
  const [first, second = "", third] = (await readNote(path)).split("\n");
  if (third === undefined) return undefined;
  if (first !== (await bootId()) || (second !== "warm" && second !== "serving")) return undefined;
  const [digest = "", worker = "", use] = third.split(" ");
  if (second === "serving") return { use: second, digest, worker };
  return { use: use === "standby" ? use : "idle", digest, worker };
}

/** Three lines: the boot id; `serving` or `warm`; digest, worker and use. */
export async function writeProxyNote(path: string, { use, digest, worker }: ProxyNote): Promise<void> {
  await writeNote(
    path,
    `${await bootId()}\n${use === "serving" ? use : "warm"}\n${digest} ${worker} ${use}\n`,
  );
}

export function nameOf(worker: ProcessIdentity): string {
  return `${worker.pid}@${worker.startedAt}`;
}

/** Changes when the content of one of the files changes. One that is missing, too large or no regular file counts as empty. */
export const digestOf: (files: readonly string[]) => Promise<string> = untilChanged(async (files) => {
  const hash = createHash("sha256");
  for (const path of files) hash.update(`${path}\0${(await readRegularFile(path, MAX_FILE_BYTES)) ?? ""}\0`);
  return hash.digest("hex");
});

/**
 * The digest of the files on disk, and of those that `worker` has loaded. A worker that the note does not know, as after an operator's reload, has
 * loaded those on disk unless they are newer than it.
 */
export async function digestsOf(
  files: readonly string[],
  worker: ProcessIdentity,
  note: ProxyNote | undefined,
): Promise<{ readonly onDisk: string; readonly loaded: string }> {
  const onDisk = await digestOf(files);
  if (note?.worker === nameOf(worker)) return { onDisk, loaded: note.digest };
  return { onDisk, loaded: (await changedSince(worker, files)) ? "" : onDisk };
}

let knownBootId = "";

async function bootId(): Promise<string> {
  return (knownBootId ||= (await readFile("/proc/sys/kernel/random/boot_id", "utf8").catch(() => "")).trim());
}
