// Takes a cluster through the rows of a safety scenario, with an observer on each node, and measures each row.
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { settled } from "../../lab-kit/acts.js";
import { CLUSTER_ADDRESS, NODE_NAMES } from "../../lab-kit/cluster-files.js";
import type { Lab } from "../../lab-kit/lab.js";
import { openPair } from "../../lab-kit/pair.js";
import { LabError, monotonicMs, pause, waitFor } from "../../lab-kit/wait.js";
import { OwnerLog, type Sight } from "./owner-log.js";
import type { Ending, Promised, Row, RowResult, Scenario, Stage } from "./row.js";
import type { SetUp } from "./set-up.js";

interface RunOptions {
  /** How often the client sends a request. */
  readonly clientIntervalMs: number;
  /** How long the cluster may take to settle after a row. */
  readonly patienceMs: number;
  /** True: wait for the promised result, as tests do. False: accept any stable result. */
  readonly expectPromised: boolean;
}

const COLD_START_MS = 60_000;
/** The last lines of the observers and the client need this long to arrive. */
const ARRIVAL_MS = 300;
const UNSERVED_MS = 20_000;

/**
 * Calls `tell` after each row, while the lab is still open. Throws LabError when the cluster does not start or a row cannot be performed.
 */
export async function runScenario(
  scenario: Scenario,
  setUp: SetUp,
  options: RunOptions,
  tell: (result: RowResult, row: Row, lab: Lab) => void,
): Promise<void> {
  const lab = await openPair({
    implementation: setUp.implementation,
    variant: { ...setUp.variant, ...scenario.variant },
    files: setUp.files,
    clientIntervalMs: options.clientIntervalMs,
  });
  if (options.expectPromised) await keepNeighbours(lab);

  let watch: OwnerWatch | undefined;
  try {
    watch = await OwnerWatch.start(lab);
    await setUp.prepare?.(lab);
    const stage: Stage = { lab, setUp };
    await scenario.prepare?.(stage);
    await Promise.all(NODE_NAMES.map((name) => lab.node(name).start()));
    await settled(lab, "master", setUp.settleMs, COLD_START_MS);
    for (const row of scenario.rows) tell(await runRow(row, stage, watch.log, options), row, lab);
  } finally {
    watch?.close();

    await lab?.close();
  }
}

/**
 * Makes the client keep a wrong neighbour entry for a minute instead of eight seconds, so that a missing announcement differs from a slow machine.
 */
async function keepNeighbours({ client }: Lab): Promise<void> {
  const files = "/proc/sys/net/ipv4/neigh/*/delay_first_probe_time";
  await client.must(["sh", "-c", `for file in ${files}; do echo 60 > $file; done`]);
}

async function runRow(row: Row, stage: Stage, owners: OwnerLog, options: RunOptions): Promise<RowResult> {
  const { lab, setUp } = stage;
  const startMs = monotonicMs();
  const switchedBefore = lab.power.done.length;
  await row.perform(stage);
  await untilSettled(
    stage,
    owners,
    options.patienceMs,
    options.expectPromised ? row.promised(setUp.id) : undefined,
  );
  const endMs = monotonicMs();
  const ends = ending(owners);
  await pause(ARRIVAL_MS);
  return {
    row: row.id,
    title: row.title,
    setUp: setUp.id,
    twoOwnersMs: Math.round(owners.longestWithTwo("answers", startMs, endMs)),
    twoConfiguredMs: Math.round(owners.longestWithTwo("configured", startMs, endMs)),
    gapMs: Math.round(lab.answers.longestGap(startMs, endMs)),
    served: lab.answers.firstGood(endMs - ARRIVAL_MS) !== undefined,
    ends,
    switched: lab.power.done.slice(switchedBefore),
    blindMs: Math.round(owners.longestBlind(startMs, endMs)),
    lastedMs: Math.round(endMs - startMs),
  };
}

/**
 * Resolves when the same nodes have answered for a while and the result, for users too, is as `wanted`, or when `patienceMs` is over.
 * Without `wanted`, users without answers are waited for longer: within this time a stale neighbour entry expires.
 */
async function untilSettled(
  { lab, setUp }: Stage,
  owners: OwnerLog,
  patienceMs: number,
  wanted: Promised | undefined,
): Promise<void> {
  const sinceMs = monotonicMs();
  const untilMs = sinceMs + patienceMs;
  const isSettled = (): boolean => {
    const nowMs = monotonicMs();
    if (nowMs - owners.changedMs() < setUp.settleMs) return false;
    const served = lab.answers.firstGood(nowMs - ARRIVAL_MS) !== undefined;
    if (wanted !== undefined)
      return wanted.ends.includes(ending(owners)) && served !== (wanted.unserved === true);
    return served || nowMs - sinceMs >= UNSERVED_MS;
  };
  await waitFor("rest", () => isSettled() || monotonicMs() >= untilMs, { timeoutMs: patienceMs + 1000 });
}

function ending(owners: OwnerLog): Ending {
  const answering = NODE_NAMES.filter((name) => owners.answering().includes(name));
  return answering.length > 1 ? "both" : (answering[0] ?? "neither");
}

/** The built file: it runs as a separate program on a host of the lab. */
const PROGRAM = fileURLToPath(new URL("../../../dist/lab/safety/observer.js", import.meta.url));
const LOOK_EVERY_MS = 5;
const ASK_EVERY_MS = 25;
const PATIENCE_MS = 10_000;

/** One observer on each node, from before the start of the cluster until the lab is closed. */
class OwnerWatch {
  readonly log = new OwnerLog();
  private readonly observers: ChildProcess[] = [];

  /** Resolves when every observer has reported. */
  static async start(lab: Lab): Promise<OwnerWatch> {
    const watch = new OwnerWatch();
    const silent = new Set<string>(NODE_NAMES);
    for (const name of NODE_NAMES) {
      const args = [CLUSTER_ADDRESS, String(LOOK_EVERY_MS), String(ASK_EVERY_MS)];
      const observer = lab
        .node(name)
        .host.spawn([process.execPath, PROGRAM, ...args], ["pipe", "pipe", "inherit"]);
      observer.stdin?.on("error", () => undefined);
      if (observer.stdout === null) throw new LabError("an observer without output");
      createInterface({ input: observer.stdout }).on("line", (line) => {
        silent.delete(name);
        watch.log.add(name, JSON.parse(line) as Sight);
      });
      // An observer ends before the lab only when its machine loses power: then the node has no address and does not answer.
      observer.on("close", () =>
        watch.log.add(name, { atMs: monotonicMs(), configured: false, answers: false }),
      );
      watch.observers.push(observer);
    }
    await waitFor("the observers to look", () => silent.size === 0, { timeoutMs: PATIENCE_MS });
    return watch;
  }

  close(): void {
    for (const observer of this.observers) observer.stdin?.end();
  }
}
