// Replaces the files below the paths of a rule. All new files are written beside the old ones first and then renamed, so that a full disk replaces
// none of them, and a certificate and its key change right after each other.
import { createHash } from "node:crypto";
import { constants } from "node:fs";
import { chown, mkdir, open, readdir, rename, rm, rmdir, symlink, unlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { O_PATH } from "@systole/core/files";
import {
  Accounts,
  byPath,
  changesBetween,
  checkList,
  digestOf,
  ifMissing,
  inDirectory,
  makeParents,
  piecesOf,
  refusal,
  replaced,
  TEMPORARY,
  type Entry,
  type FileList,
  type Scope,
} from "./file-list.js";

export interface Replacement {
  readonly scope: Scope;
  /** The files that are on disk now. */
  readonly before: FileList;
  readonly after: FileList;
  /** The directory that has the contents of the new files, each under its digest. */
  readonly contents: string;
}

/** After a failure some files may be replaced, and temporary ones left. */
export async function placeFiles({ scope, before, after, contents }: Replacement): Promise<void> {
  checkList(after, scope);
  const accounts = await Accounts.read();
  const { changed, gone } = changesBetween(before, after);
  const present = byPath(before);
  const isDirectory = ({ kind }: Entry): boolean => kind === "directory";
  // A rename cannot turn a directory into a file, nor a file into a directory.
  const remade = changed.filter((one) => isDirectory(one) !== isDirectory(present.get(one.path) ?? one));
  const isInTheWay = ({ path }: Entry): boolean =>
    remade.some((one) => `${path}/`.startsWith(`${one.path}/`));
  await removeEntries(before.filter(isInTheWay), scope);
  const formerDirectory = ({ path }: Entry): Entry | undefined =>
    [present.get(path)].find((one) => one?.kind === "directory");
  const place = (entry: Entry): Promise<void> =>
    inDirectory(entry.path, scope, (path) =>
      isDirectory(entry)
        ? placeDirectory(entry, path, formerDirectory(entry), accounts)
        : prepare(entry, path, accounts.idsOf(entry), contents),
    );
  // A directory of root goes to another owner only when its former files are gone.
  const isGivenAway = (entry: Entry): boolean =>
    isDirectory(entry) &&
    formerDirectory(entry)?.owner.startsWith("root:") === true &&
    !entry.owner.startsWith("root:");
  for (const entry of changed.filter((one) => !isGivenAway(one))) {
    if (scope.paths.includes(entry.path)) await makeParents(entry.path);
    await place(entry);
  }
  // Links come last, so that none points to a file that is not there yet.
  for (const kind of ["file", "link"])
    for (const entry of changed.filter((one) => one.kind === kind))
      await inDirectory(entry.path, scope, (path) => rename(temporaryOf(path), path));
  const removed = gone.filter((entry) => !isInTheWay(entry));
  await removeEntries(removed, scope);
  for (const entry of changed.filter(isGivenAway)) await place(entry);
  const oneInEachDirectory = new Map([...changed, ...removed].map(({ path }) => [dirname(path), path]));
  for (const path of oneInEachDirectory.values())
    await inDirectory(path, scope, (_path, directory) => directory.sync()).catch(ifMissing);
}

/** Removes the temporary files that an interrupted `placeFiles` has left. `present`: the files that are on disk now. */
export async function removeTemporaries(scope: Scope, present: FileList): Promise<void> {
  for (const path of scope.paths)
    await inDirectory(path, scope, (pinned) => unlink(temporaryOf(pinned))).catch(ifMissing);
  for (const { path } of present.filter(({ kind }) => kind === "directory"))
    for (const name of await readdir(path))
      if (name.startsWith(TEMPORARY)) await inDirectory(join(path, name), scope, (pinned) => unlink(pinned));
}

/** The leading dot hides it from patterns such as nginx's `include sites-enabled/*`. */
function temporaryOf(path: string): string {
  return join(dirname(path), TEMPORARY + digestOf(basename(path)).slice(0, 32));
}

/** `former`: the directory that was listed there. Any other must be empty, because an account may have moved one of root's into its place. */
async function placeDirectory(
  entry: Entry,
  path: string,
  former: Entry | undefined,
  accounts: Accounts,
): Promise<void> {
  const [uid, gid] = accounts.idsOf(entry);
  await mkdir(path, { recursive: true, mode: 0o700 });
  const directory = await open(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
  try {
    const isListed = accounts.ownerOf(await directory.stat()) === former?.owner;
    if (!isListed && (await readdir(`/proc/self/fd/${directory.fd}`)).length > 0) throw replaced(path);
    await directory.chown(uid, gid);
    await directory.chmod(entry.mode);
    await directory.sync();
  } finally {
    await directory.close();
  }
}

/** Creates a file or link under its temporary name. Other users cannot read it before it has its owner. */
async function prepare(
  { kind, content, mode, modifiedMs }: Entry,
  path: string,
  [uid, gid]: readonly [number, number],
  contents: string,
): Promise<void> {
  const temporary = temporaryOf(path);
  await rm(temporary, { force: true });
  if (kind === "link") await symlink(content, temporary);
  const file = await (kind === "link"
    ? open(temporary, O_PATH | constants.O_NOFOLLOW)
    : open(temporary, "wx", 0o600));
  try {
    if (kind === "link") {
      // `lchown` would give away a file of root that an account has moved to this name.
      if (!(await file.stat()).isSymbolicLink()) throw replaced(path);
      return await chown(`/proc/self/fd/${file.fd}`, uid, gid);
    }
    const [stored, hash] = [join(contents, content), createHash("sha256")];
    for await (const piece of piecesOf(stored)) {
      hash.update(piece);
      await file.appendFile(piece);
    }
    if (hash.digest("hex") !== content)
      throw refusal(`the kept copy of ${path} is damaged; check the disk, and delete ${stored}`);
    await file.utimes(new Date(), new Date(modifiedMs));
    await file.chown(uid, gid);
    await file.chmod(mode);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** A directory that still has excluded files stays. */
async function removeEntries(entries: FileList, scope: Scope): Promise<void> {
  for (const { path, kind } of entries.toReversed())
    await inDirectory(path, scope, (pinned) => (kind === "directory" ? rmdir(pinned) : unlink(pinned))).catch(
      (error: NodeJS.ErrnoException) => error.code === "ENOTEMPTY" || ifMissing(error),
    );
}
