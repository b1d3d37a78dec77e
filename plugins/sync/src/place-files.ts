// Replaces the files below the paths of a rule. All new files are written beside the old ones first and then renamed, so that a full disk replaces
// none of them, and a certificate and its key change right after each other.
import { createHash } from "node:crypto";
import { basename, dirname, join } from "node:path";
import type { Files } from "@systole/core/files";
import {
  Accounts,
  byPath,
  changesBetween,
  checkList,
  digestOf,
  type Entry,
  type FileList,
  fileRefusal,
  filledIn,
  ifMissing,
  inDirectory,
  type Machine,
  makeParents,
  piecesOf,
  replaced,
  type Scope,
  TEMPORARY,
} from "@systole/daemon/internal/host";

export interface Replacement {
  readonly scope: Scope;
  /** The files that are on disk now. */
  readonly before: FileList;
  readonly after: FileList;
  /** The directory that has the contents of the new files, each under its digest. */
  readonly contents: string;
}

/** After a failure some files may be replaced, and temporary ones left. */
export async function placeFiles(
  machine: Machine,
  { scope, before, after, contents }: Replacement,
): Promise<void> {
  checkList(after, scope);
  const accounts = await Accounts.read(machine.files);
  const { changed, gone } = changesBetween(before, after);
  const present = byPath(before);
  const isDirectory = ({ kind }: Entry): boolean => kind === "directory";
  // A rename cannot turn a directory into a file, nor a file into a directory.
  const remade = changed.filter((one) => isDirectory(one) !== isDirectory(present.get(one.path) ?? one));
  const isInTheWay = ({ path }: Entry): boolean =>
    remade.some((one) => `${path}/`.startsWith(`${one.path}/`));
  await removeEntries(
    machine,
    before.filter((one) => one.kind !== "skipped" && isInTheWay(one)),
    scope,
  );
  const formerDirectory = ({ path }: Entry): Entry | undefined =>
    [present.get(path)].find((one) => one?.kind === "directory");
  const place = (entry: Entry): Promise<void> =>
    inDirectory(machine, entry.path, scope, (path) =>
      isDirectory(entry)
        ? placeDirectory(machine.files, entry, path, formerDirectory(entry), accounts)
        : prepare(machine.files, entry, path, accounts.idsOf(entry), { scope, contents }),
    );
  // A directory of root goes to another owner only when its former files are gone.
  const isGivenAway = (entry: Entry): boolean =>
    isDirectory(entry) &&
    formerDirectory(entry)?.owner.startsWith("root:") === true &&
    !entry.owner.startsWith("root:");
  for (const entry of changed.filter((one) => !isGivenAway(one))) {
    if (scope.paths.includes(entry.path)) await makeParents(machine, entry.path);
    await place(entry);
  }
  // Links come last, so that none points to a file that is not there yet.
  for (const kind of ["file", "link"])
    for (const entry of changed.filter((one) => one.kind === kind))
      await inDirectory(machine, entry.path, scope, (path) => machine.files.rename(temporaryOf(path), path));
  const removed = gone.filter((entry) => !isInTheWay(entry));
  await removeEntries(machine, removed, scope);
  for (const entry of changed.filter(isGivenAway)) await place(entry);
  const oneInEachDirectory = new Map([...changed, ...removed].map(({ path }) => [dirname(path), path]));
  for (const path of oneInEachDirectory.values())
    await inDirectory(machine, path, scope, (_path, directory) => directory.flush()).catch(ifMissing);
}

/** Removes the temporary files that an interrupted `placeFiles` has left. `present`: the files that are on disk now. */
export async function removeTemporaries(machine: Machine, scope: Scope, present: FileList): Promise<void> {
  for (const path of scope.paths)
    await inDirectory(machine, path, scope, (pinned) => machine.files.remove(temporaryOf(pinned))).catch(
      ifMissing,
    );
  for (const { path } of present.filter(({ kind }) => kind === "directory"))
    for (const name of await machine.files.list(path))
      if (name.startsWith(TEMPORARY))
        await inDirectory(machine, join(path, name), scope, (pinned) => machine.files.remove(pinned));
}

/** The leading dot hides it from patterns such as nginx's `include sites-enabled/*`. */
function temporaryOf(path: string): string {
  return join(dirname(path), TEMPORARY + digestOf(basename(path)).slice(0, 32));
}

/** `former`: the directory that was listed there. Any other must be empty, because an account may have moved one of root's into its place. */
async function placeDirectory(
  files: Files,
  entry: Entry,
  path: string,
  former: Entry | undefined,
  accounts: Accounts,
): Promise<void> {
  const [uid, gid] = accounts.idsOf(entry);
  await files.makeDirectory(path, 0o700);
  const directory = await files.open(path, "directory", { followsLink: false });
  try {
    const isListed = accounts.ownerOf(await directory.info()) === former?.owner;
    if (!isListed && (await files.list(directory.path)).length > 0) throw replaced(path);
    await directory.change({ owner: { uid, gid }, mode: entry.mode });
    await directory.flush();
  } finally {
    await directory.close();
  }
}

/** Creates a file or link under its temporary name. Other users cannot read it before it has its owner. */
async function prepare(
  files: Files,
  { kind, content, mode, modifiedMs, isTemplate }: Entry,
  path: string,
  [uid, gid]: readonly [number, number],
  { scope, contents }: Pick<Replacement, "scope" | "contents">,
): Promise<void> {
  const temporary = temporaryOf(path);
  await files.remove(temporary);
  if (kind === "link") await files.link("symbolic", content, temporary);
  const file = await (kind === "link"
    ? files.open(temporary, "name", { followsLink: false })
    : files.open(temporary, "create", { mode: 0o600 }));
  try {
    if (kind === "link") {
      // `lchown` would give away a file of root that an account has moved to this name.
      if (!(await file.info()).isSymbolicLink()) throw replaced(path);
      return await files.change(file.path, { owner: { uid, gid } });
    }
    const [stored, hash] = [join(contents, content), createHash("sha256")];
    for await (const piece of piecesOf(files, stored)) {
      hash.update(piece);
      if (isTemplate !== true) await file.write(piece);
    }
    if (isTemplate === true) {
      const text = filledIn((await files.read(stored)).toString("latin1"), scope.own);
      if (text === undefined)
        throw fileRefusal(`${path} needs the address of this node; write it under \`nodes\``);
      await file.write(Buffer.from(text, "latin1"));
    }
    if (hash.digest("hex") !== content)
      throw fileRefusal(`the kept copy of ${path} is damaged; check the disk, and delete ${stored}`);
    await file.change({ owner: { uid, gid }, mode, modifiedMs });
    await file.flush();
  } finally {
    await file.close();
  }
}

/** A directory that still has excluded files stays. */
async function removeEntries(machine: Machine, entries: FileList, scope: Scope): Promise<void> {
  for (const { path, kind } of entries.toReversed())
    await inDirectory(machine, path, scope, (pinned) =>
      kind === "directory" ? machine.files.remove(pinned, "empty directory") : machine.files.remove(pinned),
    ).catch((error: NodeJS.ErrnoException) => error.code === "ENOTEMPTY" || ifMissing(error));
}
