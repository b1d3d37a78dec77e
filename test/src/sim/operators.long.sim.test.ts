// Requests of operators for one group or one resource: each is answered once it is done.
import { beforeEach, describe, expect, it } from "vitest";
import type { GroupSpec } from "@systole/core/ports";
import { SimulatedCluster } from "./simulated-cluster.js";

const group = (key: string, home: string, ...more: readonly string[]): GroupSpec => {
  return { key, home, resources: [key, ...more].map((name) => ({ name, agent: "lsb" })) };
};
const GROUPS = [group("web", "alpha", "nginx", "cache"), group("mail", "alpha")];
const LONG_MS = 10_000;
let cluster: SimulatedCluster;

function cold(nodes: readonly string[], options = {}): void {
  cluster = new SimulatedCluster({ nodes, groups: GROUPS, ...options });
  for (const name of nodes) cluster.start(name);
  cluster.until(() => cluster.stable() && cluster.serving("cache").length === 1, 6 * LONG_MS, "it serves");
  cluster.run(1000);
}

function answer(id: number): { ok: boolean; reason: string } {
  return cluster.answerWithin(LONG_MS, id) ?? { ok: false, reason: "" };
}

describe("systole move", () => {
  beforeEach(() => cold(["alpha", "bravo", "charlie"]));

  it.each(["alpha", "bravo", "charlie"])(
    "moves only the named group to the named node, requested on %s",
    (asked) => {
      const { ok, reason } = answer(cluster.move(asked, "web", "charlie"));
      expect([ok, reason]).toEqual([true, "web runs on charlie"]);
      expect([cluster.holders("cache"), cluster.holders("mail")]).toEqual([["charlie"], ["alpha"]]);
      cluster.run(LONG_MS);
      expect(cluster.holders("cache")).toEqual(["charlie"]);
    },
  );

  it("accepts the name of a resource, and chooses the next possible node", () => {
    expect(answer(cluster.move("alpha", "nginx"))).toEqual({ ok: true, reason: "web runs on bravo" });
    expect(answer(cluster.move("charlie", "web"))).toEqual({ ok: true, reason: "web runs on alpha" });
  });

  it("moves nothing when the group is already there, or when group or node cannot be used", () => {
    expect(answer(cluster.move("bravo", "web", "alpha"))).toEqual({
      ok: true,
      reason: "nothing to do: web runs on alpha",
    });
    expect(answer(cluster.move("alpha", "print"))).toMatchObject({
      ok: false,
      reason: expect.stringMatching("web, mail") as string,
    });
    expect(answer(cluster.move("alpha", "web", "delta"))).toMatchObject({
      ok: false,
      reason: expect.stringMatching("no node delta") as string,
    });
    cluster.kill("charlie", true);
    cluster.run(3000);
    expect(answer(cluster.move("alpha", "web", "charlie"))).toMatchObject({
      ok: false,
      reason: expect.stringMatching("charlie is offline") as string,
    });
    expect(cluster.holders("cache")).toEqual(["alpha"]);
  });

  it("moves nothing when the request is refused because too many are waiting", () => {
    cluster.failures.set("bravo web start", { kind: "hangs" });
    for (let count = 0; count < 16; count += 1) cluster.move("alpha", "web", "bravo");
    expect(answer(cluster.move("alpha", "mail", "charlie"))).toEqual({
      ok: false,
      reason: "too many requests are waiting; try again when one of them is done",
    });
    cluster.run(LONG_MS);
    expect(cluster.holders("mail")).toEqual(["alpha"]);
  });

  it("reports that the move continues when it takes too long", () => {
    cluster.failures.set("bravo web start", { kind: "hangs" });
    cluster.failures.set("alpha web stop", { ok: false, kind: "error", reason: "it is busy" });
    const id = cluster.move("alpha", "web", "bravo");
    expect(cluster.answerWithin(130_000, id)).toMatchObject({ ok: false, mayStillHappen: true });
  });

  it("reports a failure when the group does not start on the new node", () => {
    cluster.failures.set("charlie cache start", { ok: false, kind: "error", reason: "no disk" });
    expect(answer(cluster.move("alpha", "web", "charlie")).ok).toBe(false);
    cluster.until(
      () => cluster.stable() && cluster.serving("cache").length === 1,
      LONG_MS,
      "it serves elsewhere",
    );
  });
});

describe("systole restart", () => {
  beforeEach(() => cold(["alpha", "bravo"]));
  const since = () => {
    const count = cluster.operations.length;
    return () => cluster.operations.slice(count).filter((line) => /(start|stop) /.test(line));
  };

  it("restarts a resource and those started after it, in order and on the same node", () => {
    const done = since();
    expect(answer(cluster.restart("alpha", "nginx"))).toEqual({ ok: true, reason: "nginx was restarted" });
    expect(done()).toEqual([
      "alpha stop cache",
      "alpha stop nginx",
      "alpha start nginx",
      "alpha start cache",
    ]);
    expect(cluster.view("alpha").groups[0]?.resources.every(({ failures }) => failures === undefined)).toBe(
      true,
    );
  });

  it("restarts a whole group", () => {
    const done = since();
    expect(answer(cluster.restart("alpha", "web")).ok).toBe(true);
    expect(done()).toHaveLength(6);
  });

  it("refuses a resource that does not run on this node, and an unknown one", () => {
    const done = since();
    expect(answer(cluster.restart("bravo", "nginx"))).toMatchObject({
      ok: false,
      reason: expect.stringMatching("does not run here") as string,
    });
    expect(answer(cluster.restart("alpha", "print"))).toMatchObject({
      ok: false,
      reason: expect.stringMatching("web, mail") as string,
    });
    expect(done()).toEqual([]);
  });

  it("reports a failed start, after which the group runs on another node", () => {
    cluster.failures.set("alpha nginx start", { ok: false, kind: "error", reason: "port 80 is taken" });
    const { ok, reason } = answer(cluster.restart("alpha", "nginx"));
    expect([ok, reason]).toEqual([false, "nginx was stopped and does not start: port 80 is taken"]);
    cluster.until(() => cluster.serving("cache").join() === "bravo", LONG_MS, "bravo serves");
  });
});

it("beside heartbeat no single group can be moved, but a resource can be restarted", () => {
  cold(["alpha", "bravo"], { asHeartbeats: true });
  expect(answer(cluster.move("alpha", "web"))).toMatchObject({
    ok: false,
    reason: expect.stringMatching("systole standby") as string,
  });
  expect(answer(cluster.restart("alpha", "nginx"))).toEqual({ ok: true, reason: "nginx was restarted" });
});

it("engines that were restored from their saved state answer as well", () => {
  cold(["alpha", "bravo"], { resumed: true });
  expect(answer(cluster.restart("alpha", "nginx")).ok).toBe(true);
  expect(answer(cluster.move("alpha", "web", "bravo")).ok).toBe(true);
});
