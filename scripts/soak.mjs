// `npm run soak`: looks for new faults with new seeds until its time is over. It runs one lab at a time, and beside it one search with a low priority.
import { randomInt } from "node:crypto";
import { readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { write } from "./package-tools.mjs";
import { BUILD, filesOf, SUITES, vitestCommand } from "./tests/parts.mjs";
import { runJob } from "./tests/run-job.mjs";
import { printEnd, root, step } from "./tests/run.mjs";
import { Snapshot } from "./tests/snapshot.mjs";

/**
 * `seconds`: about how long one run takes. `from` gives the command of the run that begins with a seed, and the line that repeats it.
 * @typedef {{ name: string, seconds: number, computes: boolean, needs: readonly string[], from: (seed: number) => { command: readonly string[], repeat: string } }} Search
 */

/** @type {(name: string, script: string, program: string, options: (seed: number) => string) => Search} */
function bySeed(name, script, program, options) {
  const from = (seed) => ({
    command: `node test/dist/${program} ${options(seed)}`.split(/ +/),
    repeat: `npm run ${script} -- ${options(seed)}`,
  });
  return { name, seconds: 30, computes: true, needs: [], from };
}

/** @type {(kind: string, count: number) => Search} */
const lives = (kind, count) =>
  bySeed(`lives${kind.slice(1)}`, "sim", "sim/many/index.js", (seed) =>
    `--threads 1 --from ${seed} --seeds ${count} ${kind}`.trim(),
  );

/**
 * Tests of one part, run with `count` seeds in SYSTOLE_SEEDS.
 * @type {(name: string, part: string, isChosen: (file: string) => boolean, seconds: number, count?: number) => Search}
 */
function tests(name, part, isChosen, seconds, count = 1) {
  const suites = SUITES.filter((suite) => suite.part === part && filesOf(suite).some(isChosen));
  const files = suites.flatMap(filesOf).filter(isChosen);
  if (files.length === 0)
    throw new Error(`The search ${name} has no test file. Correct it in scripts/soak.mjs.`);
  const from = (seed) => {
    const seeds = `SYSTOLE_SEEDS=${count === 1 ? seed : `${seed}-${seed + count - 1}`}`;
    return {
      command: ["env", seeds, ...vitestCommand(files, 1)],
      repeat: `${seeds} npm run test:${part} -- ${files.join(" ")}`,
    };
  };
  const needs = suites.flatMap((suite) => suite.needs);
  return { name, seconds, computes: needs.length === 0, needs, from };
}

const named = (text) => (file) => file.includes(text);
const containing = (pattern) => (file) => pattern.test(readFileSync(root + file, "utf8"));
const takesSeeds = containing(/\/seeds\.js"|SYSTOLE_SEEDS/);

/** @type {readonly Search[]} */
const SEARCHES = [
  lives("--init", 12),
  lives("--agreement", 20),
  lives("--forecast", 10),
  lives("--daemons", 15),
  lives("--placed", 3),
  lives("", 20),
  lives("--mixed", 100),
  lives("--watchdog", 20),
  bySeed("fuzz", "fuzz", "fuzz/main.js", (seed) => `--minutes 0.5 --seed ${seed}`),
  tests("properties", "unit", containing(/from "fast-check"/), 40),
  tests("bucket-lease", "unit", named("bucket-lease."), 20, 500),
  tests("simulated", "simulated", takesSeeds, 60, 4),
  tests("long", "long", takesSeeds, 720),
  tests("planned-changes", "lab", named("lab/drawn-changes."), 30),
  tests("chaos", "lab", named("lab/chaos."), 180),
  tests("chaos-status", "lab", named("lab/chaos-status."), 180, 2),
  tests("cts", "busy", named("lab/cts-"), 900),
  tests("databases", "databases", named("random-faults."), 1200),
  tests("harmless", "systemd", named("harmless."), 480),
];

const USAGE = `Usage: npm run soak -- [--minutes N] [SEARCH ...]
  --minutes N  how long to search, after the build and the installation (default 10). Searches that take longer are left out
Searches: ${SEARCHES.map(({ name }) => name).join(", ")}. The exit code is 1 if one has found a fault.`;

/**
 * Runs the searches in turn, from a random one on, while one fits into the time. Returns the lines that repeat the failures, and the number of runs.
 * @type {(searches: readonly Search[], snapshot: Snapshot, signal: AbortSignal, endMs: number) => Promise<{ finds: string[], runs: number }>}
 */
async function searchInTurn(searches, snapshot, signal, endMs) {
  const found = { finds: [], runs: 0 };
  for (let turn = randomInt(1000); ; turn += 1) {
    const fitting = searches.filter(({ seconds }) => performance.now() + seconds * 1000 <= endMs);
    if (fitting.length === 0) return found;
    const search = fitting[turn % fitting.length];
    const seed = randomInt(1_000_000, 2_000_000_000);
    const { command, repeat } = search.from(seed);
    const { prefix } = snapshot.open();
    const { state, seconds, output } = await runJob({ ...search, command }, { prefix, signal });
    if (signal.aborted) return found;
    found.runs += 1;
    const isFind = state === "red";
    printEnd(`${search.name}, seed ${seed}`, isFind ? "FAILS" : "ok", seconds, isFind ? output : undefined);
    if (!isFind) continue;
    const log = `build/soak/${search.name}-${seed}.log`;
    write(root + log, output);
    found.finds.push(`${repeat}   # ${log}`);
    console.log(`Repeat it with: ${repeat}`);
  }
}

/** @type {() => Promise<number>} */
async function main() {
  const { values, positionals: names } = parseArgs({
    options: { minutes: { type: "string" } },
    strict: false,
  });
  const { minutes = "10", ...unknown } = values;
  const ms = minutes === true ? NaN : Number(minutes) * 60_000;
  const isKnown = (wanted) => SEARCHES.some(({ name }) => name === wanted);
  if (!(ms > 0 && ms < 2 ** 31) || Object.keys(unknown).length > 0 || !names.every(isKnown)) {
    console.error(USAGE);
    return unknown.help ? 0 : 64;
  }
  const wanted = SEARCHES.filter(({ name }) => names.length === 0 || names.includes(name));
  let chosen = wanted.filter(({ seconds }) => seconds * 1000 < ms);
  const tooLong = wanted.filter((search) => !chosen.includes(search)).map(({ name }) => name);
  if (tooLong.length > 0) console.log(`Left out, because they need more minutes: ${tooLong.join(", ")}.`);
  if (chosen.length === 0) return 64;
  if (!(await step("build", BUILD))) return 1;
  for (const need of new Set(chosen.flatMap(({ needs }) => needs)))
    if (!(await step(need, need))) chosen = chosen.filter(({ needs }) => !needs.includes(need));
  const [snapshot, signal, endMs] = [
    new Snapshot(),
    AbortSignal.timeout(Math.ceil(ms)),
    performance.now() + ms,
  ];
  const lanes = [true, false].map((kind) => chosen.filter(({ computes }) => computes === kind));
  const found = await Promise.all(lanes.map((lane) => searchInTurn(lane, snapshot, signal, endMs)));
  const finds = found.flatMap((one) => one.finds);
  console.log(`\n${found[0].runs + found[1].runs} runs have ended, and ${finds.length} have failed.`);
  if (finds.length > 0)
    console.log(
      ["Repeat each, and then add it to the fixed tests, as docs/testing.md says:", ...finds].join("\n  "),
    );
  return process.exitCode ?? 0;
}

process.exitCode = await main();
