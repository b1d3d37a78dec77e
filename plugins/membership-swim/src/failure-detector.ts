// Finds nodes that do not answer. `Prober` probes one node in each keepalive, and `Contacts` stores when each node was last heard.
import type { MembershipTimings } from "@systole/sdk";
import type { SeededRandom, Member, Members } from "./members.js";
import { LIMITS } from "./swim-limits.js";
import type { Outbox, Content } from "./frames.js";
import { Health } from "./health.js";
import type { NodeStates } from "./node-states.js";

export interface ProberInit {
  readonly timings: MembershipTimings;
  readonly members: Members;
  readonly outbox: Outbox;
  readonly random: SeededRandom;
  readonly health: Health;
  readonly contacts: Contacts;
  readonly nodeStates: NodeStates;
  /** Number of nodes that probe a node which has not answered this one. */
  readonly helpers: number;
  /** Returns the checksum over the states of all nodes, which is sent with each probe. */
  readonly sum: () => string;
}

interface Probe {
  readonly target: Member;
  readonly sentMs: number;
  /** The target was suspected before, so a missing answer is no sign of a problem on this node. */
  readonly wasSuspected: boolean;
  /** How long to wait for a direct answer, and then for an answer through the helpers. */
  readonly waitMs: number;
  /** Number of second attempts: one by each helper, and one by this node. 0 before the second attempts. */
  asked: number;
  /** Number of helpers that have reported a failure. */
  answers: number;
  postponedMs: number;
}

/** A probe on behalf of another node. */
interface Relay {
  /** The node that asked for the probe. */
  readonly by: string;
  readonly number: number;
  readonly untilMs: number;
}

/** Number of probes in each keepalive while this node joins or failures are likely. */
const EXTRA_PROBES = 4;
/** Failures are likely if more nodes than `suspicions`, plus one for every `nodes` nodes, are suspected at the same time. */
const USUAL = { suspicions: 2, nodes: 16 } as const;

/** Probes one node in each keepalive, in random order: first directly; without an answer again, and through a few helpers. */
export class Prober {
  private readonly probes = new Map<number, Probe>();
  /** When probes were sent that have failed recently. Their answers may still arrive. */
  private readonly failedAtMs = new Map<number, number>();
  private readonly relays = new Map<number, Relay>();
  private readonly urgent = new Set<Member>();
  private round: Member[] = [];
  private lastNumber = 0;
  private nextAtMs = Number.NEGATIVE_INFINITY;
  private hasFailed = false;
  /** The number of suspected nodes at the last step, if they were many. */
  private suspected = 0;

  constructor(private readonly parts: ProberInit) {}

  /** Probes this node before all others. */
  probeNext(member: Member): void {
    if (this.urgent.size < LIMITS.urgent) this.urgent.add(member);
  }

  advance(nowMs: number, isJoining: boolean): void {
    const { timings, contacts, members } = this.parts;
    const { keepaliveMs } = timings;
    // In a partition, the probes of this node may by chance all go to its own side. Those of a whole side hardly do.
    const suspected = this.manyAreSuspected() ? members.suspects.size : 0;
    if (suspected > this.suspected) contacts.doubt(suspected, nowMs - keepaliveMs, nowMs);
    this.suspected = suspected;
    if (nowMs >= this.nextAtMs) {
      this.nextAtMs = Math.max(this.nextAtMs + keepaliveMs, nowMs + keepaliveMs / 2);
      this.startProbes(nowMs, isJoining);
    }
    for (const [number, probe] of this.probes) this.checkProbe(number, probe, nowMs);
    for (const [number, relay] of this.relays) {
      if (nowMs < relay.untilMs) continue;
      this.relays.delete(number);
      this.parts.outbox.send(relay.by, { kind: "not-reached", number: relay.number });
    }
  }

  deadline(): number {
    let next = this.nextAtMs;
    for (const probe of this.probes.values()) next = Math.min(next, dueMs(probe));
    for (const { untilMs } of this.relays.values()) next = Math.min(next, untilMs);
    return next;
  }

  /** Gives all probes more time, because this node could not receive for `lateMs`. */
  postpone(lateMs: number): void {
    for (const probe of this.probes.values()) probe.postponedMs += lateMs;
  }

  heard(from: string, { kind, number, of }: Content, nowMs: number): void {
    const { members, outbox, timings, sum } = this.parts;
    switch (kind) {
      case "ping":
        return outbox.send(from, { kind: "ack", sums: sum(), ...(number !== undefined && { number }) });
      case "ack":
        return this.ackReceived(from, number, nowMs);
      case "reached": {
        const target = this.probes.get(number ?? 0)?.target;
        if (target !== undefined) members.heardOver(target, undefined, nowMs);
        return this.probeSucceeded(number, nowMs);
      }
      case "not-reached": {
        const probe = this.probes.get(number ?? 0);
        if (probe !== undefined) probe.answers += 1;
        return;
      }
      case "ask": {
        if (number === undefined || of === undefined || members.find(of) === undefined) return;
        if (this.relays.size >= LIMITS.relays) return;
        const untilMs = nowMs + 0.4 * timings.keepaliveMs;
        this.relays.set(this.nextNumber(), { by: from, number, untilMs });
        return outbox.send(of, { kind: "ping", number: this.lastNumber, sums: sum() });
      }
      default:
        return;
    }
  }

  private startProbes(nowMs: number, isJoining: boolean): void {
    const { members, outbox, random, health, sum } = this.parts;
    // The probes are also the pulse that keeps this node's addresses, so the only node of a cluster sends one to itself.
    if (members.peers.length === 0) return outbox.send(members.own.name, { kind: "ping" });
    // A probe whose answer is late costs eight times the frames, so more of them would keep an overload from ending.
    const hurries = (isJoining || this.failuresAreLikely()) && !health.isCongested(nowMs);
    const count = hurries ? Math.min(EXTRA_PROBES, members.peers.length) : 1;
    for (let sent = 0; sent < count; sent += 1) {
      const target = this.nextTarget(isJoining);
      if (target === undefined) break;
      this.probe(target, nowMs);
    }
    // A dead node may have returned, or may only have been cut off. So a few nodes keep probing each dead node.
    const { deadCount } = members;
    if (deadCount === 0 || random.next() * members.peers.length >= Math.max(deadCount, EXTRA_PROBES)) return;
    const dead = members.pickOne((member) => member.state === "dead") ?? members.peers.find(isDead);
    if (dead !== undefined) outbox.send(dead.name, { kind: "ping", sums: sum() });
  }

  private failuresAreLikely(): boolean {
    return this.hasFailed || this.parts.contacts.isDoubtful() || this.manyAreSuspected();
  }

  private manyAreSuspected(): boolean {
    const { suspects, peers } = this.parts.members;
    return suspects.size >= USUAL.suspicions + peers.length / USUAL.nodes;
  }

  private nextTarget(isJoining: boolean): Member | undefined {
    const { members, random, contacts } = this.parts;
    for (const member of this.urgent) {
      this.urgent.delete(member);
      if (member.isLive()) return member;
    }
    const wanted = contacts.isDoubtful()
      ? members.pickOne((member) => member.suspicion === undefined && contacts.isUncertain(member))
      : undefined;
    if (wanted !== undefined) return wanted;
    for (let seen = 0; seen <= members.peers.length; seen += 1) {
      if (this.round.length === 0) this.round = random.shuffled(members.peers);
      const member = this.round.pop();
      if (member?.isLive() === true || (isJoining && member?.state === "init")) return member;
    }
    return undefined;
  }

  private probe(target: Member, nowMs: number): void {
    const { outbox, health, sum } = this.parts;
    const number = this.nextNumber();
    outbox.send(target.name, { kind: "ping", number, sums: sum() });
    if (!target.isLive() || this.probes.size >= LIMITS.probes) return;
    const { waitMs } = health;
    const wasSuspected = target.suspicion !== undefined;
    this.probes.set(number, {
      target,
      sentMs: nowMs,
      wasSuspected,
      waitMs,
      asked: 0,
      answers: 0,
      postponedMs: 0,
    });
  }

  private checkProbe(number: number, probe: Probe, nowMs: number): void {
    if (nowMs < dueMs(probe)) return;
    const { members, outbox, helpers, contacts, sum } = this.parts;
    const { target } = probe;
    if (!target.isLive()) return void this.probes.delete(number);
    if (probe.asked > 0) return this.probeFailed(number, probe, nowMs);
    const asked = members.pickSome(
      helpers,
      (member) =>
        member !== target &&
        member.isLive() &&
        member.suspicion === undefined &&
        !contacts.isUncertain(member),
    );
    // Plus one, because this node tries again as well.
    probe.asked = asked.length + 1;
    for (const { name } of asked) outbox.send(name, { kind: "ask", number, of: target.name });
    outbox.send(target.name, { kind: "ping", number, sums: sum() });
  }

  private probeFailed(number: number, probe: Probe, nowMs: number): void {
    const { health, contacts, nodeStates } = this.parts;
    this.probes.delete(number);
    this.failedAtMs.set(number, probe.sentMs);
    const [oldest = 0] = this.failedAtMs.keys();
    if (this.failedAtMs.size > LIMITS.probes) this.failedAtMs.delete(oldest);
    // Helpers also report failures. If they are silent, the network of this node may be the problem.
    if (probe.answers < probe.asked - 1) health.worse();
    this.hasFailed ||= !probe.wasSuspected;
    const isFirstFailure = !probe.wasSuspected && !contacts.isUncertain(probe.target);
    const helpers = Array.from({ length: probe.asked - 1 }, (_, index) => index < probe.answers);
    contacts.recordAnswers(isFirstFailure ? [...helpers, false] : helpers, probe.sentMs, nowMs);
    nodeStates.missed(probe.target, probe.sentMs, nowMs);
  }

  private ackReceived(from: string, number: number | undefined, nowMs: number): void {
    const { members } = this.parts;
    const relay = this.relays.get(number ?? 0);
    if (relay === undefined) {
      if (this.probes.get(number ?? 0)?.target.name === from) return this.probeSucceeded(number, nowMs);
      const sentMs = this.failedAtMs.get(number ?? 0);
      if (sentMs === undefined) return;
      this.parts.health.answered(sentMs, nowMs);
      members.find(from)?.suspicion?.answered(sentMs);
      return;
    }
    this.relays.delete(number ?? 0);
    this.parts.outbox.send(relay.by, { kind: "reached", number: relay.number });
  }

  private probeSucceeded(number: number | undefined, nowMs: number): void {
    const probe = this.probes.get(number ?? 0);
    if (probe === undefined) return;
    this.probes.delete(number ?? 0);
    this.parts.health.better();
    this.parts.health.answered(probe.sentMs, nowMs);
    this.hasFailed = false;
    probe.target.reportedDead = false;
    probe.target.suspicion?.answered(probe.sentMs);
    if (!probe.wasSuspected) this.parts.contacts.recordAnswers([true], probe.sentMs, nowMs);
  }

  private nextNumber(): number {
    this.lastNumber += 1;
    return this.lastNumber;
  }
}

function dueMs({ sentMs, waitMs, asked, postponedMs }: Probe): number {
  return sentMs + waitMs * (asked > 0 ? 2 : 1) + postponedMs;
}

function isDead({ state }: Member): boolean {
  return state === "dead";
}

interface Outcome {
  readonly answered: boolean;
  readonly sentMs: number;
}

/** This node doubts its own network after `FAILURES` failures among its last `WINDOW` probes. */
const WINDOW = 8;
const FAILURES = 3;

/**
 * Stores when each node was last heard. A node that no peer suspects counts as heard while this node receives from any node, because peers would
 * report a suspicion. After too many failed probes or suspicions this node doubts its own network. Then only nodes that answer it directly count as heard.
 */
export class Contacts {
  /** When the last frame from any node arrived. */
  private contactMs: number | undefined;
  private outcomes: readonly Outcome[] = [];
  private doubtSinceMs: number | undefined;
  /** For each uncertain node: when the first doubt began since it answered. A further doubt is no sign of its life. */
  private readonly doubtedSinceMs = new Map<Member, number>();
  private probeAtMs = Number.POSITIVE_INFINITY;

  constructor(
    private readonly timings: MembershipTimings,
    private readonly members: Members,
    private readonly outbox: Outbox,
    private readonly deathAtMs: (member: Member) => number,
  ) {}

  heard(member: Member, { kind }: Content, nowMs: number): void {
    this.contactMs = nowMs;
    // Other frames do not show that the sender hears this node.
    if (kind !== "ack" && kind !== "reached" && kind !== "not-reached") return;
    member.answeredAtMs = nowMs;
    this.doubtedSinceMs.delete(member);
  }

  heardAtMs(member: Member): number | undefined {
    if (!member.isLive()) return member.aliveUntilMs;
    const { contactMs } = this;
    if (contactMs === undefined) return undefined;
    const lastMs = this.isUncertain(member)
      ? (this.doubtedSinceMs.get(member) ?? this.doubtSinceMs ?? contactMs)
      : contactMs;
    // The policy expects that a node which is declared dead was silent for `deadMs`.
    return Math.min(lastMs, this.deathAtMs(member) - this.timings.deadMs);
  }

  /** Records answers and failures of probes that were sent at `sentMs` to nodes that were not suspected. */
  recordAnswers(answers: readonly boolean[], sentMs: number, nowMs: number): void {
    const outcomes = answers.map((answered) => ({ answered, sentMs }));
    this.outcomes = [...this.outcomes, ...outcomes].slice(-WINDOW);
    const failed = this.outcomes.filter((outcome) => !outcome.answered);
    if (failed.length >= FAILURES)
      this.doubt(failed.length, Math.min(...failed.map((outcome) => outcome.sentMs)), nowMs);
  }

  /** Begins a doubt, unless the last one has had no time to be resolved. */
  doubt(unanswered: number, sinceMs: number, nowMs: number): void {
    if (this.doubtSinceMs !== undefined && nowMs < this.doubtSinceMs + this.timings.deadMs / 2) return;
    this.outcomes = [];
    this.doubtSinceMs = Math.max(sinceMs, this.doubtSinceMs ?? sinceMs);
    for (const member of this.members.peers)
      if (this.isUncertain(member) && !this.doubtedSinceMs.has(member))
        this.doubtedSinceMs.set(member, sinceMs);
    this.probeAtMs = nowMs;
    this.outbox.event("self.doubts", { unanswered });
  }

  /** Whether the node has not answered since this node began to doubt its own network. */
  isUncertain(member: Member): boolean {
    const { doubtSinceMs } = this;
    if (doubtSinceMs === undefined || !member.isLive()) return false;
    return (member.answeredAtMs ?? Number.NEGATIVE_INFINITY) < doubtSinceMs;
  }

  isDoubtful(): boolean {
    return this.doubtSinceMs !== undefined;
  }

  /** Probes all uncertain nodes in each keepalive, until each has answered or is dead. */
  advance(nowMs: number): void {
    if (nowMs < this.probeAtMs) return;
    const uncertain = this.members.peers.filter((member) => this.isUncertain(member));
    if (uncertain.length === 0) {
      this.doubtSinceMs = undefined;
      this.doubtedSinceMs.clear();
      this.probeAtMs = Number.POSITIVE_INFINITY;
      return;
    }
    this.probeAtMs = nowMs + this.timings.keepaliveMs;
    const asked = uncertain.filter(({ suspicion }) => suspicion === undefined);
    for (const { name } of asked.slice(0, LIMITS.uncertainProbes)) this.outbox.send(name, { kind: "ping" });
  }

  /** Moves the contact times, because this node could not receive for `lateMs`. */
  postpone(lateMs: number): void {
    if (this.contactMs !== undefined) this.contactMs += lateMs;
    if (this.doubtSinceMs !== undefined) this.doubtSinceMs += lateMs;
    for (const [member, sinceMs] of this.doubtedSinceMs) this.doubtedSinceMs.set(member, sinceMs + lateMs);
  }

  deadline(): number {
    return this.probeAtMs;
  }
}
