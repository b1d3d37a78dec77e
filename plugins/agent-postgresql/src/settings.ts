// The settings that replication needs. The operator's postgresql.conf is not changed: the server starts with a file of the agent, which has defaults,
// then includes the operator's, then has what must be so. The role is in postgresql.auto.conf, where it also binds a server that is started by hand.
import { join } from "node:path";
import type { Confirmers, CopySource } from "@systole/sdk";
import { spaceAt } from "./data-directory.js";
import type { Installation, Paths } from "./installation.js";

/** A superuser without a password, as which only root on the same machine can connect. */
export const AGENT_ROLE = "systole";
export const REPLICATION_ROLE = "systole_replication";

const MB = 1024 * 1024;
/** The share of the log's disk that standbys which are away may hold, and the share that every node keeps for a rewind. */
const SLOT_SHARE = 0.25;
const KEPT = { share: 0.04, mostBytes: 512 * MB } as const;
/** After so long a silent peer's connection is closed. */
const SILENCE = "10s";

export type Settings = Readonly<Record<string, string>>;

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

/**
 * Writes the configuration of the server but for its role. `access` is also on its command line, but a reload compares that with the files, and would
 * ask for a restart.
 */
export async function prepareSettings(
  here: Installation,
  access: Settings,
  signal: AbortSignal,
): Promise<void> {
  const { paths } = here;
  const [ssl, walLevel] = await Promise.all([
    configured(here, "ssl", signal),
    configured(here, "wal_level", signal),
  ]);
  const { totalBytes } = await spaceAt(here, join(paths.data, "pg_wal"));
  const megabytes = (bytes: number): string => `${Math.ceil(bytes / MB)}MB`;
  const defaults = {
    max_slot_wal_keep_size: megabytes(totalBytes * SLOT_SHARE),
    wal_keep_size: megabytes(Math.min(totalBytes * KEPT.share, KEPT.mostBytes)),
  };
  const needed = {
    ...access,
    listen_addresses: "*",
    hot_standby: "on",
    wal_log_hints: "on",
    recovery_target_timeline: "latest",
    // It would show commits that no standby has.
    restart_after_crash: "off",
    ...(walLevel === "minimal" && { wal_level: "replica", max_wal_senders: "10" }),
    ...(ssl !== "on" && (await ownCertificate(here, signal))),
  };
  const text = `# Written by Systole at each start. Your settings belong in the file that is included below.
${linesOf(defaults)}include ${quoted(join(paths.config, "postgresql.conf"))}\n${linesOf(needed)}`;
  await here.account.write(serverFile(paths), text);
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
  return { ssl: "on", ssl_cert_file: certificate, ssl_key_file: key };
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
    sslmode: "require",
    channel_binding: "require",
    connect_timeout: "3",
    tcp_user_timeout: "20000",
    keepalives_idle: "10",
    ...more,
  };
  return Object.entries(parts)
    .map(([key, value]) => `${key}='${value.replaceAll(/['\\]/g, "\\$&")}'`)
    .join(" ");
}

/** No standby has this name, so a server that is promoted by hand acknowledges nothing. */
const NOBODY: Confirmers = { nodes: ["systole has not promoted this copy"], count: 1 };

/** A standby takes its log only from its source, because an archive may have the log of a deposed primary. */
export function standbySettings(source: (CopySource & Route) | undefined, paths: Paths): Settings {
  const always = {
    synchronous_standby_names: standbyNames(NOBODY),
    restore_command: "",
    recovery_min_apply_delay: "0",
    primary_slot_name: "",
  };
  // No query may delay a failover.
  const drained = {
    primary_conninfo: "",
    // The server logs each attempt. A reload or a promotion ends the pause.
    wal_retrieve_retry_interval: "1min",
    max_standby_streaming_delay: "0",
    max_standby_archive_delay: "0",
  };
  if (source === undefined) return { ...always, ...drained };
  const connection = connectionTo(source, paths, source.self, {
    options: `-c wal_sender_timeout=${SILENCE}`,
  });
  return {
    ...always,
    primary_conninfo: connection,
    wal_retrieve_retry_interval: "500ms",
    wal_receiver_timeout: SILENCE,
  };
}

export function standbyNames({ nodes, count }: Confirmers): string {
  return count === 0 ? "" : `ANY ${count} (${nodes.map((node) => `"${node}"`).join(", ")})`;
}

/** Undefined: somebody else has written this. */
export function confirmersIn(names: string): Confirmers | undefined {
  const confirmers = {
    nodes: [...names.matchAll(/"([^"]+)"/g)].map(([, node = ""]) => node),
    count: Number(/^ANY (\d+)/.exec(names)?.[1] ?? 0),
  };
  return standbyNames(confirmers) === names ? confirmers : undefined;
}

const ROLE_LINE =
  /^[ \t]*(?:synchronous_standby_names|primary_conninfo|primary_slot_name|restore_command|recovery_target\w*|recovery_min_apply_delay|wal_retrieve_retry_interval|wal_receiver_timeout|max_standby_\w+_delay)\b.*\n?/gim;

/** Replaces the settings of the role in postgresql.auto.conf. Returns whether the file has changed. */
export async function writeRole(here: Installation, settings: Settings): Promise<boolean> {
  const path = join(here.paths.data, "postgresql.auto.conf");
  const rest = ((await here.account.read(path)) ?? "").replaceAll(ROLE_LINE, "").replace(/(?<=[^\n])$/, "\n");
  return here.account.write(path, rest + linesOf(settings));
}

function linesOf(settings: Settings): string {
  return Object.entries(settings)
    .map(([name, value]) => `${name} = ${quoted(value)}\n`)
    .join("");
}

function quoted(value: string): string {
  return `'${value.replaceAll(/['\\]/g, "$&$&")}'`;
}
