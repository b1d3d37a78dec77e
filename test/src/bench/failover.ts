// `npm run bench:failover`: the acts of the walk-through, and a daemon that is killed and started, on Systole and, on request, heartbeat 3.0.6 and
// keepalived, in turns, in the same lab with the same clients. Prints how long users were without answers, how many requests were lost, and how
// many lasting connections were cut. Not a test: nothing here passes or fails.
// Usage: node failover.js [--json] [--runs N] [--against heartbeat,keepalived] [--only NAME,...] [--fast|--defaults] [--faults]
//                         [--service nginx|haproxy] [--nodes 2|3]
//        --fast: deadtime 100 ms; --defaults: the times that each program has by itself, with a lost machine and two false alarms in place of the acts of --faults
//        --faults: only a lost carrier beside a second network, and a killed service (failover-faults.ts)
//        --addresses N,... [--groups] [--ipv6]: instead, so many addresses beside keepalived, in one group or each in its own (failover-addresses.ts)
import { cpus, release } from "node:os";
import { ACTS, DAEMON_REPLACED, act, runAct, type Act } from "../lab-kit/acts.js";
import { holdsAddress } from "../lab-kit/address-holders.js";
import { CLUSTER_ADDRESS } from "../lab-kit/cluster-files.js";
import type { LabNode } from "../lab-kit/lab-node.js";
import type { Lab } from "../lab-kit/lab.js";
import { LastingConnections } from "../lab-kit/lasting-connections.js";
import type { Implementation } from "../lab-kit/programs.js";
import { LabError, monotonicMs, pause, waitFor } from "../lab-kit/wait.js";
import {
  alignColumns,
  figuresOf,
  parseBenchOptions,
  ratioOf,
  type BenchOptions,
  type Figures,
} from "./comparison.js";
import { benchAddresses } from "./failover-addresses.js";
import { DUMP_FILE, openCluster, TIMINGS } from "./failover-clusters.js";
import { FAULTS, SILENCES } from "./failover-faults.js";
import { watchPackets } from "./last-packet.js";

/** ICMP is the last, because keepalived ignores it, and nothing is measured after an act that went wrong. */
const MEASURED: readonly Act[] = [
  ...ACTS.filter(({ id }) => id !== "icmp-dropped"),
  DAEMON_REPLACED,
  ...ACTS.filter(({ id }) => id === "icmp-dropped"),
];
const QUIET = { id: "quiet", title: "nothing: the client alone" } as const;
const BEYOND = { id: "beyond-deadtime", title: "pull the cable: beyond the dead time" } as const;
const STATUS = { id: "status", title: "ask for the status: its duration" } as const;

/** One act of one run, or the time without an act. */
interface Measurement {
  readonly implementation: Implementation;
  readonly id: string;
  readonly ok: boolean;
  readonly reason?: string;
  readonly gapMs: number;
  readonly twoHoldersMs: number;
  readonly requestsLost: number;
  readonly connectionsCut: number;
}

interface ActFigures {
  /** See `longestPauseMs` of the lab; only acts that ended as expected. */
  readonly gapMs?: Figures;
  /** How long both nodes had the address. */
  readonly twoHoldersMs?: Figures;
  /** Requests on new connections, one every 5 ms, that were not answered within 200 ms. */
  readonly requestsLost?: Figures;
  /** Cuts of two connections, which the client then opens again: a download, and one with a request every 10 ms. */
  readonly connectionsCut?: Figures;
  /** Acts that did not end as expected, with the reason of the last one. */
  readonly failures: number;
  readonly reason?: string;
  /** The median gap divided by Systole's. */
  readonly ratio?: number;
}

interface FailoverReport {
  readonly schemaVersion: 1;
  readonly machine: { readonly cpus: number; readonly kernel: string; readonly node: string };
  readonly settings: (typeof TIMINGS)[BenchOptions["timings"]] &
    Pick<BenchOptions, "service" | "nodes"> & { readonly clientIntervalMs: 5 };
  readonly runs: number;
  readonly acts: readonly {
    readonly id: string;
    readonly title: string;
    readonly by: Readonly<Partial<Record<Implementation, ActFigures>>>;
  }[];
}

function reportOf(
  measurements: readonly Measurement[],
  { implementations, runs, timings, service, nodes }: BenchOptions,
): FailoverReport {
  const acts = [QUIET, ...MEASURED, BEYOND, ...SILENCES, ...FAULTS, STATUS].map(({ id, title }) => {
    const ofAct = measurements.filter((one) => one.id === id);
    const own = figuresOf(valuesOf(ofAct, "systole", "gapMs"));
    const by = Object.fromEntries(implementations.map((name) => [name, actFigures(ofAct, name, own)]));
    return { id, title, by };
  });
  const machine = { cpus: cpus().length, kernel: release(), node: process.version };
  const settings = { ...TIMINGS[timings], service, nodes, clientIntervalMs: 5 } as const;
  return { schemaVersion: 1, machine, settings, runs, acts };
}

function actFigures(
  ofAct: readonly Measurement[],
  name: Implementation,
  own: Figures | undefined,
): ActFigures {
  const failed = ofAct.filter((one) => one.implementation === name && !one.ok);
  const gapMs = figuresOf(valuesOf(ofAct, name, "gapMs"));
  const optional = {
    gapMs,
    twoHoldersMs: figuresOf(valuesOf(ofAct, name, "twoHoldersMs")),
    requestsLost: figuresOf(valuesOf(ofAct, name, "requestsLost")),
    connectionsCut: figuresOf(valuesOf(ofAct, name, "connectionsCut")),
    reason: failed.at(-1)?.reason,
    ratio: name === "systole" ? undefined : ratioOf(own, gapMs),
  };
  const present = Object.entries(optional).filter(([, value]) => value !== undefined);
  return { failures: failed.length, ...Object.fromEntries(present) };
}

function valuesOf(
  ofAct: readonly Measurement[],
  name: Implementation,
  figure: "gapMs" | "twoHoldersMs" | "requestsLost" | "connectionsCut",
): number[] {
  return ofAct.filter((one) => one.implementation === name && one.ok).map((one) => one[figure]);
}

/** For each program the gap, the requests lost and the connections cut. */
function tableOf(report: FailoverReport, implementations: readonly Implementation[]): string {
  const cells = (id: string, figures: ActFigures | undefined): string[] => {
    const gap = figures?.gapMs;
    if (gap === undefined) return [figures?.failures === 0 ? "not run" : "does not react", "", ""];
    const range = `${String(Math.round(gap.median))} (${String(gap.min)}-${String(gap.max)})`;
    if (["cold-start", BEYOND.id, STATUS.id].includes(id)) return [range, "-", "-"];
    return [range, ...[figures?.requestsLost, figures?.connectionsCut].map((one) => String(one?.median))];
  };
  const rows = [
    ["", ...implementations.flatMap((name) => [name, "", ""])],
    ["act", ...implementations.flatMap(() => ["gap in ms", "lost", "cut"])],
    ...report.acts.map(({ id, title, by }) => [
      title,
      ...implementations.flatMap((name) => cells(id, by[name])),
    ]),
  ];
  return `${alignColumns(rows)}
Medians (gap: min-max) of ${String(report.runs)}. gap: longest time between two good answers; lost: requests without an answer, of 200 a second;
cut: how often a lasting connection was cut, of two: a download, and one with a request every 10 ms.
`;
}

/** heartbeat is busy with its protocol for seconds after users are served again. */
const SETTLE_MS = { systole: 1500, heartbeat: 4000, keepalived: 1500 } as const;
const TIMEOUT_MS = { systole: 20_000, heartbeat: 60_000, keepalived: 8000 } as const;
const QUIET_MS = 3000;
/** A daemon that has just started still checks its node. */
const REST_MS = 10_000;
const DRAIN_LIMIT_MS = 60_000;
/** After this silence the client notices that a connection was cut. */
const SILENT_MS = 1100;
/** A client that outlasts a standstill, and the pauses of TCP after it. */
const PATIENT_MS = 10_000;
/** No act of a run begins later than this, so that a slow machine does not take for ever. */
const RUN_LIMIT_MS = 240_000;

async function main(): Promise<void> {
  const options = parseBenchOptions(process.argv.slice(2));
  if (options.addresses.length > 0) return void process.stdout.write(await benchAddresses(options));
  const measurements: Measurement[] = [];
  for (let run = 1; run <= options.runs; run += 1) {
    for (const implementation of options.implementations) {
      process.stderr.write(`run ${String(run)} of ${String(options.runs)}: ${implementation}\n`);
      if (!options.faults) measurements.push(...(await measure(implementation, options)));
      const faults = options.timings === "defaults" && !options.faults ? SILENCES : FAULTS;
      // heartbeat monitors neither a carrier nor a service.
      for (const fault of implementation === "heartbeat" ? [] : faults)
        measurements.push(...(await measure(implementation, options, fault)));
    }
  }
  const report = reportOf(measurements, options);
  process.stdout.write(
    options.json ? `${JSON.stringify(report, undefined, 2)}\n` : tableOf(report, options.implementations),
  );
}

/** Measures `fault`, or else the acts of the walk-through. */
async function measure(
  implementation: Implementation,
  options: BenchOptions,
  fault?: Act,
): Promise<Measurement[]> {
  const isSilence = fault !== undefined && SILENCES.includes(fault);
  const lab = await openCluster(implementation, options, fault !== undefined && !isSilence);
  const interrupted = (): void => {
    void lab.close().finally(() => process.exit(130));
  };
  process.once("SIGINT", interrupted);
  try {
    const lasting = await LastingConnections.open(lab, isSilence ? { silentMs: PATIENT_MS } : {});
    if (fault !== undefined) {
      const started = await measureAct(lab, lasting, act("cold-start"), implementation);
      // At any moment between two advertisements.
      await pause(REST_MS + 1000 * Math.random());
      return [started.ok ? await measureAct(lab, lasting, fault, implementation) : started];
    }
    const measurements: Measurement[] = [];
    const limitMs = monotonicMs() + RUN_LIMIT_MS;
    for (const measured of MEASURED) {
      if (monotonicMs() > limitMs) break;
      // Only heartbeat's files have a ping node.
      if (measured.id === "icmp-dropped" && !options.implementations.includes("heartbeat")) break;
      const lastPacket =
        measured.id === "cable-pulled" && (await watchPackets(lab.node("cluster1"), lab.node("master")));
      const one = await measureAct(lab, lasting, measured, implementation);
      measurements.push(one);
      // After an act that went wrong the next would measure the wreck.
      if (!one.ok) break;
      const duration = ({ id }: { id: string }, ms: number): Measurement => ({
        ...one,
        id,
        gapMs: Math.round(ms),
      });
      if (lastPacket) measurements.push(duration(BEYOND, beyondDeadMs(lab, lastPacket(), options)));
      if (measured.id !== "cold-start") continue;
      measurements.push(await measureQuiet(lab, lasting, implementation));
      if (implementation !== "heartbeat") measurements.push(duration(STATUS, await statusMs(lab)));
    }
    return measurements;
  } finally {
    process.off("SIGINT", interrupted);
    await lab.close();
  }
}

/** keepalived's dead time is the master-down interval of RFC 5798, for the priority 100. */
function beyondDeadMs(lab: Lab, lastPacketMs: number, { timings }: BenchOptions): number {
  const { deadAfterMs, advertMs } = TIMINGS[timings];
  const deadMs =
    lab.node("master").implementation === "keepalived" ? advertMs * (3 + 156 / 256) : deadAfterMs;
  const heardMs = lastPacketMs - (Date.now() - monotonicMs());
  const answer = lab.answers.since(heardMs).find(({ answeredBy }) => answeredBy === "cluster1");
  return (answer?.doneMs ?? Number.NaN) - heardMs - deadMs;
}

/** keepalived has no such command. On a signal it writes the state of its own node to a file. */
async function statusMs(lab: Lab): Promise<number> {
  const node = lab.node("master");
  const dump = `rm -f $F; kill -USR1 $(cat /run/keepalived.pid); timeout 5 sh -c "until grep -qs MASTER $F; do :; done"`;
  const startMs = monotonicMs();
  await (node.implementation === "systole"
    ? lab.systole("master", "status")
    : node.shell(`F=${DUMP_FILE}; ${dump}`));
  return monotonicMs() - startMs;
}

async function measureAct(
  lab: Lab,
  lasting: LastingConnections,
  measured: Act,
  implementation: Implementation,
): Promise<Measurement> {
  if (measured.id !== "cold-start") await lasting.downloadAgain();
  const { ok, reason, twoHoldersMs, startMs, endMs } = await runAct(lab, measured, {
    settleMs: SETTLE_MS[implementation],
    timeoutMs: TIMEOUT_MS[implementation],
  });
  // The former node may still serve a download, and the kept connection.
  if (ok && measured.id !== "cold-start") await drained(lab, lasting);
  const connectionsCut = lasting.cutBetween(startMs, monotonicMs()).length;
  const users = { ...usersBetween(lab, lasting, startMs, endMs), connectionsCut };
  return {
    implementation,
    id: measured.id,
    ok,
    ...(reason === undefined ? {} : { reason }),
    twoHoldersMs,
    ...users,
  };
}

async function drained(lab: Lab, lasting: LastingConnections): Promise<void> {
  await lasting.outlast(lab.holders.unchangedSinceMs());
  const drains = ({ name, host }: LabNode): boolean =>
    holdsAddress(host.pid, CLUSTER_ADDRESS) && !lab.holders.now().includes(name);
  await waitFor("the drain to end", () => !lab.nodes.some(drains), {
    timeoutMs: DRAIN_LIMIT_MS,
    everyMs: 100,
  });
  await pause(SILENT_MS);
}

async function measureQuiet(
  lab: Lab,
  lasting: LastingConnections,
  implementation: Implementation,
): Promise<Measurement> {
  await lasting.downloadAgain();
  const startMs = monotonicMs();
  await pause(QUIET_MS);
  const users = usersBetween(lab, lasting, startMs, monotonicMs());
  return { implementation, id: QUIET.id, ok: true, twoHoldersMs: 0, ...users };
}

function usersBetween(
  lab: Lab,
  lasting: LastingConnections,
  startMs: number,
  endMs: number,
): Pick<Measurement, "gapMs" | "requestsLost" | "connectionsCut"> {
  const sent = lab.answers.since(startMs).filter(({ sentMs }) => sentMs >= startMs && sentMs <= endMs);
  return {
    gapMs: Math.round(lab.answers.longestPause(startMs, endMs)),
    requestsLost: sent.filter(({ answeredBy }) => answeredBy === undefined).length,
    connectionsCut: lasting.cutBetween(startMs, endMs).length,
  };
}

try {
  await main();
} catch (error) {
  if (!(error instanceof LabError) && !(error instanceof TypeError)) throw error;
  process.stderr.write(`bench: ${error.message}\n`);
  process.exitCode = 1;
}
