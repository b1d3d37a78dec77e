// A packed plugin: a package of npm, that is a gzipped tar with the directory `package`, which also has the packages that it uses. The same files always
// make the same archive. The daemon leaves this work to a subprocess.
import { createHash } from "node:crypto";
import { dirname, join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";
import { advised } from "@systole/core/command-lines";
import { errorText } from "@systole/core/errors";
import type { Files } from "@systole/core/files";
import { packTar, type TarEntry, unpackTar } from "modern-tar";
import type { Machine } from "../../kit/machine.js";
import { scratchDirectory } from "../../kit/random.js";
import { packedPlace } from "../../node/plugins/locate-plugin.js";
import { packageFiles } from "./package-files.js";

/** @limit Commands: Size of a packed plugin. Unpacked, it may be eight times as large. */
export const MAX_ARCHIVE_BYTES = 32 * 1024 * 1024;
const MAX_UNPACKED_BYTES = 8 * MAX_ARCHIVE_BYTES;
const TOO_LARGE = `a plugin may have ${MAX_ARCHIVE_BYTES / 2 ** 20} MiB, and ${MAX_UNPACKED_BYTES / 2 ** 20} MiB unpacked; move what nodes do not need to devDependencies`;

/** `isWhole`: a copy of the folder, with all its files and their modes. */
export async function archiveOf(
  machine: Machine,
  directory: string,
  isWhole: boolean,
): Promise<{ bytes: Buffer; files: number }> {
  let total = 0;
  const entries = [...packageFiles(machine.files, directory, isWhole)].map(([name, path]) => {
    const { mode, size } = machine.files.blocking.info(path);
    if ((total += size) > MAX_UNPACKED_BYTES) throw new Error(TOO_LARGE);
    const usual = mode & 0o100 ? 0o755 : 0o644;
    return tarEntry(`package/${name}`, machine.files.blocking.read(path), isWhole ? mode & 0o755 : usual);
  });
  const bytes = gzipSync(await packTar(entries));
  if (bytes.length > MAX_ARCHIVE_BYTES) throw new Error(TOO_LARGE);
  return { bytes, files: entries.length };
}

/** The time is fixed, so that the same files give the same digest, and the same checksum in a lock file. */
export function tarEntry(name: string, body: Uint8Array, mode = 0o644): TarEntry {
  return { header: { name, size: body.length, mode: mode & 0o777, mtime: new Date(0) }, body };
}

export const digestOf = (bytes: Uint8Array): string =>
  `sha256:${createHash("sha256").update(bytes).digest("hex")}`;

/** Keeps the archive where peers can fetch it, and returns its digest. */
export async function keep(files: Files, bytes: Buffer, haDirectory: string): Promise<string> {
  const digest = digestOf(bytes);
  const path = `${packedPlace(haDirectory, digest)}.tgz`;
  files.blocking.makeDirectory(dirname(path));
  await files.replace(path, bytes, { mode: 0o600 });
  return digest;
}

/** Does nothing if `target` exists. It appears whole or not at all, also after a loss of power. */
export async function unpack(machine: Machine, bytes: Buffer, target: string): Promise<void> {
  if (machine.files.blocking.exists(target)) return;
  const entries = await (async () =>
    unpackTar(gunzipSync(bytes, { maxOutputLength: 2 * MAX_UNPACKED_BYTES }), { strict: true }))().catch(
    (error: unknown) => {
      throw new Error(`it is damaged, or was not made by \`systole plugin pack\` (${errorText(error)})`);
    },
  );
  machine.files.blocking.makeDirectory(dirname(target));
  const scratch = scratchDirectory(machine, `${target}.`);
  try {
    for (const { header, data } of entries.filter((one) => one.header.type !== "directory")) {
      if (
        header.type !== "file" ||
        !header.name.startsWith("package/") ||
        header.name.split("/").includes("..")
      )
        throw new Error(`it has ${header.name}, which is not a file of its package`);
      machine.files.blocking.makeDirectory(dirname(join(scratch, header.name)));
      machine.files.blocking.write(join(scratch, header.name), data ?? "", {
        mode: (header.mode ?? 0o644) & 0o755,
      });
    }
    if (!machine.files.blocking.exists(join(scratch, "package/package.json")))
      throw new Error("it has no package.json");
    flushAll(machine, scratch);
    machine.files.blocking.rename(join(scratch, "package"), target);
    flushAll(machine, target);
  } finally {
    machine.files.blocking.remove(scratch, "tree");
  }
}

const FLUSH_MS = 600_000;

function flushAll(machine: Machine, path: string): void {
  if (machine.processes.outputOf("sync", ["-f", path], FLUSH_MS) === undefined)
    throw new Error(`${advised`sync -f ${path}`} has failed; check the disk`);
}

/** What the daemon asks for: to pack a folder, or to unpack an archive that it has fetched. */
export type ArchiveWork =
  | { readonly folder: string; readonly haDirectory: string }
  | { readonly archive: string; readonly digest: string; readonly target: string };

/** Runs in the daemon's subprocess. */
export async function doArchiveWork(
  machine: Machine,
  work: ArchiveWork,
): Promise<{ readonly digest: string } | { readonly failure: string }> {
  try {
    if ("folder" in work)
      return {
        digest: await keep(
          machine.files,
          (await archiveOf(machine, work.folder, true)).bytes,
          work.haDirectory,
        ),
      };
    const bytes = machine.files.blocking.read(work.archive);
    if (digestOf(bytes) !== work.digest)
      throw new Error(`its content does not have the digest ${work.digest}`);
    await unpack(machine, bytes, work.target);
    return { digest: work.digest };
  } catch (error) {
    return { failure: errorText(error) };
  }
}
