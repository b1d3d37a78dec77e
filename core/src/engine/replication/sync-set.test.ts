import { describe, expect, it } from "vitest";
import type { Confirmers } from "../../ports/index.js";
import { confirmersAmong, covers, forkOf, implies, type SyncSet, weakerThan } from "./sync-set.js";

const STANDBYS = ["b", "c", "d", "e"];
const subsetsOf = (all: readonly string[]): string[][] =>
  all.reduce<string[][]>((sets, one) => [...sets, ...sets.map((set) => [...set, one])], [[]]);
const SETS = subsetsOf(STANDBYS);
const ALL: Confirmers[] = SETS.flatMap((nodes) =>
  (nodes.length === 0 ? [0] : nodes.map((_, index) => index + 1)).map((count) => ({ nodes, count })),
);
/** The sets of standbys that may be all that has an acknowledged write. */
const holdersUnder = ({ nodes, count }: Confirmers) =>
  SETS.filter((set) => set.filter((node) => nodes.includes(node)).length >= count);
const syncSet = (more: Partial<SyncSet>): SyncSet => ({
  term: 1,
  leader: "a",
  nodes: [],
  count: 0,
  revision: 0,
  identity: "",
  history: [],
  wallMs: 0,
  ...more,
});

describe("for all confirmers among four standbys", () => {
  it("copies cover a sync set exactly if they meet all possible holders of a write", () => {
    for (const confirmers of ALL)
      for (const copies of SETS) {
        const meets = holdersUnder(confirmers).every((holders) =>
          holders.some((node) => copies.includes(node)),
        );
        expect(covers(copies, syncSet(confirmers))).toBe(meets);
        expect(covers(["a", ...copies], syncSet(confirmers))).toBe(true);
      }
  });

  it("some imply others exactly if each write that satisfies them satisfies those", () => {
    for (const enforced of ALL)
      for (const stated of ALL) {
        const allowed = holdersUnder(stated);
        expect(implies(enforced, stated)).toBe(holdersUnder(enforced).every((set) => allowed.includes(set)));
        expect([enforced, stated].every((one) => implies(one, weakerThan(enforced, stated)))).toBe(true);
      }
  });
});

it("waits for a majority of the copies, or for all standbys that there are", () => {
  expect(
    [2, 3, 4, 5].map((members) => confirmersAmong(STANDBYS.slice(0, members - 1), members).count),
  ).toEqual([1, 1, 2, 2]);
  expect(confirmersAmong(["b"], 5).count).toBe(1);
});

it("finds where the log of an earlier term ends, and whether a term without successor began there", () => {
  const history = [0, 10, 20, 20].map((start, index) => ({ term: index + 1, leader: "a", start }));
  const forks = [1, 2, 3, 4, 9].map((term) => forkOf({ term, leader: "a" }, syncSet({ history })));
  expect(forks).toEqual([
    { position: 10, isAmbiguous: false },
    { position: 20, isAmbiguous: true },
    { position: 20, isAmbiguous: true },
    { position: Infinity, isAmbiguous: false },
    undefined,
  ]);
  expect(forkOf({ term: 1, leader: "b" }, syncSet({ history }))).toBeUndefined();
});
