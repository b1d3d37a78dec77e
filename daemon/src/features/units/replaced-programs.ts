// Finds services that run a program which an upgrade has replaced. A package restarts nothing in a scope, nor a unit that the cluster has started
// again during the upgrade.
import type { Finding } from "@systole/core/ports";
import { Systemctl } from "@systole/sdk/node";
import type { Machine } from "../../kit/machine.js";
import { newFinding } from "../../node/problems/problems.js";

/** The scope of a resource, or the daemon's service, in which resources run that got no scope. */
const OURS = /\/systole(-[^/]+\.scope|\.service)(\/|$)/m;
/** `daemon-outdated` tells of the daemon's own runtime. */
const REPLACED = /^(?!.*\/node )(.+) \(deleted\)$/;

export async function replacedPrograms(machine: Machine, signal: AbortSignal): Promise<readonly Finding[]> {
  if (!machine.systemd.isRunning()) return [];
  const question = ["show", "--value", "--property=After", "systole-order-*.service"];
  const ordered = await new Systemctl(machine.processes).ask(question, signal);
  const units = ordered.ok ? ordered.value.split(/\s+/) : [];
  const isOurs = async (pid: string): Promise<boolean> =>
    units.includes(machine.systemd.serviceOf(Number(pid)) ?? "none") ||
    OURS.test(await machine.files.text(`/proc/${pid}/cgroup`).catch(() => ""));
  const programs = new Set<string>();
  for (const pid of (await machine.files.list("/proc")).filter((name) => /^\d+$/.test(name))) {
    const program = REPLACED.exec(await machine.files.readLink(`/proc/${pid}/exe`).catch(() => ""))?.[1];
    if (program !== undefined && (await isOurs(pid))) programs.add(program);
  }
  return [...programs].map((program) => newFinding("program-replaced", [program], { program }));
}
