// Writes the systole.yaml of an operator. It keeps its links, owner, mode, byte order mark and line ends.
import { errnoOf } from "@systole/core/errors";
import {
  type FileInfo,
  type Files,
  flushDirectory,
  NOT_UTF8,
  type ReplaceOptions,
  writeAnew,
} from "@systole/core/files";
import { isUtf8 } from "node:buffer";
import { dirname } from "node:path";
import { normalized, withLineEndsOf } from "../../kit/line-ends.js";
import { hasNewSecret } from "../config/systole-yaml/reader.js";
import { MAX_PARSED_CHARACTERS } from "./start-settings.js";

/** A long text is not parsed here, which would delay the daemon's heartbeats. It is kept private. */
const addsSecret = (before: string, after: string): boolean =>
  after.length > MAX_PARSED_CHARACTERS || hasNewSecret(before, after);

/**
 * Replaces a configuration file, and saves its former text as `PATH.former`. `before` is the text that the daemon has used so far; it is saved if the
 * file already has the new text. Returns the path of the saved text, or undefined if nothing has changed. False: somebody has edited
 * the file meanwhile, so it stays. Throws errors of the file system, and for a file that is not UTF-8.
 */
export async function replaceConfiguration(
  files: Files,
  path: string,
  text: string,
  before: string,
): Promise<string | false | undefined> {
  const { info, text: found } = await present(files, path);
  const isWritten = normalized(found) === normalized(text);
  const former = isWritten ? before : found;
  if (normalized(former) === normalized(text)) return undefined;
  const backup = `${path}.former`;
  if (former !== "") {
    const { mode, owner } = accessFor(info, addsSecret("", former));
    await files.replace(backup, former, { mode: mode & 0o707 });
    // Only root can give a file away.
    await files.change(backup, { owner, mode }).catch(() => undefined);
  }
  return (isWritten || (await writeConfiguration(files, path, text, found))) && backup;
}

/** False: the file no longer has the text `found`, so it stays. */
export async function writeConfiguration(
  files: Files,
  path: string,
  text: string,
  found: string,
): Promise<boolean> {
  const { info } = await present(files, path);
  const content = Buffer.from(withLineEndsOf(found || text, text));
  const access = accessFor(info, addsSecret(found, text));
  const isUntouched = async (): Promise<boolean> => (await present(files, path)).text === found;
  const replace = async (target: string): Promise<boolean> => {
    try {
      await writeAnew(files, `${target}.new`, content, access);
      // An operator may have saved an edit while the disk was waited for.
      if (!(await isUntouched())) return false;
      await files.rename(`${target}.new`, target);
    } finally {
      await files.remove(`${target}.new`);
    }
    await flushDirectory(files, dirname(target));
    return true;
  };
  const overwrite = async (): Promise<boolean> => {
    if (!(await isUntouched())) return false;
    if (access.mode !== ((info?.mode ?? 0) & 0o777)) await files.change(path, { mode: access.mode });
    const file = await files.open(path, "overwrite");
    await file
      .write(content)
      .then(() => file.flush())
      .finally(() => file.close());
    return true;
  };
  try {
    return await ((info?.nlink ?? 1) > 1 ? overwrite() : replace(info ? await files.realPath(path) : path));
  } catch (error) {
    // A link into a read-only store has to go, or the node would start with the old settings.
    if (errnoOf(error) === "EROFS") return replace(path);
    // The file is a mount point, or the daemon is not root.
    if (["EBUSY", "EPERM", "EACCES"].includes(errnoOf(error) ?? "")) return overwrite();
    throw error;
  }
}

async function present(files: Files, path: string): Promise<{ info: FileInfo | undefined; text: string }> {
  const info = await files.info(path).catch(() => undefined);
  if (info?.isFile() !== true) return { info: undefined, text: "" };
  const bytes = await files.read(path);
  if (!isUtf8(bytes)) throw new Error(`${path} cannot be read: ${NOT_UTF8}`);
  return { info, text: bytes.toString() };
}

/** A file that every user can read becomes private when it gets a secret. A group that the operator has chosen keeps its access. */
function accessFor(info: FileInfo | undefined, getsSecret: boolean): ReplaceOptions {
  const mode = (info?.mode ?? 0o644) & 0o777;
  const exposes = getsSecret && (mode & 0o004) !== 0;
  return {
    mode: exposes ? mode & (info?.gid === info?.uid ? 0o700 : 0o770) : mode,
    ...(info && { owner: { uid: info.uid, gid: info.gid } }),
  };
}
