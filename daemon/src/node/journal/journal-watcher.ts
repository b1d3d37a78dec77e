// Observes the running cluster for the journal: its events, where the groups are after each, and how long a group has been unserved.
import type { Cluster, ClusterObserver } from "@systole/core";
import type { Clock, EngineEvent, GroupView } from "@systole/core/ports";
import type { Journal } from "./journal.js";

/** Events after which groups are checked at once; otherwise at the next pulse. */
const MOVES = /^(group|resource|node|fence|isolation)\./;

/** With more resources than this, groups are checked after a pause, and once for all events of that time: a check takes as long as a decision. */
const FEW_RESOURCES = 32;
const PAUSE_MS = 250;

export class JournalWatcher {
  private readonly groups = new GroupWatch();
  /** By node: heartbeats that came late. */
  readonly lateBeats = new Map<string, LateBeats>();
  private readonly unservedGroups = new UnservedGroups();
  private readonly listeners: { readonly name: string; readonly listener: () => void }[] = [];
  private cluster: Pick<Cluster, "view"> | undefined;
  private lastGroups: readonly GroupView[] | undefined;
  private resources = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly journal: Pick<Journal, "record"> | undefined,
    private readonly clock: Pick<Clock, "nowMs">,
  ) {}

  /** By name: for how many milliseconds no node has served a group. */
  unserved(): ReadonlyMap<string, number> {
    return this.unservedGroups.forMs(this.clock.nowMs());
  }

  /** `listener` is called after each event of that name, in a later turn of the event loop. */
  on(name: string, listener: () => void): void {
    this.listeners.push({ name, listener });
  }

  watch(cluster: Pick<Cluster, "view">): void {
    this.cluster = cluster;
  }

  /** Adds this observer to another one. */
  addedTo(observer: ClusterObserver): ClusterObserver {
    return {
      ...observer,
      pulsed: () => {
        observer.pulsed?.();
        this.look();
      },
      happened: (event) => {
        observer.happened?.(event);
        if (event.name === "node.late") this.countLate(event.fields);
        this.journal?.record(event);
        for (const { name, listener } of this.listeners) if (name === event.name) setImmediate(listener);
        if (MOVES.test(event.name)) this.look();
      },
    };
  }

  private countLate({ node, silentMs }: EngineEvent["fields"]): void {
    if (typeof node !== "string" || typeof silentMs !== "number") return;
    const { times, longestMs } = this.lateBeats.get(node) ?? { times: 0, longestMs: 0 };
    this.lateBeats.set(node, { times: times + 1, longestMs: Math.max(longestMs, silentMs) });
  }

  private look(): void {
    if (this.resources <= FEW_RESOURCES) this.lookNow();
    else this.timer ??= setTimeout(() => this.lookNow(), PAUSE_MS).unref();
  }

  private lookNow(): void {
    this.timer = undefined;
    if (this.cluster === undefined) return;
    const { groups } = this.cluster.view();
    // One step of the engine can cause an event for each group. The view is the same for all of them.
    if (groups === this.lastGroups) return;
    this.lastGroups = groups;
    this.resources = groups.reduce((sum, { resources }) => sum + resources.length, 0);
    this.unservedGroups.look(groups, this.clock.nowMs());
    if (this.journal !== undefined)
      for (const event of this.groups.changes(groups)) this.journal.record(event);
  }
}

/** Notices when a group has moved or changed its state, also on another node, whatever policy places it. */
export class GroupWatch {
  private readonly seen = new Map<string, string>();

  /** `group.seen` for each group whose node, state or role, or an operator's setting for it, has changed since the last call. */
  changes(groups: readonly GroupView[]): readonly EngineEvent[] {
    return groups.flatMap(({ key, owner, state, role, why, cause, about, disabledBy, promotionBanned }) => {
      const now = [state, owner, role, disabledBy, promotionBanned].join(" ");
      if (this.seen.get(key) === now) return [];
      this.seen.set(key, now);
      const reason = { why, ...(cause !== undefined && { cause, about }) };
      const place = { group: key, owner: owner ?? null, state, ...(role !== undefined && { role }) };
      const fields = {
        ...place,
        ...reason,
        ...(disabledBy !== undefined && { disabledBy }),
        ...(promotionBanned && { promotionBanned }),
      };
      return [{ name: "group.seen", level: "info", fields } as const];
    });
  }
}

/**
 * Since when no node has served a group, as far as this daemon has seen. Of a group with copies one is enough; of a promotable group it must be a
 * promoted one. A disabled group does not count.
 */
export class UnservedGroups {
  /** By name; monotonic milliseconds. */
  private readonly sinceMs = new Map<string, number>();

  /** Call it whenever a group may have moved. */
  look(groups: readonly GroupView[], nowMs: number): void {
    const served = new Set<string>();
    for (const { key, copyOf = key, state, role, promotable, disabledBy } of groups)
      if (
        disabledBy !== undefined ||
        (state === "started" && (promotable === undefined || role === "promoted"))
      )
        served.add(copyOf);
    const names = new Set(groups.map(({ key, copyOf = key }) => copyOf));
    for (const name of this.sinceMs.keys())
      if (served.has(name) || !names.has(name)) this.sinceMs.delete(name);
    for (const name of names) if (!served.has(name) && !this.sinceMs.has(name)) this.sinceMs.set(name, nowMs);
  }

  /** By name: for how long. Groups that are served are left out. */
  forMs(nowMs: number): ReadonlyMap<string, number> {
    return new Map([...this.sinceMs].map(([name, sinceMs]) => [name, Math.round(nowMs - sinceMs)]));
  }
}

export interface LateBeats {
  readonly times: number;
  readonly longestMs: number;
}
