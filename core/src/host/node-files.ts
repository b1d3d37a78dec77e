// The port `Files` on a machine with Node.js.
import fs from "node:fs";
import { errnoOf } from "../ports/errors.js";
import {
  type BlockingFile,
  type BlockingFiles,
  type Files,
  type OpenFile,
  type Opening,
  type OpenOptions,
  regularText,
  type ReplaceOptions,
  withReplace,
} from "./files.js";

export * from "./files.js";
export * from "./utf8.js";

/** Linux's flag that names a file without opening it. */
export const O_PATH = 0o10000000;

const { constants: flag } = fs;
const FLAGS: Readonly<Record<Opening, number>> = {
  read: flag.O_RDONLY,
  inspect: flag.O_RDONLY | flag.O_NONBLOCK,
  directory: flag.O_RDONLY | flag.O_DIRECTORY,
  name: O_PATH,
  create: flag.O_WRONLY | flag.O_CREAT | flag.O_EXCL,
  overwrite: flag.O_WRONLY | flag.O_CREAT | flag.O_TRUNC,
  append: flag.O_WRONLY | flag.O_CREAT | flag.O_APPEND | flag.O_NOCTTY,
  patch: flag.O_RDWR,
};
const WRITING = { create: "wx", overwrite: "w", append: "a", patch: "r+" } as const;
const ACCESS = { write: flag.W_OK, execute: flag.X_OK } as const;

const flagsOf = (how: Opening, options?: OpenOptions): number =>
  FLAGS[how] | (options?.followsLink === false ? flag.O_NOFOLLOW : 0);

function unlessMissing(error: unknown): void {
  if (errnoOf(error) !== "ENOENT") throw error;
}

const blockingFile = (descriptor: number): BlockingFile => ({
  path: `/proc/self/fd/${descriptor}`,
  descriptor,
  info: () => fs.fstatSync(descriptor),
  read(length, position) {
    const buffer = Buffer.allocUnsafeSlow(length);
    return buffer.subarray(0, fs.readSync(descriptor, buffer, 0, length, position ?? null));
  },
  readAll: () => fs.readFileSync(descriptor),
  write: (content) => fs.writeFileSync(descriptor, content),
  patch: (content) => void fs.writeSync(descriptor, content, 0, content.length, 0),
  change({ owner, mode, modifiedMs }) {
    if (modifiedMs !== undefined) fs.futimesSync(descriptor, new Date(), new Date(modifiedMs));
    if (owner !== undefined) fs.fchownSync(descriptor, owner.uid, owner.gid);
    if (mode !== undefined) fs.fchmodSync(descriptor, mode);
  },
  flush: () => fs.fsyncSync(descriptor),
  close: () => fs.closeSync(descriptor),
});

const openFile = (file: fs.promises.FileHandle): OpenFile => ({
  path: `/proc/self/fd/${file.fd}`,
  descriptor: file.fd,
  info: () => file.stat(),
  async read(length, position) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafeSlow(length), 0, length, position);
    return buffer.subarray(0, bytesRead);
  },
  readAll: () => file.readFile(),
  write: (content) => file.writeFile(content),
  patch: async (content) => void (await file.write(content, 0, content.length, 0)),
  async change({ owner, mode, modifiedMs }) {
    if (modifiedMs !== undefined) await file.utimes(new Date(), new Date(modifiedMs));
    if (owner !== undefined) await file.chown(owner.uid, owner.gid);
    if (mode !== undefined) await file.chmod(mode);
  },
  flush: () => file.sync(),
  close: () => file.close(),
});

const blocking: BlockingFiles = {
  read: (path) => fs.readFileSync(path),
  text: (path) => fs.readFileSync(path, "utf8"),
  write: (path, content, { how = "overwrite", mode = 0o666 } = {}) =>
    fs.writeFileSync(path, content, { flag: WRITING[how], mode }),
  open: (path, how, options) => blockingFile(fs.openSync(path, flagsOf(how, options), options?.mode)),
  exists: (path) => fs.existsSync(path),
  info: (path) => fs.statSync(path),
  linkInfo: (path) => fs.lstatSync(path),
  checkAccess: (path, to) => fs.accessSync(path, ACCESS[to]),
  change(path, { owner, mode, modifiedMs }) {
    if (modifiedMs !== undefined) fs.utimesSync(path, new Date(), new Date(modifiedMs));
    if (owner !== undefined) fs.chownSync(path, owner.uid, owner.gid);
    if (mode !== undefined) fs.chmodSync(path, mode);
  },
  list: (directory) => fs.readdirSync(directory),
  makeDirectory: (path, mode = 0o777) => fs.mkdirSync(path, { recursive: true, mode }),
  link: (kind, target, path) => (kind === "hard" ? fs.linkSync : fs.symlinkSync)(target, path),
  readLink: (path) => fs.readlinkSync(path),
  realPath: (path) => fs.realpathSync(path),
  rename: (from, to) => fs.renameSync(from, to),
  remove(path, what) {
    if (what === "empty directory") return fs.rmdirSync(path);
    if (what === "tree") return fs.rmSync(path, { recursive: true, force: true });
    try {
      fs.unlinkSync(path);
    } catch (error) {
      unlessMissing(error);
    }
  },
};

/** The files of this machine. */
export const LOCAL_FILES: Files = withReplace({
  blocking,
  read: (path) => fs.promises.readFile(path),
  text: (path) => fs.promises.readFile(path, "utf8"),
  write: (path, content, { how = "overwrite", mode = 0o666 } = {}) =>
    fs.promises.writeFile(path, content, { flag: WRITING[how], mode }),
  open: (path, how, options) => fs.promises.open(path, flagsOf(how, options), options?.mode).then(openFile),
  exists: (path) =>
    fs.promises.access(path).then(
      () => true,
      () => false,
    ),
  info: (path) => fs.promises.stat(path),
  linkInfo: (path) => fs.promises.lstat(path),
  checkAccess: (path, to) => fs.promises.access(path, ACCESS[to]),
  async change(path, { owner, mode, modifiedMs }) {
    if (modifiedMs !== undefined) await fs.promises.utimes(path, new Date(), new Date(modifiedMs));
    if (owner !== undefined) await fs.promises.chown(path, owner.uid, owner.gid);
    if (mode !== undefined) await fs.promises.chmod(path, mode);
  },
  list: (directory) => fs.promises.readdir(directory),
  makeDirectory: (path, mode = 0o777) => fs.promises.mkdir(path, { recursive: true, mode }),
  link: (kind, target, path) => (kind === "hard" ? fs.promises.link : fs.promises.symlink)(target, path),
  readLink: (path) => fs.promises.readlink(path),
  realPath: (path) => fs.promises.realpath(path),
  rename: (from, to) => fs.promises.rename(from, to),
  remove(path, what) {
    if (what === "empty directory") return fs.promises.rmdir(path);
    if (what === "tree") return fs.promises.rm(path, { recursive: true, force: true });
    return fs.promises.unlink(path).catch(unlessMissing);
  },
  space: (path) => fs.promises.statfs(path),
  watch(directory, changed, options) {
    const watcher = fs.watch(directory, { persistent: false, ...options }, (_kind, name) => changed(name));
    watcher.on("error", () => undefined);
    return () => watcher.close();
  },
});

/** Replaces a file atomically: readers find the old content or the new one. Rejects with the file system's error. */
export function replaceFile(
  path: string,
  content: string | Uint8Array,
  options: ReplaceOptions,
): Promise<void> {
  return LOCAL_FILES.replace(path, content, options);
}

/** The text of a regular file of at most `maxBytes`, or else undefined. Never opens a pipe or a device, to which a link of another account may lead. */
export function readRegularFile(path: string, maxBytes: number): Promise<string | undefined> {
  return regularText(LOCAL_FILES, path, maxBytes);
}
