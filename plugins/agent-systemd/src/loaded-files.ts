// Finds out since when a unit has been running with its files. systemd has no command that tests them, but a start does, and so do most reloads.
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import type { SystemdUnits } from "@systole/sdk/node";
import { unitFiles } from "./unit-needs.js";

/** Many units count as active before they have read their configuration. */
const SETTLED_MS = 3000;
const PROPERTIES = [
  "Id",
  "FragmentPath",
  "EnvironmentFiles",
  "ActiveState",
  "ActiveEnterTimestamp",
  "NeedDaemonReload",
  "ExecStart",
  "ExecReload",
] as const;

export interface Load {
  /** Of all services of the unit, the earliest. 0: one does not run, or systemd has not read its files. */
  readonly atMs: number;
  /** The latest start. */
  readonly startedAtMs: number;
  /** A reload loads all that has changed, and fails if it cannot. */
  readonly canReload: boolean;
}

export function provenAtMs({ atMs, startedAtMs }: Load, nowMs: number): number {
  return nowMs - startedAtMs < SETTLED_MS ? 0 : atMs;
}

export async function loadOf(name: string, units: SystemdUnits, signal: AbortSignal): Promise<Load> {
  const words = [`--property=${PROPERTIES.join(",")}`, "--", name, ...(await units.partsOf(name, signal))];
  let shown = await units.systemctl.ask(["show", "--timestamp=us", ...words], signal);
  // systemd before 247 shows only whole seconds.
  if (!shown.ok) shown = await units.systemctl.ask(["show", ...words], signal);
  if (!shown.ok) throw new Error(shown.answer.reason);
  const loads = await Promise.all(shown.value.split("\n\n").map(loadIn));
  const services = loads.filter((one) => one !== undefined);
  return {
    atMs: Math.min(Date.now(), ...services.map(({ atMs }) => atMs)),
    startedAtMs: Math.max(0, ...services.map(({ startedAtMs }) => startedAtMs)),
    canReload: services.every(({ canReload }) => canReload),
  };
}

/** `shown`: the properties of one unit. Undefined: it runs no program. */
export async function loadIn(shown: string): Promise<Load | undefined> {
  const all = (name: (typeof PROPERTIES)[number]): readonly string[] =>
    shown.split("\n").flatMap((line) => (line.startsWith(`${name}=`) ? line.slice(name.length + 1) : []));
  const one = (name: (typeof PROPERTIES)[number]): string => all(name).join(" ");
  if (!/path=(?!\S*\/true )/.test(one("ExecStart"))) return undefined;
  const startedAtMs = timeIn(one("ActiveEnterTimestamp"));
  const ofSystemd = unitFiles({
    Id: one("Id"),
    FragmentPath: one("FragmentPath"),
    EnvironmentFiles: one("EnvironmentFiles"),
  });
  // A signal is delivered whatever the files contain.
  const checks = all("ExecReload").filter((line) => !/\b(?:p?kill|killall|true)\b/.test(line));
  const canReload = checks.length > 0 && (await changedAtMs(ofSystemd)) <= startedAtMs;
  const hasReloaded = canReload && checks.every((line) => / code=exited ; status=0\b/.test(line));
  const reloadedAtMs = hasReloaded ? timeIn(/start_time=\[(.*?)]/.exec(checks[0] ?? "")?.[1] ?? "") : 0;
  const isRunning = one("ActiveState") === "active" && one("NeedDaemonReload") !== "yes";
  return { atMs: isRunning ? Math.max(startedAtMs, reloadedAtMs) : 0, startedAtMs, canReload };
}

/** The last change of these files, or of anything in these directories. */
export async function changedAtMs(paths: readonly string[]): Promise<number> {
  let latest = 0;
  for (const path of paths)
    for (const name of ["", ...(await readdir(path, { recursive: true }).catch(() => []))])
      latest = Math.max(latest, (await stat(join(path, name)).catch(() => undefined))?.ctimeMs ?? 0);
  return latest;
}

/** systemd shows the time of the machine's zone, as in `Tue 2026-12-29 10:00:00.123456 CET`. 0: none. */
function timeIn(text: string): number {
  const [, day, time] = /(\d{4}-\d\d-\d\d) ([\d:.]+)/.exec(text) ?? [];
  return Date.parse(`${day}T${time}`) || 0;
}
