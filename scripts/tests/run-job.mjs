// Runs one job, and measures it.
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "./run.mjs";

/** @import { Job } from "./parts.mjs" */
/** @import { TestResult } from "./reporter.mjs" */
/**
 * A job is "skipped" if one of its tests was. `cpuSeconds` is known only to root.
 * @typedef {{ state: "green" | "red" | "skipped", seconds: number, cpuSeconds?: number, tests: readonly TestResult[], output: string }} JobOutcome
 */

/** Linux shares the processors between sessions first, and by `nice` only within a session. */
const IN_BACKGROUND = '{ echo 5 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 5 "$@"';
const IN_CGROUP = 'echo $$ >"$0/cgroup.procs"; exec "$@"';
/** Processes take a moment to end, and until then their control group cannot be removed. */
const REMOVE_CGROUP = `echo 1 >"$0/cgroup.kill"
for _ in $(seq 200); do find "$0" -depth -type d -delete && break; sleep 0.1; done`;

const directory = mkdtempSync(join(tmpdir(), "systole-jobs-"));
const cgroups = new Set();
let count = 0;

process.once("exit", () => {
  for (const cgroup of cgroups) spawnSync("sh", ["-c", REMOVE_CGROUP, cgroup]);
  rmSync(directory, { recursive: true, force: true });
});

/**
 * `prefix`: words that run the job's command elsewhere.
 * @type {(job: Job, options?: { prefix?: readonly string[], signal?: AbortSignal }) => Promise<JobOutcome>}
 */
export async function runJob(job, { prefix = [], signal } = {}) {
  const report = join(directory, `${(count += 1)}.json`);
  const cgroup = newCgroup(`systole-job-${process.pid}-${count}`);
  const command = [
    ...(cgroup === undefined ? [] : ["sh", "-c", IN_CGROUP, cgroup]),
    ...(job.computes ? ["sh", "-c", IN_BACKGROUND, "sh"] : []),
    ...prefix,
    ...job.command,
  ];
  let cpuSeconds;
  const onExit = () => (cpuSeconds = cgroup && closeCgroup(cgroup));
  const env = { NO_COLOR: "1", SYSTOLE_REPORT: report };
  const { ok, seconds, output } = await run(command, { quiet: true, env, signal, onExit });
  /** @type {readonly TestResult[]} */
  const tests = existsSync(report) ? JSON.parse(readFileSync(report, "utf8")) : [];
  const isWhole = tests.every(({ state }) => state !== "skipped");
  return { state: ok ? (isWhole ? "green" : "skipped") : "red", seconds, cpuSeconds, tests, output };
}

/**
 * Only a control group counts the time of the daemons in a lab, for which no parent waits. Undefined: this user cannot make one.
 * @type {(name: string) => string | undefined}
 */
function newCgroup(name) {
  try {
    const [, mount] = / (\S+) cgroup2 /.exec(readFileSync("/proc/self/mounts", "utf8"));
    const [, own] = /^0::(.*)$/m.exec(readFileSync("/proc/self/cgroup", "utf8"));
    const cgroup = join(mount, own, name);
    mkdirSync(cgroup);
    cgroups.add(cgroup);
    return cgroup;
  } catch {
    return undefined;
  }
}

/**
 * Ends the processes that a job has left, and returns the processor time of all its processes in seconds.
 * @type {(cgroup: string) => number}
 */
function closeCgroup(cgroup) {
  const [, microseconds] = /usage_usec (\d+)/.exec(readFileSync(join(cgroup, "cpu.stat"), "utf8"));
  spawnSync("sh", ["-c", REMOVE_CGROUP, cgroup]);
  cgroups.delete(cgroup);
  return microseconds / 1e6;
}
