// Runs jobs in one pool, and shows their progress.
import { readFileSync, writeFileSync } from "node:fs";
import { Pool } from "./pool.mjs";
import { printEnd } from "./run.mjs";

/** @import { Job } from "./parts.mjs" */
/** @import { JobOutcome } from "./run-job.mjs" */

/** For each job its duration and its processor time, in seconds. Other machines have other figures, in about the same proportions. */
const TIMES_FILE = new URL("times.txt", import.meta.url);
const UNKNOWN = { seconds: 60, cpuSeconds: 45 };
const WORDS = { green: "ok", red: "FAILS", skipped: "skips" };

/** @type {() => Map<string, { seconds: number, cpuSeconds: number }>} */
function readTimes() {
  const lines = readFileSync(TIMES_FILE, "utf8").matchAll(/^ *(\d+) +(\d+) (.+)$/gm);
  return new Map([...lines].map(([, seconds, cpu, name]) => [name, { seconds: +seconds, cpuSeconds: +cpu }]));
}

/** @type {(jobs: readonly Job[], outcomeOf: (job: Job) => Omit<JobOutcome, "output"> | undefined) => void} */
export function saveTimes(jobs, outcomeOf) {
  const before = readTimes();
  const cell = (seconds) => String(Math.ceil(seconds)).padStart(5);
  const lines = jobs.flatMap((job) => {
    const outcome = outcomeOf(job);
    const times = outcome?.state === "green" && outcome.cpuSeconds ? outcome : before.get(job.name);
    return times === undefined ? [] : `${cell(times.seconds)} ${cell(times.cpuSeconds)} ${job.name}\n`;
  });
  writeFileSync(
    TIMES_FILE,
    `# seconds, processor seconds, job: npm run verify -- --save-times\n${lines.join("")}`,
  );
}

/**
 * How many times more processor time the jobs have needed on this machine than the file says, and at least 1. Labs that fit side by side on a fast
 * machine starve each other's daemons on a slow one.
 * @type {(jobs: readonly Job[], outcomeOf: (job: Job) => Omit<JobOutcome, "output"> | undefined) => number}
 */
export function slownessOf(jobs, outcomeOf) {
  const times = readTimes();
  const measured = jobs.filter(
    (job) => times.has(job.name) && outcomeOf(job)?.state === "green" && outcomeOf(job).cpuSeconds,
  );
  const total = (timesOf) => measured.reduce((sum, job) => sum + timesOf(job).cpuSeconds, 0);
  return measured.length === 0 ? 1 : Math.max(1, total(outcomeOf) / total(({ name }) => times.get(name)));
}

/**
 * `isReady` resolves when a job has what it needs, or with false if it cannot run. After `quietMs` without a line, the running jobs are named.
 * @param {readonly Job[]} jobs
 * @param {{ perform: (job: Job) => Promise<JobOutcome>, isReady?: (job: Job) => Promise<boolean>, quietMs: number, slowness?: () => number }} options
 * @returns {Promise<readonly JobOutcome[]>}
 */
export async function runJobs(jobs, { perform, isReady = async () => true, quietMs, slowness = () => 1 }) {
  let factor = slowness();
  const [pool, times, outcomes] = [new Pool(), readTimes(), []];
  const progress = setInterval(() => {
    const names = [...pool.running].map(({ name }) => name).join(", ");
    console.log(`  … ${process.uptime().toFixed(0)} s, running: ${names || "the installation"}`);
  }, quietMs);
  const runOne = async (job) => {
    if (!(await isReady(job))) return;
    const { seconds, cpuSeconds } = times.get(job.name) ?? UNKNOWN;
    const entry = {
      ...job,
      seconds,
      get weight() {
        return job.isAlone ? Infinity : (factor * cpuSeconds) / seconds;
      },
    };
    const outcome = await pool.run(entry, () => perform(job).finally(() => (factor = slowness())));
    const title = `[${outcomes.push(outcome)}/${jobs.length}] ${job.name}`;
    printEnd(
      title,
      WORDS[outcome.state],
      outcome.seconds,
      outcome.state === "red" ? outcome.output : undefined,
    );
    progress.refresh();
  };
  await Promise.all(jobs.map(runOne)).finally(() => clearInterval(progress));
  return outcomes;
}
