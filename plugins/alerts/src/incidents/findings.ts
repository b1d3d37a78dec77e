// What this node sees wrong: the problems of its status, and the events of failures that may be over before the status is read again.
import { withoutSecrets } from "@systole/sdk";
import {
  adviceOf,
  entrySentence,
  isResourceFailure,
  type JournalEntry,
  type LocalNode,
  type NodeStatus,
  sanitize,
  type StatusProblem,
  typed,
} from "@systole/sdk/daemon";
import { shortened } from "../message.js";
import { type Finding, type Incident, isOpen, subjectOfNode } from "./ledger.js";

/** A problem counts after this time. An ordinary start or move is over sooner. */
export const LASTING_MS = 10_000;
/** A node may take this long to reboot, or to start after the others. */
const REBOOT_MS = 15 * 60_000;
/** An operator may take this long from saving an edit to the end of its `apply`. */
const EDIT_MS = 15 * 60_000;
/** An event is offered for this long, unless an incident has it sooner. */
const EVENT_MS = 120_000;
const MAX_FINDINGS = 100;
const MAX_TEXT_CHARACTERS = 400;

type Described = Omit<Finding, "state">;

export class Findings {
  /** By id: since when the status has a problem. */
  private sinceMs = new Map<string, number>();
  /** By id. `offeredMs` is absent until the finding is first read. */
  private readonly events = new Map<string, { readonly finding: Described; offeredMs?: number }>();
  private hasDrillBegun = false;
  /** The groups that a change of the configuration starts or restarts, until they are served. */
  private readonly starting = new Set<unknown>();

  constructor(private readonly node: Pick<LocalNode, "hasOpenJob" | "traitsOf">) {}

  /** Call it with every entry of the journal. */
  take(entry: JournalEntry): void {
    const { name } = typed(entry);
    if (/^(drill|update)\./.test(name)) this.hasDrillBegun = name === "drill.started";
    // The problems of a node that was apart need a moment to pass.
    if (name === "partition.healed") this.sinceMs.clear();
    if (entry.name === "daemon.reconfigured")
      for (const group of [entry.fields["starting"]].flat()) this.starting.add(group);
    if (name === "group.served") this.starting.delete(entry.fields["group"]);
    const finding = ofEvent(entry);
    // A daemon that a drill has killed does not remember the drill. The peers report a death during an update.
    if (finding === undefined || this.isDrilling() || (name === "daemon.died" && this.node.hasOpenJob()))
      return;
    if (this.events.size < MAX_FINDINGS) this.events.set(finding.id, { finding });
  }

  /** Forgets the events that an incident has, and those that were offered for too long. */
  forget(incidents: readonly Incident[], nowMs: number): void {
    const faults = incidents.filter(isOpen).flatMap((one) => one.faults);
    for (const [id, event] of this.events) {
      const { node, eventMs } = event.finding;
      // Each node notes a time of its own for what all of them see.
      const isKnown = faults.some((one) => one.id === id && (node === undefined || one.eventMs === eventMs));
      event.offeredMs ??= nowMs;
      if (isKnown || nowMs - event.offeredMs > EVENT_MS) this.events.delete(id);
    }
  }

  /** `nowMs`: monotonic. */
  read(status: NodeStatus, nowMs: number): readonly Finding[] {
    const found = new Map<string, Finding>();
    for (const [id, { finding }] of this.events) found.set(id, { ...finding, state: "past" });
    // A change that has restarted nothing that serves is followed by no `group.served`.
    if (status.stable && status.groups.every(({ unservedMs }) => unservedMs === undefined))
      this.starting.clear();
    const before = this.sinceMs;
    const isDrilling = this.isDrilling();
    this.sinceMs = new Map();
    for (const alert of (status.alerts ?? [])
      .filter((one) => !this.node.traitsOf(one.name).isPlanned)
      .slice(0, MAX_FINDINGS)) {
      const finding = ofAlert(alert, status, this.node);
      const sinceMs = isDrilling ? nowMs : (before.get(finding.id) ?? nowMs);
      this.sinceMs.set(finding.id, sinceMs);
      const event = found.get(finding.id);
      const patienceMs = isDrilling
        ? Number.POSITIVE_INFINITY
        : this.isBeingMended(alert, status)
          ? EDIT_MS
          : patienceMsFor(alert, status);
      const early = patienceMs > LASTING_MS ? "expected" : "young";
      const state = event !== undefined || nowMs - sinceMs >= patienceMs ? "lasting" : early;
      found.set(finding.id, { ...event, ...finding, state });
    }
    return [...found.values()];
  }

  /** A start that fails is reported by its event. */
  private isBeingMended(alert: StatusProblem, { stable }: NodeStatus): boolean {
    const { subject, isMendedByChange } = this.node.traitsOf(alert.name);
    return isMendedByChange
      ? this.node.hasOpenJob()
      : subject === "group" && !stable && this.starting.has(alert.about[0]);
  }

  private isDrilling(): boolean {
    return this.hasDrillBegun && this.node.hasOpenJob();
  }
}

/** How long a problem may last before it is a fault. */
function patienceMsFor(
  { name, about: [first = ""] }: StatusProblem,
  { nodes, record, stable }: NodeStatus,
): number {
  if (name === "configuration-not-applied") return EDIT_MS;
  const wasNeverHeard = nodes.some((node) => node.name === first && node.generation === 0);
  if (name === "node-stopped" || (name === "node-silent" && wasNeverHeard))
    return record?.modes[first] === undefined ? REBOOT_MS : Number.POSITIVE_INFINITY;
  // A peer that reboots takes the carrier of a direct cable with it, and a standby of a database.
  const isRebooting = nodes.some(({ state, reason }) => state === "dead" && reason === "stopped");
  if (name === "failover-unsafe" && Object.keys(record?.modes ?? {}).length > 0)
    return Number.POSITIVE_INFINITY;
  if (name === "failover-unsafe" && (isRebooting || !stable)) return REBOOT_MS;
  return isRebooting && (name === "cut-off" || name === "carrier-lost") ? REBOOT_MS : LASTING_MS;
}

function ofAlert(alert: StatusProblem, status: NodeStatus, local: Pick<LocalNode, "traitsOf">): Described {
  const { about, level, title, text, advice, on } = alert;
  // To a new daemon, a node that was stopped is a silent one.
  const name = alert.name === "node-stopped" ? "node-silent" : alert.name;
  const [first = ""] = about;
  // Every node misses a silent one.
  const node = !local.traitsOf(alert.name).ofCluster && name !== "node-silent" ? status.node : undefined;
  const { subject } = local.traitsOf(name);
  const group =
    name === "resource-failed" ? groupWith(first, status) : subject === "group" ? first : undefined;
  const missed =
    subject === "loss" ? status.alerts?.find((one) => one.name === "node-silent")?.about[0] : undefined;
  const ofNode = subject === "node" ? first : missed;
  const other = group === undefined ? `${name} ${first}` : `group ${group}`;
  return {
    // A problem that becomes an outage is a new fault.
    id: idOf(name, first, on === undefined ? node : `${on} ${level}`),
    subject: ofNode === undefined ? other : subjectOfNode(ofNode),
    ...(node !== undefined && { node }),
    isOutage: level === "outage",
    ...(title !== undefined && { title: safe(title) }),
    text: safe(text),
    ...(advice !== undefined && { advice: safe(advice) }),
  };
}

function groupWith(resource: string, { groups }: NodeStatus): string | undefined {
  return groups.find(({ resources }) => resources.some(({ name }) => name === resource))?.key;
}

function ofEvent(entry: JournalEntry): Described | undefined {
  const self = entry.node;
  const event = typed(entry);
  const { name, fields } = event;
  const { group = "" } = fields;
  const finding = (id: string, subject: string, rest: Partial<Described> = {}): Described => {
    const advice = adviceOf(entry, self);
    const text = safe(rest.text ?? entrySentence(entry));
    return {
      id,
      subject,
      isOutage: false,
      eventMs: Date.parse(entry.time),
      ...(advice && { advice }),
      ...rest,
      text,
    };
  };
  if (isResourceFailure(event)) {
    const { resource = "" } = event.fields;
    const title = `${resource} has failed on ${self}.`;
    return finding(idOf(name, resource, self), `group ${group}`, { node: self, title });
  }
  if (name === "node.changed" && fields.to === "dead" && fields.node !== self) {
    const { node = "", from, reason } = fields;
    if (from === "init" || from === "ping" || reason === "stopped") return undefined;
    const text = `${node} ${reason === "restarted" ? "has restarted without notice" : "was offline"}.`;
    return finding(idOf("node-silent", node), subjectOfNode(node), { text });
  }
  // A machine that has only paused is never declared dead.
  if (name === "group.taken-early")
    return finding(idOf(name, self, self), subjectOfNode(self), {
      node: self,
      text: `${self} did not answer for a moment, so ${fields.by} has taken over.`,
    });
  if (name === "daemon.died")
    return finding(idOf(name, self, self), subjectOfNode(self), {
      node: self,
      title: `The daemon of ${self} has died.`,
    });
  // It is a part of the loss of this node, which the new owner has reported.
  if (name === "group.yielded" && fields.to !== undefined)
    return finding(idOf(name, fields.to, self), subjectOfNode(self), {
      node: self,
      title: `${self} and ${fields.to} had a split brain.`,
      text: `${self} and ${fields.to} have both run groups, such as ${group}, during a network partition.`,
    });
  if (name === "fence.done") return finding(idOf(name, fields.node ?? ""), subjectOfNode(fields.node ?? ""));
  if (name === "drill.failed" && fields.result === "failed")
    return finding(idOf(name, group), "drill", {
      title: `The drill of ${group} has failed.`,
      text: `The drill of ${group} has failed. Reason: ${fields.reason}.`,
    });
  return undefined;
}

function idOf(name: string, about: string, node = ""): string {
  return `${name} ${about} ${node}`;
}

function safe(text: string): string {
  return shortened(sanitize(withoutSecrets(text).replaceAll(/\s+/g, " ")), MAX_TEXT_CHARACTERS);
}
