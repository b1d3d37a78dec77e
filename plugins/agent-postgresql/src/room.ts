// Empties the directories for a new copy. It first writes down what it is going to do, because a copy that is interrupted loses the links to its
// tablespaces and its log. The next attempt goes on by that plan, and deletes nothing else.
import { join } from "node:path";
import { parsedJson } from "@systole/sdk";
import { isForbidden } from "./account.js";
import { canSpare, isMountPoint, isUsed, spaceAt, timeStamp, walDirectory } from "./data-directory.js";
import { identityOf, markIncomplete, removeMark } from "./identity.js";
import type { Installation, Paths } from "./installation.js";

const DELETE_MS = 3_600_000;

const planFile = ({ work }: Paths): string => join(work, "copy-plan");

export interface Plan {
  /** The data directory is the last. */
  readonly directories: readonly string[];
  /** The directory of the log, if it is outside the data. */
  readonly wal?: string | undefined;
  /** Set while the directories have data of users. */
  readonly former?: { readonly stamp: string; readonly isKept: boolean } | undefined;
}

/** What the copy will need. */
export interface Layout {
  /** In the data directory. */
  readonly bytes: number;
  /** By the directory of each tablespace: its bytes. */
  readonly tablespaces: Readonly<Record<string, number>>;
  /** The name of the one directory that this version makes in a tablespace. */
  readonly subdirectory: string;
}

/** What has become of a directory of the former data. */
type Fate = { readonly keptIn: string } | { readonly path: string; readonly reason: string };

/**
 * Changes no data. Rejects if a directory is missing, or has files that are not this copy's. Undefined: the former data can be neither kept nor,
 * without `mayDelete`, deleted.
 */
export async function planRoom(
  here: Installation,
  layout: Layout,
  mayDelete: boolean,
  signal: AbortSignal,
): Promise<Plan | undefined> {
  const { account, paths } = here;
  const isComplete = (await identityOf(here)) !== undefined;
  const earlier = isComplete
    ? undefined
    : (parsedJson((await account.textOf(planFile(paths))) ?? "") as Plan | undefined);
  const wal =
    (await walDirectory(here)) ?? earlier?.wal ?? (await account.textOf(join(paths.work, "wal-directory")));
  const links = (await account.namesIn(join(paths.data, "pg_tblspc"))).map((name) =>
    join(paths.data, "pg_tblspc", name),
  );
  const [data = paths.data] = await realPaths(here, [paths.data]);
  const isOutside = (path: string): boolean => !`${path}/`.startsWith(`${data}/`);
  const [linked, wanted] = [
    (await realPaths(here, links)).filter(isOutside),
    Object.keys(layout.tablespaces),
  ];
  const inside = wanted.find((path) => !isOutside(path));
  if (inside !== undefined) throw new Error(insideText(inside));
  const own = [...linked, ...(earlier?.directories ?? [])];
  for (const path of wanted) await expectDirectory(here, path);
  const tablespaces = [...linked, ...(await realPaths(here, wanted))];
  for (const path of tablespaces) {
    const [other] = (await account.readdir(path)).filter(
      (name) => name !== layout.subdirectory || !own.includes(path),
    );
    if (other !== undefined)
      throw new Error(
        `the replica needs the directory ${path} for a tablespace, and ${other} there is not known to belong to this database; move it away`,
      );
  }
  const directories = [
    ...new Set([...own, ...tablespaces, ...(await realPaths(here, wal ? [wal] : []))].filter(isOutside)),
    data,
  ];
  if (earlier !== undefined) return { ...earlier, directories };
  const hasData = isComplete
    ? await isUsed(here, signal).catch(() => true)
    : (await account.namesIn(data)).length > 0;
  if (!hasData) return { directories, wal };
  const isKept = await canKeep(here, layout);
  if (!mayDelete && !(isKept && (await canRename(here, directories)))) return undefined;
  return { directories, wal, former: { stamp: timeStamp(here), isKept } };
}

/** For a server that is stopped. Data that was never used has no entries in the result. */
export async function makeRoom(
  here: Installation,
  plan: Plan,
  signal: AbortSignal,
): Promise<readonly Fate[]> {
  const [{ account, paths }, { former }] = [here, plan];
  await account.write(planFile(paths), JSON.stringify(plan));
  await markIncomplete(here);
  const fates: Fate[] = [];
  for (const path of plan.directories) {
    if ((await account.namesIn(path)).length === 0) continue;
    if (former?.isKept && !(await isMountPoint(here, path)))
      fates.push({ keptIn: await setAside(here, path, former.stamp, signal) });
    else {
      await account.run(["find", path, "-mindepth", "1", "-delete"], signal, { timeoutMs: DELETE_MS });
      if (former)
        fates.push({
          path,
          reason: former.isKept ? "the directory cannot be renamed" : "the disk is too full",
        });
    }
  }
  await account.provideDirectory(paths.data, 0o700);
  await account.write(planFile(paths), JSON.stringify({ ...plan, former: undefined }));
  await removeMark(here);
  return fates;
}

/** When the copy is complete. The place of the log is still needed if the data directory is lost. */
export async function endPlan(here: Installation): Promise<void> {
  const [{ account, paths }, wal] = [here, await walDirectory(here)];
  if (wal !== undefined) await account.write(join(paths.work, "wal-directory"), wal);
  await account.remove(planFile(paths));
}

export function insideText(path: string): string {
  return `pg_basebackup cannot copy the tablespace ${path}, which is inside the data directory; move its tables elsewhere on the primary, and drop it`;
}

async function realPaths({ account }: Installation, paths: readonly string[]): Promise<readonly string[]> {
  return (await Promise.all(paths.map((path) => account.realpath(path)))).filter(
    (path) => path !== undefined,
  );
}

async function expectDirectory({ account, paths }: Installation, path: string): Promise<void> {
  await account.mkdir(path).catch(() => undefined);
  if (!(await account.mayWrite(path)))
    throw new Error(
      `the primary has a tablespace in ${path}; make that directory with \`install -d -m 700 -o ${paths.user} ${path}\``,
    );
}

async function canRename(here: Installation, directories: readonly string[]): Promise<boolean> {
  for (const path of directories)
    if ((await here.account.namesIn(path)).length > 0 && (await isMountPoint(here, path))) return false;
  return true;
}

/** Directories on one file system share its space. */
async function canKeep(here: Installation, { bytes, tablespaces }: Layout): Promise<boolean> {
  const taken = new Map<number | undefined, number>();
  for (const [path, size] of [[here.paths.data, bytes] as const, ...Object.entries(tablespaces)]) {
    const { dev } = (await here.account.stat(path)) ?? {};
    const sum = (taken.get(dev) ?? 0) + size;
    taken.set(dev, sum);
    if (!canSpare(sum, await spaceAt(here, path))) return false;
  }
  return true;
}

/** Leaves the directory empty, and returns where its content is. That is in the agent's directory if the account may not rename this one. */
async function setAside(
  { account, paths }: Installation,
  path: string,
  stamp: string,
  signal: AbortSignal,
): Promise<string> {
  try {
    await account.rename(path, `${path}.kept-${stamp}`);
  } catch (error) {
    if (!isForbidden(error)) throw error;
    const keptIn = join(paths.work, `kept-data-${stamp}`, path);
    await account.mkdir(keptIn);
    const move = ["-mindepth", "1", "-maxdepth", "1", "-exec", "mv", "-t", keptIn, "{}", "+"];
    await account.run(["find", path, ...move], signal, { timeoutMs: DELETE_MS });
    return keptIn;
  }
  await account.mkdir(path);
  return `${path}.kept-${stamp}`;
}
