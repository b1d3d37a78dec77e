// Takes a database into a cluster, and gives it back.
import { existsSync } from "node:fs";
import { readFile, readlink, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type Admission, errorText, type Release, type ServiceProposal } from "@systole/sdk";
import { everyProcess, samePath } from "@systole/sdk/node";
import { identityOf, isMountPoint, isStandby, isUsed, keptData } from "./data-directory.js";
import { debianClusters, setStartedAtBoot, startCommand, unitOf } from "./debian.js";
import { type Host, Installation, pathsOf, textOf } from "./installation.js";
import { findPostmaster } from "./postmaster.js";
import { compare, factsOfPrimary, majorVersion, routeTo } from "./primary-facts.js";
import { AGENT_ROLE, configured, REPLICATION_ROLE, serverFile, setAccess, writeRole } from "./settings.js";

const OLDEST_VERSION = 15;
const START_MS = 600_000;
const PROGRAMS = ["postgres", "pg_controldata", "pg_basebackup", "pg_rewind", "psql"];

type Parameters = Readonly<Record<string, string>>;

/** `instance`: one of Debian's clusters as `15-main`, or a data directory. */
export async function propose(
  instance: string | undefined,
  host: Host,
  signal: AbortSignal,
): Promise<ServiceProposal> {
  const all = await databasesHere(host, signal);
  const nameOf = ({ cluster, data }: Parameters): string => cluster?.replace("/", "-") ?? data ?? "";
  const [parameters, ...others] = all.filter((one) => instance === undefined || nameOf(one) === instance);
  const choices = all.map((one) => `postgresql@${nameOf(one)}`).join(" or ");
  if (all.length === 0)
    throw new Error(
      "there is no PostgreSQL on this machine; install it, and start it unless it is a package of Debian or Ubuntu",
    );
  if (parameters === undefined || others.length > 0)
    throw new Error(`name one of the databases on this machine: --service ${choices}`);
  const here = installationOf(parameters, host);
  const { data, config } = here.paths;
  const [problem] = await problemsOf(here, signal);
  if (problem !== undefined) throw new Error(problem);
  if ((await identityOf(here.paths)) === undefined) throw new Error(`${data} has no database; create one`);
  if (isStandby(here.paths))
    throw new Error(
      `${data} is a standby; run this on the machine with the primary, or remove its standby.signal if there is none any more`,
    );
  const postmaster = await findPostmaster(here.paths);
  if (postmaster !== undefined && String(postmaster.port) !== (await configured(here, "port", signal)))
    throw new Error(
      `PostgreSQL uses the port ${postmaster.port}, which is not that of its configuration; write all its settings into ${join(config, "postgresql.conf")}`,
    );
  const unit =
    parameters["cluster"] === undefined && postmaster !== undefined
      ? await unitOf(here, postmaster.pid, signal)
      : undefined;
  const notes = [
    `The database in ${data} stays as it is, and becomes the primary. PostgreSQL is restarted once, and only Systole starts it from now on.`,
    `It gets the roles ${AGENT_ROLE} and ${REPLICATION_ROLE}, and listens on all addresses, with TLS. Which clients may connect is still up to ${await configured(here, "hba_file", signal)}.`,
    ...(unit === undefined ? [] : [`Run \`systemctl disable ${unit}\` on each machine.`]),
    ...(config === data
      ? ["Its configuration is among the data, so later changes must be made on each node."]
      : []),
    ...(await remarksOf(here, signal)).map((remark) => `Note: ${remark}.`),
  ];
  return { parameters, secrets: ["password"], notes };
}

/** Debian's clusters, and other servers that run. */
async function databasesHere(host: Host, signal: AbortSignal): Promise<readonly Parameters[]> {
  const found: Parameters[] = [];
  for (const cluster of await debianClusters()) {
    const { paths } = installationOf({ cluster }, host);
    const written =
      /^[ \t]*data_directory[ \t=]*'(.*?)'/m.exec(
        (await textOf(join(paths.config, "postgresql.conf"))) ?? "",
      )?.[1] ?? paths.data;
    found.push({ cluster, ...(written !== paths.data && { data: written }) });
  }
  for (const { pid, args } of await everyProcess(([program = ""]) =>
    /(?:^|\/)(?:postgres|postmaster)$/.test(program),
  )) {
    const data = await readlink(`/proc/${pid}/cwd`);
    if (found.some((one) => samePath(installationOf(one, host).paths.data, data))) continue;
    const uid = /^Uid:\s+(\d+)/m.exec(await readFile(`/proc/${pid}/status`, "utf8"))?.[1] ?? "";
    const user = (
      await host.processes.run({ command: "id", args: ["-nu", uid], timeoutMs: START_MS }, signal)
    ).stdout.trim();
    const file = /config[_-]file=([^\0]+)/.exec(args.join("\0"))?.[1];
    const directory = existsSync(join(data, "postgresql.conf"))
      ? data
      : (args[args.indexOf("-D") + 1] ?? data);
    const config = file === undefined ? directory : dirname(file);
    const programs = dirname(await readlink(`/proc/${pid}/exe`));
    found.push({ data, ...(config !== data && { config }), programs, ...(user !== "postgres" && { user }) });
  }
  return found;
}

function installationOf(parameters: Parameters, host: Host): Installation {
  return new Installation(pathsOf({ parameters, parameterFiles: { password: "" } }), host);
}

/** What keeps this machine from running a copy. It needs no data for that. */
export async function problemsOf(here: Installation, signal: AbortSignal): Promise<readonly string[]> {
  const { programs, data } = here.paths;
  const missing = PROGRAMS.find((name) => !existsSync(join(programs, name)));
  if (missing !== undefined)
    return [`there is no ${join(programs, missing)}; install the same version of PostgreSQL on each node`];
  if (process.getuid?.() !== 0) return [];
  const version = await majorVersion(here, signal);
  if (version < OLDEST_VERSION)
    return [`PostgreSQL ${version} is too old; upgrade it to ${OLDEST_VERSION} or later`];
  return (await isMountPoint(data))
    ? [`${data} is a mount point, so its data could not be set aside; move it into a directory below that`]
    : [];
}

/** Settings that are outside the promise, and data that was kept. */
export async function remarksOf(here: Installation, signal: AbortSignal): Promise<readonly string[]> {
  const setting = (name: string): Promise<string> => configured(here, name, signal).catch(() => "");
  const [commit, fsync, pages, level] = await Promise.all(
    ["synchronous_commit", "fsync", "full_page_writes", "wal_level"].map(setting),
  );
  const kept = (await keptData(here.paths)).filter((path) => !path.startsWith(`${here.paths.work}/`));
  return [
    ["off", "local", "remote_write"].includes(commit ?? "") &&
      `synchronous_commit is ${commit}, so a failure can lose acknowledged commits; set it to on`,
    fsync === "off" && "fsync is off, so a power failure can destroy the data; set it to on",
    pages === "off" && "full_page_writes is off, so a former primary cannot be rewound, and is copied anew",
    level === "logical" &&
      "logical replication slots stay on their node, so subscribers must be set up again after a failover",
    kept.length > 0 && `former data is kept in ${kept.join(", ")}; delete it when you no longer need it`,
  ].filter((remark) => remark !== false);
}

export async function admit(
  here: Installation,
  nodes: readonly string[],
  signal: AbortSignal,
): Promise<Admission> {
  const { data, work } = here.paths;
  const hadWork = existsSync(work);
  try {
    // The copy makes the same checks later, so a primary that cannot be asked now refuses nothing.
    const primary = await factsOfPrimary(here, await routeTo(here, nodes, signal), signal).catch(
      (error: unknown) => errorText(error),
    );
    const warnings =
      typeof primary === "string"
        ? [`the primary cannot be asked yet, so the copy may have to wait: ${primary}`]
        : await compare(here, primary, signal);
    const isWorthAsking = (await identityOf(here.paths)) !== undefined && (await isUsed(here, signal));
    return { warnings, ...(isWorthAsking && { usedData: `the database in ${data}` }) };
  } finally {
    if (!hadWork)
      await here.asOwner(["rm", "-f", join(work, "pgpass")], signal).then(
        () => rm(work, { recursive: true }),
        () => undefined,
      );
  }
}

export async function release(
  here: Installation,
  { hasLatestData, starts }: Release,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { data, config, work } = here.paths;
  if (!existsSync(work) || (await findPostmaster(here.paths)) !== undefined) return [];
  await rm(join(work, "pgpass"), { force: true });
  if ((await identityOf(here.paths)) === undefined) return [`${data} has no complete database.`];
  const [signalFile, command] = [join(data, "standby.signal"), startCommand(here)];
  const lastStart = (await textOf(join(data, "postmaster.opts"))) ?? "";
  // Otherwise the data is still the machine's own.
  const isCopy = isStandby(here.paths) || lastStart.includes(serverFile(here.paths));
  const isBehind = isCopy && !hasLatestData;
  if (isCopy) await writeRole(here, {}, signal);
  await (isBehind ? here.write(signalFile, "", signal) : rm(signalFile, { force: true }));
  const kept = `${data} keeps a copy of the database, which is stopped and no longer follows.`;
  // A machine that had no cluster of Debian before it joined has none again.
  if (!existsSync(join(config, "postgresql.conf"))) return [`${kept} It has no configuration.`];
  await setStartedAtBoot(here, !isBehind, signal);
  await setAccess(here, false, signal);
  if (isBehind)
    return [
      `${kept} \`${command.join(" ")}\` opens it for reading, and \`select pg_promote()\` then for writing.`,
    ];
  if (!starts) return [`\`${command.join(" ")}\` starts PostgreSQL without Systole.`];
  await here.asRoot(command, signal, { timeoutMs: START_MS });
  return [`PostgreSQL runs with the data in ${data}, without Systole.`];
}
