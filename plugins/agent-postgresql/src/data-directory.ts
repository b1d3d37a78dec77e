// What the files of a data directory tell without a server.
import { basename, dirname, join, resolve } from "node:path";
import type { Installation } from "./installation.js";

/** Objects that users create have numbers from here on. */
export const FIRST_USER_OID = 16_384;
/** The files of pg_authid; and of pg_type, pg_proc, pg_namespace and pg_largeobject_metadata, which each database has. */
const ROLES = "global/1260";
const CATALOGS = ["1247", "1255", "2615", "2995"];
/** Old data of any size is kept if this share of the disk stays free. The log for standbys that are away may take a quarter. */
const SPARE_SHARE = 0.5;
/** On a fuller disk it is kept if that takes less than this share of the free space. */
const SMALL_SHARE = 0.1;

export function isStandby({ account, paths }: Installation): Promise<boolean> {
  return account.exists(join(paths.data, "standby.signal"));
}

/** Each has a file from which it is reset. */
export async function hasUnloggedTables(
  { account, paths }: Installation,
  signal: AbortSignal,
): Promise<boolean> {
  const script = 'find -L "$0/base" "$0/pg_tblspc" -name "*_init" -print -quit || true';
  return (await account.run(["sh", "-c", script, paths.data], signal)) !== "";
}

export async function slotsOfOwner({ account, paths }: Installation): Promise<readonly string[]> {
  return (await account.namesIn(join(paths.data, "pg_replslot"))).filter(
    (name) => !name.startsWith("systole_"),
  );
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
  const databases = await here.account.readdir(base);
  const files = await Promise.all(databases.map((name) => here.account.namesIn(join(base, name))));
  if ([...databases, ...files.flat()].some((name) => Number.parseInt(name) >= FIRST_USER_OID)) return true;
  const pageBytes = Number((await controlData(here, signal))["Database block size"]);
  const catalogs = databases
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => CATALOGS.map((catalog) => join(base, name, catalog)));
  for (const path of [join(here.paths.data, ROLES), ...catalogs])
    if (hasUserRow(await here.account.bytes(path), pageBytes)) return true;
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

export async function spaceAt(here: Installation, path: string): Promise<Space> {
  if (path !== "/" && !(await here.account.exists(path))) return spaceAt(here, dirname(path));
  const { bavail, blocks, bsize } = await here.account.statfs(path);
  return { freeBytes: bavail * bsize, totalBytes: blocks * bsize };
}

export async function isMountPoint({ account }: Installation, path: string): Promise<boolean> {
  const real = await account.realpath(path);
  return real !== undefined && (await account.stat(real))?.dev !== (await account.stat(dirname(real)))?.dev;
}

/** The directory of the log, if it is outside the data. */
export async function walDirectory({ account, paths: { data } }: Installation): Promise<string | undefined> {
  const target = await account.readlink(join(data, "pg_wal"));
  return target && resolve(data, target);
}

export async function bytesOf({ account, paths }: Installation, signal: AbortSignal): Promise<number> {
  return Number.parseInt(await account.run(["du", "-sB1", `${paths.data}/`], signal).catch(() => "0"));
}

export function canSpare(bytes: number, { freeBytes, totalBytes }: Space): boolean {
  return freeBytes - bytes > SPARE_SHARE * totalBytes || bytes < SMALL_SHARE * freeBytes;
}

/** The directories that `makeRoom` has kept, or those of rewinds. */
export async function kept(
  { account, paths: { data, work } }: Installation,
  kind: "data" | "wal",
): Promise<readonly string[]> {
  const real = (await account.realpath(data)) ?? data;
  const beginnings = [join(work, `kept-${kind}-`), ...(kind === "data" ? [`${real}.kept-`] : [])];
  const lists = beginnings.map(async (beginning) =>
    (await account.namesIn(dirname(beginning)))
      .filter((name) => name.startsWith(basename(beginning)))
      .map((name) => join(dirname(beginning), name)),
  );
  return (await Promise.all(lists)).flat().toSorted();
}

export function timeStamp({ host }: Installation): string {
  return new Date(host.clock.wallMs()).toISOString().replaceAll(/[-:]|\..*/g, "");
}
