// Asks the primary on another node, and judges whether this machine can hold a copy of it.
import type { CopySource } from "@systole/sdk";
import type { Settings } from "./contract.js";
import { bytesOf, spaceAt } from "./data-directory.js";
import type { Installation } from "./installation.js";
import { lacksOf, type Needs } from "./machine.js";
import { findPostmaster } from "./postmaster.js";
import type { Layout } from "./room.js";
import { optionsOf } from "./session.js";
import { configured, connectionTo, preparePassword, type Route, TOOL_NAME } from "./settings.js";
import { forksIn, startOf } from "./wal.js";

export const PROFILE_FILE = "systole.profile";

const FACTS = `with spaces as (select pg_tablespace_location(oid) as path, pg_tablespace_size(oid) as bytes from pg_tablespace)
select json_build_object(
  'version', current_setting('server_version_num')::int / 10000,
  'machine', substring(version() from ' on ([^-]+)'),
  'bytes', (select sum(bytes) from spaces where path !~ '^/'),
  'tablespaces', (select coalesce(json_object_agg(path, bytes), '{}') from spaces where path ~ '^/'),
  'subdirectory', format('PG_%s_%s', current_setting('server_version_num')::int / 10000, (pg_control_system()).catalog_version_no),
  'profile', convert_from(pg_read_binary_file('${PROFILE_FILE}', 0, 100000000, true), 'SQL_ASCII'),
  'locales', (select json_agg(distinct name) from pg_database, unnest(array[datcollate, datctype]) as name),
  'library', (select 'glibc ' || max(pg_database_collation_actual_version(oid)) from pg_database where datlocprovider = 'c'))`;

const LOG = `select json_build_object(
  'oldest', (select name from pg_ls_dir('pg_wal', false, false) as name where name ~ '^[0-9A-F]{24}$' order by substr(name, 9) collate "C" limit 1),
  'segmentBytes', pg_size_bytes(current_setting('wal_segment_size')),
  'timeline', timeline,
  'history', coalesce(encode(pg_read_binary_file(format('pg_wal/%s.history', timeline), 0, 100000000, true), 'escape'), ''))
  from left(pg_walfile_name(pg_current_wal_lsn()), 8) as timeline`;

/** What a role that is no superuser can pin. */
const OPTIONS = optionsOf({
  statement_timeout: "0",
  lock_timeout: "0",
  default_transaction_isolation: "read committed",
  role: "none",
  search_path: "pg_catalog",
});

export interface PrimaryFacts extends Layout, Omit<Needs, "files"> {
  readonly version: number;
  readonly machine: string;
  /** Null: it has not written one yet. */
  readonly profile: string | null;
}

export interface PrimaryLog {
  /** The first position that it still has. */
  readonly start: number;
  readonly segmentBytes: number;
  readonly timeline: number;
  readonly forks: ReturnType<typeof forksIn>;
}

/** The nodes share their configuration, and so the port. But a node without data may have no configuration yet. */
export async function routeTo(
  here: Installation,
  { addresses, port }: Pick<CopySource, "addresses" | "port">,
  signal: AbortSignal,
): Promise<Route> {
  const known = port ?? (await findPostmaster(here))?.port;
  return { addresses, port: String(known || (await configured(here, "port", signal).catch(() => 5432))) };
}

/** For programs other than the standby. It leads only to a primary. */
export function toPrimary(here: Installation, route: Route, more: Settings = {}): string {
  return connectionTo(route, here.paths, TOOL_NAME, {
    target_session_attrs: "primary",
    options: OPTIONS,
    ...more,
  });
}

/** If clients have taken all connections, this uses one for replication, unless it `isOrdinary`. */
export async function askPrimary(
  here: Installation,
  route: Route,
  statement: string,
  signal: AbortSignal,
  { timeoutMs = 60_000, isOrdinary = false } = {},
): Promise<string> {
  const ask = (more: Settings): Promise<string> =>
    here.program(["psql", "-XAtqw", "-d", toPrimary(here, route, more), "-c", statement], signal, {
      timeoutMs,
    });
  await preparePassword(here);
  return ask({}).catch((error: unknown) =>
    isOrdinary ? Promise.reject(error) : ask({ replication: "database" }),
  );
}

export async function logOfPrimary(
  here: Installation,
  route: Route,
  signal: AbortSignal,
): Promise<PrimaryLog> {
  type Answer = Record<"oldest" | "timeline" | "history", string> & Pick<PrimaryLog, "segmentBytes">;
  const { oldest, segmentBytes, timeline, history } = JSON.parse(
    await askPrimary(here, route, LOG, signal),
  ) as Answer;
  return {
    start: startOf(oldest, segmentBytes),
    segmentBytes,
    timeline: Number.parseInt(timeline, 16),
    forks: forksIn(history),
  };
}

export async function factsOfPrimary(
  here: Installation,
  route: Route,
  signal: AbortSignal,
): Promise<PrimaryFacts> {
  return JSON.parse(await askPrimary(here, route, FACTS, signal)) as PrimaryFacts;
}

/** Rejects if a copy would not run here, or give wrong answers. Returns warnings. */
export async function compare(
  here: Installation,
  primary: PrimaryFacts,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const [version, machine] = [await here.version(signal), await here.account.run(["uname", "-m"], signal)];
  const [lack] = await lacksOf(here, { ...primary, files: [] }, signal);
  const roomBytes = (await spaceAt(here, here.paths.data)).freeBytes + (await bytesOf(here, signal));
  const megabytes = (bytes: number): string => `${Math.ceil(bytes / 1e6)} MB`;
  const [obstacle] = [
    version !== primary.version &&
      `it has PostgreSQL ${version}, and the primary ${primary.version}; install that version`,
    machine !== primary.machine && `it is ${machine}, and the primary ${primary.machine}`,
    lack !== undefined && `it lacks ${lack}; install it`,
    roomBytes < primary.bytes &&
      `it has room for ${megabytes(roomBytes)} in ${here.paths.data}, and the databases have ${megabytes(primary.bytes)}`,
  ].filter((one) => one !== false);
  if (obstacle !== undefined)
    throw new Error(`this machine cannot hold a replica of the database: ${obstacle}`);
  const { needs } = JSON.parse(primary.profile ?? "{}") as { readonly needs?: Needs };
  const missing = needs === undefined ? [] : await lacksOf(here, needs, signal);
  return missing.length === 0 ? [] : [`this machine lacks ${missing.join(", ")}, which the primary uses`];
}
