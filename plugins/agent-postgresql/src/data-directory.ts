// What the files of a data directory tell without a server, and how they make room for a copy.
import { existsSync } from "node:fs";
import {
  lchown,
  lstat,
  mkdir,
  open,
  readdir,
  readFile,
  readlink,
  realpath,
  rename,
  rm,
  stat,
  statfs,
} from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import type { Installation, Paths } from "./installation.js";

/** Objects that users create have numbers from here on. */
const FIRST_USER_OID = 16_384;
/** The files of pg_authid; and of pg_type, pg_proc, pg_namespace and pg_largeobject_metadata, which each database has. */
const ROLES = "global/1260";
const CATALOGS = ["1247", "1255", "2615", "2995"];
/** Old data of any size is kept if this share of the disk stays free. The log for standbys that are away may take a quarter. */
const SPARE_SHARE = 0.5;
/** On a fuller disk it is kept if that takes less than this share of the free space. */
const SMALL_SHARE = 0.1;
const DELETE_MS = 3_600_000;

/** Exists while the data is being overwritten. */
export const incompleteMark = ({ work }: Paths): string => join(work, "incomplete");

/** The system identifier, with which the control file begins. Undefined: there is no complete data. */
export async function identityOf(paths: Paths): Promise<string | undefined> {
  const file = existsSync(incompleteMark(paths))
    ? undefined
    : await open(join(paths.data, "global/pg_control")).catch(() => undefined);
  try {
    return (await file?.read(Buffer.alloc(8), 0, 8, 0))?.buffer.toString("hex");
  } finally {
    await file?.close();
  }
}

export function isStandby({ data }: Paths): boolean {
  return existsSync(join(data, "standby.signal"));
}

/** The lines of pg_controldata, by their labels. */
export async function controlData(
  here: Installation,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  const lines = await here.program(["pg_controldata", here.paths.data], signal);
  return Object.fromEntries(
    lines.split("\n").map((line) => [line.split(":", 1)[0], line.slice(line.indexOf(":") + 1).trim()]),
  );
}

/**
 * Whether users have created anything. Files show a table at once, the catalogs also a role or a function after the next checkpoint. The next OID in the
 * control file does not tell, because autovacuum takes some.
 */
export async function isUsed(here: Installation, signal: AbortSignal): Promise<boolean> {
  const base = join(here.paths.data, "base");
  const databases = await readdir(base);
  const files = await Promise.all(databases.map((name) => readdir(join(base, name)).catch(() => [])));
  if ([...databases, ...files.flat()].some((name) => Number.parseInt(name) >= FIRST_USER_OID)) return true;
  const pageBytes = Number((await controlData(here, signal))["Database block size"]);
  const catalogs = databases
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => CATALOGS.map((catalog) => join(base, name, catalog)));
  for (const path of [join(here.paths.data, ROLES), ...catalogs])
    if (hasUserRow(await readFile(path), pageBytes)) return true;
  return false;
}

/** Reads the pages of a catalog whose first column is the OID. See "Database Page Layout" in PostgreSQL's manual. */
function hasUserRow(pages: Buffer, pageBytes: number): boolean {
  for (let page = 0; page < pages.length; page += pageBytes)
    for (let item = 24; item < pages.readUInt16LE(page + 12); item += 4) {
      const pointer = pages.readUInt32LE(page + item);
      const [row, isNormal] = [page + (pointer & 0x7fff), ((pointer >> 15) & 3) === 1];
      if (isNormal && pages.readUInt32LE(row + pages.readUInt8(row + 22)) >= FIRST_USER_OID) return true;
    }
  return false;
}

/** Of the file system on which `path` is or would be. */
interface Space {
  readonly freeBytes: number;
  readonly totalBytes: number;
}

export async function spaceAt(path: string): Promise<Space> {
  if (!existsSync(path)) return spaceAt(dirname(path));
  const { bavail, blocks, bsize } = await statfs(path);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
}

export async function isMountPoint(path: string): Promise<boolean> {
  const real = await realpath(path).catch(() => undefined);
  return real !== undefined && (await stat(real)).dev !== (await stat(dirname(real))).dev;
}

/** The directory of the log, if it is outside the data. */
export async function walDirectory({ data }: Paths): Promise<string | undefined> {
  const target = await readlink(join(data, "pg_wal")).catch(() => undefined);
  return target && resolve(data, target);
}

export async function bytesOf(here: Installation, signal: AbortSignal): Promise<number> {
  return Number.parseInt(await here.asRoot(["du", "-sB1", `${here.paths.data}/`], signal).catch(() => "0"));
}

export function canSpare(bytes: number, { freeBytes, totalBytes }: Space): boolean {
  return freeBytes - bytes > SPARE_SHARE * totalBytes || bytes < SMALL_SHARE * freeBytes;
}

/** What has become of a directory of the former data. */
type Fate = { readonly keptIn: string } | { readonly path: string; readonly reason: string };

/** Empties the directories of the data for a copy of `neededBytes`. Data that was never used is deleted, and has no entries in the result. */
export async function makeRoom(
  here: Installation,
  neededBytes: number,
  signal: AbortSignal,
): Promise<readonly Fate[]> {
  const { paths } = here;
  const isWorthKeeping =
    (await identityOf(paths)) !== undefined && (await isUsed(here, signal).catch(() => true));
  const keeps = isWorthKeeping && canSpare(neededBytes, await spaceAt(paths.data));
  const suffix = `.kept-${timeStamp(here)}`;
  const directories = await directoriesOf(paths);
  const { uid, gid } = await here.owner(signal);
  await here.write(incompleteMark(paths), "", signal);
  const fates: Fate[] = [];
  for (const path of directories) {
    // The links were made by the owner of the data, so root follows them only to what that account owns.
    if (keeps && (await lstat(path)).uid === uid && !(await isMountPoint(path))) {
      await rename(path, path + suffix);
      await mkdir(path, 0o700);
      await lchown(path, uid, gid);
      fates.push({ keptIn: path + suffix });
    } else {
      await here.asOwner(["find", path, "-mindepth", "1", "-delete"], signal, { timeoutMs: DELETE_MS });
      fates.push({ path, reason: keeps ? "the directory cannot be renamed" : "the disk is too full" });
    }
  }
  await mkdir(paths.data, { recursive: true, mode: 0o700 });
  await lchown(paths.data, uid, gid);
  return isWorthKeeping ? fates : [];
}

/** Tablespaces, the log, and last the data directory, which names them. */
async function directoriesOf({ data }: Paths): Promise<readonly string[]> {
  const tablespaces = (await readdir(join(data, "pg_tblspc")).catch(() => [])).map((name) =>
    join(data, "pg_tblspc", name),
  );
  const links = await Promise.all(
    [...tablespaces, join(data, "pg_wal")].map((path) =>
      readlink(path).then(
        () => path,
        () => undefined,
      ),
    ),
  );
  const real = await Promise.all(
    [...links, data].map((path) => path && realpath(path).catch(() => undefined)),
  );
  return real.filter((path) => path !== undefined);
}

/** The directories that `makeRoom` and rewinds have kept. */
export async function keptData({ data, work }: Paths): Promise<readonly string[]> {
  const real = await realpath(data).catch(() => data);
  const below = async (directory: string): Promise<readonly string[]> =>
    (await readdir(directory).catch(() => [])).map((name) => join(directory, name));
  const all = [...(await below(dirname(real))), ...(await below(work))];
  return all
    .filter((path) => path.startsWith(`${real}.kept-`) || path.startsWith(join(work, "kept-wal-")))
    .toSorted();
}

export function timeStamp({ host }: Installation): string {
  return new Date(host.clock.wallMs()).toISOString().replaceAll(/[-:]|\..*/g, "");
}

export function markComplete(paths: Paths): Promise<void> {
  return rm(incompleteMark(paths), { force: true });
}
