// `npm run sim`: runs many simulated lives on all cores, and shrinks and prints each life that fails.
import { writeFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { live } from "@systole/sim";
import { transcriptOf } from "../lives/transcript.js";
import { shrink } from "../lives/shrink.js";
import { lifeOfSeed } from "../lives/life-of-seed.js";
import { agreementLife } from "../agreement/life.js";
import type { ScriptCoverage } from "../coverage/recorder.js";
import { allBranches, coverageTable } from "../coverage/report.js";
import { forecastLife } from "../forecast/life.js";
import { AUTHENTICATOR } from "../simulated-cluster.js";
import { withSpanCheck } from "../span-check.js";
import { type Asked, type LifeKind, type LivedSeed, livedByDaemons } from "./lived-seed.js";

const USAGE = `Usage: npm run sim -- [--seeds N] [--from SEED] [--threads N] [--init | --mixed | --placed | --watchdog | --agreement | --forecast | --daemons] [--coverage [--json FILE]] [--decisions FILE]
  --seeds N    number of simulated lives (default 1000)
  --from SEED  seed of the first life; each further life has the next number (default 1)
  --threads N  number of lives at a time (default: one for each core)
  --init       simulate clusters as systole init and systole join make them
  --mixed      simulate clusters of one node with Systole and one with heartbeat
  --placed     simulate clusters with placement rules
  --watchdog   simulate clusters that fence by watchdog or by a shared disk
  --agreement  simulate commands, joins and deletions beside failing disks, and check that they are linearizable
  --forecast   ask for forecasts, cause those losses, and compare
  --daemons    run whole daemons, with commands of operators and faults at their steps
  --coverage   print which share of the engine and of the message code was reached
  --json FILE  with --coverage: write every branch to a file, as JSON
  --decisions FILE  write a digest of what the nodes have decided in each life, to compare two commits with diff
A life that fails is repeated with fewer faults and fewer nodes until nothing can be left out, and then printed.`;
/** Almost everything that a life allocates is garbage a moment later: a large young generation costs less than frequent collections. */
const LIMITS = { maxYoungGenerationSizeMb: 128 };
const PROGRESS_MS = 10_000;
const LIVES_OF_A_THREAD = 100;
const MOST_SHRUNK = 3;

interface Wanted {
  readonly seeds: readonly number[];
  readonly threads: number;
  readonly coverage: boolean;
  /** The file for the branches. */
  readonly json: string | undefined;
  readonly kind: LifeKind | undefined;
  /** The file for the digests of the decisions. */
  readonly decisions: string | undefined;
}

function wanted(args: readonly string[]): Wanted {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seeds: { type: "string" },
      from: { type: "string" },
      threads: { type: "string" },
      coverage: { type: "boolean" },
      json: { type: "string" },
      decisions: { type: "string" },
      init: { type: "boolean" },
      mixed: { type: "boolean" },
      placed: { type: "boolean" },
      agreement: { type: "boolean" },
      forecast: { type: "boolean" },
      daemons: { type: "boolean" },
      watchdog: { type: "boolean" },
    },
  });
  const from = wholeNumber("from", values.from ?? "1");
  const seeds = Array.from(
    { length: wholeNumber("seeds", values.seeds ?? "1000") },
    (_, index) => from + index,
  );
  const threads = Math.max(1, wholeNumber("threads", values.threads ?? String(availableParallelism())));
  const { coverage = false, json, decisions } = values;
  const [kind, other] = (
    ["init", "mixed", "placed", "watchdog", "agreement", "forecast", "daemons"] as const
  ).filter((one) => values[one] === true);
  if (other !== undefined)
    throw new Error(`--${kind} and --${other} are two kinds of lives: write one of them`);
  if (json !== undefined && !coverage) throw new Error("--json FILE is for --coverage");
  return { seeds, threads, kind, coverage, json, decisions };
}

function wholeNumber(option: string, text: string): number {
  if (!/^\d{1,10}$/.test(text))
    throw new Error(`--${option} ${text}: write a whole number, as in --${option} 500`);
  return Number(text);
}

/** Gives each thread the next seed when it has finished one. Returns the counts of each thread. */
async function liveAll(
  seeds: readonly number[],
  tally: Tally,
  { kind, coverage, threads }: Wanted,
): Promise<readonly (readonly ScriptCoverage[])[]> {
  const file = coverage ? "counted-worker.js" : "worker.js";
  const left = seeds[Symbol.iterator]();
  const work = async (): Promise<readonly ScriptCoverage[]> => {
    const newWorker = (): Worker => new Worker(new URL(file, import.meta.url), { resourceLimits: LIMITS });
    let [worker, lives] = [newWorker(), 0];
    try {
      for (const seed of left) {
        tally.add(await answered<LivedSeed>(worker, { seed, kind }));
        // Node.js never frees a combined abort signal that has a listener, and with it the process that was killed while it waited.
        if (kind === "daemons" && !coverage && (lives += 1) % LIVES_OF_A_THREAD === 0)
          worker = await worker.terminate().then(newWorker);
      }
      return coverage ? await answered<readonly ScriptCoverage[]>(worker, "counts") : [];
    } finally {
      await worker.terminate();
    }
  };
  // All threads share the array's iterator. A thread that fails ends it for all, and the run ends anyway.
  return Promise.all(Array.from({ length: threads }, work));
}

function answered<Answer>(worker: Worker, asked: Asked | "counts"): Promise<Answer> {
  return new Promise((resolve, reject) => {
    worker.once("error", reject);
    worker.once("message", (told: Answer) => {
      worker.off("error", reject);
      resolve(told);
    });
    // oxlint-disable-next-line unicorn/require-post-message-target-origin -- not a window
    worker.postMessage(asked);
  });
}

async function explain({ seed, complaints }: LivedSeed, kind: LifeKind | undefined): Promise<void> {
  say(
    `\nseed ${seed}: ${complaints.map(({ check, atMs, what }) => `${check} at ${atMs} ms: ${what}`).join("; ")}`,
  );
  if (kind === "daemons") return say((await livedByDaemons(seed)).story().join("\n"));
  if (kind === "agreement") return say(agreementLife(seed).story.join("\n"));
  if (kind === "forecast") return say(forecastLife(seed).story.join("\n"));
  const { init, lives } = shrink(withSpanCheck(lifeOfSeed(seed, AUTHENTICATOR, kind)));
  say(`as small as it gets (${lives} lives):\n`);
  say(transcriptOf(init.scene, init.schedule, init.seed, AUTHENTICATOR));
  for (const { check, atMs, what } of live(init).complaints) say(`!! ${check}, at ${atMs} ms: ${what}`);
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

async function cover(
  threads: readonly (readonly ScriptCoverage[])[],
  json: string | undefined,
): Promise<void> {
  const branches = await allBranches(threads);
  if (json !== undefined) writeFileSync(json, `${JSON.stringify(branches, undefined, 2)}\n`);
  for (const line of coverageTable(branches)) say(line);
}

const YEAR_MS = 365.25 * 24 * 3_600_000;
const KEPT_FAILURES = 20;

/** Adds up lives: simulated time, faults by kind, and the seeds that failed. */
class Tally {
  lives = 0;
  failed = 0;
  readonly failures: LivedSeed[] = [];
  readonly decisions = new Map<number, string>();
  private clusterMs = 0;
  private nodeMs = 0;
  private frames = 0;
  private readonly scenes = new Map<string, number>();
  private readonly faults = new Map<string, number>();

  add(lived: LivedSeed): void {
    this.lives += 1;
    this.decisions.set(lived.seed, lived.decisions);
    this.clusterMs += lived.simulatedMs;
    this.nodeMs += lived.simulatedMs * lived.nodes;
    this.frames += lived.frames;
    count(this.scenes, `${lived.nodes} nodes, ${lived.around}`, 1);
    for (const [kind, times] of lived.faults) count(this.faults, kind, times);
    if (lived.complaints.length === 0) return;
    this.failed += 1;
    if (this.failures.length < KEPT_FAILURES) this.failures.push(lived);
  }

  /** The number of failed lives, with the first of their seeds. */
  whoFailed(): string {
    if (this.failed === 0) return "none failed";
    const more = this.failed > this.failures.length ? ", …" : "";
    return `${this.failed} failed: ${this.failures.map(({ seed }) => seed).join(", ")}${more}`;
  }

  /** The lines of the report. `tookMs`: real time. */
  report(tookMs: number): readonly string[] {
    const seconds = tookMs / 1000;
    const all = [...this.faults.values()].reduce((sum, times) => sum + times, 0);
    return [
      `${this.lives} lives in ${seconds.toFixed(0)} s, ${(this.lives / seconds).toFixed(1)} a second: ${years(this.clusterMs)} of clusters, ${years(this.nodeMs)} of nodes, ${this.frames} frames, ${all} faults`,
      `  clusters: ${list(this.scenes)}`,
      `  faults:   ${list(this.faults)}`,
    ];
  }
}

function years(ms: number): string {
  const all = ms / YEAR_MS;
  return all >= 1 ? `${all.toFixed(1)} years` : `${(all * 365.25).toFixed(1)} days`;
}

function count(counts: Map<string, number>, name: string, times: number): void {
  counts.set(name, (counts.get(name) ?? 0) + times);
}

function list(counts: ReadonlyMap<string, number>): string {
  return [...counts]
    .toSorted(([, one], [, other]) => other - one)
    .map(([name, times]) => `${name} ${times}`)
    .join(" · ");
}

async function main(): Promise<number> {
  const asked = wanted(process.argv.slice(2));
  const { seeds, kind, coverage } = asked;
  const tally = new Tally();
  const begunMs = performance.now();
  const progress = setInterval(
    () => say(`  … ${tally.lives} of ${seeds.length} lives, ${tally.whoFailed()}`),
    PROGRESS_MS,
  );
  process.once("SIGINT", () => {
    for (const line of tally.report(performance.now() - begunMs)) say(line);
    process.exit(130);
  });
  const threads = await liveAll(seeds, tally, asked).finally(() => clearInterval(progress));
  for (const line of tally.report(performance.now() - begunMs)) say(line);
  for (const failure of tally.failures.slice(0, MOST_SHRUNK)) await explain(failure, kind);
  say(tally.whoFailed());
  for (const { seed } of tally.failures)
    say(`repeat: npm run sim -- --seeds 1 --from ${seed}${kind === undefined ? "" : ` --${kind}`}`);
  if (asked.decisions !== undefined)
    writeFileSync(asked.decisions, seeds.map((seed) => `${seed} ${tally.decisions.get(seed)}\n`).join(""));
  if (coverage) await cover(threads, asked.json);
  return tally.failed === 0 ? 0 : 1;
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`${error instanceof Error ? error.message : String(error)}\n\n${USAGE}\n`);
  process.exitCode = 64;
}
