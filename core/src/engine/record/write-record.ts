// The coordinator's part: it decides about each requested change, and writes the next version of the record.
import type {
  ClusterRecord,
  PolicyOutput,
  RecordChange,
  RecordedWish,
  RecordStamp,
} from "../../ports/index.js";
import { type ChangeId, nextVersion, type OtherCopies, type OwnCopy, wishKey } from "./record-copies.js";
import { recordMessage, type Verdict, verdictMessage } from "./record-messages.js";
import { asciiJson, attempt, readChange } from "./read-record.js";
import { PLACEMENT_LIMITS } from "../limits.js";

export interface WriterInit {
  readonly self: string;
  readonly copy: OwnCopy;
  readonly others: OtherCopies;
  readonly emit: (output: PolicyOutput) => void;
  readonly judge: (
    change: RecordChange,
    record: ClusterRecord,
  ) => RecordChange | { readonly refused: string };
}

interface Asked {
  readonly from: string;
  readonly id: ChangeId;
  /** Not checked yet: another node may have sent anything. */
  readonly change: unknown;
}

export type Decision = Verdict | { readonly kind: "made"; readonly stamp: RecordStamp };

export class Writer {
  private readonly requests = new Map<string, Asked>();
  private readonly verdicts = new Map<string, { readonly id: ChangeId; readonly verdict: Verdict }>();
  /** Nodes that were sent the record since this node became the coordinator. */
  private readonly shown = new Set<string>();

  constructor(private readonly init: WriterInit) {}

  /** Another node requests one change at a time, and repeats the request until it has an answer. */
  request(asked: Asked): void {
    this.requests.set(asked.from, asked);
  }

  /** This node is not the coordinator. The requests are repeated to the one that is. */
  forget(): void {
    this.requests.clear();
    this.shown.clear();
  }

  /** The record was replaced by another node's. */
  showAgain(): void {
    this.shown.clear();
  }

  /**
   * Sends the record to the nodes that report the same version. A node that has lost its disk may have written another record with that version,
   * which the stamp does not show.
   */
  show(live: readonly string[]): void {
    const { copy, others, emit } = this.init;
    for (const node of this.shown) if (!live.includes(node)) this.shown.delete(node);
    for (const to of live) {
      if (copy.stamp().version === 0 || this.shown.has(to) || !others.has(to, copy.stamp())) continue;
      this.shown.add(to);
      emit({ kind: "message.send", message: recordMessage(copy.kept), to });
    }
  }

  /** `hindrance`: why this node cannot change the record. */
  answerRequests(hindrance: string | undefined, nowMs: number): void {
    const { emit, copy } = this.init;
    for (const asked of this.requests.values()) {
      const { from: to, id } = asked;
      const before = this.verdicts.get(to);
      if (before?.id.life === id.life && id.number < before.id.number) continue;
      // The node has missed the version that contains its change.
      if (this.isMade(asked)) emit({ kind: "message.send", message: recordMessage(copy.kept), to });
      else {
        const isRepeated = before?.id.life === id.life && before.id.number === id.number;
        const decision = isRepeated ? before.verdict : this.judged(asked, hindrance, nowMs);
        if (decision.kind === "made") continue;
        this.verdicts.set(to, { id, verdict: decision });
        emit({ kind: "message.send", message: verdictMessage(id, decision), to });
      }
    }
    this.requests.clear();
  }

  decide(asked: Asked, nowMs: number): Decision {
    const { copy, judge } = this.init;
    const { current } = copy;
    const read = attempt(() => readChange(asked.change));
    if ("why" in read) return refusal(read.why);
    const change = judge(read.value, current);
    if ("refused" in change) return refusal(change.refused);
    const next = changedRecord(current, change);
    const why = obstacle(current, change);
    if (why !== undefined) return refusal(why);
    if (next === current) return { kind: "so-already", stamp: copy.stamp() };
    this.write(next, changeText(change), asked, nowMs);
    return { kind: "made", stamp: copy.stamp() };
  }

  /** Removes expired moves and bans from the record of all nodes. */
  endWishes(nowMs: number): void {
    const { copy } = this.init;
    if (copy.isOverdue())
      this.write(copy.current, "a move or ban with a time limit has ended", undefined, nowMs);
  }

  /**
   * Skips versions, so that this record is later than any that lost nodes have written before they noticed that they have no quorum. No write of
   * theirs was confirmed after that, and each node has few unconfirmed ones.
   */
  overtake(nowMs: number): void {
    const { self, copy } = this.init;
    const version = copy.stamp().version + PLACEMENT_LIMITS.skippedVersions;
    copy.replace(nextVersion(copy.kept, copy.current, { version, by: self }), nowMs);
  }

  private judged(asked: Asked, hindrance: string | undefined, nowMs: number): Decision {
    return hindrance === undefined ? this.decide(asked, nowMs) : refusal(hindrance);
  }

  private isMade({ from, id }: Asked): boolean {
    const last = this.init.copy.lastOf(from);
    return last?.life === id.life && id.number <= last.number;
  }

  private write(content: ClusterRecord, what: string, asked: Asked | undefined, nowMs: number): void {
    const { self, copy, others, emit } = this.init;
    const version = Math.max(copy.stamp().version, others.highestVersion()) + 1;
    copy.replace(nextVersion(copy.kept, content, { version, by: self }, asked), nowMs);
    const fields = { version, what, asked: asked?.from };
    emit({ kind: "event", event: { name: "record.changed", level: "info", fields } });
  }
}

function refusal(reason: string): Verdict {
  return { kind: "refused", reason };
}

// Each part of the record has its own size limit, so that one part cannot use up the space of the others.

/** What an operator can do when a part is full. */
const PARTS = {
  modes: "bring nodes back with `systole node online`",
  maintenance: "put the whole cluster into maintenance instead",
  wishes: "end some with `systole clear GROUP`",
  attributes: "write them into the configuration instead",
  clusterAttributes: "delete some",
  disabled: "remove groups from the configuration instead",
  failures: "forget some with `systole cleanup`",
} as const;

/**
 * Why `next` cannot be recorded. Undefined: it can. A part that is too large already may stay, and shrink. `olderNode`: a node that needs the whole
 * record in one datagram.
 */
export function overfull(before: ClusterRecord, next: ClusterRecord, olderNode?: string): string | undefined {
  const { recordPartBytes, olderRecordPartBytes } = PLACEMENT_LIMITS;
  const most = olderNode === undefined ? recordPartBytes : olderRecordPartBytes;
  const upgrade = olderNode === undefined ? "" : `upgrade Systole on ${olderNode}, or `;
  for (const [name, advice] of Object.entries(PARTS)) {
    const part = name as keyof typeof PARTS;
    if (next[part] === before[part]) continue;
    const bytes = asciiJson(next[part] ?? "").length;
    if (bytes > most && bytes > asciiJson(before[part] ?? "").length)
      return `the cluster record has no room for more ${part}: it would be ${bytes} bytes, and ${most} are the most; ${upgrade}${advice}`;
  }
  const later =
    olderNode === undefined
      ? undefined
      : laterSettings(next).find((one) => !laterSettings(before).includes(one));
  if (later !== undefined)
    return `${olderNode} runs an older Systole, which would forget that ${later}; upgrade that node first`;
  const isNew = next.configuration !== before.configuration;
  return isNew ? tooLongFor(olderNode, next.configuration ?? "") : undefined;
}

/** The settings that Systole 1.0 and earlier do not know. */
function laterSettings(record: ClusterRecord): readonly string[] {
  const wishes = record.wishes.filter(({ role }) => role !== undefined);
  return settingsOf({ ...record, modes: {}, maintenance: [], attributes: {}, failures: {}, wishes });
}

/** Why a node with Systole 1.0 or earlier cannot get this configuration. Undefined: it can, or there is no such node. */
export function tooLongFor(olderNode: string | undefined, configuration: string): string | undefined {
  const { olderConfigurationBytes: most } = PLACEMENT_LIMITS;
  const bytes = olderNode === undefined ? 0 : asciiJson(configuration).length;
  if (bytes <= most) return undefined;
  return `${olderNode} runs an older Systole, which takes a configuration of at most ${most} bytes, and this one has ${bytes}; upgrade that node first`;
}

/** Applies changes to a record. Pure functions: the same record and change give the same result on every node. */
type Named<Item> = Readonly<Record<string, Item>>;

/** Why a change cannot be made, regardless of the rules of placement. Undefined: it can. */
export function obstacle(record: ClusterRecord, change: RecordChange): string | undefined {
  const isPartOfWhole = change.kind === "maintenance" && !change.on && change.group !== undefined;
  if (!isPartOfWhole || record.maintenance !== "cluster") return undefined;
  return `the whole cluster is in maintenance, and ${change.group} with it; end that for the whole cluster`;
}

/** Returns the same object when nothing changes. */
export function changedRecord(record: ClusterRecord, change: RecordChange): ClusterRecord {
  switch (change.kind) {
    case "mode": {
      const mode = change.mode === "online" ? undefined : change.mode;
      return withPart(record, "modes", withEntry(record.modes, change.node, mode));
    }
    case "maintenance":
      return withPart(record, "maintenance", maintained(record.maintenance, change.on, change.group));
    case "wish":
      return withPart(record, "wishes", wished(record.wishes, change.wish));
    case "clear": {
      // A ban on promotion may be all that keeps outdated data from being served.
      const left = record.wishes.filter(
        ({ group, role }) => role !== undefined || group !== (change.group ?? group),
      );
      return left.length === record.wishes.length ? record : { ...record, wishes: left };
    }
    case "revoke": {
      const left = record.wishes.filter((wish) => wishKey(wish) !== wishKey(change.wish));
      return withPart(record, "wishes", left);
    }
    case "disable": {
      const others = (record.disabled ?? []).filter((group) => group !== change.group);
      const disabled = change.on ? [...others, change.group].toSorted() : others;
      return withPart(record, "disabled", disabled.length === 0 ? undefined : disabled);
    }
    case "cluster-attribute": {
      const named = withEntry(record.clusterAttributes ?? {}, change.name, change.value);
      return withPart(record, "clusterAttributes", filled(named));
    }
    case "attribute": {
      const { node, name, value } = change;
      const named = withEntry(record.attributes[node] ?? {}, name, value);
      return withPart(record, "attributes", withEntry(record.attributes, node, filled(named)));
    }
    case "failures": {
      const counts = byName(Object.entries(change.counts).filter(([, times]) => times > 0));
      return withPart(record, "failures", withEntry(record.failures, change.node, filled(counts)));
    }
    case "configuration":
      return withPart(record, "configuration", change.text);
    default:
      return record;
  }
}

/** Repeating a move or ban with a time limit starts its time again. */
function wished(wishes: readonly RecordedWish[], wish: RecordedWish): readonly RecordedWish[] {
  const isThere = wish.forMs === undefined && wishes.some((other) => sameData(other, wish));
  return isThere ? wishes : [...wishes.filter((other) => !contradicts(wish, other)), wish];
}

/** A group can be moved to one node only, but banned from several. A ban on promotion protects data, so only another one replaces it. */
function contradicts(wish: RecordedWish, before: RecordedWish): boolean {
  if (wish.group !== before.group) return false;
  if (wish.role !== before.role) return false;
  return wish.node === before.node || (wish.kind === "move" && before.kind === "move");
}

/**
 * Without `group`: maintenance of the whole cluster begins, or all maintenance ends. A single group cannot be excluded while the whole cluster is in
 * maintenance.
 */
function maintained(
  before: ClusterRecord["maintenance"],
  on: boolean,
  group: string | undefined,
): ClusterRecord["maintenance"] {
  if (group === undefined) return on ? "cluster" : [];
  if (before === "cluster") return before;
  const others = before.filter((other) => other !== group);
  return on ? [...others, group].toSorted() : others;
}

function withPart<Part extends keyof ClusterRecord>(
  record: ClusterRecord,
  part: Part,
  value: ClusterRecord[Part],
): ClusterRecord {
  if (sameData(record[part], value)) return record;
  const next = { ...record, [part]: value };
  if (value === undefined) delete next[part];
  return next;
}

export function withEntry<Item>(before: Named<Item>, name: string, value: Item | undefined): Named<Item> {
  const others = Object.entries(before).filter(([other]) => other !== name);
  const entries = value === undefined ? others : [...others, [name, value] as const];
  return byName(entries);
}

/** Sorted, so that equal records have equal text. Works for any name, `__proto__` included. */
function byName<Item>(entries: readonly (readonly [string, Item])[]): Named<Item> {
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)));
}

function filled<Item>(entries: Named<Item>): Named<Item> | undefined {
  return Object.keys(entries).length === 0 ? undefined : entries;
}

function sameData(one: unknown, other: unknown): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other);
}

// The record in words, for people: what a change does, and which settings were lost when another record replaced this one.

/** Only this many settings are listed; for the others the number is given. */
const NAMED = 20;

function changeText(change: RecordChange): string {
  switch (change.kind) {
    case "mode":
      return `${change.node} is ${change.mode === "online" ? "online" : `in ${change.mode}`}`;
    case "maintenance":
      return `${change.group ?? "the cluster"} is ${change.on ? "" : "not "}in maintenance`;
    case "wish":
      return wishText(change.wish);
    case "clear":
      return `every move and ban of ${change.group ?? "all groups"} has ended`;
    case "attribute": {
      const { node, name, value } = change;
      return `${name} of ${node} is ${value ?? "as the configuration says"}`;
    }
    case "revoke":
      return `it has ended that ${wishText(change.wish)}`;
    case "disable":
      return `${change.group} is ${change.on ? "disabled" : "enabled"}`;
    case "cluster-attribute":
      return `${change.name} of the cluster is ${change.value ?? "deleted"}`;
    case "failures":
      return `the failures on ${change.node} are counted`;
    case "configuration":
      return "another configuration was agreed on";
    default:
      return change.kind;
  }
}

function wishText({ kind, group, node, role }: RecordedWish): string {
  if (role !== undefined) return `${group} is not to be promoted on ${node}`;
  return kind === "move" ? `${group} is to run on ${node}` : `${group} is kept away from ${node}`;
}

/** Settings that `one` has and `other` does not. */
export function settingsOnlyIn(one: ClusterRecord, other: ClusterRecord): readonly string[] {
  const others = new Set(settingsOf(other));
  const only = settingsOf(one).filter((saying) => !others.has(saying));
  if (one.configuration !== undefined && one.configuration !== other.configuration)
    only.push("another configuration was agreed on");
  return only.length <= NAMED ? only : [...only.slice(0, NAMED), `and ${only.length - NAMED} more`];
}

function settingsOf(record: ClusterRecord): string[] {
  const { modes, maintenance, wishes, attributes, failures, clusterAttributes = {}, disabled = [] } = record;
  const leftAlone = maintenance === "cluster" ? ["the cluster"] : maintenance;
  return [
    ...Object.entries(modes).map(([node, mode]) => `${node} is in ${mode}`),
    ...leftAlone.map((name) => `${name} is in maintenance`),
    ...wishes.map(wishText),
    ...disabled.map((group) => `${group} is disabled`),
    ...Object.entries(clusterAttributes).map(([name, value]) => `${name} of the cluster is ${value}`),
    ...pairs(attributes).map(([node, name, value]) => `${name} of ${node} is ${value}`),
    ...pairs(failures).map(([node, resource, times]) => `${resource} failed on ${node}: ${times}`),
  ];
}

function pairs<Item>(
  named: Readonly<Record<string, Readonly<Record<string, Item>>>>,
): readonly (readonly [string, string, Item])[] {
  return Object.entries(named).flatMap(([node, entries]) =>
    Object.entries(entries).map(([name, item]) => [node, name, item] as const),
  );
}
