// One group as ownership sees it: the highest known claim, the state of the group on this node, and the reason for both. A node that has heard no peer asks
// the network before its first start, because a wrong key looks like being alone.
import type { GroupSpec, NodeView, PolicyInit, RunState } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { because, type Reason } from "../reason.js";
import { Elsewhere, type ElsewhereAnswer } from "../runner/elsewhere.js";
import type { LeftHandover } from "../runner/handover.js";
import { UNMONITORED } from "../runner/member.js";
import type { Runner } from "../runner/runner.js";
import { needsFencing } from "../watchdog/protection.js";
import {
  type Claim,
  compareClaims,
  type GroupReport,
  runsThere,
  sameClaim,
  UNCLAIMED,
} from "./claim-report.js";

const GONE = because("configuration", [], "it was removed from the configuration");

/** A group as an earlier daemon of this node has left it. */
export interface LeftGroup {
  readonly claim: Claim;
  readonly why: Reason;
  readonly runs: boolean;
  readonly holders: readonly string[];
  readonly cannotStopOn: readonly string[];
  /** Resources that run although their status has never said so. Absent: none. */
  readonly unmonitored?: readonly string[];
  readonly handover?: LeftHandover;
  /** Services that run beside the stopped group. Absent: none. */
  readonly warm?: readonly string[];
}

export class GroupClaim {
  claim: Claim = UNCLAIMED;
  conflict: GroupFacts["conflict"];
  failedAtMs: number | undefined;
  failureReason: string | undefined;
  /** When the group may return to its home node. Undefined: no failback is due. */
  failbackAtMs: number | undefined;
  why: Reason = because("first-start", [], "first start");
  waiting: Reason | undefined;
  /** Why the group stays stopped on every node under this claim, as a sentence. */
  down: string | undefined;
  /** Why this node cannot serve the group, for a cause outside it. */
  obstacle: { readonly resource: string; readonly reason: string } | undefined;
  againAtMs = Number.POSITIVE_INFINITY;
  /** The node from which the group was taken over early, until that node has released it or a later claim is made. */
  takenFrom: string | undefined;
  /** No early takeover follows another one before this time. */
  earlyAgainAtMs = Number.NEGATIVE_INFINITY;
  /** This daemon goes on where an earlier one has ended. */
  isAdopted = false;
  /** The group runs only until the groups that start after it have stopped. */
  private comesDown = false;
  /** When the claim was heard from a node other than its owner, if the owner itself was unreachable with it since. That other node hears the owner. */
  private secondHandAtMs: number | undefined;
  /** Other nodes that may run the group: they held a claim, and have not reported since that they stopped it. */
  private readonly holders = new Set<string>();
  /** Other nodes that reported last that they cannot stop the group. */
  private readonly cannotStopOn = new Set<string>();
  private wasStarted = false;
  /** Peers that ran the group at the same time as this node. When one of them stops it, the group's addresses are announced again. */
  private readonly rivals = new Set<string>();

  constructor(
    public spec: GroupSpec,
    readonly runner: Runner,
    public elsewhere: Elsewhere,
    /** New claims get a higher epoch than this. A claim at or below it is old: a node that was unreachable since may have made a higher one. */
    private epochFloor: number,
    /** The group was removed from the configuration. It is stopped, whatever is claimed, and then forgotten. */
    readonly isRetired = false,
  ) {
    if (isRetired) this.why = GONE;
  }

  /** Returns this group as one that was removed from the configuration. */
  retire(): GroupClaim {
    const retired = new GroupClaim(this.spec, this.runner, this.elsewhere, this.epoch(), true);
    retired.claim = this.claim;
    return retired;
  }

  /** What the next daemon of this node needs to know about the group. */
  left(): LeftGroup {
    const { claim, why, holders, cannotStopOn } = this;
    const runs = this.runningHere();
    const unmonitored = this.runner
      .resources()
      .flatMap((one) => (one.reason === UNMONITORED ? [one.name] : []));
    const handover = this.runner.handover.left();
    const warm = this.runner.standby.names();
    const rare = {
      ...(unmonitored.length > 0 && { unmonitored }),
      ...(handover && { handover }),
      ...(warm.length > 0 && { warm }),
    };
    return { claim, why, runs, holders: [...holders], cannotStopOn: [...cannotStopOn], ...rare };
  }

  /** Goes on where an earlier daemon of this node has ended, at `atMs`. Called before the first step. */
  adopt(left: LeftGroup, atMs: number): void {
    const { claim, why, runs, holders, cannotStopOn, unmonitored, handover, warm = [] } = left;
    this.isAdopted = true;
    this.runner.standby.adopt(warm);
    this.claim = claim;
    this.why = why;
    for (const node of holders) this.holders.add(node);
    for (const node of cannotStopOn) this.cannotStopOn.add(node);
    if (runs) this.runner.adopt(unmonitored);
    if (handover !== undefined) this.runner.handover.adopt(handover, atMs + LIMITS.handoverMs);
  }

  /** This node was suspended or isolated: another node may have taken the group meanwhile. */
  distrustClaim(): void {
    this.epochFloor = this.epoch();
  }

  epoch(): number {
    return Math.max(this.claim.epoch, this.epochFloor);
  }

  /** Makes a claim with a higher epoch than every claim that this node knows. */
  take(owner: string | undefined, why: Reason): void {
    if (this.isRetired) {
      this.why = GONE;
      return;
    }
    this.secondHandAtMs = undefined;
    this.accept({ epoch: this.epoch() + 1, owner }, why);
  }

  /** Called after a new claim was made or accepted. */
  noteEarlyTakeover(self: string, nowMs: number): void {
    if (this.why.cause !== "node-late") return;
    [this.takenFrom] = this.why.about;
    this.earlyAgainAtMs = nowMs + LIMITS.earlyAgainMs;
    this.runner.handover.isEarly = this.claim.owner === self;
  }

  /** Raises the epoch of the claim, so that the peers must confirm it again. Its owner and its reason stay. */
  renew(): void {
    this.claim = { ...this.claim, epoch: this.epoch() + 1 };
  }

  accept(claim: Claim, why: Reason): void {
    this.claim = claim;
    if (claim.owner !== undefined) this.holders.add(claim.owner);
    this.down = undefined;
    this.why = why;
    this.conflict = undefined;
    this.failbackAtMs = undefined;
    this.takenFrom = undefined;
    this.runner.handover.isEarly = false;
  }

  /** The group's home is another node than `name`, and that node is active. */
  hasHomeBeside(name: string, nodes: readonly NodeView[]): boolean {
    const { home } = this.spec;
    return home !== name && nodes.some((node) => node.name === home && node.state === "active");
  }

  /** If this node owns the group: it returns to its home node at `atMs`. */
  goHome({ failback, self }: Pick<PolicyInit, "failback" | "self">, atMs: number): void {
    if (failback !== "off" && this.claim.owner === self) this.failbackAtMs = atMs;
  }

  /** Processes a peer's report about this group. Returns whether the group must be announced again. */
  hear(from: string, reported: GroupReport, self: string, nowMs: number): boolean {
    if (reported.state !== "stopped") this.holders.add(from);
    if (reported.state === "failed") this.cannotStopOn.add(from);
    else this.cannotStopOn.delete(from);
    const order = compareClaims(reported.claim, this.claim, this.spec.home);
    // A claim without an owner cannot be heard from its owner.
    if (order > 0) this.secondHandAtMs = reported.claim.owner === undefined ? undefined : nowMs;
    if (order >= 0 && from === reported.claim.owner) this.secondHandAtMs = undefined;
    if (order > 0) this.hearHigher(from, reported, self, nowMs);
    if (reported.down && sameClaim(reported.claim, this.claim)) {
      this.down ??= reported.reason ?? `${from} reports that it must stay stopped`;
    }
    if (reported.state === "stopped" && this.takenFrom === from) this.takenFrom = undefined;
    // The owner of the claim may still start the group.
    if (reported.state === "stopped" && this.claim.owner !== from) this.holders.delete(from);
    return this.hearRival(from, reported) && this.conflict === undefined;
  }

  private hearHigher(from: string, reported: GroupReport, self: string, nowMs: number): void {
    // A renewed claim keeps its reason.
    const isEarly = reported.why?.cause === "node-late" && reported.claim.owner !== this.claim.owner;
    const takenFromMe = this.claim.owner === self && reported.claim.owner !== self && !isEarly;
    // Both nodes run the group: a partition has healed, and `decideConflict` chooses between the claims.
    if (takenFromMe && runsThere(reported) && this.runningHere()) {
      const sinceMs = this.conflict?.sinceMs ?? nowMs;
      if (this.conflict === undefined || !sameClaim(this.conflict.claim, reported.claim)) {
        this.conflict = { claim: reported.claim, sinceMs };
      }
      return;
    }
    this.accept(
      reported.claim,
      reported.why ??
        because(
          "placement",
          [from],
          `${from} reports that it belongs to ${reported.claim.owner ?? "no node"}`,
        ),
    );
    if (isEarly) this.noteEarlyTakeover(self, nowMs);
  }

  /** True when a node that also ran the group has stopped it. An announcement made earlier could be overwritten by that node's own. */
  private hearRival(from: string, reported: GroupReport): boolean {
    if (this.runner.state() === "stopped") {
      this.rivals.clear();
      return false;
    }
    if (runsThere(reported)) this.rivals.add(from);
    return reported.state === "stopped" && this.rivals.delete(from) && this.runningHere();
  }

  /** A peer also ran the group when it was heard last. */
  isContested(): boolean {
    return this.rivals.size > 0;
  }

  /**
   * A peer has died or left. Any peer but the owner may be the one that passed the claim on, so the claim no longer counts as second-hand. The next
   * claim that a peer passes on counts again.
   */
  forget(peer: string): void {
    this.rivals.delete(peer);
    if (peer !== this.claim.owner) this.secondHandAtMs = undefined;
  }

  /** A node that is known to be off runs nothing. */
  forgetOff(isOff: (node: string) => boolean): void {
    for (const node of this.cannotStopOn) if (isOff(node)) this.cannotStopOn.delete(node);
  }

  runningHere(): boolean {
    if (this.runner.wanted() !== "run") return false;
    const state = this.runner.state();
    return state === "started" || state === "starting";
  }

  /** The group serves here while a change of its resources is tried. */
  triesChange(): boolean {
    const { runner } = this;
    return (
      runner.keepsServing() && this.runningHere() && (runner.trials.isUnderWay() || runner.servesUnstarted())
    );
  }

  facts(nowMs: number, elsewhere?: ElsewhereAnswer): GroupFacts {
    return {
      key: this.spec.key,
      home: this.spec.home,
      claim: this.claim,
      isOld: this.claim.epoch <= this.epochFloor,
      isStateless: this.spec.isStateless === true,
      hasRun: this.epoch() > 0,
      takenFrom: this.takenFrom,
      conflict: this.isRetired ? undefined : this.conflict,
      secondHandAtMs: this.secondHandAtMs,
      holders: this.holders,
      cannotStopOn: this.cannotStopOn,
      failedAtMs: this.failedAtMs,
      failbackDue: this.failbackAtMs !== undefined && nowMs >= this.failbackAtMs,
      runningHere: !this.isRetired && this.runningHere(),
      reasonToMove: this.runner.recovery.reasonToMove(),
      exhausted: this.runner.recovery.hasReachedFailureLimit(),
      obstacle: this.obstacle?.reason,
      needsFencing: this.spec.resources.some(needsFencing),
      down: this.isRetired ? GONE.text : this.down,
      elsewhere,
    };
  }

  /** Records a failed start and returns true when it is new. Forgets it when a later start succeeds or the runner has forgotten it. */
  noteOutcome(nowMs: number): boolean {
    this.down ??= this.runner.recovery.reasonToStayStopped();
    const isStarted = this.runner.state() === "started";
    // The start required that no other node runs the group.
    if (isStarted && !this.wasStarted) this.holders.clear();
    if (isStarted) this.runner.handover.isEarly = false;
    this.wasStarted = isStarted;
    const failure = this.runner.startFailure;
    if (failure !== undefined && this.failedAtMs === undefined) {
      this.failedAtMs = nowMs;
      this.failureReason = `${failure.resource} failed to start (${failure.reason})`;
      return true;
    }
    if (failure === undefined || (isStarted && !this.runner.isPaused())) this.forgetFailure();
    return false;
  }

  /** `obstacles`: by resource. The failures of a resource end with its obstacle, which has caused them. */
  noteObstacles(obstacles: ReadonlyMap<string, string>, passed: readonly string[], nowMs: number): void {
    const before = this.obstacle?.resource;
    [this.obstacle] = this.spec.resources.flatMap(({ name: resource }) => {
      const reason = obstacles.get(resource);
      return reason === undefined ? [] : { resource, reason };
    });
    const ended = before === undefined || obstacles.has(before) ? passed : [before, ...passed];
    for (const { name, failures = 0 } of ended.length === 0 ? [] : this.runner.resources())
      if (failures > 0 && ended.includes(name)) this.runner.cleanup(name, nowMs);
  }

  /** An address has an obstacle, so a stop need not wait for the work of users. Maintenance goes first. */
  isUnreachable(): boolean {
    const { obstacle, spec, runner } = this;
    if (obstacle === undefined || spec.copyOf !== undefined || runner.isMaintained()) return false;
    return spec.resources.some(({ name, isAddress }) => isAddress === true && name === obstacle.resource);
  }

  /** Another node owns this stateless group, and it is not handed over. */
  isAwaitedElsewhere(self: string): boolean {
    const { spec, claim, runner } = this;
    if (spec.isStateless !== true || (claim.owner ?? self) === self || !this.runningHere()) return false;
    return !runner.handover.releases() && !runner.isMaintained();
  }

  forgetFailure(): void {
    this.runner.startFailure = undefined;
    this.failedAtMs = undefined;
    this.failureReason = undefined;
  }

  settle({ waiting, againAtMs, comesDown = false }: Decision, nowMs: number): void {
    this.waiting = waiting;
    // A change of `comesDown` concerns other groups on this node, so everything is decided again at once.
    this.againAtMs = comesDown === this.comesDown ? (againAtMs ?? Number.POSITIVE_INFINITY) : nowMs;
    this.comesDown = comesDown;
  }

  /** The node that this one invites to prepare the group. */
  invites(): string | undefined {
    return this.runner.handover.stage === "offered" ? this.claim.owner : undefined;
  }

  /** The state on this node, as the others are told. */
  state(): RunState {
    const state = this.runner.state();
    return this.comesDown && state === "started" ? "stopping" : state;
  }

  /** The group runs here only until other groups have stopped, or until it is handed over. */
  isOnItsWayOut(): boolean {
    return this.comesDown || this.runner.handover.isIn("awaiting-trial", "offered", "demoting");
  }

  report(): GroupReport {
    // A standby on suspicion is not reported, because that would keep the peers busy just before a takeover.
    const warm = this.spec.warm === true ? this.runner.standby.outcome : undefined;
    const reason = this.down ?? this.runner.note() ?? this.failureReason ?? warm?.reason;
    return {
      claim: this.claim,
      state: this.state(),
      failed: this.failedAtMs !== undefined,
      exhausted: this.runner.recovery.hasReachedFailureLimit(),
      down: this.down !== undefined,
      fence: this.runner.wantsFence(),
      failures: this.runner.failureCounts(),
      why: this.why,
      ...(reason === undefined ? {} : { reason }),
      ...(this.obstacle !== undefined && { obstacle: this.obstacle.reason }),
      ...(this.runner.servesUnstarted() && { answers: true }),
      ...(this.runner.isPaused() && { paused: true }),
      ...(warm !== undefined && { warm: warm.state }),
    };
  }

  /** No decision about the group depends on the time, but for its deadline. */
  isCalm(nowMs: number): boolean {
    if (this.isRetired || this.runner.handover.stage !== "none") return false;
    const isSecondHand = nowMs < (this.secondHandAtMs ?? -Infinity) + LIMITS.secondHandClaimMs;
    return !isSecondHand && (this.failedAtMs ?? this.conflict) === undefined;
  }

  /** Without the deadline of the runner. */
  deadline(nowMs: number): number {
    const failbackAtMs =
      this.failbackAtMs !== undefined && this.failbackAtMs > nowMs ? this.failbackAtMs : Infinity;
    return Math.min(this.againAtMs, failbackAtMs);
  }
}

/** What `decideGroup` knows about one group. */
export interface GroupFacts {
  readonly key: string;
  readonly home: string;
  readonly claim: Claim;
  /** The claim was made before this node restarted, or before it was isolated. A node that was unreachable since may have taken the group. */
  readonly isOld: boolean;
  readonly isStateless?: boolean;
  /** This node has known a claim on the group, perhaps before it restarted. */
  readonly hasRun?: boolean;
  /** See `GroupClaim.takenFrom`. */
  readonly takenFrom?: string | undefined;
  /** A higher claim of another node that runs the group too, and when it was heard. */
  readonly conflict: { readonly claim: Claim; readonly sinceMs: number } | undefined;
  readonly secondHandAtMs: number | undefined;
  /** See `GroupClaim.holders`. */
  readonly holders: ReadonlySet<string>;
  /** Nodes that reported last that they cannot stop the group, and are not known to be off. */
  readonly cannotStopOn: ReadonlySet<string>;
  /** When the start failed on this node. */
  readonly failedAtMs: number | undefined;
  /** The group should return to its home node as soon as possible. */
  readonly failbackDue: boolean;
  readonly runningHere: boolean;
  /** Why the group should move to another node: it has failed here too often. */
  readonly reasonToMove: string | undefined;
  /** A resource has reached its `migrationThreshold` on this node. */
  readonly exhausted: boolean;
  /** Why this node cannot serve the group. Absent: it can. */
  readonly obstacle?: string | undefined;
  readonly needsFencing?: boolean;
  /** Why the group must stay stopped on every node under this claim. */
  readonly down: string | undefined;
  /** Whether another host uses the group's addresses. Undefined: the network was not asked yet. */
  readonly elsewhere: ElsewhereAnswer | undefined;
}

/** `owner` is undefined when no node may run the group, which only a director decides. */
export interface NewClaim {
  readonly owner: string | undefined;
  readonly why: Reason;
}

export interface Decision {
  /** A claim to make. */
  readonly claim?: NewClaim;
  /** This node's own claim is old and must be renewed. */
  readonly renews?: boolean;
  /** Another node's claim that wins, and that this node accepts. */
  readonly yieldTo?: Claim;
  readonly wish: "run" | "stop";
  /** The group stops as soon as the groups that start after it have stopped. Until then it is reported as stopping, so that they stop. */
  readonly comesDown?: boolean;
  /** What the group is waiting for. */
  readonly waiting?: Reason;
  /** When to decide again even if nothing happens until then. */
  readonly againAtMs?: number;
  /** The network must be asked whether another host uses the group's addresses. */
  readonly asks?: boolean;
}

/** A claim to make, or what must be waited for. Undefined: neither. */
export type NextClaim =
  | NewClaim
  | { readonly waiting: Reason; readonly againAtMs?: number; readonly asks?: boolean }
  | undefined;
