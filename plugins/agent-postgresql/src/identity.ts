// Which database and which copy of it a data directory holds, and whether it is complete. All marks end with the data of which they speak.
//
// Every base backup and every rewind leaves a `backup_label` with its own position and time, which the first start renames to `backup_label.old`. The
// id of a copy is a digest of that label, so a restored backup is another copy, whichever tool has made it.
import { hash } from "node:crypto";
import { join } from "node:path";
import { ifMissing } from "./account.js";
import type { Installation, Paths } from "./installation.js";

/** In the label of the agent's own base backups, which are incomplete until they have the file with their id. */
export const OWN_LABEL = "copy for a standby of Systole";
/** The control file begins with the system identifier. The state at this offset is 1, in either byte order, after the clean shutdown of a primary. */
const STATE_OFFSET = 16;

export const controlFile = ({ data }: Paths): string => join(data, "global/pg_control");
/** Keeps the id if the label is deleted. */
const idFile = ({ data }: Paths): string => join(data, "systole.copy");
/** Names the directory that is being rewound or emptied. It cannot be inside, where pg_rewind would delete it. An empty mark holds for any directory. */
const incompleteMark = ({ work }: Paths): string => join(work, "incomplete");

const noteFile = ({ work }: Paths): string => join(work, "note");

/** See `CopyState`. */
export interface DataIdentity {
  readonly identity: string;
  readonly copyId: string;
}

/** Undefined: there is no complete data. */
export async function identityOf(here: Installation): Promise<DataIdentity | undefined> {
  const control = await here.account
    .part(controlFile(here.paths), STATE_OFFSET + 4, "start")
    .catch(ifMissing);
  if (control === undefined) return undefined;
  const [{ copyId, isUnfinished }, isMarked] = await Promise.all([
    labelOf(here),
    isBeingChanged(here, control),
  ]);
  return isUnfinished || isMarked
    ? undefined
    : { identity: control.toString("hex", 0, 8).padEnd(16, "0"), copyId };
}

export async function markIncomplete(here: Installation): Promise<void> {
  await here.account.write(incompleteMark(here.paths), await directoryId(here));
}

export function removeMark({ account, paths }: Installation): Promise<void> {
  return account.remove(incompleteMark(paths));
}

export async function markComplete(here: Installation): Promise<void> {
  await keepId(here);
  await removeMark(here);
}

export async function keepId(here: Installation): Promise<void> {
  await here.account.write(idFile(here.paths), `${(await labelOf(here)).copyId}\n`);
}

/** See `ReplicatingAgent.keepNote`. The note begins with the id of the data directory, so a restored backup does not match. */
export async function keepNote(here: Installation, text: string): Promise<void> {
  const path = noteFile(here.paths);
  await here.account.write(path, `${await directoryId(here)}\n${text}`).catch(async (error: unknown) => {
    // An outdated one is worse than none.
    await here.account.remove(path);
    throw error;
  });
}

export async function readNote(here: Installation): Promise<string | undefined> {
  const [id, ...lines] = (await here.account.textOf(noteFile(here.paths)))?.split("\n") ?? [];
  return id === (await directoryId(here)) ? lines.join("\n") : undefined;
}

async function labelOf({
  account,
  paths,
}: Installation): Promise<{ readonly copyId: string; readonly isUnfinished: boolean }> {
  // In this order, because the server may rename it meanwhile.
  const unused = await account.read(join(paths.data, "backup_label"));
  const [label, written = ""] = await Promise.all([
    unused ?? account.read(join(paths.data, "backup_label.old")),
    account.read(idFile(paths)),
  ]);
  const kept = /^[\da-f]{8}$/m.exec(written)?.[0];
  const digest = hash("sha256", label ?? "").slice(0, 8);
  const copyId = label === undefined ? (kept ?? digest) : digest;
  // After a power failure, a label that was just written may be empty.
  return { copyId, isUnfinished: kept !== copyId && (unused === "" || unused?.includes(OWN_LABEL) === true) };
}

async function isBeingChanged(here: Installation, control: Buffer): Promise<boolean> {
  const { account, paths } = here;
  const mark = await account.read(incompleteMark(paths));
  if (mark === undefined || (mark !== "" && mark !== (await directoryId(here)))) return false;
  // A restore may reuse the directory. It ends with a primary that is shut down.
  const [marked, written] = await Promise.all(
    [incompleteMark, controlFile].map((path) => account.stat(path(paths))),
  );
  const isShutDown = ["01000000", "00000001"].includes(control.toString("hex", STATE_OFFSET));
  return !isShutDown || (written?.mtimeMs ?? 0) <= (marked?.mtimeMs ?? 0);
}

async function directoryId({ account, paths }: Installation): Promise<string> {
  const { ino, birthtimeMs } = (await account.stat(join(paths.data, "global"))) ?? {};
  return `${ino} ${birthtimeMs}`;
}
