// Adds the fields that `systole explain` needs to the journal entries of releases 0.1 and 1.0.
import { isResourceFailure, typed } from "@systole/core/events";
import type { GroupCause } from "@systole/core/ports";
import { GroupNames } from "../node/journal/group-names.js";
import { entryOf, type JournalEntry } from "../node/journal/journal-entry.js";

/** An entry of 0.1 has no `cause` and no `about`, only a sentence. This is how the sentence shows each cause. */
const SENTENCES: readonly (readonly [GroupCause, RegExp])[] = [
  ["start-order", /^it starts (?:only )?after /],
  ["cleanup", /cleaned up/],
  ["operator", /an operator/],
  ["node-leaving", /is leaving/],
  ["partition-healed", /partition healed/],
  ["failed", /failed/],
];
/** The scores of all nodes in a sentence, which also name nodes that are not involved. */
const SCORES = /: \S+ is worth [^;]*/g;
/** Other lines need not be parsed. */
const RELEVANT = /"name":"(?:group|resource|daemon)\./;

/** Takes the files of one journal, oldest first. */
export class JournalConverter {
  /** The journal has reached a release that writes all fields itself. */
  isDone = false;
  private readonly groups = new GroupNames();
  /** By group: whether this node still serves it while it hands it over. */
  private readonly isServing = new Map<string, boolean>();

  convert(text: string): string {
    const lines = text.split("\n").map((line) => {
      const entry = this.isDone || !RELEVANT.test(line) ? undefined : entryOf(line);
      const fields = entry && this.missingFields(entry);
      return entry && fields ? JSON.stringify({ ...entry, fields: { ...entry.fields, ...fields } }) : line;
    });
    return lines.join("\n");
  }

  private missingFields(entry: JournalEntry): object | undefined {
    this.groups.learn(entry);
    const event = typed(this.groups.named(entry, new Set()));
    const { name, fields } = event;
    const { group = "" } = fields;
    if (name === "group.served") this.isDone = true;
    if (name === "group.not-handed-over") this.isServing.set(group, false);
    if (name === "group.handover" && fields.stage === "released" && !this.isServing.has(group))
      this.isServing.set(group, true);
    if (name === "resource.stopped" || isResourceFailure(event)) this.isServing.delete(group);
    if (name !== "group.claimed" && name !== "group.seen") return undefined;
    const { why = "" } = fields;
    const missing = {
      ...(this.isServing.get(group) === true && !("servedBy" in fields) && { servedBy: entry.node }),
      ...(fields.cause === undefined &&
        !("about" in entry.fields) && {
          cause: SENTENCES.find(([, pattern]) => pattern.test(why))?.[0],
          about: why.replaceAll(SCORES, "").split(/[ ,;:]+/),
        }),
    };
    return Object.keys(missing).length > 0 ? missing : undefined;
  }
}
