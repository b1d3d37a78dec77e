// Replaces a file atomically: readers find the old content or the new one. It is written as `PATH.new` and then renamed.
// Also reads a file that another account may have replaced.
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { open, readFile, rename, unlink } from "node:fs/promises";
import { dirname } from "node:path";
import { Mutex } from "../ports/concurrency.js";
import { errnoOf } from "../ports/errors.js";

export interface ReplaceOptions {
  /** The mode of the new file, whatever the umask. */
  readonly mode: number;
  /** Absent: this process owns it. */
  readonly owner?: { readonly uid: number; readonly gid: number };
  /** False: the file need not survive a power failure, and the disk is not waited for. */
  readonly durable?: boolean;
}

/** Replacements of one path share `PATH.new`, so they run one at a time. */
const replacements = new Mutex();

/** Rejects with the file system's error. */
export function replaceFile(
  path: string,
  content: string | Uint8Array,
  options: ReplaceOptions,
): Promise<void> {
  return replacements.run(async () => {
    await writeNewFile(`${path}.new`, content, options);
    await rename(`${path}.new`, path);
    if (options.durable !== false) await syncDirectory(dirname(path));
  }, path);
}

/** For a process that cannot wait. Not durable. */
export function replaceFileSync(path: string, content: Uint8Array, mode: number): void {
  rmSync(`${path}.new`, { force: true });
  writeFileSync(`${path}.new`, content, { mode, flag: "wx" });
  renameSync(`${path}.new`, path);
}

/** An existing file is removed: it was left by a crash, or is a link with which an attacker wants to redirect the write. */
export async function writeNewFile(
  path: string,
  content: string | Uint8Array,
  { mode, owner, durable }: ReplaceOptions,
): Promise<void> {
  await unlink(path).catch((cause: unknown) =>
    errnoOf(cause) === "ENOENT" ? undefined : Promise.reject(cause),
  );
  const file = await open(path, "wx", mode);
  try {
    if (owner !== undefined) await file.chown(owner.uid, owner.gid);
    await file.chmod(mode);
    await file.writeFile(content);
    if (durable !== false) await file.sync();
  } finally {
    await file.close();
  }
}

/** Makes renames and removals in the directory survive a power failure. */
export async function syncDirectory(path: string): Promise<void> {
  const directory = await open(path, "r");
  await directory.sync().finally(() => directory.close());
}

/** Linux's flag that names a file without opening it. */
export const O_PATH = 0o10000000;

/** The text of a regular file of at most `maxBytes`, or else undefined. Never opens a pipe or a device, to which a link of another account may lead. */
export async function readRegularFile(path: string, maxBytes: number): Promise<string | undefined> {
  try {
    const file = await open(path, O_PATH);
    try {
      const info = await file.stat();
      return info.isFile() && info.size <= maxBytes
        ? await readFile(`/proc/self/fd/${file.fd}`, "utf8")
        : undefined;
    } finally {
      await file.close();
    }
  } catch {
    return undefined;
  }
}
