// Debian's and Ubuntu's clusters: their files in /etc/postgresql, and their units.
import { join } from "node:path";
import { commandLine } from "@systole/sdk";
import { hasSystemd } from "@systole/sdk/node";
import { type Account, isForbidden, isWanted, ofProcess, isRoot } from "./account.js";
import { runAsServer } from "./environment.js";
import type { Installation, Paths } from "./installation.js";

const UNIT_MS = 600_000;
/** Replaces `auto` in start.conf. A `manual` of the operator stays when the database is given back. */
const TAKEN = "manual # Systole starts this server";
/** The unit through which hooks and operators reach all clusters of a machine. */
export const COMMON_UNIT = "postgresql.service";
const AUTO = /^[ \t]*auto\b/m;

/** Such as `15/main`. */
export async function debianClusters(account: Account): Promise<readonly string[]> {
  const found: string[] = [];
  for (const version of await account.namesIn("/etc/postgresql"))
    for (const name of await account.namesIn(`/etc/postgresql/${version}`))
      if (await account.exists(`/etc/postgresql/${version}/${name}/postgresql.conf`))
        found.push(`${version}/${name}`);
  return found;
}

/** The directory of the server's socket is missing after a boot without systemd. */
export async function provideSocketDirectory({ account, paths }: Installation): Promise<void> {
  if (paths.cluster !== undefined) await account.provideDirectory("/run/postgresql", 0o2775);
}

/** Whether the boot and the package's scripts start the server. Returns what the operator must do if the account may not change that. */
export async function setStartedAtBoot(
  { account, paths }: Installation,
  isStarted: boolean,
  signal: AbortSignal,
): Promise<string | undefined> {
  const path = join(paths.config, "start.conf");
  const text = paths.cluster === undefined ? undefined : await account.textOf(path);
  if (text === undefined) return undefined;
  const changed = isStarted ? text.replace(TAKEN, "auto") : text.replace(AUTO, TAKEN);
  try {
    await account.edit(path, changed);
  } catch (error) {
    if (!isForbidden(error)) throw error;
    return `Write \`${isStarted ? "auto" : "manual"}\` into ${path}, which the account ${paths.user} may not change.`;
  }
  // The file may have come from another node since systemd has read it.
  if (hasSystemd() && (changed !== text || (!isStarted && isWanted(unitOfCluster(paths)))))
    await account.systemctl(["daemon-reload"], signal);
  return undefined;
}

/** False: the boot starts the server, and the agent cannot change that. */
export async function canTakeFromBoot({ account, paths }: Installation): Promise<boolean> {
  const path = join(paths.config, "start.conf");
  return (
    paths.cluster === undefined || !AUTO.test((await account.textOf(path)) ?? "") || account.mayWrite(path)
  );
}

/** The server has left its unit. So that no command for `COMMON_UNIT` passes unheard, a reload is sent on, and a stop or restart is refused. */
export async function standInForUnit(
  { account, paths: { cluster } }: Installation,
  isSo: boolean,
  signal: AbortSignal,
): Promise<void> {
  if (cluster === undefined || !hasSystemd() || !isRoot()) return;
  const text = `# Systole runs the cluster ${cluster}. Use \`systole restart\` or \`systole disable\` for it.
[Unit]\nRefuseManualStop=yes\n[Service]\nExecReload=/usr/bin/pg_ctlcluster --skip-systemctl-redirect ${cluster} reload\n`;
  await account.dropIn(
    `${COMMON_UNIT}.d/systole-${cluster.replace("/", "-")}.conf`,
    isSo ? text : undefined,
    signal,
  );
}

function unitOfCluster({ cluster }: Paths): string {
  return `postgresql@${cluster?.replace("/", "-")}.service`;
}

/** The service of systemd in which the process runs as its main one. */
export async function unitOf(
  here: Installation,
  pid: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  const unit = hasSystemd() ? /\/([^/\n]+\.service)$/m.exec(ofProcess(pid, "cgroup"))?.[1] : undefined;
  const main =
    unit &&
    (await here.account
      .systemctl(["show", "--value", "--property=MainPID", "--", unit], signal)
      .catch(() => ""));
  return main === String(pid) ? unit : undefined;
}

export async function stopUnit(here: Installation, unit: string, signal: AbortSignal): Promise<void> {
  await here.account.systemctl(["stop", "--", unit], signal, UNIT_MS);
}

/** The command with which an operator starts the server without Systole. */
export function startCommand(paths: Paths): string {
  const { cluster, user, programs, config, log } = paths;
  return cluster === undefined
    ? commandLine`runuser -u ${user} -- ${join(programs, "pg_ctl")} -D ${config} -l ${log} start`
    : commandLine`pg_ctlcluster ${cluster} start`;
}

/** Starts the server as the machine did before it had Systole. */
export async function startAlone(here: Installation, signal: AbortSignal): Promise<void> {
  const { account, paths } = here;
  const [{ cluster, programs, config, log }, options] = [paths, { timeoutMs: UNIT_MS }];
  await provideSocketDirectory(here);
  if (cluster !== undefined && hasSystemd())
    await account.systemctl(["start", "--", unitOfCluster(paths)], signal, UNIT_MS);
  else if (cluster !== undefined) await account.run(["pg_ctlcluster", cluster, "start"], signal, options);
  else await runAsServer(here, [join(programs, "pg_ctl"), "-D", config, "-l", log, "start"], signal, options);
}
