import { describe, expect, it } from "vitest";
import { Database, THREE } from "./database-cluster.js";

/** The operations in order, each once, with the nodes on which it ran. */
function phases({ asked }: Database): readonly string[] {
  const nodes = new Map<string, string[]>();
  for (const [node = "", what = ""] of asked.map((one) => one.split(" ")))
    nodes.set(what, [...(nodes.get(what) ?? []), node]);
  return [...nodes].map(([what, where]) => `${what}: ${where.toSorted().join(" ")}`);
}

describe("notifications", () => {
  it("surround each step of a switchover on every copy", () => {
    const db = new Database().boot();
    db.cluster.move("charlie", "db", "bravo");
    db.untilServedBy("bravo");
    expect(phases(db)).toEqual([
      "pre-demote: alpha bravo charlie",
      "demote: alpha",
      "post-demote: alpha bravo charlie",
      "pre-promote: alpha bravo charlie",
      "promote: bravo",
      "post-promote: alpha bravo charlie",
    ]);
    const switchover = { promoted: "alpha", unpromoted: "bravo charlie", demote: "alpha", promote: "bravo" };
    expect(db.asked.map((what) => db.transitions.get(what))).toEqual(db.asked.map(() => switchover));
  });

  it("delay the next step, and what depends on it, until the slowest copy has handled them", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.durationsMs.set("charlie db notify", 500);
    cluster.move("alpha", "db", "bravo");
    expect(cluster.until(() => db.asked.includes("alpha demote"), 5000, "demote")).toBeGreaterThan(500);
    expect(cluster.until(() => db.asked.includes("bravo promote"), 5000, "promote")).toBeGreaterThan(1000);
    cluster.run(100);
    expect(cluster.view("charlie").groups.find(({ key }) => key === "db@bravo")?.runsAs).toBe("promoted");
    expect(cluster.holders("address")).toEqual([]);
    db.untilServedBy("bravo");
  });

  it("reach a copy only while it runs", () => {
    const db = new Database().boot();
    const mode = (to: "standby" | "online"): void =>
      void db.answerTo(
        db.cluster.ask("alpha", { kind: "record", change: { kind: "mode", node: "charlie", mode: to } }),
      );
    mode("standby");
    mode("online");
    expect(phases(db)).toEqual([
      "pre-stop: alpha bravo charlie",
      "stop: charlie",
      "post-stop: alpha bravo",
      "pre-start: alpha bravo",
      "start: charlie",
      "post-start: alpha bravo charlie",
    ]);
    expect(db.transitions.get("charlie start")).toEqual({
      promoted: "alpha",
      unpromoted: "bravo",
      start: "charlie",
    });
  });

  it("tell the survivors that a lost primary is demoted and stopped, but only after its fence", () => {
    const db = new Database({ fencing: true }).boot();
    const { cluster } = db;
    cluster.switches.set("alpha", "fails");
    cluster.freeze("alpha");
    cluster.run(3000);
    expect(db.asked).toEqual([]);
    cluster.switches.delete("alpha");
    cluster.until(() => cluster.holders("address").join() === "bravo", 20_000, "bravo serves");
    expect(phases(db)).toEqual([
      "post-demote: bravo charlie",
      "post-stop: bravo charlie",
      "pre-promote: bravo charlie",
      "promote: bravo",
      "post-promote: bravo charlie",
    ]);
    expect(db.transitions.get("charlie post-stop")).toMatchObject({ demote: "alpha", stop: "alpha" });
    expect(db.transitions.get("bravo promote")).toEqual({ unpromoted: "bravo charlie", promote: "bravo" });
  });

  it("tell of a promotion that happens while a copy starts, without waiting for that start", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.durationsMs.set("charlie db start", 3000);
    cluster.restart("charlie", "db");
    cluster.until(() => db.asked.includes("charlie start"), 1000, "charlie starts");
    db.asked.length = 0;
    cluster.move("alpha", "db", "bravo");
    cluster.until(() => cluster.holders("address").join() === "bravo", 1000, "bravo serves");
    db.untilServedBy("bravo");
    expect(db.asked.filter((one) => one.startsWith("charlie"))).toEqual([
      "charlie pre-demote",
      "charlie post-demote",
      "charlie pre-promote",
      "charlie post-promote",
      "charlie post-start",
    ]);
  });

  it("do not delay a node that has lost the quorum", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.durationsMs.set("alpha db notify", 30_000);
    cluster.isolate("alpha");
    cluster.until(() => !cluster.holders("db").includes("alpha"), 1500, "alpha stops");
    expect(db.asked.filter((one) => one.startsWith("alpha"))).toEqual(["alpha demote", "alpha stop"]);
  });

  it.each([
    ["is to be promoted again if no other replica is", THREE, { promote: "alpha" }],
    ["is only restarted beside another primary", ["alpha"], {}],
  ])("say that a primary found crashed at the start %s", (_, starting, promotion) => {
    const db = new Database();
    const { cluster } = db;
    if (starting.length === 1) {
      db.boot().cluster.kill("alpha", true);
      db.untilServedBy("bravo");
    }
    cluster.failures.set("alpha db status", {
      ok: true,
      state: "failed",
      role: "promoted",
      needsNotifications: true,
    });
    for (const node of starting) cluster.start(node);
    cluster.until(() => db.asked.includes("alpha demote"), 3000, "alpha is demoted");
    const { demote, stop, start, promote } = db.transitions.get("alpha pre-demote") ?? {};
    expect({ demote, stop, promote }).toEqual({ demote: "alpha", stop: "alpha", ...promotion });
    expect(start).toContain("alpha");
  });

  it("only cost a warning when they fail", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.failures.set("charlie db notify", { ok: false, kind: "error", reason: "broken" });
    cluster.move("alpha", "db", "bravo");
    db.untilServedBy("bravo");
    const warned = cluster.events.filter(({ event }) => event.name === "resource.notify-failed");
    expect(warned.map(({ node }) => node)).toEqual(Array(4).fill("charlie"));
    expect(cluster.holders("db")).toEqual([...THREE]);
  });
});

describe("a database that an operator", () => {
  it("puts into maintenance keeps its address", () => {
    const db = new Database().boot();
    db.answerTo(
      db.cluster.ask("bravo", { kind: "record", change: { kind: "maintenance", on: true, group: "db" } }),
    );
    db.cluster.run(300);
    expect(db.cluster.holders("address")).toEqual(["alpha"]);
  });

  it("restarts is promoted again when the command ends", () => {
    const db = new Database().boot();
    db.cluster.durationsMs.set("alpha db promote", 700);
    expect(db.answerTo(db.cluster.ask("alpha", { kind: "restart", name: "db" }))?.ok).toBe(true);
    expect(db.asked).toContain("bravo post-promote");
  });

  it("disables stops its standbys only when the primary is demoted", () => {
    const db = new Database().boot();
    db.cluster.durationsMs.set("alpha address stop", 300);
    db.answerTo(
      db.cluster.ask("bravo", { kind: "record", change: { kind: "disable", on: true, group: "db" } }),
    );
    expect(db.asked.find((one) => / (stop|demote)$/.test(one))).toBe("alpha demote");
    expect(db.cluster.holders("db")).toEqual([]);
  });
});

describe("the choice of the copy that is promoted", () => {
  it("waits for a better copy that is still starting", () => {
    const db = new Database();
    db.cluster.durationsMs.set("charlie db start", 3000);
    for (const node of THREE) {
      db.cluster.start(node);
      db.rate(node, node === "charlie" ? 1000 : 10);
    }
    db.untilServedBy("charlie");
    expect(db.promotions()).toEqual(["charlie promote"]);
  });

  it("waits for a standby that fails with its primary, and asks no copy before it knows of the loss", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.durationsMs.set("bravo db start", 2000);
    cluster.durationsMs.set("alpha db stop", 500);
    cluster.crash("alpha", "db");
    cluster.until(() => db.asked.includes("alpha stop"), 12_000, "the crash is noticed");
    cluster.run(50);
    cluster.crash("bravo", "db");
    db.rate("alpha", undefined);
    const from = cluster.operations.length;
    cluster.until(() => db.asked.includes("bravo stop"), 1000, "bravo is found failed");
    expect(db.asked.filter((one) => one.startsWith("charlie post")).slice(0, 2)).toEqual([
      "charlie post-demote",
      "charlie post-stop",
    ]);
    expect(cluster.operations.slice(from).find((one) => one.startsWith("charlie"))).toBe("charlie notify db");
    db.rate("bravo", undefined);
    cluster.run(1500);
    db.rate("bravo", 500);
    cluster.until(() => db.promotions().length > 0, 3000, "a promotion");
    expect(db.promotions()).toEqual(["bravo promote"]);
  });

  it("keeps a primary that has failed too often until another copy may be promoted", () => {
    const db = new Database().boot();
    const { cluster } = db;
    for (const node of ["bravo", "charlie"]) db.rate(node, -1);
    cluster.failures.set("alpha db promote", { ok: false, kind: "error", reason: "broken" });
    cluster.restart("alpha", "db");
    const failures = () =>
      cluster.events.filter(({ event }) => event.name === "resource.promote-failed").length;
    cluster.until(() => failures() === 3, 5000, "three failures");
    cluster.failures.clear();
    db.untilServedBy("alpha");
    db.rate("bravo", 1);
    db.untilServedBy("bravo");
    expect(cluster.holders("db")).toEqual(["bravo", "charlie"]);
  });

  it("goes to the copy that the agent rates higher after a failed promotion", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.failures.set("bravo db promote", { ok: false, kind: "error", reason: "charlie is ahead" });
    cluster.durationsMs.set("bravo db promote", 200);
    cluster.kill("alpha", true);
    cluster.until(() => db.promotions().length > 0, 3000, "a promotion");
    db.rate("bravo", 1);
    cluster.until(() => cluster.holders("address").length > 0, 1000, "a node serves");
    expect(db.promotions()).toEqual(["bravo promote", "charlie promote"]);
    expect(cluster.holders("db")).toEqual(["bravo", "charlie"]);
  });

  it("does not wait for a copy whose start has failed", () => {
    const db = new Database();
    db.cluster.failures.set("charlie db start", { ok: false, kind: "error", reason: "broken" });
    for (const node of THREE) {
      db.cluster.start(node);
      db.rate(node, { alpha: 10, bravo: 20, charlie: 1000 }[node]);
    }
    db.cluster.until(() => db.promotions().length > 0, 3000, "a promotion");
    expect(db.promotions()).toEqual(["bravo promote"]);
  });

  it("asks the survivors anew after a loss, and waits for the slowest", () => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.durationsMs.set("charlie db status", 800);
    cluster.kill("alpha", true);
    const from = cluster.operations.length;
    cluster.until(
      () => cluster.operations.slice(from).includes("charlie status db"),
      3000,
      "charlie is asked",
    );
    cluster.run(700);
    db.rate("charlie", 500);
    cluster.until(() => cluster.holders("address").length > 0, 3000, "a node serves");
    expect(db.promotions()).toEqual(["charlie promote"]);
  });

  it.each([
    ["keeps its score", 100, "alpha"],
    ["withdraws its score", undefined, "bravo"],
  ])("follows the agent of a crashed primary that %s", (_, score, serves) => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.durationsMs.set("alpha db start", 2000);
    cluster.crash("alpha", "db");
    cluster.until(() => db.asked.includes("alpha stop"), 12_000, "the crash is noticed");
    db.rate("alpha", score);
    const tookMs = cluster.until(() => db.promotions().length > 0, 5000, "a promotion");
    expect(db.promotions()).toEqual([`${serves} promote`]);
    expect(tookMs > 2000).toBe(serves === "alpha");
  });
});
