// Finds out why a group runs where it does from an entry of the journal: from the cause code, and the names of the nodes and groups involved.
// Entries of version 0.1.0 only have a sentence, from which both are read.
import type { GroupCause } from "@systole/core/ports";
import type { JournalEntry } from "../../node/journal/journal-entry.js";

/** How the sentences of version 0.1.0 show each cause. */
const SENTENCES: Partial<Readonly<Record<GroupCause, RegExp>>> = {
  operator: /an operator/,
  cleanup: /cleaned up/,
  "node-leaving": /is leaving/,
  "partition-healed": /partition healed/,
  failed: /failed/,
  "start-order": /^it starts (?:only )?after /,
};
/** The scores of all nodes in a sentence, which also name nodes that are not involved. */
const SCORES = /: \S+ is worth [^;]*/g;

function sentenceOf({ fields: { why } }: Pick<JournalEntry, "fields">): string {
  return typeof why === "string" ? why : "";
}

/** Whether the entry has one of these causes. */
export function hasCause(entry: Pick<JournalEntry, "fields">, ...causes: readonly GroupCause[]): boolean {
  const { cause } = entry.fields;
  if (typeof cause === "string") return causes.some((one) => one === cause);
  return causes.some((one) => SENTENCES[one]?.test(sentenceOf(entry)) === true);
}

/** Whether the node or group `name` is involved. */
export function isAbout(entry: Pick<JournalEntry, "fields">, name: string): boolean {
  const { about } = entry.fields;
  if (Array.isArray(about)) return about.includes(name);
  return sentenceOf(entry)
    .replaceAll(SCORES, "")
    .split(/[ ,;:]/)
    .includes(name);
}
