// Lists of files with their digests, owners and modes, the check of one that comes from another node, and safe ways to the files.
import { buffer } from "node:stream/consumers";
import { createHash } from "node:crypto";
import { basename, dirname, join, relative, resolve } from "node:path";
import { advised } from "@systole/core/command-lines";
import type { FileInfo, OpenFile, Files } from "@systole/core/files";
import { SystoleError } from "@systole/core/ports";
import { matchesSegment } from "@systole/sdk";
import * as v from "valibot";
import { piecesIn } from "../../kit/file-pieces.js";
import type { Machine } from "../../kit/machine.js";
import { type OwnValues, MAX_SEARCHED_BYTES, templateOf } from "./own-values.js";
import { type SyncRule, isWithin } from "./sync-rule.js";

const MIB = 1_048_576;
/** @limit Files: Files and directories of a group. The entry of `paths` that exceeds it is not copied. */
export const MAX_ENTRIES = 5000;
/** @limit Files: Size of one file. That file is not copied. */
export const MAX_FILE_BYTES = 16 * 1024 * 1024;
/** @limit Files: Size of all files of a group. The entry of `paths` that exceeds it is not copied. */
export const MAX_TOTAL_BYTES = 64 * 1024 * 1024;
/** As in Linux. */
const MAX_LINKS = 40;
export const SMALLER = "name fewer files, or add large ones to `exclude` and copy them with rsync";

/** Begins the names of files that are about to be put in place. */
export const TEMPORARY = ".systole-new-";
const ALWAYS_EXCLUDED = [`${TEMPORARY}*`, ".*.sw?", "*~", ".#*", ".certbot.lock", "lost+found"];

export const Count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
export const Digest = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));

const Entry = v.object({
  path: v.string(),
  /** `skipped`: it cannot be copied, so each node keeps what it has at and below this path. */
  kind: v.picklist(["file", "directory", "link", "skipped"]),
  /** `content` and `bytes` are those of its template; see own-values.ts. */
  isTemplate: v.optional(v.boolean()),
  /** Why this entry, with all below it, is that of the version before. */
  heldBecause: v.optional(v.string()),
  /** The SHA-256 of a file, the target of a link, or why it is skipped. */
  content: v.string(),
  mode: Count,
  /** `user:group` by name, because the numbers differ between machines. */
  owner: v.string(),
  bytes: Count,
  /** Copied, because web servers derive ETags from it, but not compared. */
  modifiedMs: v.number(),
});
export const FileList = v.pipe(v.array(Entry), v.maxLength(MAX_ENTRIES));

export type Entry = Readonly<v.InferOutput<typeof Entry>>;
/** A directory comes before its contents. */
export type FileList = readonly Entry[];
export type Scope = Pick<SyncRule, "paths" | "exclude"> & { readonly own?: OwnValues | undefined };

export function fileRefusal(message: string): SystoleError {
  return new SystoleError("SYNC_REFUSED", message);
}

/** For `catch`: a missing file gives undefined. */
export function ifMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code === "ENOENT" || error.code === "ENOTDIR") return undefined;
  throw error;
}

export function digestOf(content: string | Uint8Array): string {
  return createHash("sha256").update(content).digest("hex");
}

function compared({ path, kind, content, mode, owner }: Entry): string {
  return `${path}\0${kind}\0${content}\0${mode}\0${owner}\0`;
}

export function fingerprintOf(list: FileList): string {
  return digestOf(list.map(compared).join(""));
}

export function byPath(list: FileList): ReadonlyMap<string, Entry> {
  return new Map(list.map((entry) => [entry.path, entry]));
}

/** The entries of `after` that are new or different, and those of `before` that are gone. What either has skipped is left out. */
export function changesBetween(before: FileList, after: FileList): { changed: FileList; gone: FileList } {
  const [known, kept] = [new Set(before.map(compared)), byPath(after)];
  const skipped = skippedIn([...before, ...after]);
  const counts = ({ path }: Entry): boolean => !skipped.some((one) => isWithin(path, one.path));
  return {
    changed: after.filter((entry) => !known.has(compared(entry)) && counts(entry)),
    gone: before.filter((entry) => !kept.has(entry.path) && counts(entry)),
  };
}

export function changedPaths(before: FileList, after: FileList): readonly string[] {
  const { changed, gone } = changesBetween(before, after);
  return [...changed, ...gone].map(({ path }) => path);
}

export function skippedIn(list: FileList): FileList {
  return list.filter(({ kind }) => kind === "skipped");
}

export function skippedEntry(path: string, reason: string): Entry {
  return { path, kind: "skipped", content: reason, mode: 0, owner: "", bytes: 0, modifiedMs: 0 };
}

export function withSkipped(list: FileList, skipped: FileList): FileList {
  const outer = skipped.filter(
    (one) => !skipped.some(({ path }) => path !== one.path && isWithin(one.path, path)),
  );
  return [...list.filter(({ path }) => !outer.some((one) => isWithin(path, one.path))), ...outer];
}

/** Whether the path lies below those of the scope, and neither it nor a directory between is excluded. */
export function isInScope(path: string, scope: Scope): boolean {
  if (scope.paths.includes(path)) return true;
  return path !== dirname(path) && !isExcluded(path, scope) && isInScope(dirname(path), scope);
}

export function isExcluded(path: string, { exclude }: Scope): boolean {
  const names = path.split("/");
  // With the prefix, `*` also matches a leading dot.
  const matches = (pattern: string, name = ""): boolean => matchesSegment(`_${pattern}`, `_${name}`);
  return [...ALWAYS_EXCLUDED, ...exclude].some((pattern) => {
    if (!pattern.startsWith("/")) return matches(pattern, names.at(-1));
    const parts = pattern.split("/");
    return parts.length === names.length && parts.every((part, index) => matches(part, names[index]));
  });
}

/** Throws unless the list is within the limits, and each entry is a path of the scope or lies in a directory of the list, and so behind no link. */
export function checkList(list: FileList, scope: Scope): void {
  const kinds = new Map<string, Entry["kind"]>();
  let totalBytes = 0;
  for (const { path, kind, content, bytes, mode } of list) {
    const isBelow = kinds.get(dirname(path)) === "directory" && !isExcluded(path, scope);
    if (resolve(path) !== path || kinds.has(path) || !(isBelow || scope.paths.includes(path)))
      throw fileRefusal(`${path} is not among the files that \`sync\` lists on this node`);
    if (kind === "file" && (!v.is(Digest, content) || mode > 0o777))
      throw fileRefusal(`the entry of ${path} is invalid`);
    checkSize(path, bytes, (totalBytes += bytes));
    kinds.set(path, kind);
  }
}

export function checkSize(path: string, bytes: number, totalBytes: number): void {
  if (bytes > MAX_FILE_BYTES)
    throw fileRefusal(`${path} is larger than ${MAX_FILE_BYTES / MIB} MiB; ${SMALLER}`);
  if (totalBytes > MAX_TOTAL_BYTES)
    throw fileRefusal(`the files are larger than ${MAX_TOTAL_BYTES / MIB} MiB together; ${SMALLER}`);
}

/**
 * Resolves the links in a path, which need not exist. A link of another account counts only if that account owns its target, and is refused otherwise.
 * So no account can lead the daemon to the files of others.
 */
export async function trustedPath(
  machine: Machine,
  path: string,
  budget = { links: MAX_LINKS },
): Promise<string> {
  if (path === dirname(path)) return path;
  const name = join(await trustedPath(machine, dirname(path), budget), basename(path));
  const link = await machine.files.linkInfo(name).catch(ifMissing);
  if (link?.isSymbolicLink() !== true) return name;
  if ((budget.links -= 1) < 0)
    throw fileRefusal(`${name} leads through more than ${MAX_LINKS} links; remove the circle`);
  const target = await trustedPath(
    machine,
    resolve(dirname(name), await targetOf(machine.files, name, link)),
    budget,
  );
  // In a user namespace, root's files have another number.
  const trusted = [
    machine.process.uid,
    (await machine.files.linkInfo("/")).uid,
    (await machine.files.linkInfo(target).catch(ifMissing))?.uid,
  ];
  if (trusted.includes(link.uid)) return target;
  throw fileRefusal(
    `the link ${name} is not followed, because its owner does not own ${target}; if it is right, run ${advised`chown -h root ${name}`}`,
  );
}

/** For an entry that is not the one whose owner was looked at. */
export function replaced(path: string): SystoleError {
  return fileRefusal(`${path} was replaced while it was in use; try again`);
}

export async function targetOf(files: Files, path: string, link: FileInfo): Promise<string> {
  const [target, now] = [await files.readLink(path), await files.linkInfo(path)];
  if (now.ino !== link.ino || now.ctimeMs !== link.ctimeMs) throw replaced(path);
  return target;
}

/** Makes the directories above one of the paths of a scope. */
export async function makeParents(machine: Machine, path: string): Promise<void> {
  const above = await trustedPath(machine, dirname(path));
  if ((await machine.files.linkInfo(above).catch(ifMissing)) !== undefined) return;
  await makeParents(machine, above);
  await inDirectory(machine, above, { paths: [above] }, (pinned) => machine.files.makeDirectory(pinned));
}

/**
 * Calls `use` with a name for `path` that leads through its open directory. A user who may write in or above the scope, such as that of a web server,
 * thus cannot redirect the daemon to other files by replacing a directory with a link.
 */
export async function inDirectory<Result>(
  machine: Machine,
  path: string,
  { paths }: Pick<Scope, "paths">,
  use: (pinned: string, directory: OpenFile) => Promise<Result>,
): Promise<Result> {
  const above = dirname(paths.find((root) => isWithin(path, root)) ?? path);
  const expected = join(await trustedPath(machine, above), relative(above, dirname(path)));
  const directory = await machine.files.open(expected, "directory");
  return through(directory, dirname(path), async (pinned) => {
    if ((await machine.files.readLink(pinned)) !== expected)
      throw fileRefusal(`${dirname(path)} was replaced by a link during the copy; try again`);
    return use(join(pinned, basename(path)), directory);
  });
}

/** Calls `use` with a name for the open directory, and closes that. Errors name it by its `path`. */
export async function through<Result>(
  directory: OpenFile,
  path: string,
  use: (pinned: string) => Promise<Result>,
): Promise<Result> {
  const pinned = directory.path;
  try {
    return await use(pinned);
  } catch (error) {
    if (error instanceof Error) error.message = error.message.replaceAll(pinned, () => path);
    throw error;
  } finally {
    await directory.close();
  }
}

/** `seen`: what the entry was. Its content must not get the owner and mode of another that was moved into its place. */
export async function openSeen(files: Files, path: string, seen: FileInfo | undefined): Promise<OpenFile> {
  const file = await files.open(path, "inspect", { followsLink: false });
  const now = seen && (await file.info());
  if (now?.uid === seen?.uid && now?.gid === seen?.gid && now?.mode === seen?.mode) return file;
  await file.close();
  throw replaced(path);
}

/** Reads a file in small pieces, so that the daemon is never busy for long. Follows no link, and does not wait for a pipe. */
export async function* piecesOf(files: Files, path: string, seen?: FileInfo): AsyncGenerator<Buffer> {
  yield* piecesIn(await openSeen(files, path, seen), { maxBytes: MAX_FILE_BYTES + 1 });
}

/** The template of a file under `per-node`. Undefined: the file is copied as it is. */
export async function templateAt(
  files: Files,
  path: string,
  pinned: string,
  { own }: Scope,
  seen?: FileInfo,
): Promise<Buffer | undefined> {
  if (own?.files.some((one) => isWithin(path, one)) !== true) return undefined;
  const text = (await buffer(piecesOf(files, pinned, seen))).toString("latin1");
  const template = text.length > MAX_SEARCHED_BYTES ? text : templateOf(text, own);
  return template === text ? undefined : Buffer.from(template, "latin1");
}

/** The users and groups of this machine. Those that are not in its files, such as from LDAP, go by their numbers. */
export class Accounts {
  private constructor(private readonly tables: readonly ReadonlyMap<number, string>[]) {}

  static async read(files: Files): Promise<Accounts> {
    const tables = ["/etc/passwd", "/etc/group"].map(async (path) => {
      const lines = ((await files.text(path).catch(ifMissing)) ?? "").split("\n").toReversed();
      return new Map(lines.map((line) => line.split(":")).map(([name = "", , id]) => [Number(id), name]));
    });
    return new Accounts(await Promise.all(tables));
  }

  ownerOf({ uid, gid }: FileInfo): string {
    return [uid, gid].map((id, index) => this.tables[index]?.get(id) ?? id).join(":");
  }

  idsOf({ path, owner }: Entry): readonly [uid: number, gid: number] {
    const idOf = (index: number, kind: string): number => {
      const name = owner.split(":")[index] ?? "";
      const table = this.tables[index] ?? new Map<number, string>();
      for (const [id, known] of table) if (known === name) return id;
      if (/^\d+$/.test(name) && !table.has(Number(name))) return Number(name);
      throw fileRefusal(
        `${path} belongs to the ${kind} ${name}, and this node has no ${kind} of that name; create it, or change the owner`,
      );
    };
    return [idOf(0, "user"), idOf(1, "group")];
  }
}

export function someOf(paths: readonly string[]): string {
  return paths.slice(0, 3).join(", ") + (paths.length > 3 ? ` and ${paths.length - 3} more` : "");
}

/** NFS, SMB, CIFS, Ceph, GFS2, OCFS2 and FUSE, as `statfs` names them. */
export const NETWORK_FILE_SYSTEMS = [
  0x6969, 0xfe534d42, 0xff534d42, 0xc36400, 0x1161970, 0x7461636f, 0x65735546,
];
