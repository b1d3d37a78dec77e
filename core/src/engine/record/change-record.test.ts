import { describe, expect, it } from "vitest";
import { EMPTY_RECORD, type ClusterRecord, type RecordChange, type RecordedWish } from "../../ports/index.js";
import { PLACEMENT_LIMITS } from "../limits.js";
import { changedRecord, obstacle } from "./change-record.js";
import { overfull } from "./record-size.js";
import { readChange } from "./read-record.js";

function after(...changes: readonly RecordChange[]): ClusterRecord {
  return changes.reduce(changedRecord, EMPTY_RECORD);
}

function wish(kind: "move" | "ban", node: string, more: Partial<RecordedWish> = {}): RecordChange {
  return { kind: "wish", wish: { kind, group: "web", node, ...more } };
}

describe("a change of the cluster state", () => {
  it.each<[string, RecordChange]>([
    ["a mode", { kind: "mode", node: "alpha", mode: "standby" }],
    ["maintenance", { kind: "maintenance", on: true }],
    ["maintenance of a group", { kind: "maintenance", on: true, group: "web" }],
    ["a move", wish("move", "alpha")],
    ["an attribute", { kind: "attribute", node: "alpha", name: "disk", value: "ssd" }],
    ["failures", { kind: "failures", node: "alpha", counts: { nginx: 2, address: 0 } }],
    ["a configuration", { kind: "configuration", text: "nodes:\n" }],
  ])("changes nothing the second time: %s", (_, change) => {
    const once = after(change);
    expect(once).not.toBe(EMPTY_RECORD);
    expect(changedRecord(once, change)).toBe(once);
  });

  it("ends a ban on promotion only when that is revoked", () => {
    const ban = { kind: "ban", group: "web", node: "alpha", role: "promoted" } as const;
    const banned = after({ kind: "wish", wish: ban }, wish("move", "alpha"), { kind: "clear" });
    expect(banned.wishes).toEqual([ban]);
    expect(changedRecord(banned, { kind: "revoke", wish: ban })).toEqual(EMPTY_RECORD);
  });

  it("is undone by the opposite change", () => {
    expect(
      after(
        { kind: "mode", node: "alpha", mode: "standby" },
        { kind: "mode", node: "alpha", mode: "online" },
        { kind: "maintenance", on: true, group: "web" },
        { kind: "maintenance", on: false },
        wish("ban", "alpha"),
        { kind: "clear", group: "web" },
        { kind: "attribute", node: "alpha", name: "disk", value: "ssd" },
        { kind: "attribute", node: "alpha", name: "disk" },
        { kind: "failures", node: "alpha", counts: { nginx: 1 } },
        { kind: "failures", node: "alpha", counts: {} },
      ),
    ).toEqual(EMPTY_RECORD);
  });

  it("replaces only moves and bans that contradict it", () => {
    const kinds = (...changes: readonly RecordChange[]): readonly string[] =>
      after(...changes).wishes.map(({ kind, node }) => `${kind} ${node}`);
    expect(kinds(wish("move", "alpha"), wish("move", "bravo"))).toEqual(["move bravo"]);
    expect(kinds(wish("ban", "alpha"), wish("ban", "bravo"))).toEqual(["ban alpha", "ban bravo"]);
    expect(kinds(wish("ban", "alpha"), wish("move", "bravo"))).toEqual(["ban alpha", "move bravo"]);
    expect(kinds(wish("ban", "alpha"), wish("move", "alpha"))).toEqual(["move alpha"]);
    expect(kinds(wish("move", "alpha"), wish("ban", "alpha"))).toEqual(["ban alpha"]);
    expect(kinds(wish("move", "alpha"), wish("move", "bravo", { group: "db" }))).toHaveLength(2);
  });

  it("cannot end maintenance for one group while the whole cluster is in maintenance", () => {
    const record = after({ kind: "maintenance", on: true });
    expect(obstacle(record, { kind: "maintenance", on: false, group: "web" })).toMatch("whole cluster");
    expect(obstacle(record, { kind: "maintenance", on: false })).toBeUndefined();
  });

  it("accepts any name", () => {
    const record = after(
      { kind: "attribute", node: "__proto__", name: "constructor", value: "x" },
      { kind: "mode", node: "__proto__", mode: "standby" },
    );
    expect(JSON.stringify(record)).toContain('"__proto__":{"constructor":"x"}');
    expect(Object.keys(record.modes)).toEqual(["__proto__"]);
  });

  it("is refused, with advice, when its part of the record is too long", () => {
    const value = "x".repeat(PLACEMENT_LIMITS.attributeCharacters);
    const names = Array.from({ length: 250 }, (_, index) => `name${index}`);
    const add = (name: string): RecordChange => ({ kind: "attribute", node: "alpha", name, value });
    const full = after(...names.map(add));
    expect(overfull(after(...names.slice(1).map(add)), full)).toMatch(
      /no room for more attributes.*configuration/,
    );
    expect(
      overfull(full, changedRecord(full, { kind: "attribute", node: "alpha", name: "name1" })),
    ).toBeUndefined();
    expect(
      overfull(full, changedRecord(full, { kind: "mode", node: "alpha", mode: "standby" })),
    ).toBeUndefined();
  });

  it.each([
    [{ kind: "explode" }, "kind is not one of"],
    [{ kind: "mode", node: "alpha", mode: "off" }, "mode is not one of online"],
    [{ kind: "mode", node: "", mode: "online" }, "node is not a text"],
    [{ kind: "wish", wish: { kind: "move", group: "web", node: "a\nb" } }, "wish.node is not a text"],
    [{ kind: "wish", wish: { kind: "move", group: "web", node: "a", forMs: 0 } }, "forMs is not a time"],
    [undefined, "the change is not an object"],
  ])("is refused when it is none: %j", (change, why) => {
    expect(() => readChange(change)).toThrow(why);
  });
});
