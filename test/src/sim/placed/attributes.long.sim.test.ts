import type { RecordChange } from "@systole/core/ports";
import { describe, expect, it } from "vitest";
import { Database, THREE } from "./database-cluster.js";

const primary = (value: string): RecordChange => ({ kind: "cluster-attribute", name: "primary", value });

describe("an attribute that lasts until a reboot", () => {
  it("is written by any node, is seen by the writer at once, and ends with its node", () => {
    const db = new Database().boot();
    const { cluster } = db;
    expect(db.answerTo(db.rate("charlie", 7, "bravo"))?.ok).toBe(true);
    expect(cluster.view("bravo").attributes?.reboot["charlie"]).toEqual({ score: "7" });
    cluster.kill("charlie", true);
    expect(db.answerTo(db.rate("charlie", 8, "bravo"))).toMatchObject({
      ok: true,
      reason: expect.stringMatching(/is down/),
    });
    cluster.start("charlie");
    cluster.run(2000);
    for (const node of THREE) expect(cluster.view(node).attributes?.reboot["charlie"]).toBeUndefined();
  });

  it("outlasts the replacement of the daemon, and so does the promotion that rests on it", () => {
    const db = new Database({ guardAfterMs: 700 }).boot();
    db.cluster.kill("alpha");
    db.cluster.run(300);
    db.cluster.start("alpha");
    db.cluster.run(1500);
    expect(db.cluster.view("bravo").attributes?.reboot["alpha"]).toEqual({ score: "100" });
    expect(db.asked).toEqual(["alpha adopt"]);
  });

  it("takes effect as a score without waiting for a monitor", () => {
    const db = new Database().boot();
    db.rate("charlie", 1_000_000, "alpha");
    db.untilServedBy("charlie", 500);
    expect(db.promotions()).toEqual(["charlie promote"]);
  });

  it("needs no quorum on its own node, and cannot be written across a partition", () => {
    const db = new Database().boot();
    db.cluster.isolate("alpha");
    db.cluster.run(2000);
    expect(db.answerTo(db.rate("alpha", -1))?.ok).toBe(true);
    expect(db.answerTo(db.rate("bravo", -1, "alpha"))?.ok).toBe(false);
    db.cluster.heal();
    db.cluster.run(2000);
    expect(db.cluster.view("charlie").attributes?.reboot).toMatchObject({
      alpha: { score: "-1" },
      bravo: { score: "99" },
    });
  });

  it("is refused beyond its limits", () => {
    const db = new Database().boot();
    const write = (name: string, length: number) =>
      db.answerTo(
        db.write("alpha", {
          kind: "attribute",
          node: "alpha",
          name,
          value: "x".repeat(length),
          untilReboot: true,
        }),
      );
    expect(write("long", 4097)).toEqual({
      ok: false,
      reason: "the attribute's value is not a text of at most 4096 characters",
    });
    const answers = Array.from({ length: 63 }, (_, index) => write(`a${index}`, 4096)?.ok);
    expect(answers.indexOf(false)).toBe(62);
  });
});

describe("an attribute that lasts for ever", () => {
  it("is on every node when the write succeeds", () => {
    const db = new Database().boot();
    expect(db.answerTo(db.write("charlie", primary("alpha")))?.ok).toBe(true);
    for (const node of THREE) expect(db.cluster.view(node).attributes?.cluster).toEqual({ primary: "alpha" });
  });

  it("is not confirmed while an unreachable node may still act without it", () => {
    const db = new Database({ fencing: true }).boot();
    const { cluster } = db;
    cluster.switches.set("charlie", "fails");
    cluster.freeze("charlie");
    const id = db.write("alpha", primary("alpha"));
    cluster.run(4500);
    expect(cluster.answers.has(id)).toBe(false);
    cluster.switches.delete("charlie");
    expect(db.answerTo(id, 20_000)?.ok).toBe(true);
  });

  it.each([
    ["writes it too", [primary("bravo")], { primary: "bravo" }],
    ["writes nothing", [], {}],
  ])("is never taken from a coordinator that was cut off, while the majority %s", (_, changes, expected) => {
    const db = new Database().boot();
    const { cluster } = db;
    cluster.isolate("alpha");
    const lost = ["one", "two", "three"].map((value) => db.write("alpha", primary(value)));
    cluster.run(2500);
    for (const change of changes) expect(db.answerTo(db.write("charlie", change))?.ok).toBe(true);
    expect(lost.map((id) => cluster.answers.get(id)?.ok)).toEqual([false, false, false]);
    cluster.heal();
    cluster.run(3000);
    for (const node of THREE) expect(cluster.view(node).attributes?.cluster).toEqual(expected);
  });

  it("is not written later for a node that asked without quorum", () => {
    const db = new Database().boot();
    db.cluster.isolate("charlie");
    expect(db.answerTo(db.write("charlie", primary("charlie")))).toMatchObject({
      ok: false,
      reason: expect.stringMatching(/no quorum/),
    });
    db.cluster.heal();
    db.cluster.run(3000);
    expect(db.cluster.view("alpha").attributes?.cluster).toEqual({});
  });
});
