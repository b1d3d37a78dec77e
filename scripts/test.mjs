// `npm test`, and `npm run test:PART`.
// Usage: node scripts/test.mjs [PART[,PART] [part of a file name ...] [option of vitest ...]]
import { BUILD, filesOf, JOBS, PROGRAMS, SUITES, vitestCommand } from "./tests/parts.mjs";
import { runJob } from "./tests/run-job.mjs";
import { runJobs } from "./tests/run-jobs.mjs";
import { run, step } from "./tests/run.mjs";

/** @import { Suite } from "./tests/parts.mjs" */

const suites = SUITES.filter(({ files }) => files !== undefined);
const PARTS = [...new Set(suites.map(({ part }) => part)), "gate"];

/** Each job begins as soon as it has what it needs, so the simulator computes while Debian's installer waits. */
async function runGate() {
  console.log("Installing, building and testing. Each step prints a line when it ends.");
  const built = step("build", BUILD);
  const needs = new Map([[PROGRAMS, step("Debian's programs", PROGRAMS)]]);
  const provided = (need) => needs.get(need) ?? needs.set(need, step(need, need)).get(need);
  const isReady = async (job) => (await built) && (await Promise.all(job.needs.map(provided))).every(Boolean);
  const jobs = JOBS.filter(({ inGate }) => inGate);
  const outcomes = await runJobs(jobs, { perform: runJob, isReady, quietMs: 10_000 });
  const tests = outcomes.flatMap((outcome) => outcome.tests);
  const count = (wanted) => tests.filter(({ state }) => state === wanted).length;
  for (const { name, state } of tests) if (state === "known fault") console.log(`known fault: ${name}`);
  console.log(`\n${process.exitCode ? "Failed" : "Passed"} in ${process.uptime().toFixed(0)} s.`);
  console.log(`${count("passed")} passed, ${count("failed")} failed, ${count("skipped")} skipped`);
}

/** @type {(names: readonly string[], args: readonly string[]) => Promise<void>} */
async function runParts(names, args) {
  if (!names.every((name) => PARTS.includes(name)))
    refuse(`Unknown part: ${names}. Use one of: ${PARTS.join(", ")}.`);
  if (!(await run(BUILD)).ok) process.exit(1);
  const { parseCLI } = await import("vitest/node");
  const { filter, options: given } = parseCLI(["vitest", "run", ...args]);
  const options = args.filter((arg) => !filter.includes(arg));
  const wanted = (suite) =>
    filesOf(suite).filter((file) => filter.length === 0 || filter.some((text) => file.includes(text)));
  const chosen = names
    .map((name) => suitesOf(name).filter((suite) => wanted(suite).length > 0))
    .filter((part) => part.length > 0);
  if (chosen.length === 0) refuse(`No test file of ${names} has ${filter.join(" or ")} in its path.`);
  for (const need of new Set(chosen.flat().flatMap(({ needs }) => needs)))
    if (!(await run(need)).ok) process.exit(1);
  for (const part of chosen) {
    const command = vitestCommand(part.flatMap(wanted), part[0].workers);
    const words = given.maxWorkers === undefined ? command : command.slice(0, -1);
    if (!(await run([...words, ...options])).ok) process.exitCode = 1;
  }
}

/** The part `gate` consists of the labs of `npm test`. @type {(name: string) => readonly Suite[]} */
const suitesOf = (name) =>
  suites.filter(({ part, inGate, needs }) => (name === "gate" ? inGate && needs.length > 0 : part === name));

/** @type {(message: string) => never} */
function refuse(message) {
  console.error(message);
  process.exit(64);
}

const [names, ...args] = process.argv.slice(2);
await (names === undefined ? runGate() : runParts(names.split(","), args));
