// The early takeover, the wait for an owner that still answers, and a node without quorum, in clusters as `init` and `join` make them.
import type { AgentOrder } from "@systole/core/ports";
import { clusterOf } from "@systole/sim";
import { parseScene } from "./lives/scene-lines.js";
import { describe, expect, it } from "vitest";
import { forecastOn } from "./forecast/trial.js";
import { AUTHENTICATOR } from "./simulated-cluster.js";

const [KEEPALIVE_MS, DEAD_MS] = [200, 4000];
/** The heartbeat, the wait for it, three rounds of probes, and the start. */
const EARLY_MS = KEEPALIVE_MS + 550;
const WEB = "group web at home on alpha: web(ipaddr) nginx, hands over web nginx";
const KINDS = {
  "three nodes": "alpha bravo charlie, around majority, special init",
  "two nodes and a gateway": "alpha bravo, around nothing, special init gateway",
  "two nodes and a witness": "alpha bravo, around witness, special init",
};
const ALONE = "alpha bravo, around nothing, special init";

function started(kind: string, group = WEB) {
  const { scene } = parseScene([
    `cluster ${kind}, deadtime ${DEAD_MS}ms, keepalive ${KEEPALIVE_MS}ms, auto_failback off`,
    group,
  ]);
  const stage = clusterOf(
    { ...scene, placement: { sites: {}, groups: {}, constraints: [] } },
    1,
    AUTHENTICATOR,
  );
  const { cluster } = stage;
  for (const name of cluster.names) cluster.start(name);
  cluster.run(3 * DEAD_MS);
  const [owner = ""] = cluster.serving("web");
  const spare = cluster.names.find((name) => name !== owner) ?? "";
  cluster.operations.length = 0;
  const next = () => cluster.serving("web").find((name) => name !== owner) ?? "";
  const takeoverMs = () => cluster.until(() => next() !== "", 6 * DEAD_MS, "another node serves");
  const changes = () => cluster.operations.filter((one) => / (start|stop) /.test(one));
  return { stage, cluster, owner, spare, next, takeoverMs, changes };
}

describe.each(Object.entries(KINDS))("%s", (_, kind) => {
  it("take a lost machine's group over early, as the forecast says, and end the forwarding at deadtime", () => {
    const { stage, cluster, owner, spare, next, takeoverMs } = started(kind);
    for (const name of cluster.names)
      expect(forecastOn(stage, name, { how: "lost", name: owner })[0]).toMatchObject({ isEarly: true });
    const orders: Partial<AgentOrder>[] = [];
    cluster.observers.push({
      stepped: (_node, _input, effects) => orders.push(...effects.filter((one) => one.kind === "agent.run")),
    });
    cluster.kill(owner, true);
    expect(takeoverMs()).toBeLessThan(EARLY_MS);
    const taker = next();
    cluster.run(DEAD_MS - EARLY_MS - KEEPALIVE_MS);
    expect(orders.filter(({ early }) => early)).toMatchObject([{ action: "start", resource: "web" }]);
    expect(orders.some(({ endsForwarding }) => endsForwarding)).toBe(false);
    cluster.run(DEAD_MS, () => expect(cluster.serving("web")).toEqual([taker]));
    expect(orders.some(({ endsForwarding }) => endsForwarding)).toBe(true);
    expect(cluster.view(spare).groups[0]).toMatchObject({ owner: taker, state: "started" });
  });

  it("let a machine that has paused drain, keep the group where it is, and wait for deadtime the next time", () => {
    const { cluster, owner, next, takeoverMs } = started(kind);
    cluster.freeze(owner);
    cluster.run(takeoverMs() + 2000);
    const taker = next();
    cluster.thaw(owner);
    cluster.run(30);
    expect([cluster.serving("web"), [...cluster.node(owner).idle].toSorted()]).toEqual([
      [taker],
      ["nginx", "web"],
    ]);
    cluster.run(3 * DEAD_MS, () => expect(cluster.serving("web")).toEqual([taker]));
    const own = cluster.operations.filter((one) => one.startsWith(owner) && / (drain|stop) web/.test(one));
    expect(own).toEqual([`${owner} drain web`, `${owner} stop web`]);
    expect(cluster.stable()).toBe(true);
    cluster.kill(taker, true);
    const againMs = cluster.until(() => cluster.serving("web").length > 0, 6 * DEAD_MS, "web is served");
    expect(againMs).toBeGreaterThan(DEAD_MS - KEEPALIVE_MS);
  });

  it.each<[string, (setting: ReturnType<typeof started>) => unknown]>([
    ["only the daemon stands still", ({ cluster, owner }) => cluster.hang(owner)],
    ["a spare machine stands still", ({ cluster, spare }) => cluster.freeze(spare)],
    ["a spare machine is cut off", ({ cluster, spare }) => cluster.isolate(spare)],
    [
      "the whole network stands still",
      ({ cluster }) => cluster.names.forEach((name) => cluster.isolate(name)),
    ],
    ["only probes are lost", ({ cluster }) => (cluster.probeLoss = 1)],
  ])("stop and move nothing if for 3 s %s", (_what, fault) => {
    const setting = started(kind);
    const { cluster, owner, changes } = setting;
    fault(setting);
    cluster.run(3000);
    cluster.heal();
    for (const { name, frozen } of cluster.nodes.values()) if (frozen) cluster.thaw(name);
    cluster.run(3 * DEAD_MS);
    expect(changes().filter((one) => one.includes("stop") && one.startsWith(owner))).toEqual([]);
    expect(changes().filter((one) => one.endsWith("web") && !one.startsWith(owner))).toEqual([]);
    expect([cluster.serving("web"), cluster.stable()]).toEqual([[owner], true]);
  });

  it("keep the service of the owner through a long outage of the whole network", () => {
    const { cluster, owner, changes } = started(kind);
    for (const name of cluster.names) cluster.isolate(name);
    cluster.run(5 * DEAD_MS);
    expect([cluster.serving("web"), cluster.node(owner).idle.size]).toEqual([[], 2]);
    cluster.heal();
    cluster.run(3 * DEAD_MS);
    expect(changes().filter((one) => one.startsWith(`${owner} stop`))).toEqual([]);
    expect(cluster.serving("web")).toEqual([owner]);
  });

  it("take over early again after a minute, also if an outage has renewed the claim", () => {
    const { cluster, owner, next, takeoverMs } = started(kind);
    cluster.freeze(owner);
    takeoverMs();
    const taker = next();
    cluster.thaw(owner);
    cluster.run(60_000);
    for (const name of cluster.names) cluster.isolate(name);
    cluster.run(DEAD_MS - 1000);
    cluster.heal();
    cluster.run(4 * DEAD_MS);
    cluster.kill(taker, true);
    expect(cluster.until(() => cluster.serving("web").length > 0, 6 * DEAD_MS, "web is served")).toBeLessThan(
      EARLY_MS,
    );
  });

  it("have two answering owners for less than deadtime if the owner is cut off", () => {
    const { cluster, owner, next, takeoverMs } = started(kind);
    cluster.isolate(owner);
    expect(takeoverMs()).toBeLessThan(EARLY_MS);
    expect(cluster.until(() => cluster.serving("web").length === 1, DEAD_MS, "one owner")).toBeGreaterThan(0);
    expect(cluster.serving("web")).toEqual([next()]);
  });

  it("fail over at deadtime if a switch answers ARP for the dead machine", () => {
    const { cluster, owner, takeoverMs } = started(kind);
    cluster.proxied.add("web");
    cluster.kill(owner, true);
    expect(takeoverMs()).toSatisfy((ms) => ms > DEAD_MS - KEEPALIVE_MS && ms < DEAD_MS + 1000);
  });

  it("wait for deadtime with an exclusive group, as the forecast says", () => {
    const { stage, cluster, owner, takeoverMs } = started(kind, WEB.replace(/ nginx$/, ""));
    expect(forecastOn(stage, owner, { how: "lost", name: owner })[0]?.isEarly).toBeUndefined();
    cluster.kill(owner, true);
    expect(takeoverMs()).toBeGreaterThan(DEAD_MS - KEEPALIVE_MS);
  });
});

it("leaves the group with the owner that the witness chooses after a cut between two nodes", () => {
  const { cluster, owner, spare, takeoverMs, changes } = started(KINDS["two nodes and a witness"]);
  cluster.cut(owner, spare);
  takeoverMs();
  cluster.run(DEAD_MS);
  const staysWithOwner = () => expect(cluster.serving("web")).toEqual([owner]);
  cluster.run(3 * DEAD_MS, staysWithOwner);
  cluster.heal();
  cluster.run(3 * DEAD_MS, staysWithOwner);
  expect([changes().filter((one) => one.startsWith(owner)), cluster.stable()]).toEqual([[], true]);
});

it.each([
  ["fencing", "alpha bravo charlie, around fencing"],
  ["nothing that shows that the network works", ALONE],
])("waits for deadtime in a cluster with %s", (_, kind) => {
  const { cluster, owner, takeoverMs } = started(kind);
  cluster.kill(owner, true);
  expect(takeoverMs()).toBeGreaterThan(DEAD_MS - KEEPALIVE_MS);
});

describe.each([ALONE, KINDS["two nodes and a gateway"]])(
  "%s, when a firewall blocks only heartbeats",
  (kind) => {
    it.each<[string, (owner: string, other: string) => string[]]>([
      ["in both directions", (owner, other) => [`${owner}>${other}@eth0`, `${other}>${owner}@eth0`]],
      ["to the spare node", (owner, other) => [`${owner}>${other}@eth0`]],
    ])("%s, keeps one owner, and fails over when that is lost", (_, cutsOf) => {
      const { cluster, owner, spare, takeoverMs } = started(kind);
      for (const cut of cutsOf(owner, spare)) cluster.cuts.add(cut);
      cluster.run(10 * DEAD_MS, () => expect(cluster.serving("web")).toEqual([owner]));
      expect(cluster.view(spare).groups[0]?.why).toContain("firewalls");
      cluster.kill(owner, true);
      expect(takeoverMs()).toBeLessThan(2 * DEAD_MS);
    });

    it("starts nothing on a node that has never heard the owner", () => {
      const { cluster, owner, spare } = started(kind);
      cluster.kill(spare, true);
      cluster.network.cut(owner, spare, "eth0");
      cluster.start(spare);
      cluster.run(10 * DEAD_MS, () => expect(cluster.serving("web")).toEqual([owner]));
    });

    it("starts the group on a node that boots alone, although a switch answers ARP for it", () => {
      const { cluster, spare } = started(kind);
      for (const name of cluster.names) cluster.kill(name, true);
      cluster.proxied.add("web");
      cluster.start(spare);
      cluster.run(10 * DEAD_MS);
      expect(cluster.serving("web")).toEqual([spare]);
    });
  },
);
