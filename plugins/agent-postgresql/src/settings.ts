// The settings that replication needs. The operator's postgresql.conf is not changed: the server starts with a file of the agent, which has defaults,
// then includes the operator's, then has what must be so. For the role, see auto-conf.ts.
import { join } from "node:path";
import { waitFor } from "@systole/sdk";
import { linesOf, NOBODY, quoted } from "./auto-conf.js";
import { pinned, type Settings } from "./contract.js";
import { spaceAt } from "./data-directory.js";
import type { Installation, Paths } from "./installation.js";
import { listenAddresses, openDefaultFile } from "./listen.js";
import { localFile } from "./shared-settings.js";

/** A superuser without a password, as which only root on the same machine can connect. */
export const AGENT_ROLE = "systole";
export const REPLICATION_ROLE = "systole_replication";
/** The `application_name` of the programs that a standby runs against its primary, such as pg_rewind. */
export const TOOL_NAME = "systole copies";

const MB = 1024 * 1024;
/** The share of the log's disk that every node keeps for a rewind. */
const KEPT = { share: 0.04, mostBytes: 512 * MB } as const;
/** In the server's file, before the value from which `listen_addresses` was made. */
const OPERATORS_ADDRESSES = "# Your listen_addresses: ";
/** Only the server's file of Systole 1.2 has this line. */
const SLOT_LIMIT = /^max_slot_wal_keep_size = .*\n/m;

export const serverFile = ({ work }: Paths): string => join(work, "postgresql.conf");

/** A setting as the operator's files have it, or as the agent's file makes it. */
export function configured(
  here: Installation,
  name: string,
  signal: AbortSignal,
  file?: string,
): Promise<string> {
  const { config, data } = here.paths;
  const options = [`--data_directory=${data}`, ...(file === undefined ? [] : [`--config_file=${file}`])];
  return here.program(["postgres", "-C", name, "-D", config, ...options], signal);
}

/** As `configured`. `data`: the directory whose postgresql.auto.conf counts. */
export async function allConfigured(
  here: Installation,
  names: readonly string[],
  signal: AbortSignal,
  data = here.paths.data,
): Promise<Settings> {
  const { programs, config } = here.paths;
  const script =
    'config=$1 data=$2; shift 2; for name; do printf "%s=" $name; "$0" -C $name -D "$config" --data_directory="$data" || exit; done';
  const output = await here.account
    .run(["sh", "-c", script, join(programs, "postgres"), config, data, ...names], signal)
    // That fails with PostgreSQL's words alone.
    .catch((error: unknown) => configured(here, "port", signal).then(() => Promise.reject(error)));
  return Object.fromEntries([...output.matchAll(/^(\w+)=(.*)$/gm)].map(([, name, value]) => [name, value]));
}

/**
 * Writes the server's configuration file, which does not contain its role. The file repeats the settings of the command line, because a reload
 * complains if the two differ.
 */
export async function prepareSettings(
  here: Installation,
  access: Settings,
  signal: AbortSignal,
): Promise<void> {
  const { paths } = here;
  const [ssl, walLevel, sockets = ""] = await Promise.all(
    ["ssl", "wal_level", "unix_socket_directories"].map((name) => configured(here, name, signal)),
  );
  await upgradeSettings(here);
  // The server would log at each reload that it is missing.
  if (!(await here.account.exists(localFile(paths))))
    await here.account.write(localFile(paths), "# This node's own settings. They count before all others.\n");
  const openDefault = (await here.account.exists(openDefaultFile(paths)))
    ? openDefaultFile(paths)
    : undefined;
  const listens = await configured(here, "listen_addresses", signal, openDefault);
  await waitFor(here.network.settled(), { signal });
  const { totalBytes } = await spaceAt(here, join(paths.data, "pg_wal"));
  const megabytes = (bytes: number): string => `${Math.ceil(bytes / MB)}MB`;
  const defaults = {
    wal_keep_size: megabytes(Math.min(totalBytes * KEPT.share, KEPT.mostBytes)),
  };
  const needed = {
    ...access,
    listen_addresses: listenAddresses(listens, here.network.toListenOn()),
    ...pinned("server", await here.version(signal)),
    // These count after ALTER SYSTEM RESET, until the agent has written the role again.
    synchronous_standby_names: NOBODY,
    primary_conninfo: "",
    // The agent connects to the first socket, which must be a file.
    ...(/^(?:@|$)/.test(sockets) && {
      unix_socket_directories: `"${paths.work}"${sockets && `,${sockets}`}`,
    }),
    ...(walLevel === "minimal" && { wal_level: "replica", max_wal_senders: "10" }),
    ...(ssl !== "on" && (await ownCertificate(here, signal))),
  };
  const text = `# Written by Systole at each start. Your settings belong in the file that is included below.
${OPERATORS_ADDRESSES}${listens}\n${linesOf(defaults)}${includeLine(paths)}${localLine(paths)}${linesOf(needed)}`;
  await here.account.write(serverFile(paths), text);
}

const localLine = (paths: Paths): string => `include_if_exists ${quoted(localFile(paths))}\n`;

function includeLine({ config }: Paths): string {
  return `include ${quoted(join(config, "postgresql.conf"))}\n`;
}

/**
 * For a server that Systole 1.2 has started. Its limit on WAL, which bound the operator's slots too, is removed. Its clients may use any address, so it
 * listens on all until the operator sets `listen_addresses`. Resolves to whether it must reload.
 */
export async function upgradeSettings({ account, paths }: Installation): Promise<boolean> {
  const text = (await account.textOf(serverFile(paths))) ?? "";
  if (!SLOT_LIMIT.test(text)) return false;
  // Otherwise the file is left from an earlier cluster.
  if ((await account.textOf(join(paths.data, "postmaster.opts")))?.includes("--listen_addresses=*"))
    await account.write(openDefaultFile(paths), linesOf({ listen_addresses: "*" }) + includeLine(paths));
  return account.write(
    serverFile(paths),
    text.replace(SLOT_LIMIT, "").replace(includeLine(paths), (line) => line + localLine(paths)),
  );
}

/** `listen_addresses` as the server's file has it, and the operator's value from which that was made. */
export async function preparedAddresses({
  account,
  paths,
}: Installation): Promise<Record<"all" | "ofOperator", string>> {
  const text = (await account.textOf(serverFile(paths))) ?? "";
  const noted = text.split("\n").find((line) => line.startsWith(OPERATORS_ADDRESSES));
  const all = /^listen_addresses = '(.*)'$/m.exec(text)?.[1] ?? "";
  return { all, ofOperator: noted?.slice(OPERATORS_ADDRESSES.length) ?? all };
}

/** Also makes the agent's directory. */
export async function preparePassword({ account, paths }: Installation): Promise<void> {
  await account.provideDirectory(paths.work, 0o755);
  const password = (await account.secret(paths.passwordFile)).replaceAll(/[\\:]/g, "\\$&");
  await account.write(join(paths.work, "pgpass"), `*:*:*:${REPLICATION_ROLE}:${password}\n`);
}

/** Peers need not trust it: channel binding ties the connection to the password. */
async function ownCertificate(here: Installation, signal: AbortSignal): Promise<Settings> {
  const [certificate, key] = [join(here.paths.work, "server.crt"), join(here.paths.work, "server.key")];
  const request = ["req", "-x509", "-nodes", "-newkey", "rsa:2048", "-days", "36500", "-subj", "/CN=systole"];
  if (!(await here.account.textOf(certificate)))
    await here.account.run(["openssl", ...request, "-keyout", key, "-out", certificate], signal);
  return { ssl_cert_file: certificate, ssl_key_file: key };
}

export interface Route {
  readonly addresses: readonly string[];
  readonly port: string;
}

/** `name` must be a copy's only for its standby, because the primary counts confirmations by it. */
export function connectionTo(
  { addresses, port }: Route,
  { work }: Paths,
  name: string,
  more: Settings = {},
): string {
  const parts = {
    host: addresses.join(),
    port,
    user: REPLICATION_ROLE,
    passfile: join(work, "pgpass"),
    application_name: name,
    ...pinned("connection"),
    ...more,
  };
  return Object.entries(parts)
    .map(([key, value]) => `${key}='${value.replaceAll(/['\\]/g, "\\$&")}'`)
    .join(" ");
}
