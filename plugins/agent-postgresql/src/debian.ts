// Debian's and Ubuntu's clusters: their files in /etc/postgresql, and their units.
import { existsSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { hasSystemd } from "@systole/sdk/node";
import { type Installation, textOf } from "./installation.js";

const UNIT_MS = 600_000;
/** Replaces `auto` in start.conf. A `manual` of the operator stays when the database is given back. */
const TAKEN = "manual # Systole starts this server";
/** The clusters that postgresql.service starts. */
const WANTED = "/run/systemd/generator/postgresql.service.wants";

/** Such as `15/main`. */
export async function debianClusters(): Promise<readonly string[]> {
  const namesIn = (path: string): Promise<string[]> => readdir(join("/etc/postgresql", path)).catch(() => []);
  const all = await Promise.all(
    (await namesIn("")).map(async (version) => (await namesIn(version)).map((name) => `${version}/${name}`)),
  );
  return all.flat().filter((cluster) => existsSync(`/etc/postgresql/${cluster}/postgresql.conf`));
}

/** The variables of the server. Also makes the directory of its socket, which is empty after a boot without systemd. */
export async function environmentOf(
  here: Installation,
  signal: AbortSignal,
): Promise<Readonly<Record<string, string>>> {
  const { cluster, config, user, work } = here.paths;
  if (cluster === undefined) return { HOME: work };
  if (!existsSync("/run/postgresql"))
    await here.asRoot(["install", "-d", "-m", "2775", "-o", user, "/run/postgresql"], signal);
  const lines = ((await textOf(join(config, "environment"))) ?? "").matchAll(
    /^[ \t]*(\w+)[ \t]*=[ \t]*(?:'(.*)'|([^\s#]*))/gm,
  );
  return {
    HOME: "/var/lib/postgresql",
    ...Object.fromEntries([...lines].map(([, name, quoted, bare]) => [name, quoted ?? bare])),
  };
}

/** Whether the boot and the package's scripts start the server. */
export async function setStartedAtBoot(
  here: Installation,
  isStarted: boolean,
  signal: AbortSignal,
): Promise<void> {
  const path = join(here.paths.config, "start.conf");
  const text = here.paths.cluster === undefined ? undefined : await textOf(path);
  if (text === undefined) return;
  const changed = isStarted ? text.replace(TAKEN, "auto") : text.replace(/^[ \t]*auto\b/m, TAKEN);
  const hasChanged = await here.write(path, changed, signal, 0o644);
  // The file may have come from another node since systemd has read it.
  const isWanted = existsSync(`${WANTED}/postgresql@${here.paths.cluster?.replace("/", "-")}.service`);
  if (hasSystemd() && (hasChanged || (isWanted && !isStarted)))
    await here.asRoot(["systemctl", "daemon-reload"], signal);
}

/** The service of systemd in which the process runs as its main one. */
export async function unitOf(
  here: Installation,
  pid: number,
  signal: AbortSignal,
): Promise<string | undefined> {
  const unit = hasSystemd()
    ? /\/([^/\n]+\.service)$/m.exec((await textOf(`/proc/${pid}/cgroup`)) ?? "")?.[1]
    : undefined;
  const main =
    unit &&
    (await here
      .asRoot(["systemctl", "show", "--value", "--property=MainPID", "--", unit], signal)
      .catch(() => ""));
  return main === String(pid) ? unit : undefined;
}

export async function stopUnit(here: Installation, unit: string, signal: AbortSignal): Promise<void> {
  await here.asRoot(["systemctl", "stop", "--", unit], signal, { timeoutMs: UNIT_MS });
}

/** The command with which an operator starts the server without Systole. */
export function startCommand({
  paths: { cluster, programs, config, log, user },
}: Installation): readonly string[] {
  if (cluster !== undefined) return ["pg_ctlcluster", cluster, "start"];
  return ["runuser", "-u", user, "--", join(programs, "pg_ctl"), "-D", config, "-l", log, "start"];
}
