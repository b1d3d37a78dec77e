// Tests which clusters `systole doctor` asks for a witness.
import type { ClusterModel } from "@systole/core";
import { expect, it } from "vitest";
import { lacksThirdVote } from "./quorum-sentence.js";

const TWO = ["alpha", "bravo"];

it.each([
  ["no quorum", TWO, [], {}, true],
  ["a ping node", TWO, ["majority"], { tieBreaker: "lowest", twoNodes: { quorum: "ping" } }, true],
  ["a fixed tie-breaker", TWO, ["majority"], { tieBreaker: ["alpha"] }, true],
  ["a witness as tie-breaker", TWO, ["majority"], { tieBreaker: { quorum: "witness" } }, false],
  ["etcd", TWO, ["etcd"], {}, false],
  ["three nodes", [...TWO, "charlie"], ["majority"], {}, false],
  ["one node", ["alpha"], ["majority"], {}, false],
])("judges the third vote of a cluster with %s", (_, nodes, quorums, majority, lacks) => {
  const model = { nodes, providers: { quorums }, plugins: [{ use: "quorum-majority", with: majority }] };
  expect(lacksThirdVote(model as unknown as ClusterModel)).toBe(lacks);
});
