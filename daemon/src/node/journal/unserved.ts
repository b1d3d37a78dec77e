// Measures for how long no node served a group, as seen by each node.
import { wallMsOf, type JournalEntry } from "./journal-entry.js";

interface Standing {
  readonly owner: string;
  /** Since when no node serves it. Undefined: it is served. */
  readonly withoutSinceMs: number | undefined;
}

export interface Span {
  /** The node that saw it. */
  readonly node: string;
  readonly group: string;
  readonly ms: number;
}

export class UnservedSpans {
  /** By the node that saw it, and then by group. */
  private readonly byNode = new Map<string, Map<string, Standing>>();

  /** `group`: the only group to measure. Absent: all groups without copies; with copies, others may serve. */
  constructor(private readonly group: string | undefined) {}

  /** Returns the outages that end with this entry. Pass the entries of one node in their order. */
  endedBy(entry: JournalEntry): readonly Span[] {
    const { node, name, fields } = entry;
    // A daemon that starts does not know the earlier state.
    if (name === "daemon.configured") this.byNode.delete(node);
    if (name === "node.changed" && fields["to"] === "dead") this.died(entry);
    const { group } = fields;
    if (typeof group !== "string" || !this.matters(entry)) return [];
    if (name === "resource.failed") this.failed(entry, group);
    return name === "group.seen" ? this.seen(entry, group) : [];
  }

  private matters({ fields }: JournalEntry): boolean {
    return this.group === undefined ? fields["copyOf"] === undefined : fields["group"] === this.group;
  }

  private standings(node: string): Map<string, Standing> {
    const standings = this.byNode.get(node) ?? new Map<string, Standing>();
    this.byNode.set(node, standings);
    return standings;
  }

  private seen(entry: JournalEntry, group: string): readonly Span[] {
    const { node, fields } = entry;
    const standings = this.standings(node);
    // The time in which a group is disabled is no outage, and nor is its next start.
    if (fields["disabledBy"] !== undefined) {
      standings.delete(group);
      return [];
    }
    const before = standings.get(group);
    const owner = typeof fields["owner"] === "string" ? fields["owner"] : "";
    if (fields["state"] === "started") {
      standings.set(group, { owner, withoutSinceMs: undefined });
      if (before?.withoutSinceMs === undefined) return [];
      return [{ node, group, ms: Math.max(0, wallMsOf(entry) - before.withoutSinceMs) }];
    }
    // The time before the first start does not count as an outage.
    if (before !== undefined)
      standings.set(group, { owner, withoutSinceMs: before.withoutSinceMs ?? wallMsOf(entry) });
    return [];
  }

  private died(entry: JournalEntry): void {
    const { node, fields } = entry;
    const silentMs = typeof fields["silentMs"] === "number" ? fields["silentMs"] : 0;
    for (const [group, standing] of this.standings(node))
      if (standing.owner === fields["node"] && standing.withoutSinceMs === undefined)
        this.standings(node).set(group, { ...standing, withoutSinceMs: wallMsOf(entry) - silentMs });
  }

  private failed(entry: JournalEntry, group: string): void {
    const standings = this.standings(entry.node);
    const before = standings.get(group);
    if (before !== undefined && before.withoutSinceMs === undefined)
      standings.set(group, { ...before, withoutSinceMs: wallMsOf(entry) });
  }
}
