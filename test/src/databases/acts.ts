// The four acts of a database lab. Each ends when the client writes again and every copy that has power follows the primary.
import { Dice } from "../lab-kit/dice.js";
import { sendSignal } from "../lab-kit/host.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";
import { type DatabaseRun, serving, lostRows, powered, boot, isWriting } from "./database-lab.js";
import type { Machine } from "./database.js";
import { SEED } from "../seeds.js";

export interface Outcome {
  readonly act: string;
  /** The longest time between two acknowledged rows. */
  readonly withoutWritesMs: number;
  /** Acknowledged rows that are missing since this act. */
  readonly lost: number;
  /** The same without those of the last second before a crash, if replication is asynchronous. */
  readonly lostWrongly: number;
}

const dice = new Dice(SEED, "acts");
const PATIENCE_MS = 120_000;
/** Longer than two monitors, by which the agents rate the copies. */
const REST_MS = 7000;
/** A random part of this is added, so that faults come at any point between two monitors of the primary. */
const MONITOR_MS = 2000;

/** Yields the outcome of each act. Throws when the cluster does not recover. */
export async function* playActs(run: DatabaseRun): AsyncGenerator<Outcome> {
  const { database } = run;
  const machines = run.lab.nodes;
  const missing = new Set<number>();
  const play = async (
    act: string,
    crashes: boolean,
    perform: (primary: Machine) => Promise<void>,
  ): Promise<Outcome> => {
    const primary = await until(run, "a primary", () => serving(run));
    const [from, beganMs] = [run.acknowledged.length - 1, monotonicMs()];
    await perform(primary);
    await settled(run);
    const times = run.acknowledged.slice(from).map(({ atMs }) => atMs);
    const lost = (await lostRows(run)).filter(({ n }) => !missing.has(n));
    for (const { n } of lost) missing.add(n);
    const mayLose = crashes && database.isAsynchronous(machines.map(({ name }) => name));
    return {
      act,
      withoutWritesMs: Math.round(Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)))),
      lost: lost.length,
      lostWrongly: lost.filter(({ atMs }) => !mayLose || Math.abs(atMs - beganMs) > 1000).length,
    };
  };

  await settled(run);
  yield await play("switchover", false, (primary) => throughStandby(run, primary, "switchover"));
  yield await play("killed server", true, async (primary) => {
    for (const pid of serversOn(run, primary)) sendSignal(pid, "SIGKILL");
    await writesAgain(run);
    if (database.repair !== undefined && serving(run) !== primary)
      await throughStandby(run, primary, "crash");
  });
  yield await play("lost machine", true, async (primary) => {
    await run.lab.inject({ kind: "power-off", node: primary.name });
    await writesAgain(run);
  });
  yield await play("its return", false, async () => {
    for (const machine of machines.filter((one) => !powered(run).includes(one))) {
      await boot(run, machine);
      await database.repair?.(machine, "loss");
      await machine.start();
    }
  });
}

/** All machines lose power at once, and boot. Returns the number of acknowledged rows that are missing afterwards. */
export async function playBlackout(run: DatabaseRun): Promise<number> {
  const before = (await lostRows(run)).length;
  await Promise.all(
    run.lab.nodes.map((machine) => run.lab.inject({ kind: "power-off", node: machine.name })),
  );
  for (const machine of run.lab.nodes) await boot(run, machine);
  await Promise.all(run.lab.nodes.map((machine) => machine.start()));
  await settled(run);
  return (await lostRows(run)).length - before;
}

/** Takes a machine out of service, repairs its copy as its agent demands, and brings it back. */
async function throughStandby(
  run: DatabaseRun,
  machine: Machine,
  after: "switchover" | "crash",
): Promise<void> {
  const { database, manager } = run;
  await manager.setStandby(machine, true);
  await until(run, "another node to serve", () => serving(run) !== machine && isWriting(run));
  const hasStopped = async (): Promise<boolean> =>
    serversOn(run, machine).length === 0 && manager.isIdle(machine);
  await until(run, "the old primary to stop", hasStopped);
  await database.repair?.(machine, after);
  if (after === "crash") await manager.cleanUp(machine);
  await manager.setStandby(machine, false);
}

function serversOn({ database }: DatabaseRun, { host }: Machine): readonly number[] {
  return host.processes().flatMap(({ program, pid }) => (database.server.test(program) ? [pid] : []));
}

async function writesAgain(run: DatabaseRun): Promise<void> {
  await pause(1500);
  await until(run, "writes", () => isWriting(run));
}

async function settled(run: DatabaseRun): Promise<void> {
  const isSettled = async (): Promise<boolean> => {
    const primary = serving(run);
    if (primary === undefined || !isWriting(run)) return false;
    return (await run.database.followers(primary)) === powered(run).length - 1 && run.manager.isIdle(primary);
  };
  await until(run, "all copies to follow the primary", isSettled);
  await pause(REST_MS + dice.number(MONITOR_MS));
  await until(run, "all copies to keep following the primary", isSettled);
}

async function until<Value>(
  run: DatabaseRun,
  what: string,
  probe: () => Value | false | undefined | Promise<Value | false>,
): Promise<Value> {
  try {
    return await waitFor(what, probe, { timeoutMs: PATIENCE_MS, everyMs: 500 });
  } catch (cause) {
    const seen = await Promise.all(
      powered(run).map(async (one) => `${one.name}:\n${await run.manager.status(one)}`),
    );
    throw new Error(
      `${String(cause)}; ${run.acknowledged.length} rows; last refusal: ${run.lastRefusal}\n${seen.join("\n")}`,
      { cause },
    );
  }
}
