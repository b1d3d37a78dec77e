// heartbeat's membership protocol as a state machine without I/O: which nodes are alive, over which links they are heard, and when they have
// restarted.
import { newEvent } from "../../events/index.js";
import {
  type EngineEvent,
  type Membership,
  type MembershipInit,
  type MembershipInput,
  type MembershipMachine,
  type MembershipOutput,
  type MembershipTimings,
  type Message,
  type NodeState,
  type NodeView,
  textField,
  textMessage,
} from "../../ports/index.js";
import { GIVES_WAY_FIELD } from "../nodes.js";
import {
  heardOwnName,
  type IdentityContext,
  isAddressedTo,
  maySendUuid,
  noteUuid,
  Problems,
} from "./identity.js";
import { type JudgingContext, NodeRecord, ownLatenessMs, Roster } from "./roster.js";
import { CONTINUED, leftMembership, restoreNodes } from "./continuation.js";
import { DELETED, NodeList } from "./node-list.js";
import { type Instant, isUnsequenced, numberField, Outbox, Pulse } from "./outbox.js";
import { SeededRandom } from "./random.js";
import { Reliability } from "./reliability.js";
import { readState, stateIn, writeState } from "../whole-state.js";
import { LIMITS } from "../limits.js";
import { SequenceTracker } from "./sequence-tracker.js";

export const heartbeatMembership: Membership = { create: (init) => new HeartbeatMembership(init) };

/** A peer was heard just now if its last status message is not older than so many keepalives. */
const HEARD_KEEPALIVES = 2;

const PARTS = [NodeRecord, SequenceTracker];

class HeartbeatMembership implements MembershipMachine {
  readonly repeatsPublished = true;
  private readonly random: SeededRandom;
  private readonly roster: Roster;
  private readonly outbox: Outbox;
  private readonly reliability: Reliability;
  private readonly joining: Joining;
  private readonly nodes: NodeList;
  private readonly troubles = new Problems();
  private readonly identity: IdentityContext;
  private readonly pulse: Pulse;
  private startedAtMs: number | undefined;
  private dueMs = 0;
  private settled = false;
  private left = false;

  constructor(private readonly init: MembershipInit) {
    this.random = new SeededRandom(init.seed);
    const random = (): number => this.random.next();
    this.roster = new Roster(init, random);
    const uuidOf = (name: string) => this.roster.find(name)?.uuid;
    // Whether another node has the same uuid is known only once every node was heard or given up.
    const ownUuid = (): Uint8Array | undefined =>
      this.settled && maySendUuid(init.uuid, this.roster) ? init.uuid : undefined;
    this.outbox = new Outbox(init, uuidOf, () => this.roster.size(), ownUuid);
    this.reliability = new Reliability(init, this.outbox, random);
    this.joining = new Joining(this.outbox);
    this.nodes = new NodeList(init, this.roster, this.outbox);
    this.identity = { init, roster: this.roster, outbox: this.outbox, troubles: this.troubles };
    this.pulse = new Pulse(init, this.outbox, () => this.roster.own.state);
    if (init.continues === undefined) return;
    restoreNodes(this.roster, init.continues);
    this.settled = true;
  }

  step(input: MembershipInput, nowMs: number, wallMs: number): readonly MembershipOutput[] {
    const now = { nowMs, wallMs };
    if (this.left) return [];
    // The pieces of a report come before its `publish`. A status that is due must wait for that, or it would name the former report.
    if (input.kind === "message.send" && isUnsequenced(textField(input.message, "t") ?? "")) {
      this.outbox.send(input.message, now, input.to);
      return this.outbox.drain();
    }
    this.begin(now);
    this.troubles.advance(nowMs);
    const lateMs = ownLatenessMs(this.dueMs, nowMs, this.init.timings);
    if (lateMs > 0) {
      this.roster.extendSilence(lateMs);
      this.outbox.event("self.late", { lateMs: Math.round(lateMs) });
    }
    this.absorb(input, now);
    if (!this.left) this.doWhatIsDue(now);
    this.dueMs = this.left ? Number.POSITIVE_INFINITY : this.nextAtMs();
    return this.outbox.drain();
  }

  deadline(): number {
    return this.dueMs;
  }

  view(): readonly NodeView[] {
    return this.roster.view();
  }

  problems(): readonly string[] {
    return this.troubles.list();
  }

  snapshot(): unknown {
    return { version: 2, state: writeState(this, PARTS) };
  }

  resume(snapshot: unknown): void {
    readState(this, stateIn(snapshot, 2), PARTS);
  }

  continuation(nowMs: number, peersKeepaliveMs = 0): unknown {
    const { own, peers } = this.roster;
    // A peer that was unreachable just now may not hear this node either, and may have counted its silence for a while.
    const sinceMs = nowMs - HEARD_KEEPALIVES * Math.max(this.init.timings.keepaliveMs, peersKeepaliveMs);
    const isHeard = peers.every((peer) => !peer.isLive() || (peer.heardAtMs ?? nowMs) >= sinceMs);
    if (own.state !== "active" || this.left || !isHeard) return undefined;
    return leftMembership(this.roster, this.outbox.highest(), nowMs);
  }

  private begin(now: Instant): void {
    if (this.startedAtMs !== undefined) return;
    this.startedAtMs = now.nowMs;
    this.dueMs = now.nowMs;
    this.roster.own.generation = this.init.generation;
    this.roster.own.dialect = "systole";
    this.pulse.nextAtMs = now.nowMs;
    const { continues, self: node } = this.init;
    if (continues === undefined) return this.change(this.roster.own, "up", "started");
    // No message could be heard between the two daemons, so that time is no silence of the peers.
    this.roster.extendSilence(now.nowMs - continues.atMs);
    this.outbox.emit({ kind: "node.changed", node, from: "up", to: "active", reason: CONTINUED });
  }

  private nextAtMs(): number {
    return Math.min(
      this.pulse.nextAtMs,
      this.roster.own.state === "active" ? Number.POSITIVE_INFINITY : this.joining.deadline(),
      this.reliability.deadline(this.roster.peers),
      this.roster.deadline(this.judging()),
    );
  }

  private absorb(input: MembershipInput, now: Instant): void {
    switch (input.kind) {
      case "tick":
        return;
      case "message.received":
        return this.received(input.link, input.message, now);
      case "link.hinted":
        if (this.roster.linkHinted(input.node, input.link, this.outbox)) this.pulse.nextAtMs = now.nowMs;
        return;
      case "message.send":
        return this.outbox.send(input.message, now, input.to);
      case "publish":
        this.pulse.published = input.fields;
        return this.pulse.sendStatus(now);
      case "nodes.edit":
        this.outbox.emit({ kind: "nodes.edited", id: input.id, ...this.nodes.request(input.request, now) });
        return;
      case "leave":
        this.left = true;
        return;
    }
  }

  private doWhatIsDue(now: Instant): void {
    if (now.nowMs >= this.pulse.nextAtMs) this.pulse.beat(now);
    this.roster.declareDead(this.judging(), now.nowMs, this.outbox);
    this.reliability.tick(this.roster.peers, now);
    if (this.roster.own.state === "active") return;
    if (this.joining.advance(this.roster.others, now)) {
      this.settled = true;
      this.change(this.roster.own, "active", "joined");
      // Sent at the next tick, so that the message includes what the policy publishes about the change.
      this.pulse.nextAtMs = now.nowMs;
    } else if (!this.settled && this.roster.isSettled()) {
      this.settled = true;
    }
  }

  private received(link: string, message: Message, now: Instant): void {
    const type = textField(message, "t");
    const source = textField(message, "src")?.toLowerCase();
    if (type === undefined || source === undefined || numberField(message, "ts", 16) === undefined) {
      return this.outbox.event("message.incomplete", { link, type, source });
    }
    if (source === this.init.self) return heardOwnName(message, link, this.identity);
    const node = this.roster.find(source);
    if (node === undefined) return this.heardUnknownNode(source, link, type, now);
    if (node.kind === "ping") return this.heardEcho(node, link, type, now);
    this.heardPeer(node, link, type, message, now);
  }

  private heardUnknownNode(source: string, link: string, type: string, now: Instant): void {
    // The new node does not know this one yet, and ignores all other messages until it has received a status.
    if (this.nodes.heardUnknownNode(source, type, now) === "joined") return this.pulse.sendStatus(now);
    this.troubles.note(
      `foreign ${source}`,
      `${source} sends on ${link} with the key of this cluster and is not a node of it; add it to ha.cf, or give its own cluster another port and key`,
    );
    this.outbox.event("message.foreign", { link, source, type });
  }

  private heardEcho(node: NodeRecord, link: string, type: string, now: Instant): void {
    if (type !== "NS_st" || link !== node.name) return;
    this.roster.linkHeard(node, link, now.nowMs, this.outbox);
    node.heard(now.nowMs);
    if (node.state !== "ping") this.change(node, "ping", "answers");
  }

  private heardPeer(node: NodeRecord, link: string, type: string, message: Message, now: Instant): void {
    const isStatus = type === "status";
    const generation = numberField(message, "hg", 16) ?? node.generation;
    const sequence = isUnsequenced(type) ? undefined : numberField(message, "seq", 16);
    if (sequence === undefined && !isUnsequenced(type)) {
      return this.outbox.event("message.incomplete", { link, type, source: node.name });
    }
    const verdict = judgeLife(node, generation, sequence ?? 0, isStatus);
    if (!this.acceptLife(node, verdict, generation, now)) return;
    if (isStatus && noteUuid(node, message, this.identity)) this.nodes.persist();
    if (sequence !== undefined && node.isNews(link, sequence))
      this.roster.linkHeard(node, link, now.nowMs, this.outbox);
    if (sequence !== undefined && !this.reliability.arrived(node, sequence, now)) {
      return this.outbox.event("message.duplicate", { node: node.name, link, sequence });
    }
    if (isAddressedTo(message, this.init)) this.dispatch(node, type, message, now);
  }

  /** Returns false when the message was sent before the node restarted or died. */
  private acceptLife(node: NodeRecord, verdict: LifeCheck, generation: number, now: Instant): boolean {
    switch (verdict.kind) {
      case "same":
        return true;
      case "stale":
        this.outbox.event("message.stale", { node: node.name, generation });
        return false;
      case "replayed":
        this.troubles.note(
          `replayed ${node.name}`,
          `${node.name} sends generation ${generation} after ${node.generation}. A second machine has its name and key, its clock or its saved state was set back, or old packets are replayed. Switch that machine off, or correct the clock and restart the node`,
        );
        this.outbox.event("message.replayed", {
          node: node.name,
          generation,
          known: node.generation,
        });
        return false;
      case "new":
        if (verdict.unnoticed) this.change(node, "dead", node.released ? "stopped" : "restarted");
        node.returnReason = node.generation === 0 ? "started" : "restarted";
        node.begin(generation);
        this.troubles.end(`foreign ${node.name}`);
        // The restarted node does not know this one yet, and ignores all other messages until it has received a status.
        this.pulse.sendStatus(now);
        return true;
      case "healed":
        this.outbox.event("partition.healed", node.silence(now.nowMs));
        node.returnReason = "partition-healed";
        node.forgetSequence();
        // Both sides need the state of the other one, and of the ping nodes, at once.
        this.pulse.beat(now);
        return true;
    }
  }

  private dispatch(node: NodeRecord, type: string, message: Message, now: Instant): void {
    switch (type) {
      case "status":
        return this.heardStatus(node, message, now);
      case "NS_ackmsg":
        return this.reliability.acknowledged(node, message, this.roster.peers);
      case "NS_rexmit":
        return this.reliability.requested(node, message, now);
      case "NS_nak_rexmit":
        return this.reliability.refused(node, message);
      case "repnodes":
        return this.heardNodeList(node.name, message);
      case DELETED:
        return this.expelled(node.name);
      default:
        if (this.nodes.heard(type, node.name, message, now)) return;
        if (type === "shutdone") return this.saidGoodbye(node, message);
        return this.outbox.emit({ kind: "message.delivered", from: node.name, message });
    }
  }

  private heardNodeList(from: string, message: Message): void {
    if (!this.joining.isAsking()) return;
    if (this.nodes.adopt(from, message)) return this.joining.told();
    this.expelled(from);
  }

  private expelled(from: string): void {
    // Such a node serves nothing, and may be about to be added again.
    const waits =
      (this.init.awaitsPeers === true || this.init.mayBeDeleted === true) &&
      this.roster.own.state !== "active";
    if (!waits || !this.joining.wasRefused) this.outbox.event("node.expelled", { by: from });
    if (waits) return this.joining.refused();
    this.troubles.note(
      "expelled",
      `${from} says that this node was deleted from the cluster (hb_addnode brings it back)`,
    );
    this.outbox.emit({ kind: "expelled", by: from });
  }

  private heardStatus(node: NodeRecord, message: Message, now: Instant): void {
    const verdict = judgeStatus(node, message, now.nowMs, this.init.timings);
    for (const event of verdict.events) this.outbox.emit({ kind: "event", event });
    if (verdict.state === undefined) return;
    node.dialect = verdict.dialect;
    node.deadMs = verdict.deadMs ?? node.deadMs;
    node.heard(now.nowMs);
    // A newer status has arrived before: this one counts only as a sign of life.
    const sequence = numberField(message, "seq", 16) ?? 0;
    if (sequence < node.lastStatusSequence) return;
    node.lastStatusSequence = sequence;
    if (verdict.state !== node.state) this.change(node, verdict.state, node.returnReason);
    this.outbox.emit({ kind: "status.heard", from: node.name, message });
  }

  // A Systole node that says goodbye is dead at once. A node with heartbeat counts as alive until it falls silent.
  private saidGoodbye(node: NodeRecord, message: Message): void {
    const delivered = { kind: "message.delivered", from: node.name, message } as const;
    // The policy must know of that promise when it finds itself alone.
    const givesWay = textField(message, GIVES_WAY_FIELD) !== undefined;
    if (givesWay) this.outbox.emit(delivered);
    node.released = true;
    if (node.dialect === "systole") this.change(node, "dead", "stopped");
    if (!givesWay) this.outbox.emit(delivered);
  }

  private judging(): JudgingContext {
    const [{ timings }, awaitsPeers] = [this.init, this.init.awaitsPeers === true || this.joining.wasRefused];
    return { startedAtMs: this.startedAtMs ?? 0, timings, settled: this.settled, awaitsPeers };
  }

  private change(node: NodeRecord, to: NodeState, reason: string): void {
    this.roster.change(node, to, reason, this.outbox);
  }
}

/** How a node becomes active: every other node must have been heard or given up, and a peer must have sent the list of nodes. */
class Joining {
  private askAtMs: number | undefined;
  private answered = false;
  wasRefused = false;

  constructor(private readonly outbox: Outbox) {}

  /** Whether this node may become active now. Until then it asks a peer for the list of nodes. */
  advance(nodes: readonly NodeRecord[], now: Instant): boolean {
    if (!nodes.every((node) => node.isSettled())) {
      // A node was added after the question, which is not repeated meanwhile.
      if (now.nowMs >= this.deadline()) this.askAtMs = undefined;
      return false;
    }
    const peer = nodes.find((node) => node.kind === "normal" && node.isLive());
    if ((peer === undefined && !this.wasRefused) || this.answered) return true;
    if (this.askAtMs === undefined || now.nowMs >= this.askAtMs) {
      this.askAtMs = now.nowMs + LIMITS.nodeListRetryMs;
      if (peer !== undefined) this.outbox.send(textMessage({ t: "reqnodes" }), now, peer.name);
    }
    return false;
  }

  deadline(): number {
    return this.answered ? Number.POSITIVE_INFINITY : (this.askAtMs ?? Number.POSITIVE_INFINITY);
  }

  /** A question is pending. */
  isAsking(): boolean {
    return this.askAtMs !== undefined && !this.answered;
  }

  /** A peer has deleted this node. Only a list that has it again lets it become active. */
  refused(): void {
    this.wasRefused = true;
  }

  /** A peer has sent the list of nodes. */
  told(): void {
    this.answered = true;
  }
}

/**
 * Relation of a message to the restarts of its sender. A node's generation grows at each start, so messages from before a restart can be recognised.
 */
type LifeCheck =
  /** Sent since the node's last known start. */
  | { readonly kind: "same" }
  /** The node has restarted. `unnoticed`: it was never found dead. */
  | { readonly kind: "new"; readonly unnoticed: boolean }
  /** The node was considered dead but has not restarted: the network was cut. */
  | { readonly kind: "healed" }
  /** Sent before the node died or said goodbye. */
  | { readonly kind: "stale" }
  /** Of an earlier generation: a replayed message, or a node whose saved state was reset. */
  | { readonly kind: "replayed" };

/** Compares the generation of a message with the known one. Only a `status` can announce a restart or a return. */
function judgeLife(node: NodeRecord, generation: number, sequence: number, isStatus: boolean): LifeCheck {
  if (generation < node.generation) return { kind: "replayed" };
  if (generation > node.generation) {
    if (!isStatus) return { kind: "stale" };
    return { kind: "new", unnoticed: node.generation > 0 && node.isLive() };
  }
  if (node.state !== "dead") return { kind: "same" };
  if (!isStatus || node.released || sequence <= node.lastStatusSequence) return { kind: "stale" };
  return { kind: "healed" };
}

/** What a peer's `status` says: its state, its program, the deadtime that it asks for, and whether it was late. */
interface StatusCheck {
  /** Undefined: the state is unknown to this version. */
  readonly state: "up" | "active" | undefined;
  readonly dialect: NodeView["dialect"];
  readonly deadMs: number | undefined;
  readonly events: readonly EngineEvent[];
}

/** A status with this field comes from Systole. The value belongs to the resource policy. */
const DIALECT_FIELD = "systole";

function judgeStatus(
  node: NodeRecord,
  message: Message,
  nowMs: number,
  timings: MembershipTimings,
): StatusCheck {
  const events: EngineEvent[] = [];
  const silentMs = node.heardAtMs === undefined ? 0 : nowMs - node.heardAtMs;
  if (node.isLive() && silentMs > timings.warnMs) {
    const fields = { node: node.name, silentMs: Math.round(silentMs), warnMs: timings.warnMs };
    events.push(newEvent("node.late", fields));
  }
  const text = textField(message, "st");
  const state = text === "active" ? "active" : text === "up" || text === "init" ? "up" : undefined;
  if (state === undefined) {
    events.push(newEvent("status.unknown", { node: node.name, status: text }));
  }
  const dialect = textField(message, DIALECT_FIELD) === undefined ? "heartbeat" : "systole";
  const advertisedMs = numberField(message, "dt", 16);
  const deadMs = advertisedMs !== undefined && advertisedMs > 0 ? advertisedMs : undefined;
  return { state, dialect, deadMs, events };
}
