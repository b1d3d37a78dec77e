// Turns journal entries into sentences.
import { sentenceOf, typed } from "@systole/core/events";
import { withoutSecrets } from "@systole/core/ports";
import { clockText, dayText } from "../../kit/terminal.js";
import type { JournalEntry } from "./journal-entry.js";

/** The entry as a sentence that begins with its node. */
export function entrySentence(entry: JournalEntry): string {
  return `${entry.node} ${entryWords(entry)}`;
}

/** Returns the end of a sentence that begins with the entry's node. It is masked, because an older version may have written the entry. */
export function entryWords(entry: JournalEntry): string {
  const { name, fields } = typed(entry);
  const atMs = name === "daemon.died" ? Date.parse(fields.lastSignAt ?? "") : Number.NaN;
  const local = Number.isNaN(atMs) ? {} : { lastSignAt: `${dayText(atMs)} ${clockText(atMs)}` };
  return withoutSecrets(sentenceOf({ name, fields: { ...entry.fields, ...local } }, entry.node));
}
