// The files of a machine as a port, and what is built on that port alone.
import type { Stats } from "node:fs";
import { dirname } from "node:path";
import { Mutex } from "../ports/concurrency.js";
import { isShortage } from "../ports/errors.js";

// prettier-ignore
export type FileInfo = Pick<Stats,
  "mode" | "uid" | "gid" | "size" | "ino" | "dev" | "mtimeMs" | "ctimeMs" | "birthtimeMs" |
  "isFile" | "isDirectory" | "isSymbolicLink" | "isSocket" | "isCharacterDevice"> & Partial<Pick<Stats, "nlink">>;

export interface FileChange {
  readonly owner?: { readonly uid: number; readonly gid: number } | undefined;
  /** Whatever the umask. */
  readonly mode?: number;
  readonly modifiedMs?: number;
}

export interface ReplaceOptions {
  /** The mode of the new file, whatever the umask. */
  readonly mode: number;
  /** Absent: this process owns it. */
  readonly owner?: { readonly uid: number; readonly gid: number };
  /** Absent: now. */
  readonly modifiedMs?: number;
  /** False: the file need not survive a power failure, and the disk is not waited for. */
  readonly durable?: boolean;
}

/** `create` fails if the name is taken, also by a link. `patch` overwrites the beginning of a file that exists. */
export type Writing = "create" | "overwrite" | "append" | "patch";
/** `inspect` does not wait for the writer of a pipe. `name` opens no device or pipe, and allows only `info` and `path`. */
export type Opening = Writing | "read" | "inspect" | "directory" | "name";

export interface OpenOptions {
  /** Of a new file. */
  readonly mode?: number;
  /** False: the last part of the path is not resolved if it is a symbolic link. */
  readonly followsLink?: boolean;
}

export interface BlockingFile {
  /** A name that leads to this very file while it is open, whatever happens to its other names. */
  readonly path: string;
  readonly descriptor: number;
  info(): FileInfo;
  /** At most `length` bytes, and none at the end. Without `position`, those after the last read. */
  read(length: number, position?: number): Buffer;
  readAll(): Buffer;
  write(content: string | Uint8Array): void;
  /** One call of the system, which overwrites the beginning of the file. */
  patch(content: Uint8Array): void;
  change(change: FileChange): void;
  /** Makes the content of a file, or the names in a directory, survive a power failure. */
  flush(): void;
  close(): void;
}

/** Each call throws the system's error, with a `code` such as `ENOENT`. */
export interface BlockingFiles {
  read(path: string): Buffer;
  text(path: string): string;
  /** Does not flush. Default: `overwrite`. */
  write(path: string, content: string | Uint8Array, options?: { how?: Writing; mode?: number }): void;
  open(path: string, how: Opening, options?: OpenOptions): BlockingFile;
  /** False also where this user cannot look. */
  exists(path: string): boolean;
  info(path: string): FileInfo;
  /** Of a symbolic link itself, and not of its target. */
  linkInfo(path: string): FileInfo;
  /** Throws unless this user may do that. */
  checkAccess(path: string, to: "write" | "execute"): void;
  change(path: string, change: FileChange): void;
  list(directory: string): string[];
  /** Makes the missing parents too. Returns the first directory that it has made. */
  makeDirectory(path: string, mode?: number): string | undefined;
  link(kind: "symbolic" | "hard", target: string, path: string): void;
  readLink(path: string): string;
  realPath(path: string): string;
  rename(from: string, to: string): void;
  /** What is missing is no error, except for an `empty directory`. Default: `file`. */
  remove(path: string, what?: "file" | "empty directory" | "tree"): void;
}

type Promised<Calls> = {
  readonly [Name in keyof Calls]: Calls[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Result>
    : Calls[Name];
};

export type OpenFile = Promised<BlockingFile>;

export interface Files extends Promised<Omit<BlockingFiles, "open">> {
  /** For commands, and for a daemon that starts or ends. A disk that hangs stops the whole process. */
  readonly blocking: BlockingFiles;
  open(path: string, how: Opening, options?: OpenOptions): Promise<OpenFile>;
  /** Readers find the old content or the new one, also after a power failure. */
  replace(path: string, content: string | Uint8Array, options: ReplaceOptions): Promise<void>;
  /** The file system of a path, as statfs(2) describes it. */
  space(path: string): Promise<{ type: number; bsize: number; blocks: number; bavail: number }>;
  /** Reports changed names until the returned function is called, and may miss some. It does not keep the process alive. */
  watch(directory: string, changed: (name: string | null) => void, options?: { recursive: true }): () => void;
}

/** Adds `replace` to an adapter. A file is written as `PATH.new` and then renamed, so replacements of one path run one at a time. */
export function withReplace(adapter: Omit<Files, "replace">): Files {
  const replacements = new Mutex();
  const files: Files = {
    ...adapter,
    replace: (path, content, options) =>
      replacements.run(async () => {
        await writeAnew(files, `${path}.new`, content, options);
        await files.rename(`${path}.new`, path);
        if (options.durable !== false) await flushDirectory(files, dirname(path));
      }, path),
  };
  return files;
}

/** As `replace`, for a process that cannot wait. Not durable. */
export function replaceAtOnce({ blocking }: Files, path: string, content: Uint8Array, mode: number): void {
  blocking.remove(`${path}.new`);
  blocking.write(`${path}.new`, content, { mode, how: "create" });
  blocking.rename(`${path}.new`, path);
}

/** An existing file is removed: it was left by a crash, or is a link with which an attacker wants to redirect the write. */
export async function writeAnew(
  files: Files,
  path: string,
  content: string | Uint8Array,
  { mode, owner, modifiedMs, durable }: ReplaceOptions,
): Promise<void> {
  await files.remove(path);
  const file = await files.open(path, "create", { mode });
  try {
    await file.change({ owner, mode });
    await file.write(content);
    if (modifiedMs !== undefined) await file.change({ modifiedMs });
    if (durable !== false) await file.flush();
  } finally {
    await file.close();
  }
}

/** Makes renames and removals in the directory survive a power failure. */
export async function flushDirectory(files: Files, path: string): Promise<void> {
  const directory = await files.open(path, "read");
  await directory.flush().finally(() => directory.close());
}

/**
 * The text of a regular file of at most `maxBytes`, or else undefined. Never opens a pipe or a device, to which a link of another account may lead.
 * Rejects only for a shortage, which says nothing about the file.
 */
export async function regularText(files: Files, path: string, maxBytes: number): Promise<string | undefined> {
  try {
    const file = await files.open(path, "name");
    try {
      const info = await file.info();
      return info.isFile() && info.size <= maxBytes ? await files.text(file.path) : undefined;
    } finally {
      await file.close();
    }
  } catch (error) {
    if (isShortage(error)) throw error;
    return undefined;
  }
}
