// `npm run bench:failover -- --addresses N,...`: three nodes with many addresses, Systole and keepalived in turns. Prints what they cost at rest, how long
// the last address needs after a pulled cable, and what users lose in a switchover.
import { readdirSync, readFileSync } from "node:fs";
import { cpus, release } from "node:os";
import { DEAD_MS, ManyAddresses, type ManyAddressesOptions } from "../lab-kit/many-addresses.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { alignColumns, type BenchOptions, type Figures, figuresOf } from "./comparison.js";
import { watchPackets } from "./last-packet.js";

const ROWS = {
  beyondDeadMs: "cable pulled: last address answers, ms beyond the dead time",
  requestsLost: "switchover: requests lost",
  connectionsCut: "switchover: connections cut",
  commandMs: "switchover: ms until the command returns",
  corePercent: "at rest: % of a core",
  memoryMb: "at rest: memory in MB",
  bytesPerSecond: "at rest: bytes a second on the wire",
} as const;
type Figure = keyof typeof ROWS;
type Measurement = Readonly<Record<Figure, number>>;

/** Announcements are over by then. */
const SETTLE_MS = 15_000;
const REST_MS = 20_000;
const AFTER_MOVE_MS = 2000;

export async function benchAddresses(options: BenchOptions): Promise<string> {
  const { addresses: counts, runs, implementations, asGroups, ipv6 } = options;
  const columns = [];
  for (const addresses of counts) {
    const all = new Map(implementations.map((name) => [name, [] as Measurement[]]));
    for (let run = 1; run <= runs; run += 1) {
      for (const [implementation, measurements] of all) {
        if (implementation === "heartbeat") continue;
        process.stderr.write(
          `${String(addresses)} addresses, run ${String(run)} of ${String(runs)}: ${implementation}\n`,
        );
        const lab = { implementation, asGroups, ipv4: ipv6 ? 0 : addresses, ipv6: ipv6 ? addresses : 0 };
        measurements.push({ ...(await inLab(lab, restAndPullCable)), ...(await inLab(lab, move)) });
      }
    }
    for (const [implementation, measurements] of all)
      columns.push({ addresses, implementation, figures: figuresByRow(measurements) });
  }
  const machine = { cpus: cpus().length, kernel: release(), node: process.version };
  const report = { schemaVersion: 1, machine, settings: { asGroups, ipv6, deadMs: DEAD_MS }, runs, columns };
  return options.json ? `${JSON.stringify(report, undefined, 2)}\n` : tableOf(columns, runs);
}

function figuresByRow(measurements: readonly Measurement[]): Readonly<Record<string, Figures | undefined>> {
  const rows = Object.keys(ROWS) as Figure[];
  return Object.fromEntries(rows.map((row) => [row, figuresOf(measurements.map((one) => one[row]))]));
}

interface Column {
  readonly addresses: number;
  readonly implementation: string;
  readonly figures: ReturnType<typeof figuresByRow>;
}

const round = (value: number): string =>
  String(value < 10 ? Math.round(value * 100) / 100 : Math.round(value));

function tableOf(columns: readonly Column[], runs: number): string {
  const cell = (one: Figures | undefined): string =>
    one === undefined
      ? ""
      : round(one.median) + (one.min === one.max ? "" : ` (${round(one.min)}-${round(one.max)})`);
  return `${alignColumns([
    ["addresses", ...columns.map(({ addresses }) => String(addresses))],
    ["", ...columns.map(({ implementation }) => implementation)],
    ...Object.entries(ROWS).map(([row, title]) => [
      title,
      ...columns.map(({ figures }) => cell(figures[row])),
    ]),
  ])}
Medians (min-max) of ${String(runs)}. The dead time, 3 s, counts from the last sign of life that arrived. Requests: 200 a second, each on a new connection;
connections: up to 100 that stay open. keepalived has no command for a move, and is stopped. At rest: all processes of the serving node (memory: PSS),
and what all nodes send.
`;
}

async function inLab<Result>(
  options: ManyAddressesOptions,
  measure: (lab: ManyAddresses, options: ManyAddressesOptions) => Promise<Result>,
): Promise<Result> {
  const lab = await ManyAddresses.open(options);
  const interrupted = (): void => void lab.hosts.close().finally(() => process.exit(130));
  process.once("SIGINT", interrupted);
  try {
    await lab.start();
    await pause(SETTLE_MS);
    return await measure(lab, options);
  } finally {
    process.off("SIGINT", interrupted);
    await lab.hosts.close();
  }
}

async function restAndPullCable(lab: ManyAddresses, { implementation }: ManyAddressesOptions) {
  const alpha = lab.node("alpha");
  const guards = alpha.host.processes().filter(({ program }) => program === "systole-guard");
  const pids = [...alpha.daemonProcesses(), ...guards].map(({ pid }) => pid);
  const read = () => ({
    atMs: monotonicMs(),
    busyMs: sum(pids.map(processorMs)),
    bytes: sum(lab.hosts.nodes.map(({ host }) => sentBytes(host.pid))),
  });
  const before = read();
  await pause(REST_MS);
  const after = read();
  const tookMs = after.atMs - before.atMs;
  const memoryMb =
    sum(pids.map((pid) => numberIn(`/proc/${String(pid)}/smaps_rollup`, /^Pss: +(\d+)/mu))) / 1024;
  return {
    corePercent: (100 * (after.busyMs - before.busyMs)) / tookMs,
    bytesPerSecond: (1000 * (after.bytes - before.bytes)) / tookMs,
    memoryMb,
    beyondDeadMs: (await silenceUntilServed(lab)) - DEAD_MS[implementation],
  };
}

/** Pulls the cable. Resolves to the time from the last packet of `alpha` until `bravo` answers at the last address. */
async function silenceUntilServed(lab: ManyAddresses): Promise<number> {
  const lastPacketMs = await watchPackets(lab.node("bravo"), lab.node("alpha"));
  await lab.hosts.inject({ kind: "pull-cable", node: "alpha" });
  return (await lab.untilAnswers("bravo")) - lastPacketMs();
}

async function move(lab: ManyAddresses) {
  let commandMs = 0;
  const { lost, cut } = await lab.trafficDuring(async () => {
    const beganMs = Date.now();
    await lab.move();
    commandMs = Date.now() - beganMs;
    await lab.untilAnswers("bravo");
    await pause(AFTER_MOVE_MS);
  });
  return { requestsLost: lost, connectionsCut: cut, commandMs };
}

function sum(values: readonly number[]): number {
  return values.reduce((all, one) => all + one, 0);
}

function numberIn(path: string, pattern: RegExp): number {
  return Number(pattern.exec(readFileSync(path, "latin1"))?.[1]);
}

/** Of all threads, in user space and in the kernel. */
function processorMs(pid: number): number {
  const tasks = `/proc/${String(pid)}/task`;
  return sum(readdirSync(tasks).map((task) => numberIn(`${tasks}/${task}/schedstat`, /^(\d+)/u))) / 1e6;
}

function sentBytes(pid: number): number {
  return numberIn(`/proc/${String(pid)}/net/dev`, /eth0:\s*(?:\d+\s+){8}(\d+)/u);
}
