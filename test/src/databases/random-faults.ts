// Faults for a cluster of PostgreSQL. Each begins on one machine, and returns what mends it.
import type { Dice } from "../lab-kit/dice.js";
import type { LabFault } from "../lab-kit/faults.js";
import { sendSignal } from "../lab-kit/host.js";
import { pause, waitFor } from "../lab-kit/wait.js";
import { ask, type Machine } from "./database.js";
import { DISK, type NativeLab } from "./native-lab.js";

export type Mend = () => Promise<unknown>;
export type Fault = (native: NativeLab, machine: Machine, dice: Dice) => Promise<Mend>;

const NOTHING: Mend = () => Promise.resolve();
/** Enough to outgrow the log that a node keeps for another. */
const MUCH_LOG =
  "set synchronous_commit = local; select pg_logical_emit_message(false, 'filler', repeat('x', 16000000)) from generate_series(1, 24); checkpoint; checkpoint";

const lasting =
  (faultOn: (node: string, other: string) => LabFault): Fault =>
  async ({ lab }, { name }, dice) => {
    const fault = faultOn(name, dice.one(lab.names.filter((one) => one !== name)));
    await lab.inject(fault);
    return () => lab.end(fault);
  };

const untilStarted =
  (kind: "power-off" | "kill" | "stop"): Fault =>
  async ({ lab }, machine) => {
    if (machine.isLaunched()) await lab.inject({ kind, node: machine.name });
    return () => lab.power.switchOn(machine.name);
  };

const signalled =
  (signal: NodeJS.Signals, among: (pids: readonly number[], dice: Dice) => readonly number[]): Fault =>
  async (native, machine, dice) => {
    const pids = among(native.serverOf(machine), dice);
    for (const pid of pids) sendSignal(pid, signal);
    return async () =>
      native
        .serverOf(machine)
        .filter((pid) => pids.includes(pid))
        .forEach((pid) => sendSignal(pid, "SIGCONT"));
  };

type Words = (node: string) => readonly string[];

/** The command may be refused. */
const commanded =
  (begin: Words, end: Words): Fault =>
  async ({ lab }, { name }) => {
    await lab.run(name, ...begin(name), "--timeout", "20");
    return () =>
      lab.until(`\`${end(name).join(" ")}\``, async () => (await lab.run(name, ...end(name))).code === 0);
  };

const powerOff = untilStarted("power-off");

/** With any one of these, the others go on serving. */
export const SURVIVABLE: Readonly<Record<string, Fault>> = {
  "power off": powerOff,
  "killed daemon": untilStarted("kill"),
  "stopped daemon": untilStarted("stop"),
  "pulled cable": lasting((node) => ({ kind: "pull-cable", node })),
  isolated: lasting((node) => ({ kind: "isolate", node })),
  "killed postmaster": signalled("SIGKILL", (pids) => pids.slice(0, 1)),
  "killed child of the server": signalled("SIGKILL", (pids, dice) =>
    dice.shuffled(pids.slice(1)).slice(0, 1),
  ),
  "frozen server": signalled("SIGSTOP", (pids) => pids),
  "frozen daemon": async (_, machine) => (machine.freeze(), async () => machine.thaw()),
  "cut from one node": lasting((left, right) => ({ kind: "cut", left, right })),
  "full disk": async (_, machine) => {
    await ask(
      machine,
      `fallocate -l $(df --output=avail -B1 ${DISK} | tail -n 1) ${DISK}/filler || cat /dev/zero > ${DISK}/filler`,
    );
    return () => ask(machine, `rm -f ${DISK}/filler`);
  },
  switchover: async ({ lab }, { name }, dice) => {
    await lab.run(name, "move", "db", dice.one(lab.names), "--timeout", "20");
    return () =>
      lab.until("the move to be cleared", async () => (await lab.run(name, "clear", "db")).code === 0);
  },
  standby: commanded(
    (node) => ["node", "standby", node],
    (node) => ["node", "online", node],
  ),
  maintenance: commanded(
    (node) => ["node", "maintenance", node],
    (node) => ["node", "online", node],
  ),
  ban: commanded(
    (node) => ["ban", "db", node],
    () => ["clear", "db"],
  ),
  "new copy": async ({ lab }, { name }) => (
    await lab.run(name, "recopy", "db", name, "--timeout", "1"),
    NOTHING
  ),
  "replaced daemon": async ({ lab }, { name }) => (await lab.run(name, "restart-daemon"), NOTHING),
};

/** These may stop the service while they last. */
export const OTHERS: Readonly<Record<string, Fault>> = {
  "half a cable": lasting((from, to) => ({ kind: "half-cut", from, to })),
  "blocked replication": async (_, machine) => {
    const rules = "tcp dport 5432 ip saddr != 10.10.180.9 drop; tcp sport 5432 drop;";
    await ask(
      machine,
      `nft 'table ip blocked { chain in { type filter hook input priority 0; iif lo accept; ${rules} }; }'`,
    );
    return () => ask(machine, "nft delete table ip blocked");
  },
  "power off everywhere": async (native, _, dice) => {
    const mends = await Promise.all(native.lab.nodes.map((one) => powerOff(native, one, dice)));
    return () => Promise.all(mends.map((mend) => mend()));
  },
  "away for long": async (native, machine, dice) => {
    const mend = await powerOff(native, machine, dice);
    await pause(12_000);
    const primary = native.primary();
    if (primary !== undefined) await native.sql(primary, MUCH_LOG).catch(() => undefined);
    return mend;
  },
};

/** The primary writes what no standby gets, and loses its power. When its copy is being rewound, another fault strikes it or the new primary. */
export async function faultDuringRewind(
  native: NativeLab,
  dice: Dice,
): Promise<{ readonly what: string; readonly mend: Mend }> {
  const { lab } = native;
  const former = await native.until("a primary", () => native.primary());
  const cable = { kind: "isolate", node: former.name } as const;
  await lab.inject(cable);
  await native
    .sql(
      former,
      "set synchronous_commit = local; create table diverged as select generate_series(1, 50000); checkpoint",
    )
    .catch(() => undefined);
  await lab.inject({ kind: "power-off", node: former.name });
  await lab.end(cable);
  await native.writesAgain();
  await lab.power.switchOn(former.name);
  const isRewind = ({ program }: { readonly program: string }): boolean =>
    /^pg_(?:rewind|baseback)/.test(program);
  await waitFor("a rewind", () => former.host.processes().some(isRewind), {
    timeoutMs: 60_000,
    everyMs: 5,
  }).catch(() => undefined);
  await pause(dice.number(300));
  const [kind, machine] = [
    dice.one(["power off", "killed daemon", "killed postmaster", "isolated"]),
    dice.one([former, native.primary() ?? former]),
  ];
  return {
    what: `${kind} on ${machine.name} during the rewind of ${former.name}`,
    mend: await (SURVIVABLE[kind] ?? powerOff)(native, machine, dice),
  };
}
