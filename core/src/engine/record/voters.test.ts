import { expect, it } from "vitest";
import type { VotingRule } from "../../ports/index.js";
import { quorumFor } from "./voters.js";

const witnesses = ["witness w"];

it.each<[string, string, VotingRule, boolean]>([
  ["ab", "abc", {}, true],
  ["a", "abc", { splitsInTwo: true }, false],
  ["a", "ab", { splitsInTwo: true }, true],
  ["a", "abc", { weights: { a: 3 } }, true],
  ["ab", "abcd", {}, false],
  ["ab", "abcd", { tieBreaker: "lowest" }, true],
  ["cd", "abcd", { tieBreaker: "lowest" }, false],
  ["cd", "abcd", { witnesses }, true],
  ["cd", "abcd", { witnesses, witnessRole: "pair" }, false],
  ["a", "abc", { witnesses }, false],
  ["a", "abc", { witnesses, witnessRole: "any" }, true],
])("%s of %s with %j has the quorum: %s", (side, members, rule, has) => {
  expect(quorumFor(side.split(""), members.split(""), rule) !== "denied").toBe(has);
});
