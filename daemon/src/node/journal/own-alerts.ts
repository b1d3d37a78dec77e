// Chooses the events for which this node sends alerts, so that the nodes of a cluster do not all report the same. Each node reports what happens on
// it, and its own start. All nodes notice the loss of another one, and one of them reports it. Pure: the journal's entries in, those to report out.
import { type FieldsOf, typed } from "@systole/core/events";
import { wallMsOf, type JournalEntry } from "./journal-entry.js";

/** A node that is lost this soon after another node may not have reported that node's loss. */
const TAKEN_OVER_MS = 60_000;

interface LeftToOther {
  readonly entry: JournalEntry;
  readonly reporter: string;
}

/** The state that is saved for the next daemon, which may take over without a restart of the node. */
export interface KnownNodes {
  /** Nodes that are heard, this one included. */
  readonly living: readonly string[];
  /** Nodes whose loss this node has reported. */
  readonly reportedLost: readonly string[];
}

export class OwnAlerts {
  /** In the order of the configuration, which is the same on all nodes. */
  nodes: readonly string[] = [];
  private living: ReadonlySet<string>;
  private reportedLost: ReadonlySet<string> = new Set();
  private leftToOthers: readonly LeftToOther[] = [];

  constructor(private readonly self: string) {
    this.living = new Set([self]);
  }

  get known(): KnownNodes {
    return { living: [...this.living], reportedLost: [...this.reportedLost] };
  }

  set known({ living, reportedLost }: KnownNodes) {
    this.living = new Set(living);
    this.reportedLost = new Set(reportedLost);
  }

  /** Call it with every entry of the journal, in order. Returns those to report now, which may be earlier ones. */
  next(entry: JournalEntry): readonly JournalEntry[] {
    const { name, fields } = typed(entry);
    if (name === "node.changed") return this.nodeChanged(entry, fields);
    // All nodes hear of a fence.
    if (name === "fence.done") return fields.by === this.self || fields.by === "operator" ? [entry] : [];
    return [entry];
  }

  private nodeChanged(
    entry: JournalEntry,
    change: Partial<FieldsOf<"node.changed">>,
  ): readonly JournalEntry[] {
    const { node = "", from, to, reason } = change;
    // Hosts that are only pinged are no nodes.
    if (!this.nodes.includes(node)) return [];
    if (to === "dead") return this.lost(entry, node);
    // A node that starts has heard no other yet.
    if (node === this.self && to === "up") this.known = { living: [], reportedLost: [] };
    const wasReported = this.reportedLost.has(node);
    this.living = new Set([...this.living, node]);
    this.reportedLost = without(this.reportedLost, node);
    this.leftToOthers = this.leftToOthers.filter((one) => one.entry.fields["node"] !== node);
    if (to !== "active") return [entry];
    // A new daemon has adopted the groups of the previous one, so the node's state has not changed.
    if (node === this.self) return reason === "continued" ? [] : [entry];
    // It has not restarted, so it does not know that it was missing.
    return from === "dead" && wasReported ? [entry] : [];
  }

  private lost(entry: JournalEntry, node: string): readonly JournalEntry[] {
    this.living = without(this.living, node);
    const sinceMs = wallMsOf(entry) - TAKEN_OVER_MS;
    const left = this.leftToOthers.filter((one) => wallMsOf(one.entry) >= sinceMs);
    const unreported = left.filter(({ reporter }) => reporter === node).map((one) => one.entry);
    const reporter = this.firstLivingBut(node) ?? this.self;
    const news = [...unreported, entry];
    const others = left.filter((one) => one.reporter !== node);
    if (reporter !== this.self) {
      this.leftToOthers = [...others, ...news.map((one) => ({ entry: one, reporter }))];
      return [];
    }
    this.leftToOthers = others;
    this.reportedLost = new Set([...this.reportedLost, ...news.map(({ fields }) => String(fields["node"]))]);
    return news;
  }

  private firstLivingBut(node: string): string | undefined {
    return this.nodes.find((name) => name !== node && this.living.has(name));
  }
}

function without(names: ReadonlySet<string>, gone: string): ReadonlySet<string> {
  return new Set([...names].filter((name) => name !== gone));
}
