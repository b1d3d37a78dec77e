import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import type { NodeView, PolicyInit } from "../../ports/index.js";
import { DEFAULT_RULES } from "./fence-case.js";
import { doubtMs, headStartMs, isTurnOf, type Race } from "./race.js";

const ORDER = ["master", "cluster1"] as const;
const RULES = { ...DEFAULT_RULES, priorityDelayMs: 5000 };

/** The situation as node `by` sees it, after two nodes have lost contact. */
function race(by: "master" | "cluster1", groupsHere: number, groupsThere: number | undefined): Race {
  const victim = by === "master" ? "cluster1" : "master";
  return { victim, order: ORDER, living: [by], groupsHere, groupsThere, idle: groupsThere === 0, doubtMs: 0 };
}

describe("the delay before fencing", () => {
  it("is shorter for the node that runs more groups", () => {
    expect(headStartMs(race("cluster1", 2, 1), RULES)).toBe(0);
    expect(headStartMs(race("master", 1, 2), RULES)).toBe(5000);
  });

  it("is shorter for the first node in the configuration when both run equally many, or have never heard each other", () => {
    expect(headStartMs(race("master", 1, 1), RULES)).toBe(0);
    expect(headStartMs(race("cluster1", 1, 1), RULES)).toBe(5000);
    expect(headStartMs(race("master", 0, undefined), RULES)).toBe(5000);
    expect(headStartMs(race("cluster1", 0, undefined), RULES)).toBe(10_000);
  });

  it("always differs between both sides", async () => {
    await fc.assert(
      fc.property(fc.nat(5), fc.nat(5), fc.integer({ min: 1, max: 9000 }), (one, other, delayMs) => {
        const rules = { ...RULES, delayMs: { master: delayMs, cluster1: delayMs } };
        const master = headStartMs(race("master", one, other), rules);
        const cluster1 = headStartMs(race("cluster1", other, one), rules);
        expect(Math.abs(master - cluster1)).toBe(5000);
        expect(one !== other && master < cluster1).toBe(one > other);
      }),
    );
  });

  it("includes the configured delay of the node that would be fenced", () => {
    const rules = { ...RULES, delayMs: { master: 3000 } };
    expect(headStartMs(race("cluster1", 0, 1), rules)).toBe(8000);
    expect(headStartMs(race("master", 1, 0), rules)).toBe(0);
  });

  it("is shortest for the majority, whatever the others run", () => {
    const order = ["one", "two", "three"];
    const majority = {
      victim: "three",
      order,
      living: ["one", "two"],
      groupsHere: 0,
      groupsThere: 4,
      idle: false,
      doubtMs: 0,
    };
    expect(headStartMs(majority, RULES)).toBe(0);
    const alone = {
      victim: "one",
      order,
      living: ["three"],
      groupsHere: 4,
      groupsThere: 1,
      idle: false,
      doubtMs: 0,
    };
    expect(headStartMs(alone, RULES)).toBe(5000);
  });

  it.each([
    ["a majority that has heard each other since", [9000], 3, 0],
    ["a majority of which one node fell silent with the victim", [9000, 5400], 4, 1000],
    ["half of the nodes", [9000], 4, 1000],
    ["a node alone", [], 3, 1000],
  ])("allows for further deaths as needed by %s", (_, heard, count, expected) => {
    const order = ["self", "victim", "p0", "p1"].slice(0, count);
    const peers = heard.map((heardAtMs, index) => ({ name: `p${index}`, state: "active", heardAtMs }));
    const nodes = [{ name: "victim", state: "dead", heardAtMs: 5000 }, ...peers] as NodeView[];
    const init = { self: "self", nodes: order, keepaliveMs: 500 } as unknown as PolicyInit;
    expect(doubtMs("victim", nodes, init)).toBe(expected);
  });
});

describe("the order in which living nodes fence", () => {
  const living = ["one", "two", "three"];

  it("starts with the first node, and continues when that one has failed or its time is over", () => {
    expect(isTurnOf("one", living, new Set(), 0)).toBe(true);
    expect(isTurnOf("two", living, new Set(), 0)).toBe(false);
    expect(isTurnOf("two", living, new Set(["one"]), 0)).toBe(true);
    expect(isTurnOf("two", living, new Set(), 1)).toBe(true);
    expect(isTurnOf("three", living, new Set(), 1)).toBe(false);
  });

  it("no longer matters when all have failed: every node tries", () => {
    for (const self of living) expect(isTurnOf(self, living, new Set(living), 0)).toBe(true);
  });
});
