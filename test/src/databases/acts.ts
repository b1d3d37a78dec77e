// The four acts of a database lab. Each ends when the client writes again and every copy that has power follows the primary.
import { sendSignal } from "../lab/host.js";
import { monotonicMs, pause, waitFor } from "../lab/wait.js";
import type { DatabaseLab } from "./database-lab.js";
import type { Machine } from "./database.js";

export interface Outcome {
  readonly act: string;
  /** The longest time between two acknowledged rows. */
  readonly withoutWritesMs: number;
  /** Acknowledged rows that are missing since this act. */
  readonly lost: number;
  /** The same without those of the last second before a crash, if replication is asynchronous. */
  readonly lostWrongly: number;
}

const PATIENCE_MS = 120_000;
/** Longer than two monitors, by which the agents rate the copies. */
const REST_MS = 7000;
/** A random part of this is added, so that faults come at any point between two monitors of the primary. */
const MONITOR_MS = 2000;

/** Starts the cluster, and yields the outcome of each act. Throws when the cluster does not recover. */
export async function* playActs(lab: DatabaseLab): AsyncGenerator<Outcome> {
  const { database, machines } = lab;
  const missing = new Set<number>();
  const play = async (
    act: string,
    crashes: boolean,
    run: (primary: Machine) => Promise<void>,
  ): Promise<Outcome> => {
    const primary = await until(lab, "a primary", () => lab.serving());
    const [from, beganMs] = [lab.acknowledged.length - 1, monotonicMs()];
    await run(primary);
    await settled(lab);
    const times = lab.acknowledged.slice(from).map(({ atMs }) => atMs);
    const lost = (await lab.lost()).filter(({ n }) => !missing.has(n));
    for (const { n } of lost) missing.add(n);
    const mayLose = crashes && database.isAsynchronous(machines.map(({ name }) => name));
    return {
      act,
      withoutWritesMs: Math.round(Math.max(...times.map((atMs, index) => atMs - (times[index - 1] ?? atMs)))),
      lost: lost.length,
      lostWrongly: lost.filter(({ atMs }) => !mayLose || Math.abs(atMs - beganMs) > 1000).length,
    };
  };
  await lab.start();
  await settled(lab);
  yield await play("switchover", false, (primary) => throughStandby(lab, primary, "switchover"));
  yield await play("killed server", true, async (primary) => {
    for (const pid of serversOn(lab, primary)) sendSignal(pid, "SIGKILL");
    await writesAgain(lab);
    if (database.repair !== undefined && lab.serving() !== primary)
      await throughStandby(lab, primary, "crash");
  });
  yield await play("lost machine", true, async (primary) => {
    await lab.cutPower(primary);
    await writesAgain(lab);
  });
  yield await play("its return", false, async () => {
    for (const machine of machines.filter((one) => !lab.powered().includes(one))) {
      await lab.boot(machine);
      await database.repair?.(machine, "loss");
      await machine.start();
    }
  });
}

/** All machines lose power at once, and boot. Returns the number of acknowledged rows that are missing afterwards. */
export async function playBlackout(lab: DatabaseLab): Promise<number> {
  const before = (await lab.lost()).length;
  await Promise.all(lab.machines.map((machine) => lab.cutPower(machine)));
  for (const machine of lab.machines) await lab.boot(machine);
  await Promise.all(lab.machines.map((machine) => machine.start()));
  await settled(lab);
  return (await lab.lost()).length - before;
}

/** Takes a machine out of service, repairs its copy as its agent demands, and brings it back. */
async function throughStandby(
  lab: DatabaseLab,
  machine: Machine,
  after: "switchover" | "crash",
): Promise<void> {
  const { database, manager } = lab;
  await manager.setStandby(machine, true);
  await until(lab, "another node to serve", () => lab.serving() !== machine && lab.isWriting());
  const hasStopped = async (): Promise<boolean> =>
    serversOn(lab, machine).length === 0 && manager.isIdle(machine);
  await until(lab, "the old primary to stop", hasStopped);
  await database.repair?.(machine, after);
  if (after === "crash") await manager.cleanUp(machine);
  await manager.setStandby(machine, false);
}

function serversOn({ database }: DatabaseLab, { host }: Machine): readonly number[] {
  return host.processes().flatMap(({ program, pid }) => (database.server.test(program) ? [pid] : []));
}

async function writesAgain(lab: DatabaseLab): Promise<void> {
  await pause(1500);
  await until(lab, "writes", () => lab.isWriting());
}

async function settled(lab: DatabaseLab): Promise<void> {
  const isSettled = async (): Promise<boolean> => {
    const primary = lab.serving();
    if (primary === undefined || !lab.isWriting()) return false;
    return (
      (await lab.database.followers(primary)) === lab.powered().length - 1 && lab.manager.isIdle(primary)
    );
  };
  await until(lab, "all copies to follow the primary", isSettled);
  await pause(REST_MS + Math.random() * MONITOR_MS);
  await until(lab, "all copies to keep following the primary", isSettled);
}

async function until<Value>(
  lab: DatabaseLab,
  what: string,
  probe: () => Value | false | undefined | Promise<Value | false>,
): Promise<Value> {
  try {
    return await waitFor(what, probe, { timeoutMs: PATIENCE_MS, everyMs: 500 });
  } catch (cause) {
    const seen = await Promise.all(
      lab.powered().map(async (one) => `${one.name}:\n${await lab.manager.status(one)}`),
    );
    throw new Error(
      `${String(cause)}; ${lab.acknowledged.length} rows; last refusal: ${lab.lastRefusal}\n${seen.join("\n")}`,
      { cause },
    );
  }
}
