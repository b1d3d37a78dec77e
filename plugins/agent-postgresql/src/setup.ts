// Takes a database into a cluster, and gives it back.
import { dirname, join } from "node:path";
import { advised, type Admission, type Release, type ServiceProposal } from "@systole/sdk";
import { everyProcess } from "@systole/sdk/node";
import { removeAccess } from "./access.js";
import { Account, isRoot, nameOfUser, ofProcess, userOf } from "./account.js";
import { writeRole, writeAltered } from "./auto-conf.js";
import { checkDatabases, checkSettings } from "./checks.js";
import { isMountPoint, isStandby, isUsed, kept } from "./data-directory.js";
import { environmentFile } from "./environment.js";
import { whyExposed } from "./exposure.js";
import { identityOf } from "./identity.js";
import {
  canTakeFromBoot,
  debianClusters,
  setStartedAtBoot,
  startAlone,
  startCommand,
  unitOf,
  standInForUnit,
} from "./debian.js";
import { type Host, Installation, pathsOf } from "./installation.js";
import { openDefaultFile } from "./listen.js";
import { findPostmaster } from "./postmaster.js";
import { compare, factsOfPrimary, type PrimaryFacts, routeTo } from "./primary-facts.js";
import { AGENT_ROLE, configured, REPLICATION_ROLE, serverFile } from "./settings.js";
import { localSettings, sharedSettings } from "./shared-settings.js";
import { ownSlots } from "./slots.js";
import type { AskIn } from "./survey.js";
import { asOwner, whyNotTaken } from "./takeover.js";

const OLDEST_VERSION = 15;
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
  const { data } = here.paths;
  const [problem] = await problemsOf(here, signal);
  if (problem !== undefined) throw new Error(problem);
  if ((await identityOf(here)) === undefined) throw new Error(`${data} has no database; create one`);
  if (await isStandby(here))
    throw new Error(
      `${data} is a standby; run this on the machine with the primary, or remove its standby.signal if there is none any more`,
    );
  const postmaster = await findPostmaster(here);
  const askIn = asOwner(here, postmaster, signal);
  const refusal =
    (await whyNotTaken(here, postmaster, askIn("postgres"), signal)) ?? (await whyExposed(here, signal));
  if (refusal !== undefined) throw new Error(refusal);
  const unit =
    parameters["cluster"] === undefined && postmaster !== undefined
      ? await unitOf(here, postmaster.pid, signal)
      : undefined;
  const notes = [
    `The database in ${data} stays as it is, and becomes the primary. PostgreSQL is restarted once, and only Systole starts it from now on.`,
    `It gets the roles ${AGENT_ROLE} and ${REPLICATION_ROLE}, which only the nodes can use. It listens where it does now, and on its node's address and its VIPs, with TLS. Which clients may connect is still up to ${await configured(here, "hba_file", signal)}.`,
    ...(unit === undefined ? [] : [`Run ${advised`systemctl disable ${unit}`} on each machine.`]),
    ...(parameters["cluster"] === undefined
      ? [
          `The variables that its libraries and archiving tools use are kept in ${environmentFile(here.paths)}.`,
        ]
      : []),
    ...(await remarksOf(here, askIn, signal)).map((remark) => `Note: ${remark}.`),
  ];
  return { parameters, secrets: ["password"], notes };
}

/** Debian's clusters, and other servers that run. */
async function databasesHere(host: Host, signal: AbortSignal): Promise<readonly Parameters[]> {
  const found: Parameters[] = [];
  const ofDebian = new Account("postgres", "/", host.processes);
  for (const cluster of await debianClusters(ofDebian)) {
    const { paths } = installationOf({ cluster }, host);
    const written =
      /^[ \t]*data_directory[ \t=]*'(.*?)'/m.exec(
        (await ofDebian.textOf(join(paths.config, "postgresql.conf"))) ?? "",
      )?.[1] ?? paths.data;
    found.push({ cluster, ...(written !== paths.data && { data: written }) });
  }
  for (const { pid, args } of await everyProcess(([program = ""]) =>
    /(?:^|\/)(?:postgres|postmaster)$/.test(program),
  )) {
    const [data, uid] = [ofProcess(pid, "cwd"), userOf(pid)];
    // PostgreSQL does not run as root, but any user can give that name to a program that does.
    if (data === "" || !(uid > 0)) continue;
    const user = await nameOfUser(uid, host.processes, signal);
    const account = new Account(user, "/", host.processes);
    const known = await Promise.all(
      found.map((one) => account.realpath(installationOf(one, host).paths.data)),
    );
    if (known.includes(data)) continue;
    const file = /config[_-]file=([^\0]+)/.exec(args.join("\0"))?.[1];
    const directory = (await account.exists(join(data, "postgresql.conf")))
      ? data
      : (args[args.indexOf("-D") + 1] ?? data);
    const config = file === undefined ? directory : dirname(file);
    const programs = dirname(ofProcess(pid, "exe"));
    found.push({ data, ...(config !== data && { config }), programs, ...(user !== "postgres" && { user }) });
  }
  return found;
}

function installationOf(parameters: Parameters, host: Host): Installation {
  return new Installation(pathsOf({ parameters, parameterFiles: { password: "" } }), host);
}

/** What keeps this machine from running a copy. It needs no data for that. */
export async function problemsOf(here: Installation, signal: AbortSignal): Promise<readonly string[]> {
  const { programs, data, user } = here.paths;
  for (const path of PROGRAMS.map((name) => join(programs, name)))
    if (!(await here.account.exists(path)))
      return [
        `there is no ${path} for the account ${user}; install the same version of PostgreSQL on each node`,
      ];
  if (!isRoot()) return [];
  const version = await here.version(signal);
  if (version < OLDEST_VERSION)
    return [`PostgreSQL ${version} is too old; upgrade it to ${OLDEST_VERSION} or later`];
  return (await isMountPoint(here, data))
    ? [`${data} is a mount point, so its data could not be set aside; move it into a directory below that`]
    : [];
}

/** What is outside the promise, and data that was kept. */
export async function remarksOf(
  here: Installation,
  askIn: AskIn,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const [former, { config, user }] = [await kept(here, "data"), here.paths];
  return [
    ...(await checkSettings(here, signal)).warnings,
    ...(await checkDatabases(here, askIn, signal).catch(() => [])),
    !(await canTakeFromBoot(here)) &&
      `a boot starts PostgreSQL without Systole, because the account ${user} may not change ${join(config, "start.conf")}; write manual into it`,
    former.length > 0 && `former data is kept in ${former.join(", ")}; delete it when you no longer need it`,
  ].filter((remark) => remark !== false);
}

/** The facts of the primary, for a machine that joins and may not connect to it yet. */
export async function brief(
  here: Installation,
  nodes: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  return JSON.stringify(
    await factsOfPrimary(here, await routeTo(here, { addresses: nodes }, signal), signal),
  );
}

export async function admit(
  here: Installation,
  briefing: string | undefined,
  signal: AbortSignal,
): Promise<Admission> {
  const { data, config } = here.paths;
  // The copy makes the same checks later, so a primary that cannot be asked now refuses nothing.
  const warnings =
    briefing === undefined
      ? ["the primary cannot be asked yet, so the copy may have to wait"]
      : await compare(here, JSON.parse(briefing) as PrimaryFacts, signal);
  const isWorthAsking = (await identityOf(here)) !== undefined && (await isUsed(here, signal));
  // The copy replaces files among the data, and a machine without a database has none.
  const unsafeFiles = config === data ? undefined : await whyExposed(here, signal).catch(() => undefined);
  return {
    warnings,
    ...(isWorthAsking && { usedData: `the database in ${data}` }),
    ...(unsafeFiles && { unsafeFiles }),
  };
}

export async function release(
  here: Installation,
  { hasLatestData, starts }: Release,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { account } = here;
  const { data, config, work } = here.paths;
  if (!(await account.exists(work)) || (await findPostmaster(here)) !== undefined) return [];
  await standInForUnit(here, false, signal);
  for (const name of ["pgpass", "unarchived", "forced", "note"]) await account.remove(join(work, name));
  await account.remove(openDefaultFile(here.paths));
  if ((await identityOf(here)) === undefined) return [`${data} has no complete database.`];
  const [signalFile, command] = [join(data, "standby.signal"), startCommand(here.paths)];
  const lastStart = (await account.textOf(join(data, "postmaster.opts"))) ?? "";
  // Otherwise the data is still the machine's own.
  const isCopy = (await isStandby(here)) || lastStart.includes(serverFile(here.paths));
  const isBehind = isCopy && !hasLatestData;
  if (isCopy) await writeRole(here, {});
  // The server no longer reads local.conf.
  if (isCopy) await writeAltered(here, { ...(await sharedSettings(here)), ...(await localSettings(here)) });
  // Nobody would advance the agent's slots, so they would fill the disk.
  const slots = (await ownSlots(here)).map((name) => join(data, "pg_replslot", name));
  if (isCopy) await account.run(["rm", "-rf", ...slots], signal);
  await (isBehind ? here.account.write(signalFile, "") : account.remove(signalFile));
  const keeps = `${data} still holds the database, which is stopped and no longer replicates.`;
  // A machine that had no cluster of Debian before it joined has none again.
  if (!(await account.exists(join(config, "postgresql.conf")))) return [`${keeps} It has no configuration.`];
  const left = [
    (await setStartedAtBoot(here, !isBehind, signal)) ?? [],
    await removeAccess(here, signal),
  ].flat();
  if (isBehind)
    return [
      `${keeps} \`${command}\` opens it for reading, and \`select pg_promote()\` then for writing.`,
      ...left,
    ];
  if (!starts) return [`\`${command}\` starts PostgreSQL without Systole.`, ...left];
  await startAlone(here, signal);
  return [`PostgreSQL runs with the data in ${data}, without Systole.`, ...left];
}
