// Writes down who serves each group, as this node sees it. It reads the status and not the journal, which leaves events out when there are many.
import type { ClusterRecord, GroupView } from "@systole/core/ports";
import { wallMsOf, type JournalEntry } from "../../node/journal/journal-entry.js";
import { ENDS_HANDOVER, isFault } from "../../node/journal/unserved.js";
import type { ClusterStatus } from "../../node/status/status-document.js";
import {
  entryAt,
  insert,
  type Correction,
  type Job,
  type NodeHistory,
  type Serving,
  type Watch,
} from "./node-history.js";

/** Each group has an equal share of `servings`, so that one that flaps does not push out the others. */
export const HISTORY_LIMITS = { servings: 20_000, ofOneGroup: 2000, watch: 1000, jobs: 200 } as const;
const MAX_FAULT_LENGTH = 100;

const OFF: Omit<Serving, "atMs"> = { nodes: [], isOff: true };

type Status = Pick<ClusterStatus, "self" | "nodes" | "policy" | "health">;

export class Recorder {
  /** Grows with each change. */
  revision = 0;
  /** The caller takes them out, and sends them to the peers. */
  readonly corrections: Correction[] = [];
  private readonly tracks: Map<string, Serving[]>;
  private readonly watch: Watch[];
  private readonly jobs: Job[];
  private members: string[];
  /** By node that was lost: when it was heard last. */
  private readonly lastHeardMs = new Map<string, number>();
  /** Groups that this node offers to another one. It serves them until that node does, although the status says otherwise. */
  private readonly handingOver = new Set<string>();
  /** By group: a failure since the last look. */
  private readonly faults = new Map<string, string>();
  /** The end of the last daemon's watch, until this daemon is active. */
  private pause: Watch | undefined;

  /** `former`: what the last daemon has kept, and when it was alive last. */
  constructor(former?: { readonly history: NodeHistory; readonly aliveAtMs: number }) {
    const { groups = [], watch = [], jobs = [], members = [] } = former?.history ?? {};
    this.tracks = new Map(groups.map(({ name, track }) => [name, track]));
    this.watch = watch;
    this.jobs = jobs;
    this.members = members;
    if (former !== undefined) this.pause = this.end(Math.max(former.aliveAtMs, watch.at(-1)?.atMs ?? 0));
  }

  get history(): NodeHistory {
    const groups = [...this.tracks].map(([name, track]) => ({ name, track }));
    return { version: 1, members: this.members, watch: this.watch, groups, jobs: this.jobs };
  }

  /** Notes what the next look needs to know. */
  hear(entry: JournalEntry): void {
    const { name, node, fields } = entry;
    const group = String(fields["group"]);
    if (name === "node.changed" && fields["to"] === "dead" && fields["reason"] !== "stopped")
      this.noteLoss(String(fields["node"]), wallMsOf(entry) - (Number(fields["silentMs"]) || 0));
    if (name === "group.handover" && fields["stage"] === "offered") this.handingOver.add(group);
    if (ENDS_HANDOVER.has(name)) this.handingOver.delete(group);
    if (/^resource\.(.*-)?failed$/.test(name) && entry.level === "error")
      this.faults.set(String(fields["copyOf"] ?? group), `${String(fields["resource"])} failed on ${node}`);
    if (/^(update|drill)\./.test(name) && typeof fields["job"] === "string")
      this.noteJob(fields["job"], entry);
  }

  look(status: Status, nowMs: number): void {
    const { self, nodes, policy, health } = status;
    const own = nodes.find(({ name }) => name === self);
    if (own?.state !== "active") return;
    // The groups have run all the time if this daemon has adopted them.
    if (own.reason === "continued" && this.pause !== undefined)
      this.watch.splice(this.watch.indexOf(this.pause), 1);
    this.pause = undefined;
    const members = nodes.flatMap(({ name, kind }) => (kind === "ping" ? [] : name));
    if (members.join() !== this.members.join()) [this.members, this.revision] = [members, this.revision + 1];
    const dead = new Set(nodes.flatMap(({ name, state }) => (state === "dead" ? name : [])));
    for (const node of this.lastHeardMs.keys()) if (!dead.has(node)) this.lastHeardMs.delete(node);
    const isCutOff = policy.isolation?.serves === false || health?.cutOff === true;
    this.noteView(isCutOff ? "cut-off" : "whole", nowMs);
    const groups = copiesByGroup(policy.groups);
    for (const name of this.tracks.keys()) if (!groups.has(name)) this.tracks.delete(name);
    const most = Math.min(HISTORY_LIMITS.ofOneGroup, Math.ceil(HISTORY_LIMITS.servings / groups.size));
    for (const [name, copies] of groups) {
      const track = this.tracks.get(name) ?? [];
      this.tracks.set(name, track);
      this.withdrawLost(track, nowMs, most);
      const before = entryAt(track, nowMs);
      if (isCutOff && before?.nodes.includes(self)) this.faults.set(name, `${self} was cut off`);
      // Maintenance does not end a gap.
      const isInGap = before?.nodes.length === 0 && before.isOff !== true;
      const now =
        !isInGap && isLeftAlone(name, copies, policy.record)
          ? OFF
          : this.servingOf(name, copies, before, { self, dead });
      if (before !== undefined && before.isOff === now.isOff && before.nodes.join() === now.nodes.join())
        continue;
      insert(track, { atMs: nowMs, ...now }, most);
      this.revision += 1;
    }
    this.faults.clear();
  }

  correct({ group, fault }: Correction, peer: string): void {
    const recent = (this.tracks.get(group) ?? []).slice(-3);
    const gap = recent.findLast(
      ({ nodes }, index) => nodes.length === 0 && recent[index - 1]?.nodes.includes(peer),
    );
    if (gap === undefined) return;
    if (fault === undefined) gap.bridgedBy = peer;
    else gap.fault ??= fault.slice(0, MAX_FAULT_LENGTH);
    this.revision += 1;
  }

  /** The daemon has ended. Returns the entry that says so, unless there is one. */
  end(atMs: number): Watch | undefined {
    return this.noteView("none", atMs);
  }

  private noteLoss(node: string, heardMs: number): void {
    this.lastHeardMs.set(node, heardMs);
    // A node gives up serving before it declares its peers dead, and only then knows since when it was alone.
    const [before, last] = this.watch.slice(-2);
    if (before?.view !== "whole" || last?.view !== "cut-off") return;
    last.atMs = Math.max(before.atMs, Math.min(last.atMs, heardMs));
    this.revision += 1;
  }

  private noteView(view: Watch["view"], nowMs: number): Watch | undefined {
    const before = entryAt(this.watch, nowMs);
    if ((before?.view ?? "none") === view) return undefined;
    // A node that finds itself alone has been so since it heard the last one.
    const isLate = view === "cut-off" && before?.view === "whole" && this.lastHeardMs.size > 0;
    const entry = {
      atMs: isLate ? Math.max(before.atMs, ...this.lastHeardMs.values()) : nowMs,
      view,
      ...(view === "none" && { members: this.members }),
    };
    insert(this.watch, entry, HISTORY_LIMITS.watch);
    this.revision += 1;
    return entry;
  }

  /** A lost node has served only until it was heard last. */
  private withdrawLost(track: Serving[], nowMs: number, most: number): void {
    for (const [lost, heardMs] of this.lastHeardMs) {
      if (entryAt(track, nowMs)?.nodes.includes(lost) !== true) continue;
      const atMs = Math.max(heardMs, track[0]?.atMs ?? 0);
      const nodes = entryAt(track, atMs)?.nodes ?? [];
      const first = { atMs, nodes, fault: `${lost} was lost` };
      insert(track, first, most);
      for (const entry of track.slice(track.indexOf(first)))
        entry.nodes = entry.nodes.filter((node) => node !== lost);
      this.revision += 1;
    }
  }

  private servingOf(
    name: string,
    copies: readonly GroupView[],
    before: Serving | undefined,
    { self, dead }: { readonly self: string; readonly dead: ReadonlySet<string> },
  ): Omit<Serving, "atMs"> {
    const serving = copies.filter(
      ({ owner = "", state, promotable, role }) =>
        state === "started" && !dead.has(owner) && (promotable === undefined || role === "promoted"),
    );
    const nodes = [...new Set(serving.flatMap(({ owner }) => owner ?? []))].toSorted();
    if (nodes.length === 0 && this.handingOver.has(name)) return { nodes: [self] };
    const isHandedOver = !nodes.includes(self) && this.handingOver.delete(name);
    if (isHandedOver) this.corrections.push({ group: name });
    if (nodes.length > 0 && before?.nodes.length === 0 && before.fault?.endsWith(` on ${self}`) === true)
      this.corrections.push({ group: name, fault: before.fault });
    const fault = (this.faults.get(name) ?? faultIn(copies, nodes, before))?.slice(0, MAX_FAULT_LENGTH);
    const isDisabled = copies.some(({ disabledBy }) => disabledBy !== undefined);
    const awaitsStart = (before === undefined || before.isOff === true) && fault === undefined;
    if (nodes.length === 0 && (isDisabled || awaitsStart)) return OFF;
    return { nodes, ...(fault !== undefined && { fault }), ...(isHandedOver && { isHandedOver }) };
  }

  private noteJob(id: string, entry: JournalEntry): void {
    const { group, fault, gapMs, result } = entry.fields;
    const [kind, step = ""] = entry.name.split(".");
    const atMs = wallMsOf(entry);
    const job: Job = {
      id,
      kind: kind === "drill" ? "drill" : "update",
      fromMs: atMs,
      atMs,
      result: typeof result === "string" ? result : step === "started" ? "running" : step,
      ...(typeof group === "string" && { group }),
      ...(typeof fault === "string" && { fault }),
      ...(typeof gapMs === "number" && { gapMs }),
    };
    const known = this.jobs.find((one) => one.id === id);
    if (known === undefined) this.jobs.push(job);
    else Object.assign(known, job, { fromMs: known.fromMs });
    this.jobs.splice(0, this.jobs.length - HISTORY_LIMITS.jobs);
    this.revision += 1;
  }
}

function copiesByGroup(groups: readonly GroupView[]): ReadonlyMap<string, readonly GroupView[]> {
  const byName = new Map<string, GroupView[]>();
  for (const copy of groups) {
    const name = copy.copyOf ?? copy.key;
    byName.set(name, [...(byName.get(name) ?? []), copy]);
  }
  return byName;
}

/** In maintenance nothing is monitored, so the status does not say whether the group is served. */
function isLeftAlone(name: string, copies: readonly GroupView[], record: ClusterRecord | undefined): boolean {
  if (record === undefined) return false;
  const { maintenance, modes } = record;
  return (
    maintenance === "cluster" ||
    maintenance.includes(name) ||
    copies.every(({ owner = "" }) => modes[owner] === "maintenance")
  );
}

/** The failure that the status shows, for a change from `before` to `nodes`. */
function faultIn(
  copies: readonly GroupView[],
  nodes: readonly string[],
  before: Serving | undefined,
): string | undefined {
  for (const { owner, resources } of copies) {
    const failed = resources.find(({ state }) => state === "failed");
    if (failed !== undefined && owner !== undefined && !nodes.includes(owner))
      return `${failed.name} failed on ${owner}`;
  }
  // While a group stays on its node, its cause is that of its last move.
  const left = before?.nodes.find((node) => !nodes.includes(node));
  const moved = copies.find(({ owner, cause }) => owner !== left && isFault(cause));
  return left === undefined || nodes.some((node) => before?.nodes.includes(node)) ? undefined : moved?.why;
}
