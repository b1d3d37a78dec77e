// Adds to the entries of earlier versions what later ones say themselves.
import { isResourceFailure, typed } from "@systole/core/events";
import type { GroupCause } from "@systole/core/ports";
import type { JournalEntry } from "../../node/journal/journal-entry.js";

/** Entries of version 0.1.0 have no cause and no `about`, but only a sentence. This is how it shows each cause. */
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

export class OlderEntries {
  /** Nodes that record `servedBy`. */
  private readonly current = new Set<string>();
  /** By group: the node that hands it over, and serves meanwhile. Null: the handover is not whole. */
  private readonly servers = new Map<string, string | null>();

  upgraded(entry: JournalEntry): JournalEntry {
    const event = typed(entry);
    const { name, fields } = event;
    const { group = "" } = fields;
    if (name === "group.served") this.current.add(entry.node);
    if (name === "group.not-handed-over") this.servers.set(group, null);
    if (name === "group.handover" && fields.stage === "released" && !this.servers.has(group))
      this.servers.set(group, entry.node);
    if (name === "resource.stopped" || isResourceFailure(event)) this.servers.delete(group);
    if (name !== "group.claimed" && name !== "group.seen") return entry;
    const { why = "" } = fields;
    const servedBy = this.current.has(entry.node) ? undefined : this.servers.get(group);
    if (fields.cause !== undefined && typeof servedBy !== "string") return entry;
    const cause = SENTENCES.find(([, pattern]) => pattern.test(why))?.[0];
    const about = why.replaceAll(SCORES, "").split(/[ ,;:]/);
    return { ...entry, fields: { cause, about, servedBy: servedBy ?? undefined, ...entry.fields } };
  }
}
