// A worker is a process of its own, which outlives the operator's terminal and the daemon.
import { spawn, type SpawnOptions, type StdioOptions } from "node:child_process";
import { once } from "node:events";
import { open, readFile, stat, truncate, type FileHandle } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "@systole/core/files";
import { PROGRAM } from "../../kit/version.js";
import type { NodeDirectories } from "../../node/peers/node-subprocess.js";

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
export async function startDetached(args: string[], from: SpawnOptions, log?: FileHandle): Promise<number> {
  const stdio: StdioOptions = ["ignore", log?.fd ?? "inherit", log?.fd ?? "inherit"];
  const child = spawn(process.execPath, args, { ...from, stdio, detached: true });
  child.unref();
  await once(child, "spawn").finally(() => log?.close());
  return Number(child.pid);
}

export async function startWorker(place: Place): Promise<number> {
  const path = logPath(place);
  if (((await stat(path).catch(() => undefined))?.size ?? 0) > MAX_LOG_BYTES) await truncate(path);
  const args = [PROGRAM, COMMAND, "--node", place.node, ...directoryOptions(place)];
  return startDetached(args, { cwd: "/" }, await open(path, "a", 0o600));
}

export function recordWorker({ runDir }: Place, pid: number): Promise<void> {
  return replaceFile(join(runDir, `${COMMAND}.pid`), String(pid), { mode: 0o600, durable: false });
}

/** The process id of the worker, if it lives. An earlier daemon may have started it. */
export async function recordedWorker({ runDir }: Place): Promise<number | undefined> {
  const pid = Number(await readFile(join(runDir, `${COMMAND}.pid`), "utf8").catch(() => 0));
  const commandLine = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  return commandLine.split("\0").includes(COMMAND) ? pid : undefined;
}
