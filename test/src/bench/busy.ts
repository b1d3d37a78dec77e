// `npm run bench:busy`: whether a cluster with the times of the preset `fast` stays calm while endless loops keep every processor busy, and how long a
// pulled cable then costs users. Not a test: nothing here passes or fails.
// Usage: node busy.js [--minutes N] [--defaults]
//        --defaults: three nodes of `init` with its times, which take over early
import { spawn } from "node:child_process";
import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { act, runAct } from "../lab-kit/acts.js";
import { CLUSTER_ADDRESS, NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { parseBenchOptions } from "./comparison.js";
import { openCluster } from "./failover-clusters.js";

const PULLS = 5;
const STEP_MS = 10_000;

const logOf = (lab: Lab, name: NodeName): string => lab.node(name).logTail(Number.MAX_SAFE_INTEGER);

/** Counts the nodes that a node considered dead and the groups that it took, and finds the longest silence of its peer, in its log. */
function falseAlarms(lab: Lab, name: NodeName, from: number): string {
  const log = logOf(lab, name).slice(from);
  const count = (pattern: RegExp): string => String(log.match(pattern)?.length ?? 0);
  const silences = [...log.matchAll(/node\.late .*silentMs=(\d+)/g)].map(([, ms]) => Number(ms));
  const longest = Math.max(0, ...silences);
  return `${name}: considered a node dead ${count(/node\.changed .*to=dead/g)} times, moved groups ${count(/group\.claimed/g)} times, longest silence of a peer above warntime ${String(longest)} ms`;
}

const { values } = parseArgs({
  options: { minutes: { type: "string", default: "10" }, defaults: { type: "boolean", default: false } },
});
const resources = `${CLUSTER_ADDRESS}/24/eth0:0 nginx::warm=true`;
const lab = values.defaults
  ? await openCluster("systole", parseBenchOptions(["--defaults"]), false)
  : await openPair({ variant: { keepaliveMs: 20, deadtimeSeconds: 0.1, resources } });
const loops = [];
try {
  const { reason } = await runAct(lab, act("cold-start"));
  if (reason !== undefined) throw new Error(reason);
  await pause(3000);
  const before = NODE_NAMES.map((name) => [name, logOf(lab, name).length] as const);
  for (let started = 0; started < availableParallelism(); started += 1)
    loops.push(spawn(process.execPath, ["-e", "for (;;);"], { stdio: "ignore" }));
  const beganMs = monotonicMs();
  let [sent, lost] = [0, 0];
  // The log of the answers keeps only the latest.
  for (let step = 0; step < 6 * Number(values.minutes); step += 1) {
    const [fromMs, toMs] = [beganMs + step * STEP_MS, beganMs + (step + 1) * STEP_MS];
    await pause(toMs + 1000 - monotonicMs());
    const requests = lab.answers.since(fromMs).filter(({ sentMs }) => sentMs >= fromMs && sentMs < toMs);
    sent += requests.length;
    lost += requests.filter(({ answeredBy }) => answeredBy === undefined).length;
  }
  process.stdout.write(`${String(lost)} of ${String(sent)} requests got no answer within 200 ms\n`);
  for (const [name, from] of before) process.stdout.write(`${falseAlarms(lab, name, from)}\n`);
  for (let pull = 0; pull < PULLS; pull += 1) {
    const { longestGapMs, ok } = await runAct(lab, act("cable-pulled"));
    process.stdout.write(`cable pulled: ${ok ? `${String(longestGapMs)} ms` : "not taken over"}\n`);
    await runAct(lab, act("cable-back"));
  }
} finally {
  for (const loop of loops) loop.kill("SIGKILL");
  await lab.close();
}
