// The rules for counting votes: weights, tie breakers, and at most one winning side.
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { countVotes, votesOf, type Count, type TieBreaker } from "@systole/sdk/internal/votes";

const FOUR = ["alpha", "bravo", "charlie", "delta"];

describe("the votes of a side", () => {
  it.each<readonly [string, Record<string, number>, readonly string[], TieBreaker, Count]>([
    ["three of four", {}, ["alpha", "bravo", "delta"], [], "won"],
    ["half without a tie-breaker", {}, ["alpha", "bravo"], [], "tied"],
    ["the half with the lowest name", {}, ["alpha", "delta"], "lowest", "won"],
    ["the half without the lowest name", {}, ["bravo", "charlie"], "lowest", "lost"],
    ["the half with the first of the list", {}, ["charlie", "delta"], ["delta", "alpha"], "won"],
    ["the half with the second of the list only", {}, ["alpha", "bravo"], ["delta", "alpha"], "lost"],
    ["an unknown name in the list is ignored", {}, ["alpha", "bravo"], ["gone", "alpha"], "won"],
    ["one heavy node against three", { alpha: 4 }, ["alpha"], [], "won"],
    ["three against one heavy node", { alpha: 4 }, ["bravo", "charlie", "delta"], [], "lost"],
    ["a node without a vote adds nothing", { delta: 0 }, ["alpha", "delta"], [], "lost"],
    ["a node without a vote breaks no tie", { alpha: 0, bravo: 2 }, ["alpha", "bravo"], "lowest", "won"],
    ["less than half has no tie to break", {}, ["alpha"], "lowest", "lost"],
    ["all weights are 0", { alpha: 0, bravo: 0, charlie: 0, delta: 0 }, FOUR, "lowest", "lost"],
    ["unknown nodes do not count", {}, ["alpha", "zulu", "yankee"], [], "lost"],
    ["a repeated name counts once", {}, ["alpha", "alpha", "alpha"], [], "lost"],
  ])("%s", (_name, weights, side, tieBreaker, count) => {
    expect(countVotes(votesOf(FOUR, weights, 1), side, tieBreaker)).toBe(count);
  });

  it("never let two sides without a common node win", async () => {
    const cluster = fc.record({
      weights: fc.array(fc.nat(5), { minLength: 1, maxLength: 9 }),
      sides: fc.array(fc.integer({ min: 0, max: 2 }), { minLength: 9, maxLength: 9 }),
      tieBreaker: fc.oneof(
        fc.constant<TieBreaker>("lowest"),
        fc.shuffledSubarray(["n0", "n1", "n2", "n3", "n8"]),
      ),
    });
    await fc.assert(
      fc.property(cluster, ({ weights, sides, tieBreaker }) => {
        const votes = new Map(weights.map((weight, index) => [`n${index}`, weight]));
        const counts = [0, 1, 2].map((side) =>
          countVotes(
            votes,
            [...votes.keys()].filter((_, index) => sides[index] === side),
            tieBreaker,
          ),
        );
        expect(counts.filter((count) => count === "won").length).toBeLessThan(2);
        const isDecided = tieBreaker === "lowest" && weights.some((weight) => weight > 0);
        expect(isDecided && counts.includes("tied")).toBe(false);
      }),
      { numRuns: 2000 },
    );
  });
});
