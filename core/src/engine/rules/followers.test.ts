import * as fc from "fast-check";
import { expect, it } from "vitest";
import { MUST_SCORE } from "../../ports/index.js";
import { NOTHING } from "../settings/operator-views.js";
import { Followers } from "./followers.js";
import { NO_SCORE, type NodeScore, plus, type Scores } from "./node-scores.js";
import { situationOf } from "./situation.js";
import { type ColocationRule, worthOf } from "./colocation-rules.js";

const NODES = ["alpha", "bravo", "charlie"];
type Link = Pick<ColocationRule, "kind" | "score">;

const scoresOf = (values: readonly number[]): Scores =>
  new Map(NODES.map((node, at) => [node, plus(NO_SCORE, values[at] ?? 0)]));

/** The groups are named after their places in the chain. */
function chainOf(links: readonly Link[], own: (group: number) => Scores): Followers {
  const rules = {
    nodes: NODES.map((name) => ({ name, weight: 1, attributes: {} })),
    groups: [...links.keys(), links.length].map((at) => ({ name: String(at), resources: [] })),
    constraints: links.map((link, at) => ({ ...link, names: [String(at), String(at + 1)] }) as const),
  };
  const nodes = NODES.map((name) => ({ name, standing: "online" }) as const);
  const situation = situationOf(rules, { ...NOTHING, nodes });
  return new Followers({ situation, ownScores: ({ names }) => own(Number(names[1])), isHeld: () => false });
}

it.each<Link>([{ kind: "apart" }, { kind: "together" }, { kind: "together", score: 100 }])(
  "looks at the scores of a follower only a few times, however long a chain of %j is",
  (link) => {
    let looks = 0;
    const counting: NodeScore = {
      score: 1,
      get rest() {
        looks += 1;
        return 1;
      },
    };
    const own: Scores = new Map(NODES.map((node) => [node, counting]));
    const links = Array.from({ length: 500 }, () => link);
    const followers = chainOf(links, () => own);
    for (const group of links.keys()) {
      followers.addedTo(scoresOf([1, 1, 1]), String(group), () => true);
      followers.placed(String(group));
    }
    expect(looks).toBeLessThanOrEqual(5 * NODES.length * links.length);
  },
);

it("has the result of adding the followers one by one, until no node would be left", async () => {
  const value = fc.constantFrom(0, 0, 0, 1, 100, -100, 600_000, -600_000, MUST_SCORE, -MUST_SCORE);
  const scores = fc.tuple(value, value, value).map(scoresOf);
  const link = fc.constantFrom<Link>(
    { kind: "apart" },
    { kind: "together" },
    { kind: "together", score: 500_000 },
  );
  await fc.assert(
    fc.property(scores, fc.array(fc.tuple(link, scores), { minLength: 1 }), (first, chain) => {
      let [sums, factor] = [[...first.values()], 1];
      for (const [one, own] of chain) {
        const part = (factor *= worthOf({ ...one, names: ["", ""] }) / MUST_SCORE);
        const added = [...own.values()].map((worth) => (part < 0 && worth.score < 0 ? NO_SCORE : worth));
        const next = sums.map((sum, at) => plus(sum, added[at] ?? NO_SCORE, undefined, part));
        if (next.every(({ score }) => score < 0)) break;
        sums = next;
      }
      const followers = chainOf(
        chain.map(([one]) => one),
        (group) => chain[group - 1]?.[1] ?? first,
      );
      expect([...followers.addedTo(first, "0", () => true).values()]).toMatchObject(sums);
    }),
    { numRuns: 1000 },
  );
});
