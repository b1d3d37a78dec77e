// CTS classes in which a resource, a daemon or stored state fails, and those that measure traffic and memory.
import { readFileSync } from "node:fs";
import { expect } from "vitest";
import { sendSignal } from "../../../lab-kit/host.js";
import { pause } from "../../../lab-kit/wait.js";
import { FreshLog, holdersOf, serves, type Exerciser } from "../cluster.js";
import type { DoneClass, Stage } from "../run-classes.js";
import { DEAD_MS, KEEPALIVE_MS, NAMES, type Group, type Name } from "../three-nodes.js";

const FAILED = [/ error resource\.failed /];
/** Output of the address guard of a killed daemon. */
const GUARD_OUTPUT =
  /^systole guard: the daemon has ended without removing its addresses, so the guard removed [\d./]+ from eth0(, [\d./]+ from eth0)*$/;
const STATE = "/var/lib/systole";

/** The service of a group ends by itself; the cluster starts it again on the same node. */
async function failService(cluster: Exerciser, group: Group): Promise<void> {
  const { home, service } = group;
  const before = cluster.lab
    .node(home)
    .nginx()
    .map(({ pid }) => pid);
  if (service.kind === "mark") cluster.lab.node(home).remove(service.path);
  else for (const pid of before) sendSignal(pid, "SIGKILL");
  const isRestarted = (): boolean =>
    service.kind === "mark" ||
    cluster.lab
      .node(home)
      .nginx()
      .every(({ pid }) => !before.includes(pid));
  await cluster.lab.until(
    `the service of ${group.address} to be back`,
    () => isRestarted() && serves(cluster, home, group),
  );
  await cluster.lab.systole(home, "cleanup");
}

async function loseAddress(cluster: Exerciser, { home, address }: Group): Promise<void> {
  await cluster.lab.inject({ kind: "crash", node: home, resource: address });
  await cluster.settle();
}

/** Stops the node that has an address; another node must take it over at once. */
async function stopOwner({ cluster, dice }: Stage): Promise<void> {
  const group = dice.one(cluster.groups);
  const [owner = group.home] = holdersOf(cluster, group);
  await cluster.stop(owner);
  await cluster.lab.until(`another to have ${group.address}`, () =>
    holdersOf(cluster, group).some((one) => one !== owner),
  );
  await cluster.start(owner);
  await cluster.settle();
}

async function measureDetection({ cluster, dice, tell }: Stage): Promise<void> {
  const tookMs: number[] = [];
  for (const name of dice.shuffled(NAMES)) {
    const logs = cluster.peersOf(name).map((one) => new FreshLog(cluster, one));
    const killedAtMs = Date.now();
    await cluster.kill(name);
    await cluster.lab.until(`${name} to be called dead`, () =>
      logs.every((log) => log.deathsOf(name).length > 0),
    );
    tookMs.push(...logs.flatMap((log) => log.deathsOf(name)).map((atMs) => atMs - killedAtMs));
    await cluster.start(name);
    await cluster.settle();
  }
  const sum = tookMs.reduce((total, ms) => total + ms, 0);
  const figures = [Math.min(...tookMs), Math.round(sum / tookMs.length), Math.max(...tookMs)];
  tell(
    `a killed daemon was called dead after min, mean, max ${figures.join(", ")} ms; deadtime ${String(DEAD_MS)} ms`,
  );
  expect(tookMs).toHaveLength(2 * NAMES.length);
  // A node is dead `deadtime` after its last message. The bounds allow for a busy machine.
  expect(Math.min(...tookMs)).toBeGreaterThan(DEAD_MS / 2);
  expect(Math.max(...tookMs)).toBeLessThan(3 * DEAD_MS);
}

async function failComponents({ cluster, dice, tell }: Stage): Promise<void> {
  const name = dice.one(NAMES);
  // The class before this one may just have started the daemon.
  await cluster.lab.until("a guard", async () => (await guardOf(cluster, name)) !== undefined);
  const before = await guardOf(cluster, name);
  expect(before).toBeGreaterThan(0);
  await cluster.lab.node(name).host.must(["kill", "-9", String(before)]);
  await cluster.lab.until("another guard", async () => {
    const now = await guardOf(cluster, name);
    return now !== undefined && now !== before;
  });
  await cluster.settle();
  for (const group of cluster.groups.filter(({ home }) => home === name)) await failService(cluster, group);
  const victim = dice.one(NAMES);
  tell(`guard and service of ${name}, daemon of ${victim}`);
  const resets = cluster.lab.power.orders("off").length;
  await cluster.kill(victim);
  await cluster.lab.until(`${victim} to be reset`, () => cluster.lab.power.orders("off").length > resets);
}

/** Pid of the address guard, as its own host counts, while the guard watches. */
async function guardOf(cluster: Exerciser, name: Name): Promise<number | undefined> {
  const guard = (await cluster.lab.status(name))?.addressGuard;
  return guard?.state === "watching" ? guard.pid : undefined;
}

export const FAILURE_CLASSES: readonly DoneClass[] = [
  {
    name: "IPaddr",
    source: "heartbeat",
    what: "the node that has an address is stopped; another node serves the address until the first one is back",
    perform: stopOwner,
  },
  {
    name: "ResourceRecover",
    source: "both",
    what: "a service ends by itself, and an address is deleted: each is started again on the same node",
    perform: async ({ cluster, dice }) => {
      await failService(cluster, dice.one(cluster.groups));
      await loseAddress(cluster, dice.one(cluster.groups));
    },
    allows: FAILED,
  },
  {
    name: "Fastdetection",
    source: "heartbeat",
    what: "each daemon is killed with -9; measured is the time until its peers declare it dead",
    perform: measureDetection,
    allows: [GUARD_OUTPUT],
  },
  {
    name: "ResyncCIB",
    source: "Pacemaker",
    what: "a stopped node loses its stored state, and joins again",
    perform: async ({ cluster, dice }) => {
      const name = dice.one(NAMES);
      await cluster.stop(name);
      for (const file of ["uuid", "generation"])
        expect(cluster.lab.node(name).has(`${STATE}/${file}`)).toBe(true);
      await cluster.lab.inject({ kind: "lose-disk", node: name });
      await cluster.start(name);
      await cluster.settle();
    },
  },
];

export const FENCED_FAILURE_CLASSES: readonly DoneClass[] = [
  {
    name: "ComponentFail",
    source: "both",
    what: "a guard and a service are killed and started again on the same node; a daemon is killed, and its machine is reset",
    perform: failComponents,
    allows: [...FAILED, GUARD_OUTPUT],
  },
];

const COUNTED_MS = 3000;
const ROUNDS = 6;
/** What Node.js may use before it collects garbage. This bound finds only large leaks: a slow one stays below it for hours. */
const GROWTH_LIMIT_MB = 40;
const RESIDENT_LIMIT_MB = 300;

interface Sent {
  readonly bytes: number;
  readonly packets: number;
}

/** What a node has sent over its second medium, which carries only the cluster's messages. */
function traffic(cluster: Exerciser, name: Name): Sent {
  const text = readFileSync(`/proc/${String(cluster.lab.node(name).host.pid)}/net/dev`, "utf8");
  const [, after = ""] = text.split("eth1:");
  const counters = after.trim().split(/\s+/).map(Number);
  return { bytes: counters[8] ?? NaN, packets: counters[9] ?? NaN };
}

async function bandwidth({ cluster, tell }: Stage): Promise<void> {
  // The cluster must be at rest: for about two seconds after a node's return, all send twice as much.
  await pause(5000);
  const before = NAMES.map((name) => traffic(cluster, name));
  await pause(COUNTED_MS);
  for (const [index, name] of NAMES.entries()) {
    const { bytes, packets } = traffic(cluster, name);
    const start = before[index] ?? { bytes: NaN, packets: NaN };
    const bytesPerSecond = Math.round(((bytes - start.bytes) * 1000) / COUNTED_MS);
    const perSecond = Math.round(((packets - start.packets) * 1000) / COUNTED_MS);
    tell(
      `${name} sends ${String(bytesPerSecond)} bytes and ${String(perSecond)} packets a second over a medium`,
    );
    expect(perSecond).toBeGreaterThan(500 / KEEPALIVE_MS);
    expect(perSecond).toBeLessThan(3000 / KEEPALIVE_MS);
    expect(bytesPerSecond / perSecond).toBeLessThan(1500);
  }
}

/** Resident memory of the daemon of each node, in MB. */
function residentMb(cluster: Exerciser, names: readonly Name[]): readonly number[] {
  return names.map((name) => {
    const [main] = cluster.lab.node(name).daemonProcesses();
    const status = readFileSync(`/proc/${String(main?.pid)}/status`, "utf8");
    return Number(/VmRSS:\s+(\d+) kB/.exec(status)?.[1]) / 1024;
  });
}

async function memoryAround(
  { cluster, tell }: Stage,
  names: readonly Name[],
  what: string,
  work: () => Promise<void>,
): Promise<void> {
  const before = residentMb(cluster, names);
  await work();
  const after = residentMb(cluster, names);
  for (const [index, name] of names.entries()) {
    const [from = NaN, to = NaN] = [before[index], after[index]];
    tell(`${name}: ${from.toFixed(1)} MB before, ${to.toFixed(1)} MB after ${what}`);
    expect(to - from).toBeLessThan(GROWTH_LIMIT_MB);
    expect(to).toBeLessThan(RESIDENT_LIMIT_MB);
  }
}

export const MEASURE_CLASSES: readonly DoneClass[] = [
  {
    name: "Bandwidth",
    source: "heartbeat",
    what: "bytes and packets a second that each node sends over a medium, counted at its interface",
    perform: bandwidth,
  },
  {
    name: "Memory",
    source: "heartbeat",
    what: `resident memory of every daemon before and after ${String(ROUNDS)} failures of services`,
    perform: (stage) =>
      memoryAround(stage, NAMES, `${String(ROUNDS)} failures`, async () => {
        const { cluster, dice } = stage;
        for (let round = 0; round < ROUNDS; round += 1) await failService(cluster, dice.one(cluster.groups));
      }),
    allows: FAILED,
  },
  {
    name: "ElectionMemory",
    source: "heartbeat",
    what: "Systole has no elections; instead a node leaves and joins three times, and the memory of its peers is measured",
    perform: async (stage) => {
      const { cluster, dice } = stage;
      const name = dice.one(NAMES);
      await memoryAround(stage, cluster.peersOf(name), `${name} left and joined three times`, async () => {
        for (let round = 0; round < 3; round += 1) {
          await cluster.stop(name);
          await cluster.start(name);
          await cluster.settle();
        }
      });
    },
  },
];
