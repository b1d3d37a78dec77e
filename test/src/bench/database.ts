// `npm run bench:database`: a replicated database through four acts, under Systole and under Pacemaker in turns, with the same agent and the same time
// until an unreachable node counts as offline. Prints how long the client could not write. Not a test: nothing here passes or fails.
// Usage: node database.js [--against pacemaker|patroni [--pgbouncer]] [--agent pgsqlms|pgsql|redis|mariadb|galera] [--nodes 2|3] [--runs N]
import { parseArgs } from "node:util";
import { type Outcome, playActs } from "../databases/acts.js";
import { startDatabase } from "../databases/database-lab.js";
import { GALERA, MARIADB } from "../databases/mariadb.js";
import { PAF, PGSQL } from "../databases/postgresql.js";
import { REDIS } from "../databases/redis.js";
import { type Manager, PACEMAKER, SYSTOLE } from "../databases/systole-and-pacemaker.js";
import { besidePatroni } from "./beside-patroni.js";
import { alignColumns, type Figures, figuresOf, ratioOf, secondsCell } from "./comparison.js";

const { values } = parseArgs({
  options: {
    against: { type: "string", default: "pacemaker" },
    pgbouncer: { type: "boolean", default: false },
    agent: { type: "string", default: "pgsqlms" },
    nodes: { type: "string", default: "3" },
    runs: { type: "string", default: "3" },
  },
});
const database = [PAF, PGSQL, REDIS, MARIADB, GALERA].find(({ agent }) => agent === values.agent);
const isKnown = ["pacemaker", "patroni"].includes(values.against);
if (!isKnown || database === undefined || !/^[23]$/.test(values.nodes) || !/^[1-9]\d?$/.test(values.runs)) {
  console.error(
    "Usage: npm run bench:database -- [--against pacemaker|patroni [--pgbouncer]] [--agent pgsqlms|pgsql|redis|mariadb|galera] [--nodes 2|3] [--runs N]",
  );
  process.exit(64);
}

if (values.against === "patroni") {
  await besidePatroni({ runs: Number(values.runs), hasPooler: values.pgbouncer });
  process.exit(0);
}

const results = [SYSTOLE, PACEMAKER].map((manager) => ({
  manager,
  outcomes: [] as Outcome[],
  twoPrimaries: 0,
}));
for (let run = 1; run <= Number(values.runs); run += 1)
  for (const result of results) {
    console.error(`run ${run} of ${values.runs}: ${result.manager.name}`);
    const started = await startDatabase(database, result.manager, Number(values.nodes));
    try {
      for await (const outcome of playActs(started)) result.outcomes.push(outcome);
    } catch (error) {
      console.error(`${result.manager.name} did not recover: ${String(error)}`);
    }
    result.twoPrimaries += started.twoPrimaries.length;
    await started.lab.close();
  }

function timesOf(manager: Manager, act: string): Figures | undefined {
  const outcomes = results.find((one) => one.manager === manager)?.outcomes ?? [];
  return figuresOf(
    outcomes.filter((one) => one.act === act).map(({ withoutWritesMs }) => withoutWritesMs / 1000),
  );
}

const acts = new Set(results.flatMap(({ outcomes }) => outcomes.map(({ act }) => act)));
const rows = [...acts].map((act) => {
  const [own, other] = [timesOf(SYSTOLE, act), timesOf(PACEMAKER, act)];
  return [
    `${act}: s without writes`,
    secondsCell(own),
    secondsCell(other),
    String(ratioOf(other, own) ?? "-"),
  ];
});
console.log(
  alignColumns([
    [`${database.name}, ${values.nodes} nodes`, "Systole", "Pacemaker", "ratio"],
    ...rows,
    [
      "acknowledged rows lost",
      ...results.map(({ outcomes }) => String(outcomes.reduce((sum, { lost }) => sum + lost, 0))),
    ],
    ["two primaries seen", ...results.map(({ twoPrimaries }) => String(twoPrimaries))],
  ]),
);
console.log(
  `Medians (min-max) of ${values.runs}. A silent node counts as offline after 5 s; the primary is monitored every 2 s, a standby every 3 s.`,
);
