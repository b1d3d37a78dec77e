// `npm run bench:start` measures how long a daemon takes until its first frame, and its processor time and memory. Systole, heartbeat 3.0.6 and
// keepalived run in turns on the same two nodes.
// Usage: node start.js [--json] [--runs N] [--only NAME,...]
import { readdirSync, readFileSync } from "node:fs";
import { cpus, release } from "node:os";
import type { HostProcess } from "../lab-kit/host.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import type { Implementation } from "../lab-kit/programs.js";
import { LabError, monotonicMs, pause, waitFor } from "../lab-kit/wait.js";
import { figuresOf, parseBenchOptions, ratioOf, type Figures } from "./comparison.js";
import { listingModules, modulesIn } from "./loaded-modules.js";

/** The measurements of one daemon in one run. */
interface StartMeasures {
  /** Time from the start command until the first packet leaves the host. */
  readonly firstFrameMs: number;
  /** Processor time of its processes until then. */
  readonly cpuMs: number;
  /** The same for a later start, which finds the compiled code of the first one. Only for Systole. */
  readonly laterCpuMs?: number;
  /** Memory of its processes when nothing happens. */
  readonly residentMb: number;
  /** The part of this memory that belongs to the address guard. Only Systole has one. */
  readonly guardMb?: number;
  /** Files that the daemon has loaded. Only for Systole, which runs on Node.js. */
  readonly modules?: number;
}

interface StartMeasurement {
  readonly implementation: Implementation;
  readonly run: number;
  readonly measures: StartMeasures;
}

const ROWS = [
  { id: "firstFrameMs", title: "first frame, ms" },
  { id: "cpuMs", title: "CPU until then, ms" },
  { id: "laterCpuMs", title: "  at a later start" },
  { id: "residentMb", title: "resident, MB" },
  { id: "guardMb", title: "  of that the address guard" },
  { id: "modules", title: "modules" },
] as const;

interface Cell extends Figures {
  /** Systole's median divided by this one. */
  readonly ratio?: number;
}

interface StartReport {
  readonly schemaVersion: 1;
  readonly machine: { readonly cpus: number; readonly kernel: string; readonly node: string };
  readonly runs: number;
  readonly measures: readonly {
    readonly id: (typeof ROWS)[number]["id"];
    readonly title: string;
    readonly by: Readonly<Partial<Record<Implementation, Cell>>>;
  }[];
}

function startReport(
  measurements: readonly StartMeasurement[],
  implementations: readonly Implementation[],
  runs: number,
): StartReport {
  const figures = (id: keyof StartMeasures, name: Implementation): Figures | undefined =>
    figuresOf(
      measurements
        .filter(({ implementation }) => implementation === name)
        .flatMap(({ measures }) => measures[id] ?? []),
    );
  const measures = ROWS.map(({ id, title }) => {
    const own = figures(id, "systole");
    const cells = implementations.flatMap((name) => {
      const found = figures(id, name);
      if (found === undefined) return [];
      const ratio = name === "systole" ? undefined : ratioOf(found, own);
      return [[name, { ...found, ...(ratio !== undefined && { ratio }) }] as const];
    });
    return { id, title: title.trim(), by: Object.fromEntries(cells) };
  });
  const machine = { cpus: cpus().length, kernel: release(), node: process.version };
  return { schemaVersion: 1, machine, runs, measures };
}

function startTable(report: StartReport, implementations: readonly Implementation[]): string {
  const text = (cell: Cell | undefined): string => {
    if (cell === undefined) return "-";
    const ratio = cell.ratio === undefined ? "" : `  x${String(cell.ratio)}`;
    return `${rounded(cell.median)} (${rounded(cell.min)}-${rounded(cell.max)})${ratio}`;
  };
  const rows = [
    ["", ...implementations],
    ...report.measures.map(({ id, by }) => [
      ROWS.find((row) => row.id === id)?.title ?? id,
      ...implementations.map((name) => text(by[name])),
    ]),
  ];
  const widths = implementations.map((_, column) =>
    Math.max(...rows.map((row) => row[column + 1]?.length ?? 0)),
  );
  const lines = rows.map(([title = "", ...cells]) =>
    [title.padEnd(27), ...cells.map((cell, column) => cell.padEnd(widths[column] ?? 0))].join("  ").trimEnd(),
  );
  return `${lines.join("\n")}\nmedian (min-max) of ${String(report.runs)}; x: how many times as much Systole takes\n`;
}

function rounded(value: number): string {
  return String(value < 10 ? Math.round(value * 10) / 10 : Math.round(value));
}

const FIRST_FRAME_MS = 60_000;
/** Time until both nodes hear each other, the group runs, and nothing happens any more. */
const REST_MS = { systole: 10_000, heartbeat: 15_000, keepalived: 10_000 } as const;
/** The interval of the lab's client. It is long, so that the client takes little processor time from the daemons. */
const CLIENT_INTERVAL_MS = 1000;
const MODULE_LIST = "/var/log/modules";

async function main(): Promise<void> {
  const options = parseBenchOptions(["--against", "heartbeat,keepalived", ...process.argv.slice(2)]);
  const measurements: StartMeasurement[] = [];
  for (let run = 1; run <= options.runs; run += 1) {
    for (const implementation of options.implementations) {
      process.stderr.write(`run ${String(run)} of ${String(options.runs)}: ${implementation}\n`);
      measurements.push({ implementation, run, measures: await measure(implementation) });
    }
  }
  const report = startReport(measurements, options.implementations, options.runs);
  process.stdout.write(
    options.json ? `${JSON.stringify(report, undefined, 2)}\n` : startTable(report, options.implementations),
  );
}

async function measure(implementation: Implementation): Promise<StartMeasures> {
  const lab = await openPair({ implementation, clientIntervalMs: CLIENT_INTERVAL_MS });
  const interrupted = (): void => {
    void lab.close().finally(() => process.exit(130));
  };
  process.once("SIGINT", interrupted);
  try {
    const node = lab.node("master");
    const startMeasures = await firstFrame(node);
    await lab.node("cluster1").start();
    await pause(REST_MS[implementation]);
    const [guards, daemons] = [guardsOf(node), node.daemonProcesses()];
    if (daemons.length === 0) throw new LabError(`${implementation} has ended:\n${node.logTail()}`);
    const guardMb = residentMb(guards);
    return {
      ...startMeasures,
      residentMb: residentMb(daemons) + guardMb,
      ...(guards.length > 0 && { guardMb }),
      ...(implementation === "systole" && {
        laterCpuMs: await cpuOfLaterStart(lab),
        modules: await loadedModules(node),
      }),
    };
  } finally {
    process.off("SIGINT", interrupted);
    await lab.close();
  }
}

async function firstFrame(node: LabNode): Promise<Pick<StartMeasures, "firstFrameMs" | "cpuMs">> {
  const before = packetsSent(node);
  const begunMs = monotonicMs();
  await node.start();
  await waitFor("the first frame", () => packetsSent(node) > before, {
    timeoutMs: FIRST_FRAME_MS,
    everyMs: 1,
    describe: () => node.logTail(),
  });
  const firstFrameMs = monotonicMs() - begunMs;
  return { firstFrameMs, cpuMs: node.daemonProcesses().reduce((sum, one) => sum + cpuMs(one), 0) };
}

async function cpuOfLaterStart(lab: Lab): Promise<number> {
  // The host would answer the frames of a running peer with ICMP, which would count as the first frame.
  await lab.node("master").stop();
  await lab.node("cluster1").stop();
  return (await firstFrame(lab.node("master"))).cpuMs;
}

/** Counts the IPv4 packets that the host has sent. Before the daemon starts, no other program on the host sends any. */
function packetsSent({ host }: LabNode): number {
  const lines = readFileSync(`/proc/${String(host.pid)}/net/snmp`, "utf8").split("\n");
  const [names = "", values = ""] = lines.filter((line) => line.startsWith("Ip:"));
  return Number(values.split(" ")[names.split(" ").indexOf("OutRequests")]);
}

/** Processor time of all threads of a process. */
function cpuMs({ pid }: HostProcess): number {
  const tasks = `/proc/${String(pid)}/task`;
  const times = readdirSync(tasks).map((task) => readFileSync(`${tasks}/${task}/schedstat`, "utf8"));
  return times.reduce((sum, text) => sum + Number(text.split(" ")[0]) / 1e6, 0);
}

function guardsOf({ host }: LabNode): readonly HostProcess[] {
  return host.processes().filter(({ program }) => program === "systole-guard");
}

function residentMb(processes: readonly HostProcess[]): number {
  const texts = processes.map(({ pid }) => readFileSync(`/proc/${String(pid)}/status`, "utf8"));
  return texts.reduce((sum, text) => sum + Number(/VmRSS:\s+(\d+)/.exec(text)?.[1] ?? 0) / 1024, 0);
}

/** Counts the loaded files in a separate run, because listing them slows the daemon down. */
async function loadedModules(node: LabNode): Promise<number> {
  await node.stop();
  node.environment = listingModules(MODULE_LIST);
  await node.start();
  await pause(REST_MS.systole);
  await node.stop();
  return modulesIn(node.read(MODULE_LIST)).length;
}

try {
  await main();
} catch (error) {
  if (!(error instanceof LabError) && !(error instanceof TypeError)) throw error;
  process.stderr.write(`bench: ${error.message}\n`);
  process.exitCode = 1;
}
