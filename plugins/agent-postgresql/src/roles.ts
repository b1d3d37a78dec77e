// The two roles that the agent needs in the database.
import { createHmac, hash, pbkdf2 } from "node:crypto";
import { join } from "node:path";
import { promisify } from "node:util";
import { defineEvent, eventReporter } from "@systole/sdk";
import { pinned } from "./contract.js";
import { runAsServer } from "./environment.js";
import type { Installation } from "./installation.js";
import type { Ask } from "./session.js";
import { AGENT_ROLE, REPLICATION_ROLE, serverFile, TOOL_NAME } from "./settings.js";

const ITERATIONS = 4096;
/** A crash recovery may come first. */
const SINGLE_USER_MS = 3_600_000;
const FOR_REWIND = [
  "pg_ls_dir(text, boolean, boolean)",
  "pg_stat_file(text, boolean)",
  "pg_read_binary_file(text)",
  "pg_read_binary_file(text, bigint, bigint, boolean)",
];

const CLIENTS = "pg_stat_activity where backend_type = 'client backend'";
const UNRESERVED = `(select sum(case when name ~ '^max' then setting::int else -setting::int end) from pg_settings where name ~ '^(max|.*reserved)_connections$')`;
const CONNECTIONS = `select rolsuper as "isSuperuser", (select count(*) + 2 from ${CLIENTS}) >= ${UNRESERVED} as "isFull"
  from pg_roles where rolname = '${REPLICATION_ROLE}'`;
/**
 * Each standby synchronizes failover slots over a lasting connection of the same role, so it can get a reserved one too. The last two are for pg_rewind
 * and the administrator.
 */
const FREE_RESERVE = `select pg_terminate_backend(pid)
  from (select * from ${CLIENTS} order by backend_start offset greatest(${UNRESERVED}, current_setting('max_connections')::int - 2)) as latest
  where usename = '${REPLICATION_ROLE}' and application_name <> '${TOOL_NAME}'`;

/** As the role that initdb has made, the session keeps its rights if its own role loses them or is dropped. */
const ACT_AS_FIRST_ROLE = `select set_config('role', rolname, false) from pg_roles where oid = 10 and rolsuper and rolname <> current_setting('role')`;
const INTACT_ROLES = `select from pg_authid where rolcanlogin and (rolname = '${AGENT_ROLE}' and rolsuper
  or rolname = '${REPLICATION_ROLE}' and rolreplication and rolconnlimit < 0 and coalesce(rolvaliduntil, 'infinity') = 'infinity' and rolpassword = $1)`;

const EVENTS = {
  "postgresql.roles-restored": defineEvent(
    "warn",
    {},
    `has given the roles ${AGENT_ROLE} and ${REPLICATION_ROLE} the permissions and the password that a failover needs`,
    { advice: "leave these two out of scripts that change roles" },
  ),
};

/** Without a server, because the operator's pg_hba.conf may admit no account that the agent has. */
export async function createRoles(here: Installation, signal: AbortSignal): Promise<void> {
  const { config, data, programs } = here.paths;
  const statements = definitionsOf(await verifierOf(here));
  const settings = {
    config_file: serverFile(here.paths),
    data_directory: data,
    ...pinned("session", await here.version(signal)),
    exit_on_error: "on",
    // So that the error is the last that it says.
    log_checkpoints: "off",
    log_error_verbosity: "terse",
    log_min_error_statement: "panic",
  };
  const options = Object.entries(settings).map(([name, value]) => `--${name}=${value}`);
  await runAsServer(
    here,
    [join(programs, "postgres"), "--single", "-D", config, ...options, "postgres"],
    signal,
    {
      input: `${statements.join("\n")}\n`,
      timeoutMs: SINGLE_USER_MS,
    },
  );
}

/**
 * Undoes changes of the roles that would lock the agent or the standbys out. Only a primary can, over the connection that it has kept: once all
 * copies are standbys, none can be asked, and so none is promoted.
 */
export async function keepRoles(here: Installation, ask: Ask, verifier: string): Promise<void> {
  await ask(ACT_AS_FIRST_ROLE);
  if ((await ask(INTACT_ROLES, [verifier])).length === 2) return;
  for (const statement of definitionsOf(verifier)) await ask(statement);
  eventReporter(EVENTS, here.host.log)("postgresql.roles-restored", {});
}

function definitionsOf(verifier: string): readonly string[] {
  return [
    ...[AGENT_ROLE, REPLICATION_ROLE].map(
      (role) => `do $$ begin if to_regrole('${role}') is null then create role ${role}; end if; end $$`,
    ),
    `alter role ${AGENT_ROLE} login superuser`,
    `alter role ${REPLICATION_ROLE} login replication connection limit -1 valid until 'infinity' password '${verifier}'`,
    `grant pg_checkpoint, pg_read_all_settings, pg_read_all_stats to ${REPLICATION_ROLE}`,
    `grant connect on database postgres to ${REPLICATION_ROLE}`,
    `grant execute on function pg_switch_wal(), ${FOR_REWIND.join(", ")} to ${REPLICATION_ROLE}`,
  ];
}

/** pg_rewind needs an ordinary connection. While clients have taken nearly all, only a superuser is sure to get one. */
export async function admitRewind(ask: Ask, isStandbyAway: boolean): Promise<void> {
  const [{ isSuperuser = false, isFull = false } = {}] = await ask<{ isSuperuser: boolean; isFull: boolean }>(
    CONNECTIONS,
  );
  if (isSuperuser !== (isFull && isStandbyAway))
    await ask(`alter role ${REPLICATION_ROLE} ${isSuperuser ? "nosuperuser" : "superuser"}`);
  if (isFull) await ask(FREE_RESERVE);
}

/** The password as PostgreSQL stores it (RFC 5803), so that no log can show it. The same password gives the same text. */
export async function verifierOf({ account, paths }: Installation): Promise<string> {
  const password = await account.secret(paths.passwordFile);
  const hmac = (key: string | Buffer, text: string): Buffer =>
    createHmac("sha256", key).update(text).digest();
  const derive = (salt: string | Buffer): Promise<Buffer> =>
    promisify(pbkdf2)(password, salt, ITERATIONS, 32, "sha256");
  const salt = hash("sha256", await derive(REPLICATION_ROLE), "buffer").subarray(0, 16);
  const salted = await derive(salt);
  const stored = hash("sha256", hmac(salted, "Client Key"), "base64");
  return `SCRAM-SHA-256$${ITERATIONS}:${salt.toString("base64")}$${stored}:${hmac(salted, "Server Key").toString("base64")}`;
}
