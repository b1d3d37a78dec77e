// Parses the data of rules.ts.
import { count, fields, mapOf, maybe, type Read, text } from "../read-json.js";
import type { Proposal, Voter } from "./rules.js";

export function proposalOf<Value>(value: Read<Value>): Read<Proposal<Value>> {
  const voters = mapOf(count, text);
  return fields<Proposal<Value>>({
    era: count,
    term: count,
    version: count,
    leader: text,
    voters,
    formerVoters: voters,
    value,
  });
}

/** Reads what `encodeVoter` has written. */
export function voterOf<Value>(value: Read<Value>): Read<Voter<Value>> {
  const proposal = maybe(proposalOf(value));
  const read = fields({ id: text, term: count, vote: text, accepted: proposal, committed: proposal });
  return (written, place) => {
    const voter = read(written, place);
    return { ...voter, accepted: voter.accepted ?? voter.committed };
  };
}

/** A proposal that is both accepted and committed is written once. */
export function encodeVoter<Value>(voter: Voter<Value>, encode: (value: Value) => unknown): unknown {
  const { accepted, committed } = voter;
  const encoded = (one: Proposal<Value> | undefined): unknown => one && { ...one, value: encode(one.value) };
  return {
    ...voter,
    accepted: accepted === committed ? undefined : encoded(accepted),
    committed: encoded(committed),
  };
}
