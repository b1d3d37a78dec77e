// Histories of faults and commands in which a write could be lost, or a copy could hold the others up. Each begins with the primary on bravo.
import { expect, it, onTestFinished } from "vitest";
import { order, restart } from "./testkit/life.js";
import { SPEC } from "./testkit/model-cluster.js";
import { OperatedCluster, type Shape } from "./testkit/operated-cluster.js";

async function open(shape: Shape) {
  const cluster = await OperatedCluster.open(shape);
  onTestFinished(() => expect(cluster.complaints.slice(0, 1)).toEqual([]));
  const [alpha, bravo, charlie] = [cluster.node("alpha"), cluster.node("bravo"), cluster.node("charlie")];
  return { cluster, time: cluster.time, alpha, bravo, charlie };
}

const PAIRS = ["two nodes and a witness", "two nodes with fencing"] as const;

it("takes no confirmation from a replaced machine", async () => {
  const { cluster, time, alpha, bravo } = await open("two nodes and a witness");
  const { server } = cluster.replace(alpha);
  expect(await cluster.becomesWhole()).toBe(true);
  server.isFrozen = true;
  await time.run(2000);
  cluster.powerOff(bravo);
  server.isFrozen = false;
  expect(await cluster.serves(20_000)).toBe(true);
});

it("fails over while a standby is in maintenance", async () => {
  const { cluster, time, bravo, charlie } = await open("three nodes");
  cluster.commitsAlone = true;
  charlie.isMaintained = true;
  await time.run(3000);
  cluster.powerOff(bravo);
  expect(await cluster.serves(15_000)).toBe(true);
});

it.each([
  ["demote", "bravo"],
  ["stop", "bravo"],
  ["stop", "charlie"],
] as const)("carries out a %s that is ordered although %s is in maintenance", async (action, name) => {
  const { cluster, time } = await open("three nodes");
  cluster.node(name).isMaintained = true;
  let isDone = false;
  order(cluster.node(name), action, () => (isDone = true));
  await time.run(15_000);
  expect(isDone).toBe(true);
});

it.each([
  ["demote", "bravo"],
  ["stop", "bravo"],
  ["stop", "charlie"],
] as const)(
  "starts no server for a %s on %s, where it was stopped by hand in maintenance",
  async (action, name) => {
    const { cluster, time } = await open("three nodes");
    const node = cluster.node(name);
    node.isMaintained = true;
    await time.run(2000);
    node.server.crash();
    await time.run(20_000);
    let isDone = false;
    order(node, action, () => (isDone = true));
    for (let passedMs = 0; passedMs < 15_000; passedMs += 5) {
      await time.run(5);
      expect(node.server.state).toBe("stopped");
    }
    expect(isDone).toBe(true);
  },
);

it("does not wait until another standby has applied its log", async () => {
  const { cluster, time, bravo, charlie } = await open("three nodes");
  cluster.commitsAlone = true;
  charlie.server.isHeldUp = true;
  await time.run(3000);
  cluster.powerOff(bravo);
  expect(await cluster.serves(15_000)).toBe(true);
});

it("promotes the standby that is ahead if the other cannot fetch from it", async () => {
  const { cluster, time, bravo } = await open("three nodes");
  cluster.commitsAlone = true;
  cluster.cuts.servers.add("alpha charlie").add("alpha bravo");
  await time.run(500);
  cluster.powerOff(bravo);
  expect(await cluster.serves(25_000)).toBe(true);
});

it.each([...PAIRS, "two nodes alone"] as const)(
  "reports a disk that hangs, and fails over, on %s",
  async (shape) => {
    const { cluster, time, bravo } = await open(shape);
    bravo.server.isHung = true;
    await time.run(7000);
    expect(cluster.view()).toMatchObject({ primary: "bravo", outage: "its disk hangs" });
    expect(await cluster.serves(20_000)).toBe(false);
    expect(await cluster.serves(15_000)).toBe(true);
    bravo.server.isHung = false;
    expect(await cluster.becomesWhole()).toBe(true);
  },
);

it.each([
  [0, "three nodes"],
  [6000, "three nodes"],
  [0, "two nodes alone"],
] as const)("moves a primary whose disk has hung for %i ms, on %s", async (forMs, shape) => {
  const { cluster, time, alpha, bravo } = await open(shape);
  bravo.server.isHung = true;
  await time.run(forMs);
  cluster.preferred = alpha;
  expect(await cluster.serves(14_000)).toBe(true);
});

it("offers no move to a standby that was being put in force when the primary's disk hung", async () => {
  const { cluster, time, alpha, bravo } = await open("two nodes alone");
  await cluster.stop(alpha);
  restart(cluster, alpha);
  await time.run(30_000, () => (bravo.server.isHung = bravo.server.confirmers.count > 0));
  await time.run(8000);
  expect(cluster.view()?.copies[0]).toMatchObject({ isSynchronous: false, mayLead: false });
});

it("keeps a primary whose disk is only slow", async () => {
  const { cluster, time, bravo } = await open("two nodes and a witness");
  const { term } = cluster.view() ?? {};
  for (const isHung of [true, false, true, false]) {
    bravo.server.isHung = isHung;
    await time.run(isHung ? 20_000 : 1500);
  }
  expect(cluster.view()).toMatchObject({ primary: "bravo", term });
});

it.each([
  ["move", "stopped"],
  ["move", "starting"],
  ["failover", "stopped"],
  ["failover", "starting"],
] as const)(
  "completes a %s whose promotion restarts the server, which is %s for long",
  async (act, state) => {
    const { cluster, time, alpha, bravo } = await open("three nodes");
    const { term = 0 } = cluster.view() ?? {};
    alpha.server.restartsAs = state;
    if (act === "move") cluster.preferred = alpha;
    else cluster.powerOff(bravo);
    await time.run(15_000);
    alpha.server.restartsAs = undefined;
    expect(await cluster.serves(5000)).toBe(true);
    expect(cluster.view()).toMatchObject({ primary: "alpha", term: term + 1 });
  },
);

it("promotes another copy if the disk hangs in the restart of a promotion", async () => {
  const { cluster, time, alpha } = await open("three nodes");
  [alpha.server.restartsAs, cluster.preferred] = ["starting", alpha];
  await time.run(10_000, () => alpha.server.isPrimary);
  await time.run(1000);
  alpha.server.isHung = true;
  expect(await cluster.serves(45_000)).toBe(true);
});

it("lets its standby stop and return although the primary cannot save", async () => {
  const { cluster, alpha, bravo } = await open("two nodes and a witness");
  bravo.isDiskFull = true;
  await cluster.stop(alpha);
  expect(await cluster.serves(5000)).toBe(true);
  restart(cluster, alpha);
  expect(await cluster.becomesWhole()).toBe(true);
  cluster.powerOff(alpha);
  expect(await cluster.serves(15_000)).toBe(true);
});

it.each(PAIRS.flatMap((shape) => ["alpha", "bravo"].map((name) => [shape, name] as const)))(
  "waits for an operator when the node that went on alone is deleted, on %s, with %s left",
  async (shape, name) => {
    const { cluster } = await open(shape);
    const [left, gone] = [cluster.node(name), cluster.node(name === "alpha" ? "bravo" : "alpha")];
    cluster.powerOff(left);
    expect(await cluster.serves(20_000)).toBe(true);
    cluster.powerOff(gone);
    cluster.delete([gone], true);
    restart(cluster, left);
    expect(await cluster.serves(15_000)).toBe(false);
    expect(cluster.view()?.mayLose).toMatch(new RegExp(`^all that ${gone.name} has .* since 1970`));
    await cluster.acceptLoss(left);
    expect(await cluster.serves(15_000)).toBe(true);
  },
);

it("waits for an operator after a switchover by hand, also while that node is off", async () => {
  const { cluster, alpha, bravo } = await open("three nodes");
  for (const node of cluster.nodes) node.isMaintained = true;
  alpha.server.log = [...bravo.server.log];
  bravo.server.crash();
  alpha.server.promoteByHand();
  await cluster.time.run(5000);
  cluster.powerOff(alpha);
  for (const node of cluster.nodes) node.isMaintained = false;
  expect(await cluster.serves(15_000)).toBe(false);
  restart(cluster, alpha);
  expect(await cluster.serves(10_000)).toBe(false);
  expect(cluster.view()?.why).toContain("alpha was promoted or restored by hand");
  await cluster.acceptLoss(alpha);
  expect(await cluster.becomesWhole()).toBe(true);
});

it("deletes the writes that a forced promotion has given up only by an operator's order", async () => {
  const { cluster, time, alpha, bravo } = await open("two nodes and a witness");
  cluster.powerOff(alpha);
  expect(await cluster.serves(20_000)).toBe(true);
  cluster.powerOff(bravo);
  const only = [...bravo.server.log];
  restart(cluster, alpha);
  await time.run(5000);
  await cluster.acceptLoss(alpha);
  bravo.server.hasRoom = false;
  const expectKept = async (): Promise<void> => {
    await time.run(20_000);
    expect(cluster.view()?.copies[1]).toMatchObject({
      state: "blocked",
      why: expect.stringContaining("--replace-data"),
    });
    expect(bravo.server.log).toEqual(only);
  };
  restart(cluster, bravo);
  await expectKept();
  cluster.powerOff(bravo);
  restart(cluster, bravo);
  await expectKept();
  void bravo.daemon?.replicas.order(SPEC.name, "copy");
  await expectKept();
  void bravo.daemon?.replicas.order(SPEC.name, "discard");
  expect(await cluster.becomesWhole()).toBe(true);
});

it("keeps data that was about to be replaced when a copy that is behind is promoted by force", async () => {
  const { cluster, time, alpha, bravo, charlie } = await open("three nodes");
  cluster.powerOff(alpha);
  await time.run(5000);
  charlie.server.hasRoom = false;
  cluster.cuts.servers.add("charlie bravo");
  void charlie.daemon?.replicas.order(SPEC.name, "copy");
  await time.run(10_000);
  const { copyId } = charlie.server;
  cluster.powerOff(bravo);
  restart(cluster, alpha);
  await time.run(10_000);
  expect(await cluster.acceptLoss(alpha)).toBe(true);
  await time.run(30_000);
  expect([cluster.view()?.copies[2]?.state, charlie.server.copyId]).toEqual(["blocked", copyId]);
});

it("needs neither room nor an operator after a failover, or to copy a standby again", async () => {
  const { cluster, time, bravo, charlie } = await open("three nodes");
  for (const { server } of cluster.nodes) server.hasRoom = false;
  cluster.powerOff(bravo);
  expect(await cluster.serves(15_000)).toBe(true);
  restart(cluster, bravo);
  const { copyId } = charlie.server;
  void charlie.daemon?.replicas.order(SPEC.name, "copy");
  await time.run(10_000);
  expect([await cluster.becomesWhole(), charlie.server.copyId === copyId]).toEqual([true, false]);
});

it("serves a backup that was restored over an interrupted copy", async () => {
  const { cluster, time, alpha, bravo } = await open("two nodes and a witness");
  const backup = { identity: bravo.server.identity, copyId: "restored", isPrimary: true };
  void alpha.daemon?.replicas.order(SPEC.name, "copy");
  await time.run(10_000, () => alpha.server.identity === undefined);
  cluster.powerOff(bravo);
  await time.run(10_000);
  expect(await cluster.acceptLoss(alpha)).toBe(false);
  Object.assign(alpha.server, backup);
  await time.run(2000);
  await cluster.acceptLoss(alpha);
  expect(await cluster.serves(15_000)).toBe(true);
});

it("does not take a restored backup for the primary's data", async () => {
  const { cluster, bravo } = await open("two nodes alone");
  cluster.powerOff(bravo);
  Object.assign(bravo.server, { copyId: "restored", log: bravo.server.log.slice(0, 5) });
  restart(cluster, bravo);
  expect(await cluster.serves(15_000)).toBe(false);
});

it.each([true, false])("founds another database only if the resource was removed: %s", async (isRemoved) => {
  const { cluster, time } = await open("two nodes and a witness");
  for (const node of cluster.nodes) order(node, "stop");
  if (isRemoved) cluster.resources = [];
  await time.run(15_000);
  [cluster.resources, cluster.acknowledged] = [[SPEC], []];
  for (const node of cluster.nodes) {
    cluster.powerOff(node);
    Object.assign(node.server, {
      identity: node.name,
      copyId: "new",
      isUsed: node.name === "alpha",
      isPrimary: true,
      log: [],
    });
    restart(cluster, node);
  }
  expect(await cluster.becomesWhole(16_000)).toBe(isRemoved);
});

it("restarts a primary in place, in the same term", async () => {
  const { cluster, time, bravo } = await open("three nodes");
  const { term } = cluster.view() ?? {};
  let answer: unknown;
  bravo.server.hasUnlogged = true;
  void bravo.daemon?.replicas.order(SPEC.name, "restart").then((given) => (answer = given));
  await time.run(5000);
  expect(await cluster.becomesWhole()).toBe(true);
  expect([answer, cluster.view(), bravo.server.hasUnlogged]).toMatchObject([
    { ok: true },
    { primary: "bravo", term },
    true,
  ]);
});

it("elects a dormant copy as it is, and wakes it for another candidate", async () => {
  const { cluster, alpha, bravo } = await open("two nodes alone");
  bravo.server.hasUnlogged = true;
  for (const node of [alpha, bravo]) await cluster.stop(node);
  restart(cluster, bravo);
  expect([await cluster.serves(15_000), bravo.server.hasUnlogged]).toEqual([true, true]);
  restart(cluster, alpha);
  expect(await cluster.becomesWhole()).toBe(true);
  cluster.preferred = alpha;
  expect([await cluster.becomesWhole(), cluster.view()?.primary]).toEqual([true, "alpha"]);
});

it("calls no failover safe to a standby that lacks something, but takes it as a last resort", async () => {
  const { cluster, time, alpha, bravo } = await open("two nodes and a witness");
  alpha.server.lacks = "a library";
  await time.run(3000);
  expect(cluster.view()).toMatchObject({ isFailoverSafe: false, why: "alpha lacks a library" });
  cluster.powerOff(bravo);
  expect(await cluster.serves(15_000)).toBe(true);
});

it.each([
  ["three nodes", undefined, false],
  ["three nodes", true, true],
  ["two nodes and a witness", undefined, true],
  ["two nodes and a witness", false, false],
  ["two nodes alone", false, false],
] as const)(
  "on %s with commit-alone %s, goes on without a standby: %s",
  async (shape, commitsAlone, goesOn) => {
    const { cluster, time } = await open(shape);
    cluster.commitsAlone = commitsAlone;
    cluster.cuts.servers.add("alpha bravo").add("charlie bravo");
    await time.run(8000);
    expect([await cluster.serves(10_000), cluster.view()?.outage === undefined]).toEqual([goesOn, goesOn]);
    cluster.cuts.servers.clear();
    expect(await cluster.becomesWhole()).toBe(true);
  },
);

it("fails over from a primary whose commits wait for the standbys", async () => {
  const { cluster, time, bravo } = await open("three nodes");
  cluster.cuts.servers.add("alpha bravo").add("charlie bravo");
  await time.run(20_000);
  cluster.powerOff(bravo);
  expect(await cluster.serves(15_000)).toBe(true);
});

it("recopies the only standby while commits wait for a standby", async () => {
  const { cluster, time, alpha, charlie } = await open("three nodes");
  cluster.powerOff(alpha);
  await time.run(5000);
  const { copyId } = charlie.server;
  void charlie.daemon?.replicas.order(SPEC.name, "copy");
  await time.run(15_000, () => charlie.server.copyId !== copyId);
  expect([await cluster.serves(15_000), charlie.server.copyId === copyId]).toEqual([true, false]);
});

it("elects nobody with a standby that was rolled back to a snapshot", async () => {
  const { cluster, time, alpha, bravo, charlie } = await open("three nodes");
  const snapshot = [...alpha.server.log];
  cluster.cuts.servers.add("charlie bravo");
  await time.run(8000);
  for (const node of [alpha, bravo]) cluster.powerOff(node);
  alpha.server.log = snapshot;
  restart(cluster, alpha);
  expect(await cluster.serves(20_000)).toBe(false);
  expect(charlie.daemon?.replicas.views()[0]?.why).toContain("alpha has lost a part of the WAL");
  cluster.cuts.servers.clear();
  restart(cluster, bravo);
  expect(await cluster.becomesWhole()).toBe(true);
});

it("takes a setting of the last moment through a switchover, and replaces that of a standby", async () => {
  const { cluster, time, alpha, bravo, charlie } = await open("three nodes");
  charlie.server.settings = { jit: "off" };
  bravo.server.settings = { work_mem: "7MB" };
  cluster.preferred = alpha;
  await time.run(10_000);
  expect(cluster.view()).toMatchObject({
    primary: "alpha",
    copies: cluster.nodes.map(() => ({ settingsNumber: 2 })),
  });
  expect(cluster.nodes.map(({ server }) => server.settings)).toEqual(
    cluster.nodes.map(() => ({ work_mem: "7MB" })),
  );
  expect(cluster.events.filter((line) => line.includes("settings-replaced"))).toEqual([
    expect.stringMatching(/charlie .*\["jit"]/),
  ]);
});

it("serves with intact data and the latest settings after all state directories were restored", async () => {
  const { cluster, time, alpha, bravo } = await open("three nodes");
  const [disks, { settings }] = [cluster.nodes.map(({ disk }) => new Map(disk)), cluster];
  bravo.server.settings = { work_mem: "7MB" };
  cluster.preferred = alpha;
  await time.run(10_000);
  for (const node of cluster.nodes) cluster.powerOff(node);
  Object.assign(cluster, { settings, isRestored: true, preferred: bravo });
  for (const [index, node] of cluster.nodes.entries()) {
    for (const [name, bytes] of disks[index] ?? []) node.disk.set(name, bytes);
    restart(cluster, node);
  }
  expect(await cluster.becomesWhole()).toBe(true);
  expect(cluster.nodes.map(({ server }) => server.settings["work_mem"])).toEqual(["7MB", "7MB", "7MB"]);
});

it("serves alone when a database that was removed is added again", async () => {
  const { cluster, time } = await open("three nodes");
  for (const node of cluster.nodes) order(node, "stop");
  cluster.resources = [];
  await time.run(15_000);
  cluster.resources = [SPEC];
  for (const node of cluster.nodes) {
    cluster.powerOff(node);
    restart(cluster, node);
  }
  expect(await cluster.serves(20_000)).toBe(true);
});
