// The sign of life does not depend on the size of the cluster's state. The simulated network drops every frame above 1200 bytes.
import { textField, textMessage, type GroupSpec, type Message } from "@systole/core/ports";
import { expect, it } from "vitest";
import { DEAD_MS, SimulatedCluster, type SimOptions } from "./simulated-cluster.js";

const THREE = ["master", "cluster1", "cluster2"];

function groupsOf(count: number): readonly GroupSpec[] {
  return Array.from({ length: count }, (_, index) => {
    const name = `site-${index}.example.net`;
    return { key: name, home: "master", resources: [{ name, agent: "nginx", rules: { monitorEveryMs: 0 } }] };
  });
}

function started(count: number, options: SimOptions = {}): SimulatedCluster {
  const cluster = new SimulatedCluster({ groups: groupsOf(count), ...options });
  for (const name of cluster.names) cluster.start(name);
  cluster.until(() => runs(cluster, "master") === count && cluster.stable(), 5000, "master runs all");
  return cluster;
}

const runs = (cluster: SimulatedCluster, node: string) => cluster.node(node).running.size;
const deaths = ({ events }: SimulatedCluster) =>
  events.filter(({ event }) => event.name === "node.changed" && event.fields["to"] === "dead");

function bytesSent(cluster: SimulatedCluster, during: () => void): number {
  let bytes = 0;
  cluster.observers.push({ sent: (_, frame) => (bytes += frame.length) });
  during();
  cluster.observers.pop();
  return bytes;
}

/** The network loses the pieces for which `isLost` is true. Returns a function that ends this. */
function losePieces({ network }: SimulatedCluster, isLost: (from: string) => boolean = () => true) {
  const send = network.send.bind(network);
  network.send = (carrier, frame) => {
    if (!Buffer.from(frame.bytes).includes("NS_systole_piece") || !isLost(frame.from)) send(carrier, frame);
  };
  return () => (network.send = send);
}

function heardBy(cluster: SimulatedCluster): { node: string; message: Message }[] {
  const heard: { node: string; message: Message }[] = [];
  cluster.observers.push({
    stepped: ({ name: node }, _, effects) => {
      for (const effect of effects)
        if (effect.kind === "happened" && effect.happening.kind === "message.heard")
          heard.push({ node, message: effect.happening.message });
    },
  });
  return heard;
}

const longText = (words: number, mark = "") =>
  Array.from({ length: words }, (_, index) => `${mark}word ${index} "é"\n`).join(",");

it("sends as much at rest with 200 groups as with one", () => {
  const [one, many] = [1, 200].map((count) => {
    const cluster = started(count);
    return bytesSent(cluster, () => cluster.run(2000));
  });
  expect(many).toBeLessThan(1.02 * (one ?? 0));
});

it("sends the change of one group, not the whole report", () => {
  const [few, many] = [2, 200].map((count) => {
    const cluster = started(count, { failback: "off" });
    return bytesSent(cluster, () => {
      cluster.move("master", "site-1.example.net", "cluster1");
      cluster.until(() => runs(cluster, "cluster1") === 1 && cluster.stable(), 2000, "it has moved");
    });
  });
  expect(many).toBeLessThan(1.2 * (few ?? 0));
});

it.each([1, 2, 3])(
  "moves 100 groups and takes a restarted node in while a fifth of the frames are lost (seed %i)",
  (seed) => {
    const cluster = started(100, { nodes: THREE, failback: "off", seed });
    cluster.loss = 0.2;
    cluster.stop("master");
    cluster.until(
      () => runs(cluster, "cluster1") + runs(cluster, "cluster2") === 100,
      10_000,
      "all have moved",
    );
    cluster.until(() => cluster.left.has("master"), 10_000, "master has left");
    cluster.start("master");
    cluster.until(() => cluster.stable(), 10_000, "master is back");
    expect(THREE.reduce((sum, node) => sum + runs(cluster, node), 0)).toBe(100);
  },
);

it("keeps a node alive, and its claims standing, while its report is incomplete", () => {
  const cluster = started(50, { failback: "off" });
  const mend = losePieces(cluster);
  cluster.request("master", "standby");
  cluster.run(11_000, () => expect(runs(cluster, "cluster1")).toBe(0));
  expect(cluster.view("cluster1").problems).toEqual([
    expect.stringMatching(/^master is alive, but.*1200 bytes/),
  ]);
  expect(deaths(cluster)).toEqual([]);
  expect(cluster.view("cluster1").groups.map(({ owner }) => owner)).toEqual(Array(50).fill("master"));
  mend();
  cluster.until(
    () => runs(cluster, "cluster1") === 50 && runs(cluster, "master") === 0,
    3000,
    "all have moved",
  );
  expect(cluster.view("cluster1").problems).toEqual([]);
});

it("starts nothing on a node that has never had its peer's whole report", () => {
  const cluster = new SimulatedCluster({ groups: groupsOf(50) });
  cluster.start("cluster1");
  cluster.until(() => runs(cluster, "cluster1") === 50, 5000, "cluster1 runs all");
  losePieces(cluster);
  cluster.start("master");
  cluster.run(5 * DEAD_MS, () => expect(runs(cluster, "master")).toBe(0));
  expect(runs(cluster, "cluster1")).toBe(50);
});

it("learns in time that its peer no longer hears it, even if no piece arrives", () => {
  const cluster = started(50, { isolation: "release", pingNodes: ["gateway"] });
  losePieces(cluster);
  cluster.cuts.add("master>cluster1").add("master>gateway");
  cluster.run(4 * DEAD_MS, () => expect(runs(cluster, "master") * runs(cluster, "cluster1")).toBe(0));
  expect(runs(cluster, "cluster1")).toBe(50);
});

it("never names the report from before a standstill after it", () => {
  const cluster = started(20);
  const versions: (string | undefined)[] = [];
  cluster.observers.push({
    stepped: ({ name }, _, effects) => {
      for (const effect of name === "master" ? effects : [])
        if (effect.kind === "frame.send" && textField(effect.message, "t") === "status")
          versions.push(textField(effect.message, "text"));
    },
  });
  cluster.run(DEAD_MS);
  cluster.freeze("master");
  cluster.run(2 * DEAD_MS);
  const before = versions.splice(0).at(-1);
  cluster.thaw("master");
  cluster.run(DEAD_MS);
  expect(before).toBeDefined();
  expect(versions).not.toContain(before);
});

it("gets the whole report of a peer that cannot be asked for it", () => {
  const cluster = started(100);
  const mend = losePieces(cluster);
  cluster.cuts.add("master>cluster1");
  cluster.until(() => runs(cluster, "cluster1") === 100, 3 * DEAD_MS, "cluster1 takes over");
  mend();
  cluster.until(() => runs(cluster, "master") === 0, 3 * DEAD_MS, "master gives way");
});

it.each([false, true])(
  "delivers long messages whole and once, in spite of losses (in a function: %s)",
  (resumed) => {
    const cluster = started(1, { nodes: THREE, resumed });
    const heard = heardBy(cluster);
    const texts = ["a", "b"].map((mark) => longText(resumed ? 1000 : 30_000, mark));
    cluster.loss = 0.1;
    cluster.offer(cluster.node("master"), {
      kind: "client.said",
      message: textMessage({ t: "x", body: texts[0] ?? "" }),
    });
    const message = textMessage({ t: "x", body: texts[1] ?? "" });
    cluster.offer(cluster.node("master"), { kind: "client.said", message, to: "cluster2" });
    cluster.until(() => heard.length >= 3, 30_000, "three messages arrive");
    cluster.run(DEAD_MS);
    const arrived = heard.map(({ node, message: one }) => {
      return `${node} ${textField(one, "src")} ${texts.indexOf(textField(one, "body") ?? "")}`;
    });
    expect(arrived.toSorted()).toEqual(["cluster1 master 0", "cluster2 master 0", "cluster2 master 1"]);
    expect(deaths(cluster)).toEqual([]);
  },
);

it("sends a long message that resembles the last one as a change", () => {
  const cluster = started(1);
  const heard = heardBy(cluster);
  const [first, second] = ["1", "2"].map((version) =>
    bytesSent(cluster, () => {
      const message = textMessage({ t: "x", body: `${version},${longText(10_000)}` });
      cluster.offer(cluster.node("master"), { kind: "client.said", message });
      cluster.until(() => heard.length === Number(version), 1000, "it arrives");
    }),
  );
  expect(textField(heard[1]?.message ?? { fields: [] }, "body")).toBe(`2,${longText(10_000)}`);
  expect(second).toBeLessThan((first ?? 0) / 50);
});
