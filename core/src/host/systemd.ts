// Tells whether systemd runs this machine and this process, and runs programs in scopes of their own.

import { existsSync, readFileSync } from "node:fs";
import type { ProcessRequest, ProcessResult } from "../ports/index.js";

/** Whether systemd has booted this machine. */
export function hasSystemd(): boolean {
  return existsSync("/run/systemd/system");
}

/** The service of the machine's systemd that a process belongs to, such as `systole.service`. */
export function serviceOf(pid: number): string | undefined {
  try {
    // A container may see its host's control groups, but the host's systemd does not know the container's process ids.
    const isSystemds = readFileSync("/proc/1/comm", "utf8").trim() === "systemd";
    return isSystemds ? serviceIn(readFileSync(`/proc/${pid}/cgroup`, "utf8")) : undefined;
  } catch {
    return undefined;
  }
}

/** `groups`: the text of /proc/PID/cgroup. A user's own systemd has services too, which do not count. */
export function serviceIn(groups: string): string | undefined {
  return /^(?:0:|\d+:name=systemd):\/(?!user\.slice\/)(?:.*\/)?([^/\n]+\.service)$/m.exec(groups)?.[1];
}

/** What systemd-run prints last before it executes the program. */
const EXECUTES = /^Running (?:scope )?as unit: .*\n/m;

const SCOPE = [
  // It outlives the beginning of a shutdown, until the daemon stops its processes.
  "DefaultDependencies=no",
  // A process that is killed for lack of memory then does not end the others.
  "Delegate=yes",
  "TasksMax=infinity",
].map((property) => `--property=${property}`);

/** Runs the program in a new scope. Where systemd cannot make one, it runs the program all the same. */
export async function runInScope(
  request: ProcessRequest,
  name: string,
  run: (request: ProcessRequest) => Promise<ProcessResult>,
): Promise<ProcessResult> {
  const words = [request.command, ...request.args];
  const plainName = name.replaceAll(/[^\w.-]/g, "_").slice(0, 100);
  const unit = `systole-${plainName}-${crypto.randomUUID().slice(0, 8)}`;
  const scope = [
    "--scope",
    "--collect",
    `--unit=${unit}`,
    `--description=${plainName}, a resource of Systole${request.insteadOf === undefined ? "" : ` instead of ${request.insteadOf}`}`,
    ...SCOPE,
  ];
  // Only versions that know this option expand variables in the arguments.
  const choices = words.some((word) => word.includes("$")) ? [["--expand-environment=no"], []] : [[]];
  for (const options of choices) {
    const args = [...scope, ...options, "--", ...words];
    const result = await run({ ...request, command: "systemd-run", args }).catch(() => undefined);
    const executes = EXECUTES.exec(result?.stderr ?? "");
    if (result !== undefined && executes !== null)
      return { ...result, stderr: result.stderr.slice(executes.index + executes[0].length) };
    // Only systemd-run's own failure proves that the program has not run.
    if (result !== undefined && (result.exitCode !== 1 || result.stdout !== "")) return result;
  }
  return run(request);
}
