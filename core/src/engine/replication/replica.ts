// Decides what one copy of a replicated service does next. It is primary-backup replication as in Vertical Paxos (Lamport, Malkhi and Zhou, 2009): the
// service replicates its log itself, and the nodes agree only on the primary and its synchronous standbys.
//
// | data         | server  | next                                                          | in          |
// |--------------|---------|---------------------------------------------------------------|-------------|
// | any          | any     | while no database is chosen, one node founds it               | election.ts |
// | none, unused | none    | is copied from the primary                                    | standby.ts  |
// | foreign      | none    | waits for an operator                                         | standby.ts  |
// | earlier      | standby | becomes current if it has not diverged, else rewound or copied | standby.ts  |
// | current      | standby | seals itself for each ballot, and follows its leader          | standby.ts  |
// | current      | standby | if placement wants it, stands for election                    | election.ts |
// | current      | primary | keeps the sync set true; stops for a higher ballot            | primary.ts  |
//
// Invariants, which hold under any timing:
// 1. Every acknowledged write is on the leader of the latest committed sync set, and on `count` of its `nodes`.
// 2. A server is promoted only under a committed sync set of its own, and every start is a start as a standby, or is put off.
// 3. A copy that is sealed for a ballot never confirms a write of a lower one.
// 4. A copy that counts is a prefix of the log of its `lineage`. Data is replaced only while the sync set does not count on it.
// 5. No election ends while a fork is known, or while a later sync set may have been lost. Only a forced promotion gives up a write.
// 6. Unless alone.ts allows it, no write is acknowledged without a standby.
// 7. Data that may have an acknowledged write which the primary lacks is never rewound, and deleted only by an operator's order.
import type { ReplicaState } from "../../ports/index.js";
import { latestKnown, learnStep } from "./agreement.js";
import { isOfFormerEra, mayHaveGoneOn } from "./electable.js";
import {
  canElectWithoutSelf,
  electionStep,
  forcedStep,
  foundingStep,
  foundsAnew,
  isSealed,
} from "./election.js";
import {
  dataOf,
  type Facts,
  hasWholeData,
  heardPeers,
  isEstablished,
  livePrimary,
  type Memory,
  type Note,
  ownName,
  REPLICATION_LIMITS,
  type ReplicaStep,
  type Report,
  sourceOf,
  wait,
} from "./facts.js";
import { Failures } from "./failures.js";
import { givesWay, isFit } from "./fitness.js";
import { Lag } from "./lag.js";
import { isForked, noteStep } from "./own-data.js";
import { handOverStep, hasSuccessor, mayResume, noteFollowers, primaryStep } from "./primary.js";
import { isRolledBack } from "./rollback.js";
import { Stall, whyStalled, whyUnconfirmed } from "./stall.js";
import { catchUpStep, isCopyOrdered, replaceStep, standbyStep } from "./standby.js";
import { type Ballot, isSameBallot, type SyncSet } from "./sync-set.js";

/** What a copy is doing during each step. Other steps are short, and change nothing that is shown. */
const STATES: Partial<Record<ReplicaStep["kind"], ReplicaState>> = {
  start: "recovering",
  found: "recovering",
  stop: "stopping",
  lead: "promoting",
  rewind: "rewinding",
  copy: "copying",
};

export class Replica {
  private readonly memory: Memory = {
    source: "unknown",
    sealedFor: undefined,
    detachedFor: undefined,
    fetching: undefined,
    completeSinceMs: undefined,
    confirmed: undefined,
    enforced: undefined,
    streamedAtMs: new Map(),
    standsBackUntilMs: -Infinity,
    isPromoting: false,
    isFounded: false,
    order: undefined,
    replaced: undefined,
  };
  private readonly failures = new Failures();
  private shown: { readonly state: ReplicaState; readonly why?: string | undefined } = { state: "stopped" };
  /** The server, or a rewind or copy, was started and not stopped. */
  private mayRun = false;
  private expectsServer = false;
  private readonly stall = new Stall();
  private readonly lag = new Lag();
  private readonly unconfirmed = new Stall();
  /** An urgent stop was decided, and the copy has not been at rest since. */
  private isEnding = false;
  private stoppedSinceMs: number | undefined;
  /** The ballot in which a write was confirmed since the promotion. */
  private serves: Ballot | undefined;
  /** The standbys of the last `confirm` that has succeeded. */
  private joined: readonly string[] | undefined;

  order(order: Memory["order"]): void {
    this.memory.order = order;
  }

  hasOrder(): boolean {
    return this.memory.order !== undefined;
  }

  /** Why the data cannot be taken over, as a forced promotion must. Undefined: that has not failed. */
  whyNotFounded(nowMs: number): string | undefined {
    return this.failures.isHeld("found", nowMs) ? this.failures.reason(nowMs) : undefined;
  }

  /** Processes an observation that was made while no step ran. Returns why the server has ended, if nobody has stopped it. */
  observe(facts: Facts): string | undefined {
    const { copy, note, nowMs } = facts;
    const { memory } = this;
    const hasEnded = this.expectsServer && copy.server === "stopped" && !facts.isMaintained;
    this.expectsServer = copy.server !== "stopped" && copy.server !== "unmanaged";
    this.isEnding = false;
    this.lag.note(copy, nowMs);
    this.stoppedSinceMs = copy.server === "stopped" ? (this.stoppedSinceMs ?? nowMs) : undefined;
    if (!this.expectsServer) this.forgetServer(nowMs);
    if (!this.expectsServer) memory.enforced = undefined;
    if (copy.server === "running") this.failures.succeeded("start");
    if (copy.isDrained === true && memory.source === undefined) memory.sealedFor = note.ballot;
    if (copy.receivedUpTo !== undefined && memory.source === undefined) memory.detachedFor = note.ballot;
    if (!hasEnded) return undefined;
    const reason = copy.reason ?? "it is not running any more";
    this.failures.note("start", `its server has ended (${reason})`, nowMs);
    return reason;
  }

  /** A daemon goes on with the primary that an earlier one has promoted. */
  adopt({ note }: Facts): void {
    this.serves = note.lineage;
  }

  next(facts: Facts): ReplicaStep {
    const [{ stall }, { nowMs }] = [this, facts];
    stall.note(
      this.isEnding ? (stall.reason(nowMs) ?? "its server cannot be stopped") : whyStalled(facts),
      nowMs,
    );
    this.unconfirmed.note(whyUnconfirmed(facts), nowMs);
    noteFollowers(facts, this.memory);
    if (facts.wish !== "primary") this.memory.standsBackUntilMs = -Infinity;
    const step = this.decide(facts);
    this.isEnding ||= step.kind === "stop" && step.urgent;
    // The step before may hang too, so that the stop never begins.
    if (this.isEnding) this.forgetServer(nowMs);
    const state = step.kind === "wait" ? step.state : STATES[step.kind];
    if (state !== undefined) this.shown = { state, why: step.kind === "wait" ? step.why : undefined };
    return this.failures.isHeld(step.kind, nowMs) ? wait("failed") : step;
  }

  /** Whether a step under way must be aborted, because `next` has returned another. */
  static supersedes(next: ReplicaStep, running: ReplicaStep): boolean {
    if (running.kind === "lead" || running.kind === "restart") return next.kind === "stop";
    if (running.kind === "stop") return next.kind === "stop" && next.urgent && !running.urgent;
    const waits = ["record", "confirm", "rewind", "copy"].includes(running.kind);
    return waits && JSON.stringify(next) !== JSON.stringify(running);
  }

  /** Called before a step. Its effect is unknown until `done`. */
  begins(step: ReplicaStep, nowMs: number): void {
    const { memory } = this;
    memory.isPromoting = step.kind === "lead";
    if (step.kind === "follow") memory.source = "unknown";
    if (step.kind === "confirm") memory.confirmed = memory.enforced = undefined;
    if (["start", "stop", "rewind", "copy"].includes(step.kind)) {
      this.forgetServer(nowMs);
      [this.mayRun, this.expectsServer] = [true, false];
    }
  }

  /** `isPossible`: false if `rewind` or `copy` has returned that. */
  done(step: ReplicaStep, { note, nowMs }: Facts, isPossible = true): void {
    const { memory } = this;
    if (step.kind !== "start") this.failures.succeeded(step.kind);
    switch (step.kind) {
      case "save":
        return this.saved(note, step.note);
      case "start":
        [memory.source, memory.isFounded, this.expectsServer] = [undefined, false, true];
        return;
      case "stop":
        this.mayRun = false;
        return;
      case "found":
        memory.isFounded = true;
        return;
      case "follow":
        memory.source = step.source;
        return;
      case "lead":
        memory.streamedAtMs.clear();
        for (const node of step.confirmers.nodes) memory.streamedAtMs.set(node, nowMs);
        return;
      case "restart":
        memory.streamedAtMs.clear();
        memory.order = undefined;
        return;
      case "confirm":
        memory.confirmed = memory.enforced = step.confirmers;
        [this.serves, this.joined] = [note.ballot, step.confirmers.nodes];
        return;
      case "rewind":
      case "copy":
        memory.replaced = isPossible ? step.ballot : "impossible";
    }
  }

  private saved(before: Note, note: Note): void {
    const { memory } = this;
    const isOrderTaken = isCopyOrdered(memory) && isCopyNoted(note, memory.order);
    if (note.replacing !== before.replacing || isOrderTaken) memory.replaced = undefined;
    if (!isSameBallot(note.ballot, before.ballot)) memory.completeSinceMs = undefined;
    const isFounded = memory.isFounded && note.lineage !== before.lineage;
    if (isCopyOrdered(memory) ? isOrderTaken : isFounded) memory.order = undefined;
    if (isFounded) memory.isFounded = false;
  }

  failed({ kind }: ReplicaStep, reason: string, nowMs: number): void {
    if (kind === "restart") this.memory.order = undefined;
    this.failures.note(kind, reason, nowMs);
  }

  report(facts: Facts): Report {
    const { note, copy, wish } = facts;
    const { memory } = this;
    const [data, isPrimary] = [dataOf(facts), this.isServing(facts)];
    const failure = isPrimary ? undefined : this.whyFailed(facts);
    const { ballot, syncSet, copyId, forks, wasRemoved } = note;
    const { position, progress, obstacle, restartFor, isClosed, trouble, lacks, subscribers, notice } = copy;
    const isAvailable = data === "current" && wish !== "stopped" && failure === undefined;
    const isOffered = isAvailable && wish !== "leaving" && !givesWay(facts);
    const isApplying = !isSealed(facts, memory) && isSameBallot(memory.detachedFor, ballot);
    return {
      ballot,
      syncSet,
      copyId,
      forks,
      wasRemoved,
      name: ownName(facts),
      sourceAddresses: copy.sourceAddresses ?? [],
      ...(note.lineage === undefined && copyId === undefined && { isNew: true }),
      ...(facts.cannotSave && { cannotSave: true }),
      ...(isForked(facts) && { isForked: true }),
      ...(failure === undefined ? this.shown : { state: "failed", why: failure }),
      data,
      isSealed: isSealed(facts, memory) && copy.server === "running",
      ...(isApplying && copy.server === "running" && { sealedAt: copy.receivedUpTo }),
      isAvailable,
      ...(copy.server === "stopped" && { isStopped: true }),
      isLeaving: wish === "leaving" || wish === "stopped",
      mayLead: isOffered && (isPrimary || (this.shown.state !== "stopping" && isFit(facts, memory))),
      position,
      timeline: copy.timeline,
      filesDigest: copy.filesDigest,
      reached: facts.reached,
      ...(isRolledBack(facts) && { isRolledBack: true }),
      ...(livePrimary(facts)?.report.lateFollowers?.includes(ownName(facts)) && { isLate: true }),
      progress,
      obstacle,
      restartFor,
      isClosed,
      trouble,
      lacks,
      subscribers,
      notice,
      ...(copy.isDormant === true && ballot.leader === facts.self && { isDormant: true }),
      ...(livePrimary(facts) === undefined && { latestWriteMs: copy.latestWriteMs }),
      ...(isPrimary && this.ofPrimary(facts)),
    };
  }

  private ofPrimary({ copy, nowMs }: Facts): Partial<Report> & Pick<Report, "state"> {
    const { followers, stuckFollowers, confirmers = this.memory.confirmed, port, unreplicated } = copy;
    const joining = confirmers?.nodes.filter((name) => this.joined?.includes(name) === false) ?? [];
    const [waits, failure] = [this.unconfirmed.reason(nowMs), this.failures.reason(nowMs)];
    const outage =
      this.stall.reason(nowMs) ??
      (waits && failure ? `${waits}, and it cannot go on alone (${failure})` : waits);
    return {
      state: "primary",
      why: undefined,
      followers,
      stuckFollowers,
      ...(this.lag.late.length > 0 && { lateFollowers: this.lag.late }),
      confirmers,
      outage,
      ...(joining.length > 0 && { joining }),
      port,
      unreplicated,
    };
  }

  /** An election has more patience with a slow standby than a primary has. */
  private whyFailed(facts: Facts): string | undefined {
    const { nowMs } = facts;
    const counts = this.isEnding || this.stall.isOverdue(nowMs) || livePrimary(facts) !== undefined;
    return (counts ? this.stall.reason(nowMs) : undefined) ?? this.failures.reason(nowMs);
  }

  /** What a copy still saves while a step of its agent hangs, because the others may need its agreement. */
  noteBesideStep(facts: Facts): ReplicaStep | undefined {
    if (this.stall.reason(facts.nowMs) === undefined) return undefined;
    const step = learnStep(facts) ?? (this.isServing(facts) ? undefined : handOverStep(facts, this.memory));
    return step && this.failures.isHeld(step.kind, facts.nowMs) ? undefined : step;
  }

  /** The server is the primary, and a write has been confirmed since. */
  isServing({ note }: Facts): boolean {
    return isSameBallot(this.serves, note.ballot);
  }

  private decide(facts: Facts): ReplicaStep {
    const { self, note, wish } = facts;
    const { memory } = this;
    const mayStop = !facts.isMaintained || facts.isStopOrdered === true;
    const step =
      (mayStop ? this.stopStep(facts) : undefined) ??
      learnStep(facts) ??
      (facts.cannotSave && this.isServing(facts) ? undefined : noteStep(facts, this.isServing(facts)));
    if (step !== undefined) return step;
    if (wish === "stopped" && facts.isStopOrdered === true) return wait("stopped");
    if (facts.isMaintained && !this.isServing(facts))
      return isForked(facts)
        ? wait("blocked", "it was promoted or restored by hand")
        : wait("waiting", "it is in maintenance");
    if (memory.order === "promote" && hasWholeData(facts)) return forcedStep(facts, memory);
    if (wish === "stopped") return wait("stopped");
    const { syncSet } = note;
    const copies = [{ ...note, data: dataOf(facts) }, ...heardPeers(facts).map(({ report }) => report)];
    if (syncSet === undefined || foundsAnew(copies)) return foundingStep(facts, memory);
    const before = replaceStep(facts, syncSet, memory) ?? this.serverStep(facts, syncSet);
    if (before !== undefined) return before;
    if (dataOf(facts) === "earlier") return catchUpStep(facts, syncSet, memory);
    const isOpen = facts.copy.server === "running";
    const isLeader = isEstablished(note) && syncSet.leader === self;
    if (isLeader && facts.copy.isPrimary === true)
      return isOpen
        ? primaryStep(facts, syncSet, memory, this.isServing(facts))
        : wait("recovering", facts.copy.reason);
    if (!isOpen || wish !== "primary" || facts.nowMs < memory.standsBackUntilMs)
      return standbyStep(facts, memory);
    return isLeader && mayResume(facts, syncSet, memory)
      ? primaryStep(facts, syncSet, memory)
      : electionStep(facts, syncSet, memory);
  }

  private stopStep(facts: Facts): ReplicaStep | undefined {
    const { copy, note, wish, isUrgent, nowMs } = facts;
    const { memory, stall } = this;
    const runs = copy.server !== "stopped" && copy.server !== "unmanaged";
    const isStalled = stall.reason(nowMs) !== undefined;
    const stop = (urgent: boolean): ReplicaStep =>
      (isStalled ? handOverStep(facts, memory) : undefined) ?? {
        kind: "stop",
        urgent: urgent || isStalled,
      };
    if (wish === "stopped" && (runs || this.mayRun || copy.progress !== undefined)) return stop(isUrgent);
    if (!runs || note.replacing !== undefined) return undefined;
    // A restart may mend a server, but not its disk.
    const helps = (): boolean =>
      copy.server === "silent" || (copy.isPrimary === true && hasSuccessor(facts, memory));
    if (stall.isOverdue(nowMs) && helps()) return stop(true);
    if (copy.isPrimary !== true) return undefined;
    return isDeposed(facts) ? stop(true) : wish === "primary" ? undefined : stop(isUrgent);
  }

  /** The step towards a server of this agent. Undefined: there is one. */
  private serverStep(facts: Facts, syncSet: SyncSet): ReplicaStep | undefined {
    const { self, copy, note, nowMs } = facts;
    if (copy.server === "unmanaged") return { kind: "stop", urgent: false };
    if (copy.mustRestart === true && copy.isPrimary !== true) return { kind: "stop", urgent: false };
    const mayBeDormant = note.ballot.leader === self;
    // Another candidate may have to fetch its log.
    if (copy.isDormant === true && !mayBeDormant) return { kind: "start", mayBeDormant };
    if (copy.server !== "stopped") return undefined;
    const hasJustLed =
      note.lineage?.leader === self && nowMs - (this.stoppedSinceMs ?? 0) < REPLICATION_LIMITS.holdStartMs;
    const isOthersTurn =
      livePrimary(facts) === undefined && (syncSet.leader !== self || canElectWithoutSelf(facts, syncSet));
    const primary = this.failures.reason(nowMs) === undefined ? undefined : livePrimary(facts);
    const settingsFrom = primary && { ...sourceOf(primary, facts), port: primary.report.port };
    return hasJustLed && isOthersTurn
      ? wait("recovering", "it starts when another replica has been promoted")
      : { kind: "start", mayBeDormant, settingsFrom };
  }

  private forgetServer(nowMs: number): void {
    const { memory } = this;
    if (this.serves !== undefined) memory.standsBackUntilMs = nowMs + REPLICATION_LIMITS.standBackMs;
    this.serves =
      memory.sealedFor =
      memory.detachedFor =
      memory.completeSinceMs =
      memory.confirmed =
        undefined;
    memory.source = "unknown";
  }
}

function isCopyNoted({ replacing, expendable }: Note, order: Memory["order"]): boolean {
  return replacing === "copy" && (order === "copy" || expendable === "all");
}

/** Another copy is being elected, or may have been. */
function isDeposed(facts: Facts): boolean {
  const { lineage, syncSet } = facts.note;
  if (syncSet === undefined || lineage?.leader !== facts.self) return true;
  if (!isSameBallot(latestKnown(facts).ballot, lineage)) return true;
  return isOfFormerEra(syncSet, facts) && mayHaveGoneOn(facts, syncSet).length > 0;
}
