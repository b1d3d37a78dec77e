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

const PATIENCE_MS = 180_000;
/** Longer than two monitors, by which the agents rate the copies. */
const REST_MS = 7000;

/** Starts the cluster, and yields the outcome of each act. Throws when the cluster does not recover. */
export async function* playActs(lab: DatabaseLab): AsyncGenerator<Outcome> {
  const { database, manager, machines } = lab;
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
  yield await play("switchover", false, async (primary) => {
    await manager.setStandby(primary, true);
    await until(lab, "another node to serve", () => lab.serving() !== primary && lab.isWriting());
    await until(
      lab,
      "the old primary to stop",
      async () => serversOn(lab, primary).length === 0 && manager.isIdle(primary),
    );
    await database.repair?.(primary, "switchover");
    await manager.setStandby(primary, false);
  });
  yield await play("killed server", true, async (primary) => {
    for (const pid of serversOn(lab, primary)) sendSignal(pid, "SIGKILL");
    await writesAgain(lab);
    await until(lab, "the recovery to end", () => manager.isIdle(primary));
    if ((await database.repair?.(primary, "crash")) === true) await manager.cleanUp(primary);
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
  await pause(REST_MS);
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
    throw new Error(`${String(cause)}\n${seen.join("\n")}`, { cause });
  }
}
