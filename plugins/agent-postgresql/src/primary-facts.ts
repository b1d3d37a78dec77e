// Asks the primary on another node, and judges whether this machine can hold a copy of it.
import { bytesOf, spaceAt } from "./data-directory.js";
import type { Installation } from "./installation.js";
import { configured, connectionTo, preparePassword, type Route } from "./settings.js";

const FACTS = `select json_build_object(
  'version', current_setting('server_version_num')::int / 10000,
  'machine', substring(version() from ' on ([^-]+)'),
  'bytes', (select sum(pg_database_size(oid)) from pg_database),
  'extensions', (select json_agg(name) from pg_available_extensions),
  'locales', (select json_agg(distinct name) from pg_database, unnest(array[datcollate, datctype]) as name),
  'collation', (select max(datcollversion) from pg_database where datlocprovider = 'c'))`;

interface PrimaryFacts {
  readonly version: number;
  readonly machine: string;
  readonly bytes: number;
  readonly extensions: readonly string[];
  readonly locales: readonly string[];
  /** The version of the C library that has sorted its indexes. */
  readonly collation: string | null;
}

/** The nodes share their configuration, and so the port. */
export async function routeTo(
  here: Installation,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<Route> {
  await preparePassword(here);
  return { addresses, port: await configured(here, "port", signal).catch(() => "5432") };
}

/** For programs other than the standby. It leads only to a primary. */
export function toPrimary(here: Installation, route: Route): string {
  return connectionTo(route, here.paths, "systole copies", {
    dbname: "postgres",
    target_session_attrs: "primary",
  });
}

export function askPrimary(
  here: Installation,
  route: Route,
  statement: string,
  signal: AbortSignal,
  timeoutMs = 60_000,
): Promise<string> {
  return here.program(
    ["psql", "-XAtqw", "-d", toPrimary(here, route), "-c", "set statement_timeout = 0", "-c", statement],
    signal,
    { timeoutMs },
  );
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
  const output = (...command: readonly string[]): Promise<string> =>
    here.account.run(command, signal).catch(() => "");
  const plain = (locale: string): string => locale.toLowerCase().replaceAll("-", "");
  const [version, machine, library] = [
    await majorVersion(here, signal),
    await output("uname", "-m"),
    await output("getconf", "GNU_LIBC_VERSION"),
  ];
  const locales = (await output("locale", "-a")).split("\n").map(plain);
  const lacking = primary.locales.filter((locale) => !locales.includes(plain(locale)));
  const roomBytes = (await spaceAt(here, here.paths.data)).freeBytes + (await bytesOf(here, signal));
  const megabytes = (bytes: number): string => `${Math.ceil(bytes / 1e6)} MB`;
  const [obstacle] = [
    version !== primary.version &&
      `it has PostgreSQL ${version}, and the primary ${primary.version}; install that version`,
    machine !== primary.machine && `it is ${machine}, and the primary ${primary.machine}`,
    lacking.length > 0 && `it lacks the locale ${lacking.join(", ")}; generate it`,
    primary.collation !== null &&
      library !== "" &&
      library !== `glibc ${primary.collation}` &&
      `it has ${library}, but version ${primary.collation} has sorted the indexes, so queries could miss rows; use the same release of the system`,
    roomBytes < primary.bytes &&
      `it has room for ${megabytes(roomBytes)} in ${here.paths.data}, and the databases have ${megabytes(primary.bytes)}`,
  ].filter((one) => one !== false);
  if (obstacle !== undefined) throw new Error(`this machine cannot hold a copy of the database: ${obstacle}`);
  const shared = await here.program(["pg_config", "--sharedir"], signal).catch(() => undefined);
  const files = shared === undefined ? undefined : await here.account.namesIn(`${shared}/extension`);
  const missing = primary.extensions.filter((name) => files?.includes(`${name}.control`) === false);
  return missing.length === 0
    ? []
    : [
        `the primary has extensions that this machine lacks: ${missing.join(", ")}; install those that you use`,
      ];
}

export async function majorVersion(here: Installation, signal: AbortSignal): Promise<number> {
  return Number(/\) (\d+)/.exec(await here.program(["postgres", "--version"], signal))?.[1]);
}
