// `npm run verify`: runs every job whose last result is not green or no longer holds, and prints the state of all.
import { existsSync } from "node:fs";
import { parseArgs } from "node:util";
import { BUILD, JOBS } from "./tests/parts.mjs";
import { currentRuntime, currentTree, logOf, Results } from "./tests/results.mjs";
import { runJob } from "./tests/run-job.mjs";
import { runJobs, saveTimes, slownessOf } from "./tests/run-jobs.mjs";
import { root, step } from "./tests/run.mjs";
import { Snapshot } from "./tests/snapshot.mjs";

/** @import { Job } from "./tests/parts.mjs" */

const PARTS = [...new Set(JOBS.map(({ part }) => part))];
const FLAGS = ["status", "unproven", "times", "save-times", "help"];
const USAGE = `Usage: npm run verify -- [OPTION ...] [PART or part of a job's name ...]
  --status      run nothing; say which jobs would run, and why
  --unproven    also leave out the jobs whose last run was green, although their inputs have changed
  --times       run nothing; print the slowest jobs and tests
  --save-times  run nothing; write the measured times to scripts/tests/times.txt, by which jobs are scheduled
Parts: ${PARTS.join(", ")}; gate is all that npm test runs.
The exit code is 0 if all chosen jobs are green on these files.`;
const NAMED_JOBS = 8;
const SLOWEST = 10;

/** @type {() => Results} */
function currentResults() {
  return new Results(currentTree(), currentRuntime());
}

/**
 * Returns the jobs that must run, each with the reason.
 * @type {(jobs: readonly Job[], results: Results, trustsGreen?: boolean) => ReadonlyMap<Job, string>}
 */
function dueJobs(jobs, results, trustsGreen = false) {
  const reasonOf = (job) => {
    const state = results.last(job)?.state ?? "green";
    if (state !== "green") return state === "red" ? "it has failed" : "it has skipped a test";
    return trustsGreen && results.last(job) !== undefined ? undefined : results.whyOutdated(job);
  };
  return new Map(jobs.map((job) => [job, reasonOf(job)]).filter(([, reason]) => reason !== undefined));
}

/** @type {(due: ReadonlyMap<Job, string>) => void} */
function printReasons(due) {
  for (const reason of new Set(due.values())) {
    const names = [...due].flatMap(([{ name }, one]) => (one === reason ? name : []));
    const more = names.length > NAMED_JOBS ? [`and ${names.length - NAMED_JOBS} more`] : [];
    console.log([`To run, because ${reason}:`, ...names.slice(0, NAMED_JOBS), ...more].join("\n  "));
  }
}

/** @type {(jobs: readonly Job[], trustsGreen: boolean) => Promise<void>} */
async function verify(jobs, trustsGreen) {
  const before = currentResults();
  const needing = [...dueJobs(jobs, before, trustsGreen).keys()];
  if (needing.length === 0) return;
  if (!(await step("build", BUILD))) return;
  const provided = new Map();
  for (const need of new Set(needing.flatMap(({ needs, optional = [] }) => [...needs, ...optional])))
    provided.set(need, await step(need, need));
  const snapshot = new Snapshot();
  const results = currentResults();
  if (results.tree !== before.tree)
    return console.error("Files were edited during the build, so no test was run. Run verify again.");
  // On a new machine, results from another one hold only now that their packages are installed.
  const due = dueJobs(needing, results, trustsGreen);
  printReasons(due);
  if (!snapshot.isCopied)
    console.log(
      "The checkout cannot be mounted anew, so any change will repeat these jobs. Run as root, outside /var.",
    );
  const perform = async (job) => {
    const { prefix, inputs } = snapshot.open();
    const outcome = await runJob(job, { prefix });
    const scripts = job.needs.join(" ").match(/scripts\/[\w.-]+/g) ?? [];
    // Without a copy, an edit leaves it unknown on which files the job has run.
    if (snapshot.isCopied || currentTree() === results.tree)
      results.record(job, outcome, [...inputs(results.sources), ...scripts, ...(job.inputs ?? [])]);
    return outcome;
  };
  const isReady = async ({ needs }) => needs.every((need) => provided.get(need));
  const slowness = () => slownessOf(JOBS, (job) => results.last(job));
  await runJobs([...due.keys()], { perform, isReady, quietMs: 60_000, slowness });
  console.log(`\nThis run took ${process.uptime().toFixed(0)} s.`);
}

/**
 * Prints the state of the jobs, and returns whether all are green.
 * @type {(jobs: readonly Job[], results: Results) => boolean}
 */
function printStatus(jobs, results) {
  const row = (name, cells) =>
    console.log(name.padEnd(10) + cells.map((cell) => `${cell}`.padStart(9)).join(""));
  const holding = new Map(jobs.map((job) => [job, results.whyOutdated(job) ? undefined : results.last(job)]));
  console.log(`Jobs on tree ${results.tree.slice(0, 8)}:`);
  row("PART", ["GREEN", "RED", "NOT RUN"]);
  for (const part of new Set(jobs.map((job) => job.part))) {
    const states = jobs.filter((job) => job.part === part).map((job) => holding.get(job)?.state);
    const [green, red] = ["green", "red"].map((wanted) => states.filter((state) => state === wanted).length);
    row(part, [green, red, states.length - green - red]);
  }
  for (const job of jobs) {
    const { state, tests = [] } = results.last(job) ?? {};
    if (state === "red") console.log(`failed: ${job.name}; see ${logOf(job)}`);
    // The tests after a failed setup count as skipped.
    const notable = tests.filter(
      (test) => test.state !== "passed" && (state !== "red" || test.state === "failed"),
    );
    for (const test of notable) console.log(`${test.state}: ${test.name}`);
  }
  const due = dueJobs(jobs, results);
  printReasons(due);
  return due.size === 0;
}

/** @type {(jobs: readonly Job[], results: Results) => void} */
function printTimes(jobs, results) {
  const known = jobs.flatMap((job) => (results.last(job) ? { name: job.name, ...results.last(job) } : []));
  const minutes = (field) => (known.reduce((sum, one) => sum + (one[field] ?? 0), 0) / 60).toFixed(0);
  console.log(
    `${known.length} jobs took ${minutes("seconds")} minutes, and ${minutes("cpuSeconds")} of processor time.`,
  );
  for (const [title, all] of Object.entries({ jobs: known, tests: known.flatMap(({ tests }) => tests) })) {
    console.log(`The slowest ${title}:`);
    for (const { seconds, name } of all
      .toSorted((one, other) => other.seconds - one.seconds)
      .slice(0, SLOWEST))
      console.log(`${seconds.toFixed(0).padStart(6)} s  ${name}`);
  }
}

/** @type {(word: string, job: Job) => boolean} */
function chooses(word, { part, name, inGate = false }) {
  if (word === "gate") return inGate;
  return PARTS.includes(word) ? part === word : name.includes(word);
}

/** @type {() => Promise<number>} */
async function main() {
  const { values, positionals: words } = parseArgs({ strict: false });
  const [unknown] = [
    ...Object.keys(values).flatMap((flag) => (FLAGS.includes(flag) ? [] : `--${flag}`)),
    ...words.filter((word) => !JOBS.some((job) => chooses(word, job))),
  ];
  if (unknown !== undefined || values.help) {
    console.error(unknown === undefined ? USAGE : `There is no part, job or option ${unknown}.\n${USAGE}`);
    return unknown === undefined ? 0 : 64;
  }
  process.chdir(root);
  if (!existsSync(".git")) {
    console.error(
      "verify needs the history, to build the releases and to find changes. Run it in a git clone.",
    );
    return 78;
  }
  // npm keeps the options that stand before `--` for itself, and passes them on in the environment.
  const has = (flag) =>
    values[flag] === true || process.env[`npm_config_${flag.replace("-", "_")}`] === "true";
  const jobs = JOBS.filter((job) => words.length === 0 || words.some((word) => chooses(word, job)));
  if (has("times") || has("save-times")) {
    const results = currentResults();
    if (has("save-times")) saveTimes(JOBS, (job) => results.last(job));
    printTimes(jobs, results);
    return 0;
  }
  if (!has("status")) await verify(jobs, has("unproven"));
  return printStatus(jobs, currentResults()) ? 0 : 1;
}

process.exitCode = await main();
