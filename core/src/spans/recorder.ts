// Records who serves each group, as one node sees it. Status, history, explain, incidents, metrics and the page all read what it records; nothing else
// measures an outage. It is pure, and needs only events, so a journal can be replayed into it.
//
//   state     what holds                                                       it ends when
//   off       disabled, in maintenance, or not started since the daemon began  a node serves the group, or it fails
//   served    it is started or still served on a living node; with copies one  no node serves it
//             of them is enough, and of a promotable group a promoted one
//   unserved  no node serves it. Maintenance does not end this state           a node serves it, or it is disabled
//
// A node that is lost has served only until it was heard last, so a loss or an early takeover moves the beginning of `unserved` back. A daemon that was
// new, cut off or paused knows of a gap only if it then sees the group start.
import { FAULTS, type FieldsOf, isResourceFailure, newEvent, typed } from "../events/index.js";
import type { EngineEvent, NodeView, PolicyView } from "../ports/index.js";
import { GroupWatch } from "./group-watch.js";
import {
  entryAt,
  type Fault,
  insert,
  type NodeTracks,
  offlineFault,
  SEAM_MS,
  type Serving,
  since,
  type Watch,
} from "./track.js";

export const HISTORY_LIMITS = {
  /** @limit Event log and history: Changes in the history, in equal shares for the groups. The oldest are forgotten. */
  servings: 20_000,
  /** @limit Event log and history: Changes of one group in the history. The oldest are forgotten. */
  ofOneGroup: 2000,
  watch: 1000,
  jobs: 200,
  actions: 500,
  unreachable: 500,
} as const;
/** A peer sends no more of a reason, so one of this length may have been cut. */
const MAX_FAULT_LENGTH = 200;
/** A silence that began longer before an early takeover was another one. */
const UNANSWERING_MS = 10_000;

/** Durations are measured with the monotonic clock, and tracks are kept in wall time. */
interface Now {
  readonly nowMs: number;
  readonly wallMs: number;
}

type Sighting = Partial<FieldsOf<"group.seen">>;

class Group {
  /** By name: the group itself, or its copies. */
  readonly copies = new Map<string, Sighting>();
  track: Serving[] = [];
  present: Serving | undefined;
  /** The nodes that serve it, or have served it last. */
  servers: readonly string[] = [];
  /** Since when no node serves it although it is not disabled. */
  idleSinceMs: number | undefined;
  /** The entry of the wait for its first start. */
  firstWait: Serving | undefined;
  isPromotable = false;
  /** A node serves it although it is not started there. */
  isBridged = false;
  /** This daemon has missed a part of the present gap, so the group may have been served all the time. */
  isUnwatched = true;
  /** The last failure on this node. */
  failure: { readonly text: string; readonly atMs: number } | undefined;

  constructor(readonly name: string) {}

  isInGap(): boolean {
    return this.present?.nodes.length === 0 && this.present.isOff !== true;
  }
}

export class SpanRecorder {
  /** Grows with each change of `tracks`. */
  revision = 0;
  private readonly groupWatch = new GroupWatch();
  private readonly groups = new Map<string, Group>();
  private watch: Watch[] = [];
  /** By node that is dead: when it was heard last. Undefined: it has stopped in order. */
  private readonly dead = new Map<string, number | undefined>();
  /** By node whose addresses have fallen silent: when it was heard last. */
  private readonly unanswering = new Map<string, number>();
  private maintained: readonly string[] = [];
  /** Every online node is in standby. No event says so, and a replay does without it. */
  private isAllStandby = false;
  /** Why the daemon became active. Undefined: it is not active yet, or no longer, and writes no tracks. */
  private activeSince: string | undefined;
  private mayServe = true;
  private hasLink = true;
  /** When the last delay of this daemon began. */
  private lateSinceMs = Infinity;
  /** It was cut off last at this time, or earlier. */
  private cutOffByMs = Infinity;
  /** The end of the last daemon's watch, until this daemon is active. */
  private pause: Watch | undefined;

  constructor(private readonly self: string) {}

  get tracks(): NodeTracks {
    return {
      watch: this.watch,
      groups: [...this.groups.values()].map(({ name, track }) => ({ name, track })),
    };
  }

  /** By group that no node serves: for how long. Disabled groups are left out. */
  unservedMs(nowMs: number): ReadonlyMap<string, number> {
    const idle = [...this.groups.values()].flatMap(({ name, idleSinceMs }) =>
      idleSinceMs === undefined ? [] : [[name, Math.round(nowMs - idleSinceMs)] as const],
    );
    return new Map(idle);
  }

  /** Call it whenever a group may have changed. Returns the events for the journal, which this recorder has heard. */
  look(view: PolicyView & { readonly nodes?: readonly NodeView[] }, now: Now): readonly EngineEvent[] {
    const online = view.nodes?.filter(({ kind, state }) => kind === "normal" && state === "active") ?? [];
    this.isAllStandby =
      online.length > 0 && online.every(({ name }) => view.record?.modes[name] === "standby");
    const names = new Set(view.groups.flatMap(({ key, copyOf = key }) => [key, copyOf]));
    const served = [...this.groups.values()].flatMap((group) => {
      const gone = [...group.copies.keys()].filter((key) => !names.has(key));
      for (const key of gone) group.copies.delete(key);
      if (!names.has(group.name)) this.groups.delete(group.name);
      return gone.length > 0 && group.copies.size > 0 ? this.update(group, now) : [];
    });
    return [
      ...served,
      ...this.groupWatch.changes(view).flatMap((event) => [event, ...this.hear(event, now)]),
    ];
  }

  /** Call it with every event of this node. Returns `group.served` for each group that is served again, or by other nodes. */
  hear(untyped: EngineEvent, now: Now): readonly EngineEvent[] {
    const event = typed(untyped);
    const { group: key = "", copyOf = key } = event.fields;
    if (isResourceFailure(event)) {
      const text = `${event.fields.resource ?? key} failed on ${this.self}`;
      const group = this.groups.get(key) ?? [...this.groups.values()].find(({ copies }) => copies.has(key));
      if (group !== undefined) group.failure = { text, atMs: now.nowMs };
    } else if (event.name === "group.seen") {
      const group = this.groupNamed(copyOf);
      if (event.fields.cause === "node-late" && group.copies.get(key)?.cause !== "node-late")
        this.beginEarlyGap(group, key, event.fields, now);
      group.copies.set(key, event.fields);
      group.isPromotable ||= event.fields.promotable === true || event.fields.role !== undefined;
      return this.update(group, now);
    } else if (event.name === "node.changed") return this.nodeChanged(event.fields, now);
    else if (event.name === "node.unanswering")
      this.unanswering.set(event.fields.node ?? "", now.wallMs - (event.fields.silentMs ?? 0));
    else if (event.name === "maintenance.seen") {
      this.maintained = event.fields.groups ?? [];
      return this.updateAll(now);
    } else if (event.name === "self.late") this.lateSinceMs = now.wallMs - (event.fields.lateMs ?? 0);
    else if (event.name === "isolation.judged") {
      this.mayServe = event.fields.serves !== false;
      if (event.fields.rule === "returned" && entryAt(this.watch, this.lateSinceMs)?.view === "whole") {
        this.cutOffByMs = this.lateSinceMs;
        this.write(this.watch, { atMs: this.lateSinceMs, view: "cut-off" });
      }
    } else if (event.name === "self.cut-off" || event.name === "self.reconnected")
      this.hasLink = event.name === "self.reconnected";
    this.noteView(now.wallMs);
    return [];
  }

  /** Puts the tracks of the last daemon before those of this one. */
  restore(former: NodeTracks, aliveAtMs: number, members: readonly string[]): void {
    const last = former.watch.at(-1);
    const isOpen = last !== undefined && last.view !== "none";
    this.pause = isOpen ? { atMs: Math.max(aliveAtMs, last.atMs), view: "none", members } : undefined;
    this.watch = inOrder(former.watch, [this.pause ?? [], this.watch].flat(), HISTORY_LIMITS.watch);
    for (const { name, track } of former.groups) {
      const group = this.groupNamed(name);
      // The group has had users before, so the wait for its start is an outage.
      if (track.length > 0 && track.at(-1)?.isOff !== true) delete group.firstWait?.isOff;
      group.track = inOrder(track, group.track, HISTORY_LIMITS.ofOneGroup);
    }
    if (this.activeSince !== undefined) this.endPause();
    this.revision += 1;
  }

  /** The daemon has ended. `members`: the nodes of the cluster. */
  end(atMs: number, members: readonly string[]): void {
    if (this.activeSince !== undefined) this.write(this.watch, { atMs, view: "none", members });
    this.activeSince = undefined;
  }

  private groupNamed(name: string): Group {
    const group = this.groups.get(name) ?? new Group(name);
    this.groups.set(name, group);
    return group;
  }

  private nodeChanged(change: Partial<FieldsOf<"node.changed">>, now: Now): readonly EngineEvent[] {
    const { node = "", to, reason = "", silentMs = 0 } = change;
    if (node === this.self && to === "active" && this.activeSince === undefined) {
      this.activeSince = reason;
      this.endPause();
      this.noteView(now.wallMs);
      for (const { present, track } of this.groups.values())
        if (present !== undefined) this.write(track, Object.assign(present, { atMs: now.wallMs }));
    }
    if (node === this.self || (to !== "dead" && !this.dead.delete(node))) return [];
    if (to === "dead") this.dead.set(node, reason === "stopped" ? undefined : now.wallMs - silentMs);
    const served = this.updateAll(now);
    if (to === "dead" && reason !== "stopped") this.withdraw(node, silentMs, now);
    return served;
  }

  /** The gap is over so soon that a node may first see the group when it has started. */
  private beginEarlyGap(group: Group, key: string, { about: [former = ""] = [] }: Sighting, now: Now): void {
    const heardMs = this.unanswering.get(former) ?? -Infinity;
    if (now.wallMs - heardMs > UNANSWERING_MS) return;
    group.copies.set(key, { state: "starting" });
    this.update(group, now);
    this.endService(group, former, heardMs, { fault: `${former} had stopped answering` }, now);
  }

  /** The groups have run all the time if this daemon has adopted them. */
  private endPause(): void {
    if (this.activeSince === "continued") this.watch = this.watch.filter((one) => one !== this.pause);
    this.pause = undefined;
  }

  /** Takes a lost node out of all that was recorded since it was heard last. */
  private withdraw(lost: string, silentMs: number, now: Now): void {
    // A node gives up serving before it declares its peers dead, and only then knows since when it was alone.
    const [before, last] = this.watch.slice(-2);
    if (before?.view === "whole" && last?.view === "cut-off") last.atMs = this.aloneSinceMs(before);
    for (const group of this.groups.values())
      this.endService(group, lost, now.wallMs - silentMs, offlineFault(lost), now);
    this.revision += 1;
  }

  private endService(
    group: Group,
    lost: string,
    heardMs: number,
    fault: Fault,
    { nowMs, wallMs }: Now,
  ): void {
    const later = since(group.track, heardMs);
    const [first] = later;
    if (first === undefined || !later.some(({ nodes }) => nodes.includes(lost))) return;
    const entry = { atMs: Math.max(heardMs, first.atMs), nodes: first.nodes, ...fault };
    this.write(group.track, entry);
    for (const one of [entry, ...later.slice(1)]) one.nodes = one.nodes.filter((node) => node !== lost);
    if (!group.isInGap() || group.present === undefined) return;
    group.idleSinceMs = Math.min(group.idleSinceMs ?? nowMs, nowMs - (wallMs - entry.atMs));
    group.present.fault = fault.fault;
    group.present.offlineNode = fault.offlineNode;
  }

  private isWatching(): boolean {
    return this.mayServe && this.hasLink;
  }

  private noteView(wallMs: number): void {
    const view = this.isWatching() ? "whole" : "cut-off";
    const before = entryAt(this.watch, wallMs);
    if (this.activeSince === undefined || before?.view === view) return;
    if (view === "cut-off") this.cutOffByMs = wallMs;
    const isLate = view === "cut-off" && before?.view === "whole";
    this.write(this.watch, { atMs: isLate ? this.aloneSinceMs(before) : wallMs, view });
  }

  /** A node that finds itself alone has been so since it heard the last one. */
  private aloneSinceMs(whole: Watch): number {
    const heard = [...this.dead.values()].filter((atMs) => atMs !== undefined);
    return Math.max(whole.atMs, Math.min(this.cutOffByMs, heard.length > 0 ? Math.max(...heard) : Infinity));
  }

  private updateAll(now: Now): readonly EngineEvent[] {
    return [...this.groups.values()].flatMap((group) =>
      group.copies.size > 0 ? this.update(group, now) : [],
    );
  }

  private update(group: Group, now: Now): readonly EngineEvent[] {
    const { present: before, servers: from, idleSinceMs = now.nowMs } = group;
    const copies = [...group.copies.values()];
    const nodes = [...new Set(copies.flatMap((copy) => this.serverOf(copy, group) ?? []))].toSorted();
    const isDisabled = copies.some(({ disabledBy }) => disabledBy !== undefined);
    const [wasInGap, fault] = [group.isInGap(), this.faultOf(group, nodes, now)];
    const awaitsStart = nodes.length === 0 && (before?.isOff ?? before === undefined) && fault === undefined;
    const isLeftAlone = this.maintained.includes(group.name) && !wasInGap;
    const isOff = isLeftAlone || awaitsStart || (nodes.length === 0 && isDisabled);
    group.idleSinceMs = nodes.length === 0 && !isDisabled ? idleSinceMs : undefined;
    const details = {
      ...fault,
      ...(nodes.length === 0 && this.isAllStandby && { isInStandby: this.isAllStandby }),
      ...(group.isBridged && { isHandedOver: group.isBridged }),
    };
    this.enter(group, { atMs: now.wallMs, ...(isOff ? { nodes: [], isOff } : { nodes, ...details }) });
    group.isBridged = copies.some(({ servedBy }) => servedBy !== undefined);
    if (before === undefined && awaitsStart && !isDisabled && !isLeftAlone) group.firstWait = group.present;
    if (!this.isWatching()) group.isUnwatched = true;
    else if (copies.some(({ state }) => state === "starting" || state === "failed"))
      group.isUnwatched = false;
    if (nodes.length === 0) return [];
    const isKnownGap = wasInGap && !group.isUnwatched;
    group.isUnwatched = false;
    group.servers = nodes;
    if (!wasInGap && nodes.some((node) => from.includes(node))) return [];
    const serving = copies.find((copy) => this.serverOf(copy, group) !== undefined) ?? {};
    const { cause } = serving;
    // A failed primary may run on as a standby. Then only the promotion of its successor tells of the failure.
    if (before && wasInGap && group.isPromotable && cause === "failed" && nodes.join() !== from.join())
      before.fault ??= faultIn(group.name, serving).fault;
    const unservedMs = isKnownGap ? Math.round(now.nowMs - idleSinceMs) : 0;
    const why = { cause, fault: (wasInGap ? before?.fault : undefined) ?? fault?.fault };
    return [newEvent("group.served", { group: group.name, nodes, from, unservedMs, ...why })];
  }

  private enter(group: Group, next: Serving): void {
    const { present } = group;
    if (present !== undefined && present.isOff === next.isOff && present.nodes.join() === next.nodes.join()) {
      // A peer may hear that a group has stopped before it hears why.
      if (!group.isInGap() || present.fault !== undefined) return;
      if (next.fault === undefined && (present.isInStandby === true || next.isInStandby !== true)) return;
      Object.assign(present, next, { atMs: present.atMs, isHandedOver: present.isHandedOver });
      this.revision += 1;
      return;
    }
    group.present = next;
    if (this.activeSince !== undefined) this.write(group.track, next);
  }

  private serverOf({ owner, state, role, servedBy }: Sighting, { isPromotable }: Group): string | undefined {
    const node = state === "started" ? owner : servedBy;
    return node === null || this.dead.has(node ?? "") || (isPromotable && role === undefined)
      ? undefined
      : node;
  }

  /** The failure that explains why `nodes` serve the group now. */
  private faultOf(group: Group, nodes: readonly string[], { nowMs }: Now): Fault | undefined {
    const { failure, present } = group;
    const before = present?.nodes ?? [];
    if (!this.isWatching() && before.includes(this.self)) return { fault: `${this.self} was cut off` };
    if (failure !== undefined && nowMs - failure.atMs < SEAM_MS && !nodes.includes(this.self))
      return { fault: failure.text };
    const isLeft = before.length > 0 && !nodes.some((node) => before.includes(node));
    const failed = [...group.copies.values()].find(({ owner, state, cause, about = [] }) => {
      if (state === "failed") return true;
      if (cause === "failed" && about.includes(owner ?? "")) return !nodes.includes(owner ?? "");
      // A node that has lost its ping nodes stops the group itself. It is the second one that the cause names.
      if (cause === "pings" && group.servers.includes(about[1] ?? "")) return nodes.length === 0;
      // While a group stays on its node, its cause is that of its last move. One that has not started may only wait for a peer's confirmation.
      const isFault = FAULTS.some((one) => one === cause) && (cause !== "unheard" || state === "started");
      return isLeft && isFault && !before.includes(owner ?? "");
    });
    return failed?.why ? faultIn(group.name, failed) : undefined;
  }

  private write<Entry extends Serving | Watch>(track: Entry[], entry: Entry): void {
    const { servings, ofOneGroup, watch } = HISTORY_LIMITS;
    insert(
      track,
      entry,
      "view" in entry ? watch : Math.min(ofOneGroup, Math.ceil(servings / this.groups.size)),
    );
    this.revision += 1;
  }
}

/** A reason that is too long is not cut, but replaced by what its cause says. The event log has all of it. */
function faultIn(group: string, { why = "", cause, about = [], state, owner }: Sighting): Fault {
  const node = state === "failed" ? owner : about[0];
  const offline = cause === "node-lost" && state !== "failed" && node ? offlineFault(node) : undefined;
  if (why.length < MAX_FAULT_LENGTH) return { ...offline, fault: why };
  const hasFailed = state === "failed" || cause === "failed";
  return offline ?? { fault: hasFailed && node ? `${group} failed on ${node}` : `${group} was interrupted` };
}

function inOrder<Entry extends Serving | Watch>(
  former: readonly Entry[],
  later: readonly Entry[],
  most: number,
): Entry[] {
  return [...former, ...later].toSorted((one, other) => one.atMs - other.atMs).slice(-most);
}
