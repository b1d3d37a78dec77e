// The known nodes and their states. Each change of a state is reported once. A medium's hint never shortens deadtime: anyone who may write to a broker can
// send one, and a broker may repeat an old one.
import type {
  LinkState,
  MembershipInit,
  MembershipTimings,
  NodeKind,
  NodeState,
  NodeView,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Outbox } from "./outbox.js";
import { SequenceTracker } from "./sequence-tracker.js";

export class Roster {
  readonly own: NodeRecord;
  private readonly pings: readonly NodeRecord[];
  private readonly links: readonly string[];
  /** All normal nodes including this one, in the order of the configuration, then in the order in which they were added. */
  private normal: readonly NodeRecord[] = [];
  /** All normal nodes except this one. */
  peers: readonly NodeRecord[] = [];
  /** Peers, followed by ping nodes. */
  others: readonly NodeRecord[] = [];

  constructor(
    private readonly init: MembershipInit,
    private readonly random: () => number,
  ) {
    this.links = [...new Set(init.media)];
    this.own = this.record(init.self);
    const names = init.nodes.includes(init.self) ? init.nodes : [...init.nodes, init.self];
    const normal = names.map((name) => (name === init.self ? this.own : this.record(name)));
    this.pings = init.pingNodes.map(
      ({ name }) => new NodeRecord(name, "ping", init.timings.pingDeadMs, [name], 0),
    );
    this.setNodes(normal);
  }

  private setNodes(normal: readonly NodeRecord[]): void {
    this.normal = normal;
    this.peers = normal.filter((node) => node !== this.own);
    this.others = [...this.peers, ...this.pings];
  }

  /** Names of all normal nodes, this one included. */
  names(): readonly string[] {
    return this.normal.map((node) => node.name);
  }

  /** Number of nodes, ping nodes included. */
  size(): number {
    return 1 + this.others.length;
  }

  add(name: string): NodeRecord {
    const node = this.record(name);
    this.setNodes([...this.normal, node]);
    return node;
  }

  remove(name: string): void {
    this.setNodes(this.normal.filter((node) => node.name !== name || node === this.own));
  }

  find(name: string): NodeRecord | undefined {
    return this.others.find((node) => node.name === name);
  }

  /** Every node was heard since the start, or was given up. */
  isSettled(): boolean {
    return this.others.every((node) => node.isSettled());
  }

  change(node: NodeRecord, to: NodeState, reason: string, outbox: Outbox): void {
    const from = node.state;
    node.state = to;
    node.reason = reason;
    outbox.emit({ kind: "node.changed", node: node.name, from, to, reason });
  }

  linkHeard(node: NodeRecord, name: string, nowMs: number, outbox: Outbox): void {
    const link = node.links.get(name);
    if (link === undefined) return;
    link.heardAtMs = nowMs;
    if (link.state === "up") return;
    link.state = "up";
    outbox.emit({ kind: "link.changed", node: node.name, link: name, to: "up" });
  }

  /**
   * A medium reports, without proof, that a peer has disconnected. The link is down until the peer is heard on it again. The time when the peer is
   * considered dead does not change. Returns false when nothing has changed.
   */
  linkHinted(name: string, link: string, outbox: Outbox): boolean {
    const record = this.peers.find((node) => node.name === name)?.links.get(link);
    if (record === undefined || record.state === "dead") return false;
    record.state = "dead";
    outbox.event("link.hinted", { node: name, link });
    outbox.emit({ kind: "link.changed", node: name, link, to: "dead" });
    return true;
  }

  /** Declares links and nodes dead that were silent for too long. */
  declareDead(context: JudgingContext, nowMs: number, outbox: Outbox): void {
    for (const node of this.others) {
      for (const [name, link] of node.links) {
        if (nowMs < linkDeathAtMs(node, link)) continue;
        link.state = "dead";
        outbox.emit({ kind: "link.changed", node: node.name, link: name, to: "dead" });
      }
      if (nowMs < deathAtMs(node, context)) continue;
      node.forgetSequence();
      this.change(node, "dead", node.released ? "stopped" : "silent", outbox);
    }
  }

  extendSilence(lateMs: number): void {
    extendSilence(this.others, lateMs);
  }

  /** When the next silent node or link is considered dead. */
  deadline(context: JudgingContext): number {
    let next = Number.POSITIVE_INFINITY;
    for (const node of this.others) {
      next = Math.min(next, deathAtMs(node, context));
      for (const link of node.links.values()) next = Math.min(next, linkDeathAtMs(node, link));
    }
    return next;
  }

  view(): readonly NodeView[] {
    return [{ ...this.own.view(), links: this.ownLinks() }, ...this.others.map((node) => node.view())];
  }

  /** A link of this node is up while a peer is heard over it. Nothing else is known about it here. */
  private ownLinks(): NodeView["links"] {
    const heard = (name: string): boolean => this.peers.some((peer) => peer.links.get(name)?.state === "up");
    return [...this.own.links.keys()].map((name) => ({ name, state: heard(name) ? "up" : "dead" }));
  }

  private record(name: string): NodeRecord {
    const residue = Math.floor(this.random() * LIMITS.ackEvery);
    return new NodeRecord(name, "normal", this.init.timings.deadMs, this.links, residue);
  }
}

/** What this node knows about one node, which may be a ping node. */
interface Link {
  state: LinkState;
  heardAtMs: number;
  /** The highest sequence number received over this link. A repetition is not a sign of life. */
  sequence: number;
}

export const DEFAULT_WEIGHT = 100;

export class NodeRecord {
  state: NodeState = "init";
  reason = "not heard yet";
  generation = 0;
  dialect: NodeView["dialect"] = "unknown";
  uuid: Uint8Array | undefined;
  weight = DEFAULT_WEIGHT;
  site: string | undefined;
  /** When the node was added, if that was after the start. */
  knownSinceMs: number | undefined;
  /** Time of the last accepted sign of life: a `status`, or the answer of a ping node. */
  heardAtMs: number | undefined;
  /** By how much its silence may be longer, because this node itself was late since. */
  excusedMs = 0;
  lastStatusSequence = 0;
  /** The reason that is reported when its next `status` makes it alive. */
  returnReason = "started";
  /** It has said goodbye after it stopped its groups. */
  released = false;
  sequence = new SequenceTracker();
  /** When to request each missing message. */
  readonly requests = new Map<number, number>();
  /** The highest message of this node that it has acknowledged. */
  acknowledged = 0;
  /** The highest message of it that this node has acknowledged. */
  lastAckSent = 0;
  readonly links = new Map<string, Link>();

  constructor(
    readonly name: string,
    readonly kind: NodeKind,
    /** Silence after which the node is offline. Normal nodes announce their own value. */
    public deadMs: number,
    linkNames: readonly string[],
    /** Remainder of the sequence numbers that are acknowledged. */
    readonly ackResidue: number,
  ) {
    for (const link of linkNames)
      this.links.set(link, { state: "dead", heardAtMs: Number.NEGATIVE_INFINITY, sequence: 0 });
  }

  isLive(): boolean {
    return this.state === "up" || this.state === "active" || this.state === "ping";
  }

  /** Records a valid sign of life. */
  heard(nowMs: number): void {
    this.heardAtMs = nowMs;
    this.excusedMs = 0;
  }

  /** Whether the message is at least as new as the node's last status, and new on this link. */
  isNews(link: string, sequence: number): boolean {
    const record = this.links.get(link);
    if (record === undefined || sequence < this.lastStatusSequence || sequence <= record.sequence)
      return false;
    record.sequence = sequence;
    return true;
  }

  /** Fields of an event: whole ms since the last sign of life, or 0 when there was none. */
  silence(nowMs: number): { readonly node: string; readonly silentMs: number } {
    const silentMs = this.heardAtMs === undefined ? 0 : Math.round(nowMs - this.heardAtMs);
    return { node: this.name, silentMs };
  }

  /** Was heard since the start, or was given up. */
  isSettled(): boolean {
    return this.state !== "init";
  }

  /** The node has restarted with this generation. */
  begin(generation: number): void {
    this.generation = generation;
    this.released = false;
    this.lastStatusSequence = 0;
    for (const link of this.links.values()) link.sequence = 0;
    this.forgetSequence();
  }

  /** Resets reliable delivery, because the node has restarted or is dead. */
  forgetSequence(): void {
    this.sequence = new SequenceTracker();
    this.requests.clear();
    this.acknowledged = 0;
    this.lastAckSent = 0;
  }

  view(): NodeView {
    return {
      name: this.name,
      kind: this.kind,
      state: this.state,
      reason: this.reason,
      generation: this.generation,
      dialect: this.dialect,
      links: [...this.links].map(([name, link]) => ({ name, state: link.state })),
      // Includes the extra time, so that others who judge by this value grant it as well.
      heardAtMs: this.heardAtMs === undefined ? undefined : this.heardAtMs + this.excusedMs,
      ...(this.uuid !== undefined && { uuid: this.uuid }),
      ...(this.weight === DEFAULT_WEIGHT ? {} : { weight: this.weight }),
      ...(this.site === undefined ? {} : { site: this.site }),
    };
  }
}

/** What decides when an unreachable node is dead. A node that was late itself extends the time for all others by its own delay. */
export interface JudgingContext {
  readonly startedAtMs: number;
  readonly timings: MembershipTimings;
  /** Every node was heard or given up once. From then on each node's own deadtime applies instead of initdead. */
  readonly settled: boolean;
  readonly awaitsPeers: boolean;
}

/** When the node is offline if it stays silent; Infinity when it is dead already. */
function deathAtMs(node: NodeRecord, context: JudgingContext): number {
  if (node.state === "dead") return Number.POSITIVE_INFINITY;
  const initialMs = (node.knownSinceMs ?? context.startedAtMs) + context.timings.initialDeadMs;
  const isAwaited = context.awaitsPeers && !context.settled && node.kind === "normal";
  if (node.heardAtMs === undefined) return isAwaited ? Number.POSITIVE_INFINITY : initialMs;
  const silentMs = node.heardAtMs + node.deadMs + node.excusedMs;
  return context.settled ? silentMs : Math.max(silentMs, initialMs);
}

/** When the link is dead if it stays silent; Infinity when it is dead already. */
function linkDeathAtMs(node: NodeRecord, link: Link): number {
  if (link.state === "dead") return Number.POSITIVE_INFINITY;
  return link.heardAtMs + node.deadMs + node.excusedMs;
}

/** By how much this node is late; 0 for a delay of up to one keepalive, which is normal on a busy machine. */
export function ownLatenessMs(dueMs: number, nowMs: number, timings: MembershipTimings): number {
  const lateMs = nowMs - dueMs;
  return lateMs > timings.keepaliveMs ? lateMs : 0;
}

/**
 * Extends the allowed silence by the longest time in which this node could not listen, not by the sum: messages that arrived meanwhile are read
 * afterwards. With the sum, a node that is always late would never find out that it is isolated.
 */
function extendSilence(nodes: Iterable<NodeRecord>, lateMs: number): void {
  for (const node of nodes) node.excusedMs = Math.max(node.excusedMs, lateMs);
}
