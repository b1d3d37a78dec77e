// CTS classes that take away machines or paths: power, one medium of two, the network between nodes.
import type { Random } from "@systole/sim";
import { someOf, type SimClass, type SimCts } from "./run-class.js";

const BEYOND_DEAD = 1.5;
const COUNTED_MS = 5000;

/** No node of one side hears a node of the other. */
function part(cts: SimCts, one: readonly string[], other: readonly string[]): void {
  for (const left of one) for (const right of other) cts.cluster.cut(left, right);
}

/** The groups that run completely on one of these machines, whether or not a daemon runs there. */
function serve(cts: SimCts, names: readonly string[]): readonly string[] {
  return cts.groups.flatMap((group) => {
    const runs = (name: string): boolean =>
      group.resources.every((one) => cts.cluster.node(name).running.has(one.name));
    return names.some(runs) ? [group.key] : [];
  });
}

/** The side with a majority or the witness serves everything, after the isolated node has stopped its groups. */
function splitOne(cts: SimCts, random: Random): void {
  const name = random.pick(cts.names);
  cts.cluster.isolate(name);
  cts.wait("the others to serve", () => serve(cts, cts.others(name)).length === cts.groups.length);
  cts.must(`${name} has stopped its groups`, serve(cts, [name]).length === 0);
  cts.pause(BEYOND_DEAD * cts.scene.deadMs);
  cts.must(`${name} takes over no group`, serve(cts, [name]).length === 0);
}

/** Two random partitions: at most one of them may serve. */
function splitAnyhow(cts: SimCts, random: Random): void {
  const one = someOf(random, cts.names);
  const other = cts.names.filter((name) => !one.includes(name));
  part(cts, one, other);
  cts.pause(3 * cts.scene.deadMs);
  const sides = [one, other].filter((names) => serve(cts, names).length > 0);
  cts.must(`${sides.length} sides serve, and not both`, sides.length <= 1);
  if (cts.scene.around === "majority")
    cts.must("the majority serves", serve(cts, one.length > other.length ? one : other).length > 0);
}

/** The isolated node is switched off. With two nodes, either of them may be. */
function splitAndReset(cts: SimCts, random: Random): void {
  const { cluster } = cts;
  const name = random.pick(cts.names);
  part(cts, [name], cts.others(name));
  cts.wait("one side to be off", () => cts.names.some((one) => !cluster.node(one).powered));
  cts.wait("everything to be served", () => serve(cts, cts.running()).length === cts.groups.length);
  const off = cts.names.filter((one) => !cluster.node(one).powered);
  if (cts.names.length > 2) cts.must(`${name} alone is off`, off.join() === name);
  else cts.must("one of two is off", off.length === 1);
}

function redundantPath(cts: SimCts, random: Random): void {
  const name = random.pick(cts.names);
  for (const medium of cts.scene.media) {
    for (const other of cts.others(name)) cts.cluster.network.cut(name, other, medium);
    const told = cts.cluster.events.length;
    cts.pause(BEYOND_DEAD * cts.scene.deadMs);
    cts.cluster.heal();
    cts.pause(2 * cts.scene.keepaliveMs);
    const events = cts.cluster.events.slice(told).map(({ event }) => event);
    const dead = (what: string): number =>
      events.filter((event) => event.name === what && event.fields.to === "dead").length;
    cts.must(`a link is declared dead, ${dead("link.changed")} times`, dead("link.changed") > 0);
    cts.must(`no node is declared dead, ${dead("node.changed")} times`, dead("node.changed") === 0);
  }
}

export const PARTITIONS: readonly SimClass[] = [
  {
    name: "Stonith",
    of: "heartbeat",
    around: ["fencing"],
    perform: (cts, random) => {
      const name = random.pick(cts.names);
      cts.cluster.kill(name, true);
      const fenced = (): boolean =>
        cts.cluster.events.some(({ event }) => event.name === "fence.done" && event.fields.node === name);
      cts.wait(`${name} to be fenced`, fenced);
      cts.wait("it to be taken over", () => serve(cts, cts.others(name)).length === cts.groups.length);
    },
  },
  {
    name: "Stonithd",
    of: "both",
    around: ["fencing"],
    perform: (cts, random) => {
      const name = random.pick(cts.names);
      const by = random.pick(cts.others(name));
      const orders = (): number =>
        cts.cluster.events.filter(({ event }) => event.name === "fence.done").length;
      cts.cluster.fenceBy(by, "fence", name);
      cts.wait(`${name} to be switched off`, () => !cts.cluster.node(name).powered);
      // Machines boot slowly: the node is silent for longer than deadtime.
      cts.pause(BEYOND_DEAD * cts.scene.deadMs);
      const before = orders();
      cts.start(name);
      cts.rest();
      cts.must("no node is fenced again", orders() === before);
    },
  },
  { name: "RedundantPath", of: "heartbeat", media: ["eth0", "eth1"], perform: redundantPath },
  { name: "Split_brain", of: "heartbeat", around: ["fencing"], perform: splitAndReset },
  { name: "Split_brain2", of: "heartbeat", around: ["majority", "witness", "ping"], perform: splitOne },
  { name: "SplitBrain", of: "Pacemaker", around: ["majority", "witness", "fencing"], perform: splitAnyhow },
  {
    name: "Bandwidth",
    of: "heartbeat",
    perform: (cts) => {
      // A new cluster first elects the leader of its record.
      cts.pause(COUNTED_MS);
      const before = cts.cluster.network.carried;
      cts.pause(COUNTED_MS);
      const count = cts.names.length;
      const each = (cts.cluster.network.carried - before) / (count * (count - 1));
      const pulses = COUNTED_MS / cts.scene.keepaliveMs;
      const most = (cts.scene.around === "ping" ? 2.5 : 1.5) * pulses;
      cts.must(`${each} frames are about ${pulses}`, each > 0.9 * pulses && each < most);
    },
  },
];
