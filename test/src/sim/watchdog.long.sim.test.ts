// Fencing by watchdog and by a shared disk: one writer at all times, and a reset only where nothing else helps.
import { Complaints, allChecks, clusterOf, DISK, type SimulatedCluster } from "@systole/sim";
import { parseScene } from "./lives/scene-lines.js";
import { afterEach, describe, expect, it } from "vitest";
import { AUTHENTICATOR } from "./simulated-cluster.js";

/** deadtime and two keepalives, twice the timeout of 3 s, and a tenth. */
const WAIT_MS = 7920;
const HANGS = { kind: "hangs" } as const;
let complaints: Complaints;
afterEach(() => {
  if (complaints.list().length > 0) throw new Error(JSON.stringify(complaints.list()));
});

function boot(settings: string, prepare?: (cluster: SimulatedCluster) => void): SimulatedCluster {
  const head = `cluster ${settings}, deadtime 1s, keepalive 100ms, auto_failback off`;
  const { scene, seed } = parseScene([head, "group db at home on alpha: db, watched every 3s"]);
  const { cluster } = clusterOf(scene, seed, AUTHENTICATOR);
  complaints = new Complaints();
  cluster.observers.push(...allChecks(cluster, scene.around, complaints));
  for (const name of cluster.names) cluster.start(name);
  prepare?.(cluster);
  cluster.run(5000);
  return cluster;
}

const TWO = "alpha bravo, around witness, special watchdog";
const THREE = "alpha bravo charlie, around majority, special watchdog";
const ON_DISK = "alpha bravo, around nothing, special shared-disk";

const takeoverMs = (cluster: SimulatedCluster, limitMs = 30_000): number =>
  cluster.until(() => cluster.node("bravo").running.has("db"), limitMs, "bravo runs db");

describe.each([TWO, THREE])("%s", (settings) => {
  it("a node that is cut off stops its groups, stays up, and is not called a liar when it is back", () => {
    const cluster = boot(settings);
    cluster.isolate("alpha");
    const tookMs = takeoverMs(cluster);
    expect([tookMs > WAIT_MS, tookMs < WAIT_MS + 1500]).toEqual([true, true]);
    cluster.heal();
    cluster.run(5000);
    expect([cluster.resets, cluster.holders("db"), cluster.stable()]).toEqual([[], ["bravo"], true]);
    expect(JSON.stringify(cluster.events)).not.toContain("fence.lied");
  });

  it.each(["works", "late"] as const)(
    "a stop that hangs behind a cut ends in the reset, by a watchdog that %s",
    (behaviour) => {
      const cluster = boot(settings);
      cluster.watchdogOf("alpha").behaviour = behaviour;
      cluster.failures.set("alpha db stop", HANGS);
      cluster.isolate("alpha");
      takeoverMs(cluster);
      expect(cluster.resets).toEqual(["alpha"]);
    },
  );

  it("a daemon that dies at the last moment, again and again, does not keep its node alive", () => {
    const cluster = boot(settings);
    cluster.failures.set("alpha db stop", HANGS);
    cluster.isolate("alpha");
    cluster.run(3900);
    for (let round = 0; round < 10 && cluster.resets.length === 0; round += 1) {
      cluster.kill("alpha");
      cluster.start("alpha");
      cluster.run(1000);
    }
    takeoverMs(cluster);
    expect(cluster.resets).toEqual(["alpha"]);
  });

  it("the wait follows from the timeout that the device really has", () => {
    const cluster = boot(settings);
    cluster.stop("alpha");
    cluster.run(2000);
    cluster.watchdogOf("alpha").behaviour = "slow";
    cluster.start("alpha");
    cluster.run(3000);
    cluster.request("alpha", "takeover");
    cluster.run(1000);
    expect(cluster.view("bravo").watchdogs?.[1]).toMatchObject({
      node: "alpha",
      state: "armed",
      timeoutMs: 12_000,
    });
    cluster.hang("alpha");
    expect(takeoverMs(cluster)).toBeGreaterThan(24_000);
  });

  it("a new daemon waits as long as the last one, although its own configuration has a shorter timeout", () => {
    const cluster = boot(settings);
    cluster.isolate("alpha");
    for (const name of cluster.names.filter((one) => one !== "alpha")) {
      cluster.kill(name);
      const saved = cluster.node(name).disk.read("policy") as { watchdogWaitMs: Record<string, number> };
      expect(saved.watchdogWaitMs["alpha"]).toBeCloseTo(WAIT_MS, -1);
      cluster.node(name).disk.write("policy", { ...saved, watchdogWaitMs: { alpha: 200_000 } });
      cluster.start(name);
    }
    expect(takeoverMs(cluster, 300_000)).toBeGreaterThan(200_000);
  });

  it("a guest that was paused with its watchdog resets itself before it does anything else", () => {
    const cluster = boot(settings);
    cluster.watchdogOf("alpha").behaviour = "paused";
    cluster.freeze("alpha");
    takeoverMs(cluster);
    cluster.thaw("alpha");
    expect(cluster.resets).toEqual(["alpha"]);
  });

  it("if its clock stood still too, the first message of a peer resets it", () => {
    const cluster = boot(settings);
    const { clock } = cluster.node("alpha");
    cluster.watchdogOf("alpha").behaviour = "paused";
    cluster.freeze("alpha");
    clock.run(1e-9, cluster.nowMs);
    takeoverMs(cluster);
    cluster.run(500);
    clock.run(1, cluster.nowMs);
    cluster.thaw("alpha");
    expect(cluster.resets).toEqual(["alpha"]);
  });

  it("a new daemon adopts the groups, also after its node was once counted as fenced", () => {
    const cluster = boot(settings);
    cluster.isolate("alpha");
    takeoverMs(cluster);
    cluster.heal();
    cluster.run(3000);
    cluster.request("alpha", "takeover");
    cluster.run(5000);
    cluster.operations.length = 0;
    cluster.kill("alpha");
    cluster.run(300);
    cluster.start("alpha");
    cluster.run(20_000);
    expect([cluster.resets, cluster.holders("db")]).toEqual([[], ["alpha"]]);
    expect(cluster.operations.filter((line) => line.includes(" stop "))).toEqual([]);
  });

  it("an operator's fence resets a living node", () => {
    const cluster = boot(settings);
    const id = cluster.fenceBy("bravo", "fence", "alpha");
    takeoverMs(cluster);
    expect([cluster.resets, cluster.answers.get(id)?.ok]).toEqual([["alpha"], true]);
  });
});

it("a node is not counted as fenced while another node of this side hears it", () => {
  const cluster = boot(THREE);
  cluster.cut("alpha", "bravo");
  cluster.run(5 * WAIT_MS);
  expect(cluster.view("bravo").fencing).toMatchObject([{ node: "alpha" }]);
  expect([cluster.resets, cluster.holders("db")]).toEqual([[], ["alpha"]]);
});

it("a fence no longer counts after this node has lost the quorum", () => {
  const cluster = boot(TWO);
  cluster.isolate("bravo");
  cluster.run(2 * WAIT_MS);
  cluster.cut("alpha", "witness");
  for (const way of ["bravo>witness", "witness>bravo"]) cluster.cuts.delete(way);
  takeoverMs(cluster, 90_000);
  cluster.failures.set("bravo db stop", HANGS);
  cluster.cut("bravo", "witness");
  for (const way of ["alpha>witness", "witness>alpha"]) cluster.cuts.delete(way);
  cluster.until(() => cluster.node("alpha").running.has("db"), 90_000, "alpha runs db");
  expect(cluster.resets).toEqual(["bravo"]);
});

it("a node that starts learns from its peers which nodes are off", () => {
  const cluster = boot(THREE.replace("charlie", "charlie delta echo"));
  cluster.kill("echo", true);
  cluster.stop("bravo");
  cluster.run(2 * WAIT_MS);
  cluster.start("bravo");
  cluster.run(4000);
  expect(cluster.view("bravo").fencing).toBeUndefined();
});

it("the last node serves on when the others have left in order, and may take long to stop", () => {
  const cluster = boot(THREE);
  cluster.durationsMs.set("alpha db stop", 20_000);
  for (const name of ["bravo", "charlie"]) cluster.stop(name);
  cluster.run(30_000);
  expect([cluster.resets, cluster.holders("db")]).toEqual([[], ["alpha"]]);
  cluster.stop("alpha");
  cluster.run(30_000);
  expect([cluster.resets, cluster.holders("db")]).toEqual([[], []]);
});

it("a node without a watchdog gets no database", () => {
  const cluster = boot(THREE);
  cluster.kill("bravo", true);
  cluster.watchdogOf("bravo").behaviour = "missing";
  cluster.start("bravo");
  cluster.run(3000);
  cluster.kill("alpha", true);
  cluster.run(2 * WAIT_MS);
  expect(cluster.holders("db")).toEqual(["charlie"]);
});

describe("two nodes with a shared disk", () => {
  it("lose the disk without any effect while they hear each other", () => {
    const cluster = boot(ON_DISK);
    for (const name of cluster.names) cluster.cut(name, DISK);
    cluster.run(5 * WAIT_MS);
    expect([cluster.resets, cluster.holders("db")]).toEqual([[], ["alpha"]]);
  });

  it("a node that has lost its peer and the disk stops its groups, and stays up", () => {
    const cluster = boot(ON_DISK);
    cluster.cut("alpha", DISK);
    cluster.cut("alpha", "bravo");
    takeoverMs(cluster);
    expect(cluster.resets).toEqual([]);
  });

  it("a node that finds an old message serves when an operator confirms that its sender is off", () => {
    const cluster = boot(ON_DISK);
    cluster.cut("alpha", "bravo");
    cluster.until(() => cluster.resets.length > 0, 5000, "a reset");
    cluster.kill("alpha", true);
    cluster.start("bravo");
    cluster.run(10_000);
    expect(cluster.view("bravo").watchdogs?.[0]?.reason).toContain("systole fence confirm alpha");
    cluster.fenceBy("bravo", "fence-confirm", "alpha");
    takeoverMs(cluster, 3000);
  });

  it("a node that was reset and comes back behind the cut does not fence the one that serves", () => {
    const cluster = boot(ON_DISK);
    cluster.cut("alpha", "bravo");
    cluster.until(() => cluster.resets.length > 0, 5000, "a reset");
    cluster.start("bravo");
    cluster.run(120_000);
    expect([cluster.resets, cluster.holders("db")]).toEqual([["bravo"], ["alpha"]]);
    cluster.heal();
    cluster.run(3000);
    cluster.kill("alpha", true);
    takeoverMs(cluster);
  });
});
