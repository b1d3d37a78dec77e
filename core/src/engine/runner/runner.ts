// Runs one group of resources on this node: starts them in order and stops them in the reverse order, neighbouring addresses side by side, monitors
// them, and restarts what fails. Ownership and placement decide whether the group should run here; the runner tells them when the group should move.
import { eventEffect } from "../../events/index.js";
import type {
  AgentAction,
  GroupSpec,
  OperationResult,
  RecoveryRules,
  ResourceView,
  RunState,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { isAmong } from "../lookups.js";
import { Adoption } from "./adoption.js";
import { FailedStops, stuckText } from "./failed-stops.js";
import { GivingUp } from "./giving-up.js";
import { Handover, type Stage } from "./handover.js";
import { Looks } from "./looks.js";
import { Maintenance, type Wish } from "./maintenance.js";
import { type Failure, Member, type StartFailure } from "./member.js";
import { CurrentOperations, groupState, type Operation, type OperationInit } from "./operation.js";
import { Promotion, type Role } from "./promotion.js";
import { type MemberEvent, Recovery } from "./recovery.js";
import { Replacement } from "./replacement.js";
import { Sequence, UrgentStop } from "./sequence.js";
import { Trials } from "./trials.js";
import { WarmStandby } from "./warm-standby.js";

export interface RunnerInit extends OperationInit {
  readonly group: GroupSpec;
  /** Copies of the group run on several nodes, and some of them are promoted. Absent: its resources are never promoted. */
  readonly promotable?: boolean;
  /** The value of an attribute of this node. Absent: it has none. */
  readonly attribute?: (name: string) => string | undefined;
  /** Number of failures of a resource after which the group runs here only when no other node can run it. Infinity: it stays. */
  readonly movesAfter: (rules: RecoveryRules) => number;
}

export class Runner {
  key: string;
  private kind: Pick<GroupSpec, "isStateless" | "isBound">;
  private readonly members: Member[];
  private wish: Wish = "stop";
  readonly urgent: UrgentStop;
  private readonly operation: CurrentOperations;
  private readonly failedStops: FailedStops;
  private readonly givingUp: GivingUp;
  /** A failed stop, or a `look` that has left doubt, is repeated at this time. */
  private retryAtMs: number | undefined;
  /** Set when a start failed. After a failed first start the group is stopped, and must be told to run again; a failed restart is retried. */
  startFailure: StartFailure | undefined;
  readonly recovery: Recovery;
  readonly promotion: Promotion;
  readonly trials: Trials;
  private readonly replacement: Replacement;
  readonly handover: Handover;
  readonly standby: WarmStandby;
  private readonly adoption: Adoption;
  private readonly maintenance: Maintenance;
  private readonly looks: Looks;
  private readonly sequence: Sequence;

  constructor(private readonly init: RunnerInit) {
    const { group, attribute = () => undefined } = init;
    this.key = group.key;
    this.kind = group;
    this.operation = new CurrentOperations(init);
    // The state before this node restarted is unknown: each resource is checked, and stopped if it runs, before anything else.
    this.members = group.resources.map((resource) => new Member(resource));
    const shouldRun = (): boolean => this.shouldRun();
    this.trials = new Trials(this.members);
    this.replacement = new Replacement(this.members, shouldRun, this.trials);
    this.handover = new Handover(this.members, this.operation);
    this.urgent = new UrgentStop(this.members, this.operation);
    this.maintenance = new Maintenance(this.members, () => this.promotion.nextToDemote() !== undefined);
    this.adoption = new Adoption(this.members);
    const { event } = this;
    this.standby = new WarmStandby(this.members, this.handover, this.operation, event);
    this.recovery = new Recovery(this.members, event, init.movesAfter, (one) => this.trials.isAdded(one));
    this.failedStops = new FailedStops(init.canFence === true, event);
    this.givingUp = new GivingUp(this.members, this.recovery, this.operation);
    this.promotion = new Promotion({ recovery: this.recovery, event, shouldRun, attribute });
    const { members, adoption, maintenance, promotion, recovery, replacement, trials, handover } = this;
    const cannotRunHere = this.startFailed.bind(this);
    const waitUntil = (atMs: number): void => void (this.retryAtMs = atMs);
    this.looks = new Looks({ adoption, maintenance, recovery, shouldRun, cannotRunHere, waitUntil });
    this.sequence = new Sequence({
      members,
      maintenance,
      promotion,
      recovery,
      replacement,
      trials,
      handover,
      standby: this.standby,
      shouldRun,
      urgent: this.urgent,
      allStarted: () => {
        if (!this.isPaused()) this.startFailure = undefined;
      },
    });
    if (init.promotable === true) this.promotion.enable(group);
    this.promotion.follow(this.members);
    // All resources are checked before the first one is stopped, because a promoted one must be demoted first.
    if (this.promotion.isPossible()) this.maintenance.doubtAll();
  }

  /**
   * Tells the group to run or to stop, and cancels a running operation that works against that. `urgent`: another node may run the group already, so
   * a stop waits for nothing, and a normal stop that is running is repeated as urgent. In maintenance the request is kept for later, except for an
   * urgent stop of a group that runs. Of a stateless group that takes only the addresses.
   */
  want(wish: Wish, nowMs: number, urgent = false): void {
    if (wish === "stop") this.promotion.forgetWish();
    const wasMaintained = this.isMaintained();
    if (this.maintenance.isOn && this.maintenance.defers(wish, urgent, this.state())) {
      this.maintenance.later = { wish, urgent };
      if (this.wish === "run" || !this.maintenance.adopts()) return;
      this.adopt();
      return this.advance(nowMs);
    }
    this.maintenance.later = undefined;
    if (wasMaintained && this.kind.isStateless === true && !this.maintenance.resumes)
      return this.withdraw(nowMs);
    if (wasMaintained) {
      this.maintenance.hadToStop = true;
      this.retryAtMs = undefined;
    }
    this.changeWish(wish, nowMs, urgent);
    if (wasMaintained) this.advance(nowMs);
    if (wish === "stop") this.operation.cancel(["promote"]);
  }

  /** Removes the addresses, and leaves the services as they are. */
  private withdraw(nowMs: number): void {
    this.wish = "stop";
    this.adoption.underWay = false;
    this.urgent.turn(true, nowMs);
    this.urgent.removeAddresses();
  }

  /** An earlier daemon of this node has left the group running. */
  adopt(unmonitored: readonly string[] = []): void {
    this.wish = "run";
    this.urgent.turn(false, 0);
    this.adoption.begin(unmonitored);
  }

  private changeWish(wish: Wish, nowMs: number, urgent: boolean): void {
    const hurries = wish === "stop" && urgent && !this.urgent.isOn;
    if (wish === this.wish && !hurries) return;
    this.urgent.turn(wish === "stop" && urgent, nowMs);
    if (wish !== this.wish) this.resetFor(wish, nowMs);
    this.operation.cancel(
      wish === "run"
        ? ["warm", "preheat", "prepare", "release", "quit"]
        : ["start", "monitor", ...(urgent ? (["stop", "release"] as const) : [])],
    );
    this.advance(nowMs);
  }

  private resetFor(wish: Wish, nowMs: number): void {
    this.wish = wish;
    this.adoption.underWay = false;
    this.retryAtMs = undefined;
    this.recovery.reset(wish === "run");
    if (wish === "stop") return this.replacement.endTrials(nowMs);
    this.startFailure = undefined;
    this.failedStops.forget();
    this.givingUp.forget();
    for (const member of this.members) member.confirmed = false;
  }

  /** Sets the role that the group should have while it runs. A request to stop ends this. `urgent`: another node may be promoted. */
  setRole(role: Role, nowMs: number, urgent = false): void {
    const isNew = this.promotion.wish(role);
    if (!(urgent && this.maintenance.permitsDemotion()) && !isNew) return;
    if (!this.isMaintained())
      this.operation.cancel(role === "started" ? ["promote", "monitor"] : ["monitor"]);
    this.advance(nowMs);
  }

  /**
   * Begins or ends maintenance. During maintenance nothing is started or stopped, and the result of a status has no effect; a running operation ends
   * normally. Afterwards the status of each resource is checked first: one that was stopped by hand has not failed, and is started again.
   */
  setMaintenance(on: boolean, nowMs: number, resumes = false): void {
    this.maintenance.resumes = resumes;
    if (on === this.maintenance.isOn) return;
    this.maintenance.isOn = on;
    this.maintenance.hadToStop = false;
    for (const member of this.members) member.doubt = undefined;
    if (on) return this.operation.cancel(["monitor"]);
    this.maintenance.doubtAll();
    this.failedStops.forget();
    this.retryAtMs = undefined;
    // The failed resource may have been repaired during maintenance.
    if (this.recovery.underWay()) this.recovery.allStopped();
    const later = this.maintenance.takeLater();
    if (later !== undefined) this.changeWish(later.wish, nowMs, later.urgent);
    this.advance(nowMs);
  }

  isMaintained(): boolean {
    return this.maintenance.applies();
  }

  /**
   * Changes the resources of the group. Those that depend on the change are stopped before the new ones replace them.
   * `former`: see `Reconfigured`.
   */
  change(group: GroupSpec, former: Readonly<Record<string, string>>, nowMs: number): void {
    const { key, resources } = group;
    this.key = key;
    this.kind = group;
    this.promotion.rename(former);
    if (this.init.promotable === true) this.promotion.enable(group);
    if (!this.replacement.plan(resources, former, nowMs)) return;
    this.operation.cancel(["start", "monitor", "warm", "preheat", "prepare"], (member) =>
      this.replacement.replaces(member),
    );
    // The change may have repaired something, so a resource that is held down is retried. No resource has an empty name: the failure counts stay.
    this.cleanup("", nowMs);
  }

  /** The agents of these resources can apply their changed definitions. Names of other groups are ignored. */
  reload(names: readonly string[]): void {
    for (const member of this.members) member.mustReload ||= isAmong(member.name, names);
  }

  /** The next monitor of a resource is due now, if it is monitored at all. Names of other groups are ignored. */
  suspect(resource: string): void {
    const member = this.members.find(({ name }) => name === resource);
    if (member === undefined || member.monitoring().everyMs === 0) return;
    member.mustMonitor = true;
    this.operation.cancel(["monitor"], (other) => other !== member && other.doubt !== undefined);
  }

  /** Monitors the running resources now. */
  monitorAnew(nowMs: number): void {
    for (const member of this.members) member.mustMonitor = member.isStarted() && !this.isMaintained();
    this.advance(nowMs);
  }

  /** Until the monitors of `monitorAnew` have ended. */
  isMonitoredAnew(): boolean {
    const isDue = this.isSteady() && this.members.some(({ mustMonitor }) => mustMonitor);
    return isDue || this.operation.step() === "monitor";
  }

  /** Resources are stopped in order to be started here again. */
  isRestarting(): boolean {
    return this.shouldRun() && (this.recovery.hasStops() || this.replacement.isUnderWay());
  }

  timeoutOf(resource: string, action: AgentAction): number | undefined {
    const member = this.members.find(({ name }) => name === resource);
    return member && this.operation.timeoutOf(member, action);
  }

  /** See `Replacement.isHeld`. */
  holdChanges(on: boolean, nowMs: number): void {
    if (on === this.replacement.isHeld) return;
    this.replacement.isHeld = on;
    this.advance(nowMs);
  }

  tick(nowMs: number): void {
    for (const member of this.members) this.forgetExpired(member, nowMs);
    this.standby.tick(nowMs);
    if (this.wish === "stop") this.givingUp.tick(nowMs);
    if (!this.isMaintained()) this.urgent.tick(nowMs);
    const stuck = this.stuckService();
    if (stuck !== undefined && nowMs >= stuck.atMs) this.giveUp(stuck.member, stuck.reason, nowMs);
    if (this.retryAtMs !== undefined && nowMs < this.retryAtMs) return;
    this.retryAtMs = undefined;
    this.advance(nowMs);
  }

  deadline(): number {
    const removesMs = this.isMaintained() ? Infinity : this.urgent.deadline();
    const givesUpMs = this.wish === "stop" ? this.givingUp.deadline() : this.stuckService()?.atMs;
    const dueMs = Math.min(removesMs, givesUpMs ?? Infinity, this.recovery.failuresExpireAtMs());
    if (this.isMaintained() || this.operation.isRunning()) return dueMs;
    const promotesMs = (this.sequence.toPromote() && this.promotion.heldUntilMs()) ?? Infinity;
    if (this.retryAtMs !== undefined) return Math.min(dueMs, promotesMs, this.retryAtMs);
    if (!this.shouldRun()) return Math.min(dueMs, this.standby.deadline());
    const monitorMs = this.members.reduce((atMs, member) => Math.min(atMs, member.nextMonitorMs()), Infinity);
    return Math.min(dueMs, promotesMs, monitorMs, this.recovery.restartAtMs());
  }

  /** Returns true when the report belongs to this group. */
  report(id: number, result: OperationResult, nowMs: number): boolean {
    const isOwn = this.operation.end(id, result, (operation, answer) => {
      const { member, step, cancelled } = operation;
      const isSure = !this.looks.leavesDoubt(operation, answer, nowMs);
      const left = isSure ? this.promotion.handleResult(operation, answer, nowMs) : undefined;
      if (left !== undefined) this.settle(operation, left, nowMs);
      this.trials.observed(member, step === "monitor" && !cancelled, nowMs);
    });
    const resumed = this.givingUp.checked(id, result, nowMs);
    if (resumed !== undefined) this.cleanup(resumed.name, nowMs);
    else if (!isOwn && !this.urgent.ended(id, result)) return this.handover.drained(id);
    this.advance(nowMs);
    return true;
  }

  /** The group should run, and nothing is under way that could change its state without an event or an order to an agent. */
  isSteady(): boolean {
    const { recovery, replacement, promotion, maintenance } = this;
    if (recovery.underWay() || recovery.hasStops() || replacement.isUnderWay()) return false;
    if (this.trials.isUnderWay()) return false;
    if (this.startFailure !== undefined || this.isPaused()) return false;
    return this.shouldRun() && !maintenance.isOn && !promotion.isUnderWay();
  }

  /** The result is that of a monitor, and confirms what is known. */
  isRoutine(id: number, result: OperationResult): boolean {
    const operation = this.operation.find(id);
    if (operation?.step !== "monitor" || operation.cancelled) return false;
    return operation.member.isConfirmedBy(result) && this.promotion.isConfirmedBy(operation.member, result);
  }

  /** Announces the addresses of the group on the network again. The result is ignored, because agents repeat announcements themselves. */
  announce(endsForwarding = false): void {
    if (this.isMaintained() || this.state() !== "started") return;
    for (const member of this.members) this.operation.runUntracked(member, "announce", { endsForwarding });
  }

  /** Enters a stage of a planned change; see `Handover`. */
  enter(stage: Stage, to: string | undefined, untilMs: number, nowMs: number): void {
    this.handover.enter(stage, to, untilMs);
    this.advance(nowMs);
  }

  standBy(isOn: boolean, nowMs: number): void {
    if (this.standby.turn(isOn)) this.advance(nowMs);
  }

  /** No resource runs, not even one that does not serve the group, and none is being prepared. A stateless service may have resisted every stop. */
  hasStoppedEverything(): boolean {
    if (this.state() === "stopped" && this.failedStops.isStuck()) return true;
    const isStopped = this.members.every(({ state }) => state === "stopped");
    return isStopped && this.isAtMostWarm() && this.standby.names().length === 0;
  }

  isAtMostWarm(): boolean {
    return this.state() === "stopped" && !this.handover.hasIdle() && this.operation.step() !== "prepare";
  }

  /** Groups that start after this one may run on although it is not at rest: it is handed over, a change leaves its services running, or one is only paused. */
  keepsServing(): boolean {
    const { handover } = this;
    if (this.wish === "stop") return handover.stage === "released" && handover.isWhole();
    if (handover.stage !== "preparing")
      return this.replacement.leavesServicesRunning() || this.recovery.isOnlyPaused();
    return handover.isWhole() && !this.recovery.underWay();
  }

  /** Clients get answers although the group is not `started`. */
  servesUnstarted(): boolean {
    const isWaiting = this.handover.stage === "preparing" || this.recovery.isOnlyPaused();
    return this.keepsServing() && !isWaiting && this.state() !== "started";
  }

  /** Called whenever this node is active and may run the group later. */
  warm(): void {
    const isAtRest = !this.isMaintained() && this.wish === "stop" && !this.operation.isRunning();
    if (isAtRest && this.members.every(({ state }) => state === "stopped")) this.standby.askAgents();
  }

  stopWarmed(nowMs: number): void {
    if (this.isMaintained()) return;
    this.standby.stopWarmed();
    this.advance(nowMs);
  }

  /**
   * Forgets the failures of one resource, or of all. A group that stayed stopped or was held down because of them starts at once. Returns whether
   * there were any.
   */
  cleanup(resource: string | undefined, nowMs: number): boolean {
    const wasHeld = this.promotion.endPause();
    const concerned = this.members.filter(({ name }) => resource === undefined || name === resource);
    const had = concerned.map((member) => member.failures.clear()).includes(true);
    const forgiven = this.recovery.forgiveFailures(nowMs);
    const failed = this.startFailure !== undefined;
    this.startFailure = undefined;
    this.retryAtMs = undefined;
    this.standby.repeat();
    this.advance(nowMs);
    return had || forgiven || failed || wasHeld;
  }

  /** This node has lost control of a resource, and must be fenced to reach a safe state. */
  wantsFence(): boolean {
    return !this.isMaintained() && (this.recovery.wantsFence() || this.stuck());
  }

  /** What is being done about failures, as a sentence. Undefined: nothing. */
  note(): string | undefined {
    const stuck = this.stuck() ? this.members.find(({ state }) => state === "failed") : undefined;
    return (stuck === undefined ? this.recovery.note() : stuckText(stuck)) ?? this.promotion.note();
  }

  /** A resource that must not run twice cannot be stopped. */
  stuck(): boolean {
    if (!this.failedStops.isStuck()) return false;
    return (
      this.kind.isStateless !== true || this.members.some((one) => one.isAddress && one.state !== "stopped")
    );
  }

  /** A resource counts as started, but something else has stopped it for a while. */
  isPaused(): boolean {
    return this.members.some((member) => member.isPaused());
  }

  wanted(): Wish {
    return this.maintenance.later?.wish ?? this.wish;
  }

  state(): RunState {
    if (this.adoption.underWay) return "started";
    if (this.hasWithdrawn()) return "stopped";
    return groupState({
      members: this.members,
      shouldRun: this.shouldRun(),
      recovering: this.recovery.underWay(),
      stuck: this.stuck(),
    });
  }

  resources(): readonly ResourceView[] {
    return this.members.map((member) => member.view());
  }

  /** In the order of the resources. */
  failureCounts(): readonly number[] {
    return this.members.map(({ failures }) => failures.count());
  }

  /** A stateless group that must stop urgently counts as stopped as soon as its addresses are gone, whatever its services do. */
  private hasWithdrawn(): boolean {
    if (this.kind.isStateless !== true || !this.urgent.isOn) return false;
    return this.members.every(({ isAddress, state }) => !isAddress || state === "stopped");
  }

  private stuckService(): ReturnType<GivingUp["stuckService"]> {
    const isOpen = this.shouldRun() && this.startFailure === undefined && !this.isMaintained();
    return isOpen ? this.givingUp.stuckService(this.kind) : undefined;
  }

  /** See giving-up.ts. */
  private giveUp(member: Member, reason: string, nowMs: number): void {
    if (this.wish === "stop" && !this.urgent.isOn) this.withdraw(nowMs);
    if (this.startFailure !== undefined) return;
    this.startFailure = { resource: member.name, kind: "error", reason };
    if (member.failures.count() === 0) member.failures.note(nowMs);
    this.givingUp.gaveUpFor(member, nowMs);
  }

  private shouldRun(): boolean {
    return this.wish === "run" && this.recovery.reasonToStayStopped() === undefined;
  }

  private advance(nowMs: number): void {
    if (this.maintenance.hadToStop && !this.adoption.underWay) this.maintenance.noteState(this.state());
    if (this.operation.isRunning()) return;
    this.failedStops.nextAttempt();
    const check = this.adoption.next() ?? (this.isMaintained() ? this.maintenance.nextStep() : undefined);
    if (check !== undefined) return this.operation.begin(...check);
    if (this.isMaintained() || nowMs < (this.retryAtMs ?? nowMs)) return;
    const restarts = this.shouldRun();
    const next = restarts ? this.sequence.up(nowMs) : this.sequence.down();
    const urgent = this.urgent.isOn || this.handover.stage === "cut";
    const killAfterMs = this.urgent.killAfterMs(nowMs);
    if (next !== undefined)
      this.operation.begin(...next, { urgent, killAfterMs, restarts, early: this.handover.isEarly });
  }

  private settle(operation: Operation, result: OperationResult, nowMs: number): void {
    const { member, step, cancelled } = operation;
    switch (step) {
      case "look":
        this.looks.found(member, result, nowMs);
        if (this.adoption.fails(member)) this.wish = "stop";
        return;
      case "monitor":
        if (!cancelled) this.recovery.monitored(member, result, nowMs);
        break;
      case "reload":
        if (result.ok || result.isShortage !== true) this.recovery.reloaded(member, result, nowMs);
        else [member.mustReload, this.retryAtMs] = [true, nowMs + LIMITS.stopRetryMs];
        break;
      case "adopt":
        // The monitor that follows decides.
        this.ended(
          operation,
          !result.ok && result.isShortage ? { ok: true, state: "running" } : result,
          nowMs,
        );
        break;
      case "warm":
      case "preheat":
        return this.standby.ended(operation, result, nowMs);
      case "prepare":
      case "release":
        this.handover.ended(operation, result);
        if (result.ok || cancelled) return;
        if (step === "prepare" && this.handover.callsOff(member, result))
          return this.startFailed(member, result, nowMs);
        return this.event("resource.warm-failed", member, { reason: result.reason });
      default:
        this.ended(operation, result, nowMs);
    }
    // The addresses after a failed one stop with it, so their failures do not count.
    if (member.state === "failed" && !cancelled) this.operation.cancel(["start", "monitor"]);
  }

  private ended({ member, step, cancelled }: Operation, result: OperationResult, nowMs: number): void {
    if (step === "start" && !result.ok) member.failedStart = result.kind;
    if (step === "start" && result.ok) this.trials.started(member, nowMs);
    const starts = step === "start" || step === "adopt";
    if (result.ok) {
      member.settle(starts ? "started" : "stopped");
      if (starts) member.longStartMs = result.timeLimitMs;
      if (starts) member.scheduleMonitor(nowMs, true);
      else this.failedStops.succeeded();
      // It may have ended since its status was checked.
      if (step === "adopt" && !cancelled && result.state !== "running")
        this.recovery.monitored(member, result, nowMs);
      return;
    }
    if (!starts && !member.mayRunAfter(result)) return;
    member.state = "failed";
    member.reason = result.reason;
    // A cancelled operation is repeated at once.
    if (cancelled) return;
    if (starts) return this.startFailed(member, result, nowMs);
    if (this.kind.isStateless === true && !member.isAddress)
      this.giveUp(member, `it cannot be stopped, because ${result.reason}`, nowMs);
    const retryInMs = this.failedStops.failed(member, result);
    if (retryInMs !== undefined) this.retryAtMs = nowMs + retryInMs;
  }

  private startFailed(member: Member, { kind, reason }: Failure, nowMs: number): void {
    member.failedStart = kind;
    // Its failure must not stop the rest of the group.
    if (this.trials.has(member))
      return this.recovery.monitorFailed(member, `it does not start, because ${reason}`, nowMs);
    const failures = member.failures.note(nowMs);
    this.startFailure = { resource: member.name, kind, reason };
    this.event("resource.start-failed", member, { kind, reason, failures });
    if (this.recovery.underWay()) this.recovery.restartFailed(member, reason, nowMs);
    else this.wish = "stop";
    this.adoption.underWay = false;
    this.operation.cancel(["adopt"]);
  }

  private forgetExpired(member: Member, nowMs: number): void {
    if (nowMs < member.failures.expiresAtMs()) return;
    member.failures.clear();
    if (this.startFailure?.resource === member.name) this.startFailure = undefined;
    this.event("resource.failures-forgotten", member, {});
  }

  private readonly event: MemberEvent = (name, member, fields) =>
    this.init.emit(eventEffect(name, { group: this.key, resource: member.name, ...fields } as never));
}
