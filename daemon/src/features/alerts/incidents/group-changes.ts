// Where groups have just moved, and how long they were not served, as this node has seen it.
import * as v from "valibot";
import type { JournalEntry } from "../../../node/journal/journal-entry.js";
import { UnservedSpans } from "../../../node/journal/unserved.js";
import type { StatusDocument } from "../../../node/status/status-schema.js";
import { RESOURCE_FAILURE } from "./findings.js";
import { Held } from "./ledger.js";

/** A change is offered for this long, so that the fault that has caused it can be reported first. */
const OFFERED_MS = 15_000;
/** Changes of a group that follow each other this closely are one, because the first may not have been read yet. */
const SAME_CHANGE_MS = 2000;

export const GroupChange = v.object({
  group: v.string(),
  from: v.string(),
  /** Equal to `from`: it was restarted there. Absent: it is not served yet. */
  to: v.optional(v.string()),
  waitedMs: v.number(),
  /** Such a change concerns only an incident that has left the group unserved. */
  held: v.optional(Held),
});
export type GroupChange = v.InferOutput<typeof GroupChange>;

interface Recent {
  readonly change: GroupChange;
  readonly atMs: number;
  readonly hasFailedHere: boolean;
}

export class GroupChanges {
  private readonly spans = new UnservedSpans(undefined);
  /** By group: the node that serves it, or has served it last. */
  private readonly servers = new Map<string, string>();
  private readonly failedHere = new Set<string>();
  /** The groups that are served, or were until an operator moved them. Such a move is not the effect of a fault. */
  private readonly undisturbed = new Set<string>();
  private readonly recent = new Map<string, Recent>();
  private groups = new Map<string, StatusDocument["groups"][number]>();
  /** By group or copy: what its last `group.seen` has said. */
  private readonly seen = new Map<string, string>();

  /** Call it before the first entry. */
  use({ groups }: StatusDocument): void {
    this.groups = new Map(groups.map((group) => [group.key, group]));
  }

  /** Makes up for the entries that the journal leaves out when many groups move at once. Their times are those of this call. */
  catchUp(status: StatusDocument, nowMs: number, wallMs: number): void {
    this.use(status);
    for (const { key: group, owner, state, role, cause, disabledBy, unservedMs = 0 } of status.groups) {
      const fields = { group, owner, state, role, cause, disabledBy };
      if (this.seen.get(group) === standingIn(fields)) continue;
      const time = new Date(wallMs - unservedMs).toISOString();
      this.take({ seq: 0, time, node: status.node, level: "info", name: "group.seen", fields }, nowMs);
    }
  }

  /** Call it with every entry of the journal. `nowMs`: monotonic. */
  take(original: JournalEntry, nowMs: number): void {
    const key = String(original.fields["group"]);
    if (original.name === "group.seen") this.seen.set(key, standingIn(original.fields));
    // A restart leaves the group as it was, so the next call of `catchUp` must not skip it.
    if (RESOURCE_FAILURE.test(original.name)) this.seen.delete(key);
    const entry = this.withoutCopies(original);
    if (entry === undefined) return;
    const [span] = this.spans.endedBy(entry);
    const { group, owner: to, state, cause } = entry.fields;
    if (typeof group !== "string") return;
    if (RESOURCE_FAILURE.test(entry.name)) this.failedHere.add(group);
    if (entry.name !== "group.seen") return;
    const isSameNode = (this.servers.get(group) ?? to) === to;
    // A peer can hear of a stop before it hears why, and then has the cause `unheard`. The next entry tells.
    if (state === "stopping" && cause === "unheard") return;
    const isPlanned = cause === "operator" && this.undisturbed.has(group);
    if (state === "started" || isPlanned) this.undisturbed.add(group);
    else this.undisturbed.delete(group);
    if (state !== "started" || typeof to !== "string") return;
    const { change: earlier, hasFailedHere: hadFailedHere = false } = this.justBefore(group, nowMs) ?? {};
    const from = earlier?.from ?? this.servers.get(group) ?? to;
    this.servers.set(group, to);
    const hasFailedHere = this.failedHere.delete(group) || hadFailedHere;
    if (isSameNode && span === undefined) return;
    // What happened before the move cannot be the effect of a fault after it either.
    if (isPlanned && !hasFailedHere) return void this.recent.delete(group);
    this.recent.set(group, {
      change: { group, from, to, waitedMs: Math.max(earlier?.waitedMs ?? 0, span?.ms ?? 0) },
      atMs: nowMs,
      hasFailedHere,
    });
  }

  /** The recent changes, and the groups that are not served now. */
  all({ groups, record }: StatusDocument, nowMs: number): readonly GroupChange[] {
    const changes = new Map(this.offered(nowMs).map(({ change }) => [change.group, change]));
    const { maintenance = [] } = record ?? {};
    for (const { key, copyOf: group = key, unservedMs, disabledBy } of groups) {
      const from = this.justBefore(group, nowMs)?.change.from ?? this.servers.get(group) ?? "";
      const held = maintenance === "cluster" || maintenance.includes(group) ? "maintenance" : undefined;
      if (disabledBy !== undefined) changes.set(group, { group, from, waitedMs: 0, held: "disabled" });
      else if (unservedMs !== undefined) changes.set(group, { group, from, waitedMs: unservedMs, held });
    }
    return [...changes.values()];
  }

  /** The changes that this node has measured best, because it has seen the failure. */
  afterOwnFailures(nowMs: number): readonly GroupChange[] {
    return this.offered(nowMs).flatMap(({ change, hasFailedHere }) => (hasFailedHere ? change : []));
  }

  private justBefore(group: string, nowMs: number): Recent | undefined {
    const recent = this.recent.get(group);
    return recent !== undefined && nowMs - recent.atMs < SAME_CHANGE_MS ? recent : undefined;
  }

  private offered(nowMs: number): readonly Recent[] {
    for (const [group, { atMs }] of this.recent) if (nowMs - atMs > OFFERED_MS) this.recent.delete(group);
    return [...this.recent.values()];
  }

  /** A promotable group is where its promoted copy is. Undefined: the entry is about another copy. */
  private withoutCopies(entry: JournalEntry): JournalEntry | undefined {
    const { fields } = entry;
    const { copyOf: group, home } = this.groups.get(String(fields["group"])) ?? {};
    if (group === undefined) return entry;
    if (fields["role"] === "promoted") return { ...entry, fields: { ...fields, group } };
    return this.servers.get(group) === home
      ? { ...entry, fields: { ...fields, group, state: "stopped" } }
      : undefined;
  }
}

function standingIn({ owner, state, role, disabledBy }: JournalEntry["fields"]): string {
  return JSON.stringify([owner, state, role, disabledBy]);
}
