// The value on which the voters agree: the record, and what they need to keep it.
import type { VotingRule } from "../../ports/index.js";
import { count, fields, flag, mapOf, maybe, name, type Read, text } from "../read-json.js";
import type { Decision } from "./draft.js";
import { type ChangeId, type KeptRecord, readKept } from "./kept-record.js";
import { entryOf, type Named } from "./settings.js";
import { readVotingRule } from "./voters.js";

export interface Agreed {
  readonly kept: KeptRecord;
  /** It changes only when all nodes are configured alike, so that no single file decides who votes. */
  readonly rule: VotingRule | undefined;
  /** Hides the value from witnesses. */
  readonly secret: string;
  /** The answer to the last request of each node. A refusal is committed too, so that no later leader can grant the request. */
  readonly answers: Named<ChangeId & Decision>;
}

/** `saved`: the record of a value that was saved without it. */
export function agreedOf(saved?: KeptRecord): Read<Agreed> {
  return fields<Agreed>({
    kept: (value, place) => (value === undefined && saved !== undefined ? saved : readKept(value, place)),
    rule: maybe(readVotingRule),
    secret: text,
    answers: mapOf(fields({ life: name, number: count, changed: flag, refused: maybe(text) })),
  });
}

/** A request names the last answer that its node has, and counts only while that is the last. So it takes effect once, and never after a later one. */
export function lastAnswer({ answers }: Agreed, node: string): string {
  const { life = "none", number = 0 } = entryOf(answers, node) ?? {};
  return `${life} ${number}`;
}
