// `npm run bench:safety`: runs every safety scenario on Systole, heartbeat 3.0.6 and keepalived, and prints the figures side by
// side. Not a test: nothing here passes or fails.
// Usage: node table.js [--markdown] [--json] [--only SCENARIO,...] [--set-ups NAME,...] [--at-once N]
import { cpus, release } from "node:os";
import { parseArgs } from "node:util";
import { alignColumns } from "../../bench/comparison.js";
import { LabError } from "../../lab-kit/wait.js";
import type { RowResult, Scenario } from "./row.js";
import { runScenario } from "./run-scenario.js";
import { SCENARIOS } from "./scenarios.js";
import { SET_UPS, type SetUp } from "./set-up.js";

interface TableOptions {
  readonly form: "text" | "markdown" | "json";
  readonly scenarios: readonly Scenario[];
  readonly setUps: readonly SetUp[];
  /** Number of labs at a time. */
  readonly atOnce: number;
}

/** Throws TypeError with a sentence for a bad option. */
function parseTableOptions(args: readonly string[]): TableOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      markdown: { type: "boolean", default: false },
      json: { type: "boolean", default: false },
      only: { type: "string", default: "" },
      "set-ups": { type: "string", default: "" },
      "at-once": { type: "string", default: "2" },
    },
  });
  const atOnce = Number(values["at-once"]);
  if (!Number.isInteger(atOnce) || atOnce < 1 || atOnce > 16)
    throw new TypeError("--at-once takes a number from 1 to 16");
  return {
    form: values.json ? "json" : values.markdown ? "markdown" : "text",
    scenarios: chosen(values.only, SCENARIOS),
    setUps: chosen(values["set-ups"], SET_UPS),
    atOnce,
  };
}

/** The items named in `list`, in their own order; all when it is empty. */
function chosen<Item extends { readonly id: string }>(list: string, all: readonly Item[]): readonly Item[] {
  const names = list.split(",").filter((name) => name !== "");
  const ids = all.map(({ id }) => id);
  const unknown = names.find((name) => !ids.includes(name));
  if (unknown !== undefined) throw new TypeError(`${unknown}: choose from ${ids.join(", ")}`);
  return names.length === 0 ? all : all.filter(({ id }) => names.includes(id));
}

/** One line for each row, while others still run. */
function progressOf(result: RowResult, done: number, of: number): string {
  const { setUp, title, twoOwnersMs, gapMs, ends, blindMs } = result;
  const switched = result.switched.length > 0 ? `, switched: ${result.switched.join(", ")}` : "";
  const blind = blindMs > 0 ? `, not observed for ${String(blindMs)} ms` : "";
  return `${String(done)}/${String(of)}  ${setUp.padEnd(10)}  ${title}: two owners ${String(twoOwnersMs)} ms, gap ${String(gapMs)} ms, at the end ${ends}${switched}${blind}`;
}

function rowsOf(
  results: readonly RowResult[],
  scenarios: readonly Scenario[],
  setUps: readonly SetUp[],
): readonly (readonly string[])[] {
  const cell = (row: string, setUp: string): string => {
    const one = results.find((result) => result.row === row && result.setUp === setUp);
    if (one === undefined) return "–";
    return [lasting(one.twoOwnersMs, one.ends === "both"), lasting(one.gapMs, !one.served), one.ends].join(
      " · ",
    );
  };
  return scenarios.flatMap(({ rows }) =>
    rows.map(({ id, title }) => [title, ...setUps.map((setUp) => cell(id, setUp.id))]),
  );
}

/** ∞ when it did not end by itself: then the time shows only how long it was observed. */
function lasting(forMs: number, lasts: boolean): string {
  return lasts ? "∞" : String(forMs);
}

/** The table for a terminal. */
function textOf(
  results: readonly RowResult[],
  scenarios: readonly Scenario[],
  setUps: readonly SetUp[],
): string {
  const rows = [
    ["two owners ms · gap ms · at the end", ...setUps.map(({ title }) => title)],
    ...rowsOf(results, scenarios, setUps),
  ];
  return `${alignColumns(rows)}\n\n${machine()}`;
}

/** The table in Markdown. */
function markdownOf(
  results: readonly RowResult[],
  scenarios: readonly Scenario[],
  setUps: readonly SetUp[],
): string {
  const lines = rowsOf(results, scenarios, setUps).map((row) => `| ${row.join(" | ")} |`);
  const head = [
    `| what is done | ${setUps.map(({ title }) => title).join(" | ")} |`,
    `|---|${setUps.map(() => "---:").join("|")}|`,
  ];
  return `${[...head, ...lines].join("\n")}\n\n${machine()}`;
}

function machine(): string {
  return `${String(cpus().length)} cores, Linux ${release()}, Node.js ${process.version}.`;
}

const RUN = { clientIntervalMs: 5, patienceMs: 30_000, expectPromised: false } as const;

interface Job {
  readonly scenario: Scenario;
  readonly setUp: SetUp;
}

async function main(): Promise<number> {
  const options = parseTableOptions(process.argv.slice(2));
  const jobs: Job[] = options.scenarios.flatMap((scenario) =>
    options.setUps.filter(({ id }) => scenario.setUps.includes(id)).map((setUp) => ({ scenario, setUp })),
  );
  const results: RowResult[] = [];
  const failures: string[] = [];
  let done = 0;
  const run = async ({ scenario, setUp }: Job): Promise<void> => {
    try {
      await runScenario(scenario, setUp, RUN, (result) => {
        results.push(result);
        process.stderr.write(`${progressOf(result, done, jobs.length)}\n`);
      });
    } catch (error) {
      if (!(error instanceof LabError)) throw error;
      failures.push(`${setUp.title}: ${scenario.id}: ${error.message}`);
      process.stderr.write(`${failures.at(-1) ?? ""}\n`);
    }
    done += 1;
  };
  await runSeveral(
    jobs.filter(({ scenario }) => scenario.alone !== true),
    options.atOnce,
    run,
  );
  await runSeveral(
    jobs.filter(({ scenario }) => scenario.alone === true),
    1,
    run,
  );
  const print = {
    text: textOf,
    markdown: markdownOf,
    json: (all: readonly RowResult[]) => JSON.stringify(all, undefined, 2),
  };
  process.stdout.write(`${print[options.form](results, options.scenarios, options.setUps)}\n`);
  return failures.length === 0 ? 0 : 1;
}

/** Runs the jobs in order, `atOnce` at a time. */
async function runSeveral(
  jobs: readonly Job[],
  atOnce: number,
  run: (job: Job) => Promise<void>,
): Promise<void> {
  const waiting = [...jobs];
  const worker = async (): Promise<void> => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) await run(job);
  };
  await Promise.all(Array.from({ length: atOnce }, worker));
}

try {
  process.exitCode = await main();
} catch (error) {
  if (!(error instanceof LabError) && !(error instanceof TypeError)) throw error;
  process.stderr.write(`safety: ${error.message}\n`);
  process.exitCode = 1;
}
