import { expect, it } from "vitest";
import { eachInSoak } from "../../soak.js";
import { type Bounds, explore, findViolation, loadRules } from "./explore.js";

eachInSoak<Bounds>([
  { campaigns: 2, proposals: 3, voters: ["abc", "a", "ax"] },
  { campaigns: 2, proposals: 3, voters: ["ab", "abc"], fault: "restart" },
  { campaigns: 2, proposals: 2, voters: ["abc"], fault: "lost disk" },
  { campaigns: 3, proposals: 2, voters: ["abc"] },
])("the rules of consensus hold in every state within %j", async (bounds) => {
  const { states, violation } = explore(await loadRules(), bounds);
  process.stdout.write(`  ${states} states\n`);
  expect(violation).toBeUndefined();
  expect(states).toBeGreaterThan(50_000);
});

eachInSoak<Bounds>([
  { campaigns: 3, proposals: 4, voters: ["a", "b", "a"] },
  { campaigns: 5, proposals: 6, voters: ["abc", "a", "b", "ab", "Abc"], fault: "lost disk" },
])("they hold on random paths within %j", async (bounds) => {
  expect(findViolation(await loadRules(), bounds, 30_000)).toBeUndefined();
});

const SMALL: Bounds = { campaigns: 2, proposals: 2, voters: ["abc"] };
const IN_ITS_TERM = { "one.term === accepted.term &&": "" };

it.each<[string, Record<string, string>, Partial<Bounds>]>([
  ["1: one vote in a term", { "term > voter.term": "term >= voter.term" }, {}],
  ["2: no vote of a voter that is ahead", { "compare(accepted, voter.accepted) <= 0": "true" }, {}],
  ["2: a quorum of votes", { "isQuorum(voter, votesFor(candidate))": "true" }, {}],
  ["2: only the winner leads", { "voter.accepted.leader === voter.id &&": "" }, { proposals: 3 }],
  [
    "2: a new term after a restart",
    { "campaignTerm !== voter.term": "voter.vote !== voter.id" },
    { fault: "restart" },
  ],
  [
    "3: derived from the last accepted proposal",
    { "derive(last.value)": "derive(voter.committed.value)" },
    {},
  ],
  // Rule 5 does not count a late acceptance either, so both must go. Within these bounds rule 4 alone would do.
  ["4: no proposal of an earlier term", { "proposal.term !== voter.term": "false", ...IN_ITS_TERM }, {}],
  ["4: only a later proposal", { "compare(proposal, voter.accepted) > 0": "true" }, { proposals: 3 }],
  ["5: a quorum of acceptances", { "isQuorum(voter, acceptances)": "true" }, {}],
  ["5: accepted in its term", IN_ITS_TERM, { campaigns: 3, proposals: 3 }],
  [
    "5: a majority of the old voters",
    { "isMajority(committedVoters(voter), present) &&": "" },
    { voters: ["abc", "a"] },
  ],
  [
    "5: a majority of the new voters",
    { "isMajority(proposed, present)": "true" },
    { proposals: 3, voters: ["abc", "a"] },
  ],
  [
    "6: one change of the voters at a time",
    { "!isSettled(candidate.voter)": "false" },
    { campaigns: 3, proposals: 4, voters: ["a", "b", "a"] },
  ],
  [
    "6: the new voters have voted",
    { "isMajority(voters, votesFor(candidate))": "true" },
    { voters: ["abc", "ax"] },
  ],
  ["of the caller: the disk first", {}, { fault: "report before the disk" }],
  ["of the caller: a new id for a new disk", {}, { fault: "lost disk with the same id" }],
])("they are violated without the rule %s", async (_, flaws, bounds) => {
  expect(findViolation(await loadRules(flaws), { ...SMALL, ...bounds }, 30_000)).toBeDefined();
});
