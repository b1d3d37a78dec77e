// CTS classes that take away machines or paths: power, one medium of two, the network between nodes.
import { expect } from "vitest";
import { cutsBetween } from "../../../lab-kit/faults.js";
import { pause } from "../../../lab-kit/wait.js";
import { BEYOND_DEAD_MS, FreshLog, holdersOf, type Exerciser } from "../cluster.js";
import type { DoneClass, Stage } from "../run-classes.js";
import { MEDIA, NAMES, type Name } from "../three-nodes.js";

/** Waits until the other nodes have declared `name` dead and serve everything, and `name` serves nothing. */
async function untilPeersServeWithout(cluster: Exerciser, name: Name): Promise<void> {
  const others = cluster.peersOf(name);
  await cluster.lab.until(`the others to serve without ${name}`, async () => {
    const documents = await Promise.all(others.map((one) => cluster.lab.status(one)));
    const isDead = documents.every((one) => one?.nodes.find((node) => node.name === name)?.state === "dead");
    const owners = cluster.groups.map((group) => holdersOf(cluster, group));
    return isDead && owners.every(([owner]) => owner !== undefined && owner !== name);
  });
}

async function splitOne({ cluster, dice }: Stage): Promise<void> {
  const name = dice.one(NAMES);
  await cluster.lab.inject({ kind: "isolate", node: name });
  await untilPeersServeWithout(cluster, name);
}

/** No node has a majority: nothing is served, and no node is fenced. */
async function splitAll({ cluster }: Stage): Promise<void> {
  await cluster.lab.inject(...cutsBetween(NAMES));
  await cluster.lab.until("every node to stop its groups", () =>
    cluster.groups.every((group) => holdersOf(cluster, group).length === 0),
  );
  await pause(BEYOND_DEAD_MS);
  for (const group of cluster.groups) expect(holdersOf(cluster, group)).toEqual([]);
}

async function redundantPath({ cluster, dice }: Stage): Promise<void> {
  const name = dice.one(NAMES);
  for (const medium of MEDIA) {
    const logs = NAMES.map((one) => new FreshLog(cluster, one));
    await cluster.lab.inject({ kind: "pull-cable", node: name, medium });
    await pause(BEYOND_DEAD_MS);
    await cluster.lab.inject({ kind: "mend" });
    const said = logs.flatMap((log) => log.lines());
    expect(said.filter((line) => line.includes(`link=${medium}`) && line.includes("to=dead"))).not.toEqual(
      [],
    );
    expect(said.filter((line) => / node\.changed .*to=dead/.test(line))).toEqual([]);
  }
}

/** The nodes that were switched off after the first `count` orders. */
function fencedSince({ lab }: Exerciser, count: number): readonly string[] {
  return lab.power
    .orders("off")
    .slice(count)
    .map(({ node }) => node);
}

export const PARTITION_CLASSES: readonly DoneClass[] = [
  {
    name: "RedundantPath",
    source: "heartbeat",
    what: "one of two media fails for longer than deadtime, then the other: the link is dead, and no node is",
    perform: redundantPath,
  },
  {
    name: "Split_brain2",
    source: "heartbeat",
    what: "a node is cut off: it stops its groups, then the majority serves everything; then the network heals",
    perform: splitOne,
  },
  {
    name: "SplitBrain",
    source: "Pacemaker",
    what: "every node is cut off from every other one: nothing is served; then the network heals",
    perform: splitAll,
  },
];

export const FENCED_PARTITION_CLASSES: readonly DoneClass[] = [
  {
    name: "Stonith",
    source: "heartbeat",
    what: "a machine loses its power: its peers declare it dead and reset it, and it joins again",
    perform: async ({ cluster, dice }) => {
      const name = dice.one(NAMES);
      const count = cluster.lab.power.orders("off").length;
      await cluster.lab.inject({ kind: "power-off", node: name });
      await cluster.lab.until(`${name} to be reset`, () => fencedSince(cluster, count).length > 0);
      expect(fencedSince(cluster, count)).toEqual([name]);
    },
  },
  {
    name: "Stonithd",
    source: "both",
    what: "`systole fence NODE` on a peer: the machine is reset once, boots for longer than deadtime, and joins again",
    perform: async ({ cluster, dice }) => {
      const [name = "master", by = "cluster1"] = dice.shuffled(NAMES);
      const count = cluster.lab.power.orders("off").length;
      cluster.lab.power.bootMs = BEYOND_DEAD_MS; // Machines boot slowly: the node is silent for longer than deadtime.
      expect(await cluster.lab.systole(by, "fence", name, "--yes")).toContain(`${name} is fenced`);
      await cluster.settle();
      cluster.lab.power.bootMs = 0;
      expect(fencedSince(cluster, count)).toEqual([name]);
    },
  },
  {
    name: "Split_brain",
    source: "heartbeat",
    what: "a node is cut off: the majority resets it and serves; until the network heals, the node runs alone, serves nothing and fences no peer",
    perform: async ({ cluster, dice }) => {
      const name = dice.one(NAMES);
      const count = cluster.lab.power.orders("off").length;
      await cluster.lab.inject({ kind: "isolate", node: name });
      await untilPeersServeWithout(cluster, name);
      await cluster.lab.until(`${name} to be reset`, () => fencedSince(cluster, count).length > 0);
      await cluster.lab.until(`${name} to boot`, async () => (await cluster.lab.status(name)) !== undefined);
      await pause(BEYOND_DEAD_MS);
      expect(fencedSince(cluster, count)).toEqual([name]);
    },
  },
];
