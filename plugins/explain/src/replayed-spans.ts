// Replays journals into the recorder of spans, and merges them as the history does. So an explanation needs only journals, and has the same outages.
import { newEvent, typed } from "@systole/core/events";
import { type Change, changesIn, NO_DAEMON, SEAM_MS, SpanRecorder, spansIn } from "@systole/core/spans";
import { wallMsOf, type JournalEntry } from "@systole/daemon/internal/host";

/** A node has seen a group served again, or by another node. */
export interface Return {
  readonly node: string;
  readonly group: string;
  readonly atMs: number;
  readonly unservedMs: number;
}

interface Daemon {
  readonly recorder: SpanRecorder;
  readonly members: readonly string[];
  /** Its last sign of life. */
  lastMs: number;
  hasEnded: boolean;
  /** The groups that it has seen starting or served. */
  readonly known: Set<string>;
}

export class ReplayedSpans {
  private readonly daemons = new Map<string, Daemon>();
  private readonly copied = new Set<string>();

  /** Pass the entries of each node in their order. */
  add(entry: JournalEntry): readonly Return[] {
    const { node } = entry;
    const { name, fields } = typed(entry);
    const atMs = wallMsOf(entry);
    const now = { nowMs: atMs, wallMs: atMs };
    let daemon = this.daemons.get(node);
    if (daemon === undefined || name === "daemon.configured") {
      const recorder = new SpanRecorder(node);
      if (daemon !== undefined) recorder.restore(daemon.recorder.tracks, daemon.lastMs, daemon.members);
      const members = (name === "daemon.configured" && fields.nodes) || [];
      daemon = { recorder, members, lastMs: atMs, hasEnded: false, known: new Set() };
      this.daemons.set(node, daemon);
    }
    // A daemon writes a few other entries before `daemon.configured`.
    if (/^(node|group|resource|isolation|self)\./.test(name))
      Object.assign(daemon, { lastMs: atMs, hasEnded: false });
    const lost = name === "node.changed" && fields.to === "dead" && this.daemons.get(fields.node ?? "");
    if (lost)
      Object.assign(lost, { lastMs: Math.max(lost.lastMs, atMs - (fields.silentMs ?? 0)), hasEnded: true });
    if (fields.copyOf !== undefined) this.copied.add(fields.copyOf);
    if (name === "group.seen" && fields.state === "starting")
      daemon.known.add(fields.copyOf ?? fields.group ?? "");
    // The journal may begin after the start of its daemon.
    if (name === "group.seen" && fields.state === "started")
      daemon.recorder.hear(newEvent("node.changed", { node, to: "active", reason: "joined" }), now);
    return daemon.recorder.hear(entry, now).flatMap((event) => {
      const served = typed(event);
      if (served.name !== "group.served") return [];
      const { group = "", unservedMs = 0 } = served.fields;
      daemon.known.add(group);
      return { node, group, atMs, unservedMs };
    });
  }

  /** Whether with this entry a new daemon only learns of a group that another one has seen served. Ask before `add`. */
  isCatchingUp(entry: JournalEntry): boolean {
    const { name, fields } = typed(entry);
    const { group = "", copyOf = group } = fields;
    const knowing = [...this.daemons].flatMap(([node, { known }]) => (known.has(copyOf) ? node : []));
    return name === "group.seen" && knowing.length > 0 && !knowing.includes(entry.node);
  }

  /** Ends the replay. Returns a function that finds what all nodes together know of the change that one of them has seen. */
  finish(): (seen: Return) => Change | undefined {
    const daemons = [...this.daemons];
    for (const [, { recorder, lastMs, members, hasEnded }] of daemons)
      if (hasEnded) recorder.end(lastMs + 1, members);
    const period = { fromMs: 0, toMs: Math.max(0, ...daemons.map(([, { lastMs }]) => lastMs + 1)) };
    const spansOf = spansIn(new Map(daemons.map(([node, { recorder }]) => [node, recorder.tracks])), period);
    const known = new Map<string, readonly Change[]>();
    return ({ group, atMs, unservedMs }) => {
      const hasCopies = this.copied.has(group);
      const changes = known.get(group) ?? changesIn(group, spansOf(group, hasCopies), hasCopies);
      known.set(group, changes);
      // A journal does not say when its daemon was lost, if no other one was left.
      return changes
        .filter(({ fault }) => fault !== NO_DAEMON)
        .filter(({ fromMs, toMs }) => fromMs <= atMs + SEAM_MS && toMs >= atMs - unservedMs - SEAM_MS)
        .toSorted((one, other) => Math.abs(one.toMs - atMs) - Math.abs(other.toMs - atMs))[0];
    };
  }
}
