// A lab with a replicated database under a cluster manager: machines with a power switch, and a client that notes every acknowledged row.
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { holdsAddress } from "../lab-kit/address-holders.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE } from "../lab-kit/machine-files.js";
import { FENCE_AGENT } from "../lab-kit/power.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { ADDRESS, type Database, type Machine } from "./database.js";
import type { Manager } from "./systole-and-pacemaker.js";

const WRITER = fileURLToPath(new URL("../../dist/databases/writer.js", import.meta.url));
const OWN = ["corosync", "mysql", "postgresql", "redis"].flatMap((name) => [
  `/etc/${name}`,
  `/var/lib/${name}`,
]);
/** An unknown name must fail at once: Redis hangs while it looks up its agent's `no-such-master`. */
const INSTALL = `rm -f /etc/resolv.conf; echo nameserver 127.0.0.1 > /etc/resolv.conf
mount -t tmpfs none /dev/shm
mount --bind ${FENCE_AGENT.path} /usr/sbin/fence_dummy`;
/** What a machine has after its boot. */
const BOOT =
  "rm -rf /run/* /dev/shm/*; mkdir /run/lock /run/resource-agents; install -d -o postgres /run/postgresql";

export interface Acknowledged {
  readonly n: number;
  readonly atMs: number;
}

/** A lab with a database, and what was seen of it. */
export interface DatabaseRun {
  readonly lab: Lab;
  readonly database: Database;
  readonly manager: Manager;
  readonly acknowledged: Acknowledged[];
  /** Pairs of machines that were seen to accept writes at the same time. */
  readonly twoPrimaries: string[];
  /** Why the client's last write that failed did. */
  lastRefusal: string;
}

/** The database is created, the cluster manager is started, and the client tries to write. */
export async function startDatabase(
  database: Database,
  manager: Manager,
  count: number,
): Promise<DatabaseRun> {
  const lab = await Lab.withFiles({
    nodes: THREE.slice(0, count),
    programs: [manager.program],
    directories: [...OWN, "/var/lib/pacemaker"],
    files: [FENCE_AGENT],
  });
  const run: DatabaseRun = { lab, database, manager, acknowledged: [], twoPrimaries: [], lastRefusal: "" };
  await lab.prepare(async () => {
    for (const machine of lab.nodes) await machine.shell(`${INSTALL}\n${BOOT}`);
    await database.create(lab.nodes);
    for (const machine of lab.nodes) await manager.configure(machine, database, lab.names);
    await Promise.all(lab.nodes.map((machine) => machine.start()));
  });
  const writer = lab.client.spawn(
    [process.execPath, WRITER, database.protocol, "write"],
    ["ignore", "pipe", "pipe"],
  );
  if (writer.stdout !== null)
    createInterface(writer.stdout).on("line", (line) => {
      const [n = 0, atMs = 0] = line.split(" ").map(Number);
      run.acknowledged.push({ n, atMs });
    });
  writer.stderr?.on("data", (text) => (run.lastRefusal = String(text)));
  const closing = new AbortController();
  const watching = watchPrimaries(run, closing.signal);
  lab.onClose(() => (closing.abort(), watching));
  return run;
}

/** The machine with the cluster address. */
export function serving({ lab }: DatabaseRun): Machine | undefined {
  return lab.nodes.find(({ host }) => holdsAddress(host.pid, ADDRESS));
}

export function powered({ lab }: DatabaseRun): readonly Machine[] {
  return lab.nodes.filter(({ name }) => !lab.power.isOff(name));
}

export function isWriting({ acknowledged }: DatabaseRun): boolean {
  return (acknowledged.at(-10)?.atMs ?? 0) > monotonicMs() - 1000;
}

/** The acknowledged rows that the database does not have. */
export async function lostRows({
  lab,
  database,
  acknowledged,
}: DatabaseRun): Promise<readonly Acknowledged[]> {
  const wanted = [...acknowledged];
  const read = await lab.client.must([process.execPath, WRITER, database.protocol, "read"]);
  const stored = new Set(read.split("\n").map(Number));
  return wanted.filter(({ n }) => !stored.has(n));
}

/** The machine is up, and its cluster manager is not started yet. */
export async function boot({ lab }: DatabaseRun, machine: Machine): Promise<void> {
  await lab.power.boot(machine.name);
  await machine.shell(BOOT);
}

/** The first of two is asked again, because the role can move between two questions. */
async function watchPrimaries(run: DatabaseRun, signal: AbortSignal): Promise<void> {
  const { database } = run;
  for (; !signal.aborted && database.promotesAll !== true; await pause(500)) {
    const primaries: Machine[] = [];
    for (const machine of powered(run)) if (await database.isPrimary(machine)) primaries.push(machine);
    const [first, second] = primaries;
    if (first && second && (await database.isPrimary(first)))
      run.twoPrimaries.push(`${first.name} and ${second.name}`);
  }
}
