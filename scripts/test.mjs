// `npm test`, `npm run verify` and `npm run test:PART`: installs what the tests need, and has vitest run them.
// Usage: node scripts/test.mjs [all | PART [--soak] [part of a file name ...] [option of vitest ...]]
import { existsSync, readFileSync, rmSync } from "node:fs";
import { cpus } from "node:os";
import { BUILD, COMPARISON, computes, GATE_LABS, PARTS, PROGRAMS } from "./tests/parts.mjs";
import { root, run, step } from "./tests/run.mjs";

/** @import { Part } from "./tests/parts.mjs" */
/** @typedef {{ name: string, status: string, tags: readonly string[] }} Result */

/** Linux shares the processors between sessions first, and by `nice` only within a session. */
const IN_BACKGROUND = [
  "sh",
  "-c",
  '{ echo 5 >/proc/self/autogroup; } 2>/dev/null; exec nice -n 5 "$@"',
  "sh",
];
const WITHOUT_SOAK = "--tagsFilter=!soak";
const STATIC_CHECKS = "node scripts/check.mjs layers api lint format";

const LABS = PARTS.filter((part) => !computes(part));
/** @type {Result[]} */
const results = [];

/**
 * Runs labs, or parts that compute, in one process of vitest. The latter leave the processors to labs that run beside them.
 * @type {(parts: readonly Part[], args: readonly string[]) => Promise<void>}
 */
async function vitest(parts, args) {
  const isLab = !parts.every(computes);
  const report = `${root}build/tests/${isLab ? "labs" : "computed"}.json`;
  rmSync(report, { force: true });
  const projects = parts.map(({ name }) => `--project=${name}`);
  const reporters = [
    `--reporter=${isLab ? "verbose" : "default"}`,
    "--reporter=json",
    `--outputFile=${report}`,
  ];
  const command = [
    "node_modules/.bin/vitest",
    "run",
    "--hideSkippedTests",
    ...projects,
    ...reporters,
    ...args,
  ];
  const ok = await run(isLab ? command : [...IN_BACKGROUND, ...command]);
  if (!ok) process.exitCode = 1;
  if (existsSync(report))
    results.push(...JSON.parse(readFileSync(report, "utf8")).testResults.flatMap(resultsOf));
}

/** The results of one file in vitest's report. A file can fail without a failed test, as in a hook. @type {(file: object) => Result[]} */
function resultsOf({ name, status, assertionResults }) {
  const path = name.replace(root, "");
  const tests = assertionResults.map((test) => ({ ...test, name: `${path} > ${test.fullName}` }));
  const failsAsWhole = status === "failed" && tests.every((test) => test.status !== "failed");
  return failsAsWhole ? [{ name: path, status, tags: [] }] : tests;
}

/** @type {(commands: readonly string[]) => Promise<boolean>} */
async function install(commands) {
  for (const command of new Set(commands)) if (!(await step(command))) return false;
  return true;
}

/** The simulator computes while Debian's installer waits. */
async function testGate() {
  const built = step("build", BUILD);
  const quick = PARTS.filter(({ name }) => name === "unit" || name === "simulated");
  const labs = LABS.filter(({ name }) => ["real", "lab", "interop", "released"].includes(name));
  const compute = async () => {
    if (await built) await vitest(quick, [WITHOUT_SOAK]);
  };
  const runLabs = async () => {
    const isInstalled = await step("Debian's programs", PROGRAMS);
    if (!(await built)) return;
    if (isInstalled) await vitest(labs, [WITHOUT_SOAK, ...GATE_LABS]);
    await step("static checks", STATIC_CHECKS);
  };
  await Promise.all([compute(), runLabs()]);
}

async function testAll() {
  // Some unit tests compare Systole with these programs.
  if (!(await install([BUILD, COMPARISON]))) return;
  await Promise.all([
    step("static checks", STATIC_CHECKS).then(() => vitest(PARTS.filter(computes), [WITHOUT_SOAK])),
    install(LABS.flatMap(({ needs }) => needs)).then((ok) => ok && vitest(LABS, [WITHOUT_SOAK])),
  ]);
  // A test skips itself only if this machine lacks something.
  for (const { name, status, tags } of results) {
    if (status !== "skipped" || tags.includes("soak")) continue;
    console.log(`not run: ${name}`);
    process.exitCode = 1;
  }
}

/** The time for which the processors of this machine have been busy. */
const busySeconds = () =>
  cpus().reduce((sum, { times: { user, nice, sys, irq } }) => sum + user + nice + sys + irq, 0) / 1000;

/** @type {(part: Part, words: readonly string[]) => Promise<void>} */
async function testPart(part, words) {
  const withSoak = words.includes("--soak");
  if (!(await install([BUILD, ...part.needs, ...((withSoak && part.soakNeeds) || [])]))) return;
  const before = busySeconds();
  await vitest([part], withSoak ? words.filter((word) => word !== "--soak") : [WITHOUT_SOAK, ...words]);
  const used = (busySeconds() - before).toFixed(0);
  console.log(
    `The processors were busy for ${used} s. The budget of all of ${part.name} is ${part.budget} s.`,
  );
}

const [name, ...words] = process.argv.slice(2);
const part = PARTS.find((one) => one.name === name);
if (part === undefined && (![undefined, "all"].includes(name) || words.length > 0)) {
  const names = PARTS.map((one) => one.name).join(", ");
  console.error(`To run some tests, use \`npm run test:PART -- WORD\`. The parts are ${names}.`);
  process.exit(64);
}
console.log("Installing and building. Each step prints a line when it ends.");
if (part !== undefined) await testPart(part, words);
else await (name === "all" ? testAll() : testGate());

const passed = results.filter(({ status }) => status === "passed");
const failed = results.filter(({ status }) => status === "failed");
for (const test of failed) console.log(`failed: ${test.name}`);
if (passed.length === 0 && !process.exitCode) {
  console.log("No test has run. Add --soak if the tests that you have named are tagged soak.");
  process.exitCode = 1;
}
console.log(`\n${process.exitCode ? "Failed" : "Passed"} in ${process.uptime().toFixed(0)} s.`);
console.log(`${passed.length} passed, ${failed.length} failed`);
