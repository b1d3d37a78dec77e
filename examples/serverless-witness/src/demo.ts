// Shows which node serves while the links of a cluster with a witness in a cloud are cut. Usage: node examples/serverless-witness/dist/demo.js
// workerd|lambda
import { LabError, NODE_NAMES, monotonicMs, namesOf, pause, waitFor, type NodeName } from "@systole/test/lab";
import { DemoCluster, type CloudKind } from "./demo-cluster.js";

/** Time limit for each act. */
const TIMEOUT_MS = 20_000;
/** Time for which the expected node must have answered all requests. */
const SETTLED_MS = 700;
/** Longer than `deadtime`, so that a node that wrongly takes over has done so by then. */
const BEYOND_DEADTIME_MS = 2800;

interface Act {
  readonly title: string;
  readonly run: (cluster: DemoCluster) => Promise<void>;
  /** The node that must serve at the end. `nobody`: neither node can find out whether its peer serves. */
  readonly endsAt: NodeName | "one of them" | "nobody";
}

const ACTS: readonly Act[] = [
  {
    title: "start both nodes",
    run: async ({ lab }) => {
      for (const name of NODE_NAMES) await lab.node(name).start();
      await pause(5000);
    },
    endsAt: "master",
  },
  {
    title: "cut the direct link",
    run: async ({ lab }) => {
      await lab.inject({ kind: "cut", left: "master", right: "cluster1" });
      await pause(BEYOND_DEADTIME_MS);
    },
    endsAt: "master",
  },
  {
    title: "kill the broker too",
    run: async ({ broker }) => {
      await broker.kill();
      await pause(BEYOND_DEADTIME_MS);
    },
    endsAt: "master",
  },
  {
    title: "repair both links",
    run: async (cluster) => {
      await cluster.mendNodes();
      await pause(1500);
    },
    endsAt: "master",
  },
  {
    title: "cut both from the witness",
    run: async (cluster) => {
      await cluster.cutWitness(...NODE_NAMES);
      await pause(BEYOND_DEADTIME_MS);
    },
    endsAt: "master",
  },
  {
    title: "isolate master",
    run: async (cluster) => {
      await cluster.mendWitness(...NODE_NAMES);
      await cluster.lab.inject({ kind: "isolate", node: "master" });
    },
    endsAt: "cluster1",
  },
  {
    title: "reconnect master",
    run: async ({ lab }) => {
      await lab.inject({ kind: "mend" });
      await pause(1500);
    },
    endsAt: "cluster1",
  },
  {
    title: "cut everything",
    run: async (cluster) => {
      await cluster.cutWitness(...NODE_NAMES);
      await cluster.cutNodes();
    },
    endsAt: "nobody",
  },
  {
    title: "let master reach the witness",
    run: (cluster) => cluster.mendWitness("master"),
    endsAt: "master",
  },
];

async function main(): Promise<number> {
  const kind: CloudKind = process.argv[2] === "lambda" ? "lambda" : "workerd";
  const interrupted = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"] as const) process.once(name, () => interrupted.abort());
  const cluster = await DemoCluster.open(kind);
  let mostAtOnce = 0;
  const stopWatching = cluster.lab.holders.onChange(
    (holders) => (mostAtOnce = Math.max(mostAtOnce, holders.length)),
  );
  try {
    print(
      `Two nodes with two links, a network and a broker, and a witness in ${kind}. A client sends a request to the cluster's address every 20 ms.\n`,
    );
    print(row("act", "longest gap", "then serves", "at once"));
    for (const act of ACTS) {
      mostAtOnce = cluster.lab.holders.now().length;
      const sinceMs = monotonicMs();
      await act.run(cluster);
      const serving = await settled(cluster, act, interrupted.signal);
      const gapMs = Math.round(cluster.lab.answers.longestGap(sinceMs, monotonicMs()));
      const verdict = mostAtOnce <= 1 ? "ok" : "FAILED";
      print(`${row(act.title, `${gapMs} ms`, serving, String(mostAtOnce))}  ${verdict}`);
      if (mostAtOnce > 1) return 1;
    }
    return 0;
  } catch (error) {
    if (!interrupted.signal.aborted) throw error;
    return 130;
  } finally {
    stopWatching();
    await cluster.close();
  }
}

function settled(cluster: DemoCluster, { title, endsAt }: Act, signal: AbortSignal): Promise<string> {
  return waitFor(`${title}: ${endsAt} to serve`, () => serving(cluster, endsAt), {
    timeoutMs: TIMEOUT_MS,
    signal,
    describe: () => cluster.logs(),
  });
}

/** Returns the node that has answered all requests of the last `SETTLED_MS`, if it is the expected one. */
function serving({ lab }: DemoCluster, endsAt: Act["endsAt"]): string | false {
  const attempts = lab.answers.since(monotonicMs() - SETTLED_MS);
  const names = namesOf(attempts);
  if (attempts.length < 3) return false;
  if (endsAt === "nobody") return names.length === 0 && lab.holders.now().length === 0 && "nobody";
  const [only = ""] = names;
  const isSteady = names.length === 1 && attempts.every(({ answeredBy }) => answeredBy === only);
  return isSteady && (endsAt === "one of them" || endsAt === only) && only;
}

function row(act: string, gap: string, serves: string, atOnce: string): string {
  return `${act.padEnd(32)}${gap.padStart(12)}  ${serves.padEnd(13)}${atOnce.padEnd(8)}`;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

try {
  process.exitCode = await main();
} catch (error) {
  if (!(error instanceof LabError)) throw error;
  process.stderr.write(`demo: ${error.message}\n`);
  process.exitCode = 1;
}
