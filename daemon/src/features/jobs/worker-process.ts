// A worker is a process of its own, which outlives the operator's terminal and the daemon.
import { once } from "node:events";
import { join } from "node:path";
import type { OpenFile, Files } from "@systole/core/files";
import type { StartOptions, Machine } from "../../kit/machine.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";
import { systoleCommand } from "../../kit/run-systole.js";

/** @limit Commands: Size of `update.log`. It is emptied before the next step. */
const MAX_LOG_BYTES = 8 * 1024 * 1024;
const COMMAND = "job-worker";

/** The node of a worker and the directories of its daemon. */
export type Place = NodeDirectories & { readonly node: string };

export function directoryOptions({ haDir, stateDir, runDir }: Place): readonly string[] {
  return ["--ha-dir", haDir, "--state-dir", stateDir, "--run-dir", runDir];
}

/** The output of workers and of the commands that they run. */
export function logPath({ stateDir }: Place): string {
  return join(stateDir, "update.log");
}

/** Starts Node.js in a session of its own, and closes `log`. Returns the process id. */
export async function startDetached(
  machine: Machine,
  args: string[],
  from: Pick<StartOptions, "cwd" | "env">,
  log?: OpenFile,
): Promise<number> {
  const stdio: StartOptions["stdio"] = ["ignore", log?.descriptor ?? "inherit", log?.descriptor ?? "inherit"];
  const child = machine.processes.start(machine.installation.runtime.path, args, {
    ...from,
    stdio,
    detached: true,
  });
  child.unref();
  await once(child, "spawn").finally(() => log?.close());
  return Number(child.pid);
}

export async function startWorker(machine: Machine, place: Place): Promise<number> {
  const path = logPath(place);
  if (((await machine.files.info(path).catch(() => undefined))?.size ?? 0) > MAX_LOG_BYTES)
    await machine.files.write(path, "");
  const [, ...args] = systoleCommand(machine, [COMMAND, "--node", place.node, ...directoryOptions(place)]);
  return startDetached(
    machine,
    args,
    { cwd: "/" },
    await machine.files.open(path, "append", { mode: 0o600 }),
  );
}

export function recordWorker(files: Files, { runDir }: Place, pid: number): Promise<void> {
  return files.replace(join(runDir, `${COMMAND}.pid`), String(pid), { mode: 0o600, durable: false });
}

/** The process id of the worker, if it lives. An earlier daemon may have started it. */
export async function recordedWorker(files: Files, { runDir }: Place): Promise<number | undefined> {
  const pid = Number(await files.text(join(runDir, `${COMMAND}.pid`)).catch(() => 0));
  const commandLine = await files.text(`/proc/${pid}/cmdline`).catch(() => "");
  return commandLine.split("\0").includes(COMMAND) ? pid : undefined;
}
