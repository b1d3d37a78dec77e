// `npm run bench:groups` measures what many groups cost. Two daemons have half of the groups each: how long does the start of all groups take, what
// do the daemons use when nothing happens, and how long does a takeover of one half take? Usage: node groups.js [--groups N,...] [--rest SECONDS]
import { readdirSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { place } from "@systole/core/engine";
import type { LabNode } from "../lab-kit/lab-node.js";
import { TWO } from "../lab-kit/machine-files.js";
import { openManyGroups, runningOn } from "../lab-kit/many-groups.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { LabError, monotonicMs, pause, waitFor } from "../lab-kit/wait.js";
import { rulesFor, stateFor } from "../placement/situation.js";

const TIMEOUT_MS = 900_000;
const LINKS = [
  { kind: "together" },
  { kind: "together", score: 100 },
  { kind: "together", by: "site" },
  { kind: "apart" },
] as const;

interface Measures {
  readonly groups: number;
  /** Processor time of `systole check`. */
  readonly checkCpuS: number;
  /** Processor time to place the groups when each is bound to the next, with the slowest kind of constraint. */
  readonly chainCpuS: number;
  /** Time from the start of the daemons until all groups run. */
  readonly startS: number;
  /** Processor time of both daemons until then. */
  readonly startCpuS: number;
  /** The share of one processor that a daemon uses when nothing happens. */
  readonly restShare: number;
  readonly residentMb: number;
  /** Kilobytes a second that a node sends when nothing happens. */
  readonly restKbS: number;
  /** Time from the loss of one machine until the other runs all groups. */
  readonly failoverS: number;
}

async function measure(groups: number, restMs: number): Promise<Measures> {
  const lab = await openManyGroups(TWO, groups);
  const interrupted = (): void => void lab.close().finally(() => process.exit(130));
  process.once("SIGINT", interrupted);
  try {
    const nodes = lab.nodes;
    const checkCpuS = await cpuOfCheckS(nodes);
    const running = (): number => nodes.reduce((sum, node) => sum + runningOn(node), 0);
    const startS = await secondsUntil(
      `${String(groups)} groups to run`,
      () => running() >= groups,
      nodes,
      () => Promise.all(nodes.map((node) => node.start())),
    );
    const startCpuS = daemonCpuS(nodes);
    await pause(Math.max(5000, restMs / 2));
    const [before, sentBefore, sinceMs] = [daemonCpuS(nodes), bytesSent(nodes), monotonicMs()];
    await pause(restMs);
    const restS = (monotonicMs() - sinceMs) / 1000;
    const restShare = (daemonCpuS(nodes) - before) / nodes.length / restS;
    const restKbS = (bytesSent(nodes) - sentBefore) / nodes.length / restS / 1000;
    const residentMb = Math.max(...nodes.map(residentMbOf));
    const [survivor, lost] = nodes;
    if (survivor === undefined || lost === undefined) throw new LabError("two nodes are needed");
    const failoverS = await secondsUntil(
      "the other node to run all groups",
      () => runningOn(survivor) >= groups,
      nodes,
      () => lab.inject({ kind: "power-off", node: lost.name }),
    );
    const chainCpuS = Math.max(...LINKS.map((link) => cpuOfChainS(groups, link)));
    return { groups, checkCpuS, chainCpuS, startS, startCpuS, restShare, residentMb, restKbS, failoverS };
  } finally {
    process.off("SIGINT", interrupted);
    await lab.close();
  }
}

async function secondsUntil(
  what: string,
  isReached: () => boolean,
  nodes: readonly LabNode[],
  begin: () => Promise<unknown>,
): Promise<number> {
  const sinceMs = monotonicMs();
  await begin();
  const describe = (): string => nodes.map((node) => node.logTail(5)).join("\n");
  await waitFor(what, isReached, { timeoutMs: TIMEOUT_MS, everyMs: 100, describe });
  return (monotonicMs() - sinceMs) / 1000;
}

/** Processor time of `systole check`. The shell command `times` prints that of its child processes in the last line, as in `0m1.230s 0m0.110s`. */
async function cpuOfCheckS([node]: readonly LabNode[]): Promise<number> {
  const script = '"$0" "$1" check > /dev/null; times';
  const result = await node?.host.run(["bash", "--norc", "-c", script, process.execPath, LAUNCHER]);
  const times = result?.stdout.trim().split("\n").at(-1)?.split(" ") ?? [];
  return times.reduce((sum, text) => {
    const [, minutes = "0", seconds = "0"] = /^(\d+)m([\d.]+)s$/.exec(text) ?? [];
    return sum + 60 * Number(minutes) + Number(seconds);
  }, 0);
}

function cpuOfChainS(groups: number, link: (typeof LINKS)[number]): number {
  const names = Array.from({ length: groups }, (_, index) => `g${String(index)}`);
  const situation = {
    title: "a chain",
    attributes: { alpha: { site: "east" }, bravo: { site: "east" }, charlie: { site: "west" } },
    groups: Object.fromEntries(names.map((name) => [name, {}])),
    constraints: names
      .slice(1)
      .map((name, index) => ({ ...link, names: [`g${String(index)}`, name] }) as const),
  };
  const before = process.cpuUsage();
  place(rulesFor(situation), stateFor(situation));
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}

/** The oldest process, because one that the daemon has just forked for an agent has the same command line. */
function daemonDirectory(node: LabNode): string {
  const [daemon] = node.daemonProcesses();
  if (daemon === undefined) throw new LabError(`the daemon of ${node.name} has ended:\n${node.logTail()}`);
  return `/proc/${String(daemon.pid)}`;
}

/** Processor time of all threads of the daemons, without the agents. */
function daemonCpuS(nodes: readonly LabNode[]): number {
  const tasks = nodes.map((node) => `${daemonDirectory(node)}/task`);
  const times = tasks.flatMap((path) =>
    readdirSync(path).map((task) => readFileSync(`${path}/${task}/schedstat`, "utf8")),
  );
  return times.reduce((sum, text) => sum + Number(text.split(" ")[0]) / 1e9, 0);
}

function residentMbOf(node: LabNode): number {
  const status = readFileSync(`${daemonDirectory(node)}/status`, "utf8");
  return Number(/VmRSS:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024;
}

function bytesSent(nodes: readonly LabNode[]): number {
  return nodes.reduce((sum, { host }) => {
    const line = readFileSync(`/proc/${String(host.pid)}/net/dev`, "utf8")
      .split("\n")
      .find((one) => one.includes("eth0:"));
    return sum + Number(line?.split(":")[1]?.trim().split(/\s+/)[8] ?? 0);
  }, 0);
}

function tableRow(measures: Measures): string {
  const { groups, checkCpuS, chainCpuS, startS, startCpuS, restShare, residentMb, restKbS, failoverS } =
    measures;
  const cells = [
    groups,
    checkCpuS.toFixed(1),
    chainCpuS.toFixed(1),
    startS.toFixed(1),
    startCpuS.toFixed(1),
    `${(100 * restShare).toFixed(1)} %`,
    residentMb.toFixed(0),
    restKbS.toFixed(1),
    failoverS.toFixed(1),
  ];
  return `| ${cells.join(" | ")} |\n`;
}

const { values } = parseArgs({
  options: {
    groups: { type: "string", default: "250,500,1000" },
    rest: { type: "string", default: "20" },
  },
});
process.stdout.write(
  "| groups | CPU of `check`, s | CPU to place a chain, s | start of all, s | CPU for the start, s | CPU at rest, of one core | memory, MB | sent at rest, kB/s | failover, s |\n|---|---|---|---|---|---|---|---|---|\n",
);
for (const groups of values.groups.split(",").map(Number))
  process.stdout.write(tableRow(await measure(groups, 1000 * Number(values.rest))));
