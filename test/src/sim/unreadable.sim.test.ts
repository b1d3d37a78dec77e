// A peer whose frames arrive and cannot be opened is not dead. In these tests the nodes are cut apart, and are told of such frames as the runtime does.
import { expect, it } from "vitest";
import { booted } from "./placed/placed-cluster.js";
import {
  bootServing,
  DEAD_MS,
  KEEPALIVE_MS,
  type SimOptions,
  SimulatedCluster,
} from "./simulated-cluster.js";

const PAIR = ["master", "cluster1"];
const GRANTED = (): { readonly kind: "granted" } => ({ kind: "granted" });

/** Pairs in which master serves, and nothing but this rule keeps cluster1 from serving too. */
const PAIRS: Readonly<Record<string, () => SimulatedCluster>> = {
  "home nodes": () => bootServing({}),
  "a quorum that lets either of two nodes serve, as after `init`": () =>
    booted({
      nodes: PAIR,
      groups: [{ name: "nginx", prefer: ["master"] }],
      quorum: GRANTED,
      voting: { splitsInTwo: true },
    }),
};

function refuse(cluster: SimulatedCluster, deadtimes: number, isCertain = false, node = "master"): void {
  for (let passedMs = 0; passedMs < deadtimes * DEAD_MS; passedMs += KEEPALIVE_MS) {
    cluster.offer(cluster.node("cluster1"), {
      kind: "peer.unreadable",
      node,
      reason: "unknown-key",
      isCertain,
    });
    cluster.run(KEEPALIVE_MS);
  }
}

function parted(cluster: SimulatedCluster): SimulatedCluster {
  cluster.cut("master", "cluster1");
  refuse(cluster, 3);
  return cluster;
}

it.for(Object.keys(PAIRS))("with %s, a node waits and says why, until the frames end", (name) => {
  const cluster = parted(PAIRS[name]?.() as SimulatedCluster);
  expect(cluster.serving()).toEqual(["master"]);
  expect(cluster.view("cluster1").groups[0]?.why).toContain(
    "master sends packets that this node cannot open",
  );
  expect(cluster.events.filter(({ event }) => event.name === "node.unreadable")).toHaveLength(1);
  cluster.kill("master", true);
  cluster.until(() => cluster.serving().join() === "cluster1", 2 * DEAD_MS, "cluster1 serves");
});

it.for(Object.keys(PAIRS))("with %s, `takeover` ends the wait for a stranger at the address", (name) => {
  const cluster = parted(PAIRS[name]?.() as SimulatedCluster);
  cluster.kill("master", true);
  refuse(cluster, 2);
  expect(cluster.serving()).toEqual([]);
  cluster.request("cluster1", "takeover");
  refuse(cluster, 1);
  expect(cluster.serving()).toEqual(["cluster1"]);
});

it("a node that has never heard its peer does not even start its own groups", () => {
  const groups = [{ key: "disk", home: "cluster1", resources: [{ name: "disk", agent: "disk" }] }];
  const cluster = new SimulatedCluster({ groups });
  cluster.start("cluster1");
  refuse(cluster, 5);
  expect(cluster.serving("disk")).toEqual([]);
  cluster.until(() => cluster.serving("disk").length === 1, 2 * DEAD_MS, "it starts");
});

it("a node that serves goes on, and restarts what fails", () => {
  const cluster = bootServing({});
  cluster.kill("master", true);
  cluster.until(() => cluster.serving().join() === "cluster1", 2 * DEAD_MS, "cluster1 serves");
  refuse(cluster, 2);
  cluster.restart("cluster1", "nginx");
  refuse(cluster, 1);
  expect(cluster.serving()).toEqual(["cluster1"]);
});

it("frames hold up no side that has the majority", () => {
  const groups = [{ name: "nginx", prefer: ["master", "cluster1"] }];
  const cluster = booted({ nodes: ["cluster1", "master", "third"], groups });
  cluster.kill("master", true);
  refuse(cluster, 2);
  expect(cluster.serving()).toEqual(["cluster1"]);
});

it.for([
  { isCertain: false, serving: "cluster1" },
  { isCertain: true, serving: "master" },
])(
  "with a fence device, and a sender that is certain: $isCertain, $serving serves",
  ({ isCertain, serving }) => {
    const options: SimOptions = { fencing: true, isolation: "fence" };
    const cluster = bootServing(options);
    cluster.switches.set("cluster1", "fails");
    cluster.cut("master", "cluster1");
    refuse(cluster, 10, isCertain);
    expect(cluster.serving()).toEqual([serving]);
  },
);
