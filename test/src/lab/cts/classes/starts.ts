// CTS classes that start and stop daemons: one, all at once, one by one, or any mixture.
import { expect } from "vitest";
import { pause } from "../../../lab-kit/wait.js";
import { holdersOf, type Exerciser } from "../cluster.js";
import type { DoneClass, Stage } from "../run-classes.js";
import { NAMES, type Name } from "../three-nodes.js";

/** Stops a node. Its groups move at once, because a node that stops in order announces it. */
async function stopOne(cluster: Exerciser, name: Name): Promise<void> {
  await cluster.stop(name);
  await cluster.settle();
}

/** Stops a running node, or starts a stopped one. */
async function flip(cluster: Exerciser, name: Name): Promise<void> {
  if (cluster.running().includes(name)) await cluster.stop(name);
  else await cluster.start(name);
  await cluster.settle();
}

/** Stops all nodes; nothing may be served afterwards. */
async function stopAll(cluster: Exerciser): Promise<void> {
  await cluster.stop(...cluster.running());
  for (const group of cluster.groups) expect(holdersOf(cluster, group)).toEqual([]);
}

async function partialStart({ cluster, dice, tell }: Stage): Promise<void> {
  for (const name of dice.shuffled(NAMES).slice(0, 2)) {
    await cluster.stop(name);
    await cluster.start(name);
    // Any moment from before the daemon has read its files to just after it has joined.
    const afterMs = dice.number(900);
    await pause(afterMs);
    await cluster.stopEarly(name);
    tell(`${name} was told to stop after ${String(afterMs)} ms of its start`);
    await cluster.settle();
  }
}

async function nearQuorumPoint({ cluster, dice, tell }: Stage): Promise<void> {
  for (let round = 0; round < 2; round += 1) {
    const up = NAMES.filter(() => dice.isHead());
    const running = cluster.running();
    tell(`${up.join(" and ") || "no node"} up`);
    await Promise.all([
      cluster.start(...up.filter((name) => !running.includes(name))),
      cluster.stop(...running.filter((name) => !up.includes(name))),
    ]);
    await cluster.settle();
  }
}

export const START_CLASSES: readonly DoneClass[] = [
  {
    name: "Stop",
    source: "heartbeat",
    what: "a node is stopped in order; its peers serve its groups",
    perform: ({ cluster, dice }) => stopOne(cluster, dice.one(NAMES)),
  },
  {
    name: "Start",
    source: "heartbeat",
    what: "a stopped node is started; it joins, and its groups return to it",
    perform: async ({ cluster, dice }) => {
      const name = dice.one(NAMES);
      await cluster.stop(name);
      await cluster.start(name);
      await cluster.settle();
    },
  },
  {
    name: "Flip",
    source: "both",
    what: "nodes, one at a time, are stopped if they run and started if they do not",
    perform: async ({ cluster, dice }) => {
      const [first = "master", second = "master"] = dice.shuffled(NAMES);
      for (const name of [first, first, second]) await flip(cluster, name);
    },
  },
  {
    name: "Restart",
    source: "both",
    what: "a node is stopped and started again without a pause",
    perform: async ({ cluster, dice }) => {
      const name = dice.one(NAMES);
      await cluster.stop(name);
      await cluster.start(name);
      await cluster.settle();
    },
  },
  {
    name: "StartOnebyOne",
    source: "both",
    what: "all nodes are stopped, then started one after the other in any order; the first one alone serves nothing",
    perform: async ({ cluster, dice }) => {
      await stopAll(cluster);
      for (const name of dice.shuffled(NAMES)) {
        await cluster.start(name);
        await cluster.settle();
      }
    },
  },
  {
    name: "SimulStart",
    source: "both",
    what: "all nodes are stopped, then started at once",
    perform: async ({ cluster }) => {
      await stopAll(cluster);
      await cluster.start(...NAMES);
      await cluster.settle();
    },
  },
  {
    name: "SimulStop",
    source: "both",
    what: "all nodes are stopped at once; each ends in order, and nothing is served",
    perform: ({ cluster }) => stopAll(cluster),
  },
  {
    name: "SimulStartLite",
    source: "heartbeat",
    what: "some nodes run; all others are started at once",
    perform: async ({ cluster, dice }) => {
      await cluster.stop(...dice.shuffled(NAMES).slice(0, 2));
      await cluster.restore();
    },
  },
  {
    name: "SimulStopLite",
    source: "heartbeat",
    what: "some nodes are down; all others are stopped at once",
    perform: async ({ cluster, dice }) => {
      await stopOne(cluster, dice.one(NAMES));
      await stopAll(cluster);
    },
  },
  {
    name: "StopOnebyOne",
    source: "both",
    what: "the nodes are stopped one after the other; two serve everything, the last one nothing",
    perform: async ({ cluster, dice }) => {
      for (const name of dice.shuffled(NAMES)) await stopOne(cluster, name);
    },
  },
  {
    name: "RestartOnebyOne",
    source: "both",
    what: "the nodes are restarted one after the other, as for an update",
    perform: async ({ cluster, dice }) => {
      for (const name of dice.shuffled(NAMES)) {
        await cluster.stop(name);
        await cluster.start(name);
        await cluster.settle();
      }
    },
  },
  {
    name: "PartialStart",
    source: "both",
    what: "a node is stopped before it has finished starting",
    perform: partialStart,
  },
  {
    name: "NearQuorumPoint",
    source: "both",
    what: "each node is started or stopped at random, all at the same time, twice",
    perform: nearQuorumPoint,
  },
  {
    name: "SpecialTest1",
    source: "heartbeat",
    what: "all nodes are stopped; one is started and restarted alone, then the others are started",
    perform: async ({ cluster, dice }) => {
      await stopAll(cluster);
      const name = dice.one(NAMES);
      await cluster.start(name);
      await cluster.settle();
      await cluster.stop(name);
      await cluster.start(name);
      await cluster.settle();
    },
  },
];
