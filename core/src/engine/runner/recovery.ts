// Recovery from failures of a group on this node: which resources are stopped and started again, how long they are held down, and whether the group should
// move to another node. It knows nothing of other nodes, so it works alike with claims and beside heartbeat.
import { type EventName, type FieldsOf } from "../../events/index.js";
import type { OperationResult, RecoveryRules } from "../../ports/index.js";
import { diagnose } from "./diagnosis.js";
import { type Member, UNMONITORED } from "./member.js";

interface Trouble {
  readonly member: Member;
  readonly reason: string;
  readonly sinceMs: number;
  /** The failed resource is not started before this time. */
  readonly restartAtMs: number;
  readonly holdDownMs: number;
  /** The group should move to another node. */
  readonly away: boolean;
}

/** Reports an event, and adds the names of the group and the resource to its fields. */
export type MemberEvent = <Name extends Extract<EventName, `resource.${string}`>>(
  name: Name,
  member: Member,
  fields: Omit<FieldsOf<Name>, "group" | "resource">,
) => void;

export class Recovery {
  private trouble: Trouble | undefined;
  /** The resources that must stop before anything is started again. */
  private readonly stops = new Set<Member>();
  /** The resource that is being started again after its pause. */
  private resumed: Member | undefined;
  private givenUp: string | undefined;
  private fenceWanted = false;

  constructor(
    private readonly members: readonly Member[],
    private readonly event: MemberEvent,
    /** Number of failures of a resource after which the group runs here only when no other node can run it. */
    private readonly movesAfter: (rules: RecoveryRules) => number,
    /** See `Trials.isAdded`. */
    private readonly isAdded: (member: Member) => boolean,
  ) {}

  /** Called when the group is told to run or to stop. A request to fence this node stays until the group is told to run here again. */
  reset(runs: boolean): void {
    this.trouble = undefined;
    this.stops.clear();
    this.resumed = undefined;
    this.givenUp = undefined;
    if (runs) this.fenceWanted = false;
  }

  /** If the result of a check leaves doubt, notes that and returns when to check again. Nothing else may follow from such a result. */
  doubts(member: Member, result: OperationResult, nowMs: number): number | undefined {
    const diagnosis = diagnose(member.doubt, result, member.rules, nowMs);
    if (diagnosis.kind !== "doubt" || member.ignored) return undefined;
    const { doubt, checkAtMs } = diagnosis;
    const name = doubt.kind === "paused" ? "resource.paused" : "resource.in-doubt";
    if (doubt.kind !== member.doubt?.kind) this.event(name, member, { reason: doubt.reason });
    member.doubtUntil(doubt, checkAtMs);
    return checkAtMs;
  }

  /** Processes the result of a monitor. */
  monitored(member: Member, result: OperationResult, nowMs: number): void {
    member.scheduleMonitor(nowMs);
    if (!member.noteStatus(result)) return this.checked(member, result, nowMs);
    if (member.reason === undefined) this.event("resource.not-watched", member, { why: UNMONITORED });
    member.reason = UNMONITORED;
    member.doubt = undefined;
  }

  /** Applies the remedy, if any, for the result of a check of a resource that should be running. */
  checked(member: Member, result: OperationResult, nowMs: number): void {
    const { doubt } = member;
    const diagnosis = diagnose(doubt, result, member.rules, nowMs);
    if (diagnosis.kind === "doubt") return void this.doubts(member, result, nowMs);
    member.doubt = undefined;
    // Those after it have run on without it, as they do when a package restarts it.
    if (diagnosis.kind === "resume") return void this.stops.add((this.resumed = member));
    if (diagnosis.kind === "failed") {
      const isStillPaused = result.ok && result.pausedBy !== undefined;
      return this.monitorFailed(member, diagnosis.reason, nowMs, isStillPaused);
    }
    if (doubt !== undefined)
      this.event("resource.confirmed", member, { afterMs: Math.round(nowMs - doubt.sinceMs) });
    if (member.ignored) this.event("resource.recovered", member, {});
    member.ignored = false;
    member.reason = undefined;
  }

  /** A started resource does not work. `mustLeave`: a restart on this node would do harm. */
  monitorFailed(member: Member, reason: string, nowMs: number, mustLeave = false): void {
    if (member.ignored) return;
    const { onFail } = member.rules;
    const failures = member.failures.note(nowMs);
    member.reason = reason;
    this.event("resource.failed", member, { reason, failures, onFail });
    if (onFail === "ignore") {
      member.ignored = true;
      return;
    }
    if (onFail === "stop") this.givenUp = givenUpText(member, reason);
    if (onFail === "fence") this.fenceWanted = true;
    this.repair(member, reason, mustLeave || onFail === "move" || onFail === "fence", nowMs);
  }

  /** A resource that cannot apply its changed definition is restarted with it. */
  reloaded(member: Member, result: OperationResult, nowMs: number): void {
    member.scheduleMonitor(nowMs);
    if (result.ok) return this.event("resource.reloaded", member, {});
    this.event("resource.reload-failed", member, { reason: result.reason });
    this.restart(member.name);
  }

  /** The restart failed, so the group should move to another node. */
  restartFailed(member: Member, reason: string, nowMs: number): void {
    this.repair(member, reason, true, nowMs);
  }

  /** Stops and starts a resource and those after it, as an operator requested. Undefined: the whole group. */
  restart(resource: string | undefined): void {
    const index = this.members.findIndex(({ name }) => name === resource);
    this.stopFrom(Math.max(0, index));
  }

  /** Resources must stop before a restart. */
  hasStops(): boolean {
    return this.stops.size > 0;
  }

  /** The failure whose restart still waits for a stop. A resource that a change has just added does not count, because that change is undone. */
  awaitedStop(): Pick<Trouble, "member" | "sinceMs"> | undefined {
    const { trouble } = this;
    return trouble !== undefined && this.hasStops() && !this.isAdded(trouble.member) ? trouble : undefined;
  }

  mustStop(member: Member): boolean {
    return this.stops.has(member);
  }

  /** All resources that had to stop have stopped. */
  allStopped(): void {
    this.stops.clear();
  }

  /** A change has replaced resources. The others do not wait for one that is gone. */
  follow(): void {
    const { trouble } = this;
    if (trouble === undefined || this.members.includes(trouble.member)) return;
    this.trouble = { ...trouble, restartAtMs: trouble.sinceMs, holdDownMs: 0, away: false };
  }

  /** All resources run again. */
  done(nowMs: number): void {
    this.resumed = undefined;
    if (this.trouble === undefined) return;
    const { member, sinceMs } = this.trouble;
    this.trouble = undefined;
    if (this.members.some(({ name }) => name === member.name))
      this.event("resource.recovered", member, { afterMs: Math.round(nowMs - sinceMs) });
  }

  /** A resource is paused, or is being started after that, and all others run. */
  isOnlyPaused(): boolean {
    const { members, resumed } = this;
    if (resumed === undefined && !members.some((member) => member.isPaused())) return false;
    return members.every((member) => member === resumed || member.isStarted());
  }

  underWay(): boolean {
    return this.trouble !== undefined;
  }

  /** When the failed resource may be started; Infinity when none has failed. */
  restartAtMs(): number {
    return this.trouble?.restartAtMs ?? Number.POSITIVE_INFINITY;
  }

  isHeldDown(nowMs: number): boolean {
    return this.trouble !== undefined && nowMs < this.trouble.restartAtMs;
  }

  /** Ends the consequences of failures after a cleanup: the restart is due now, on this node. Returns whether there were any. */
  forgiveFailures(nowMs: number): boolean {
    const had = this.givenUp !== undefined || this.trouble !== undefined || this.fenceWanted;
    this.givenUp = undefined;
    this.fenceWanted = false;
    if (this.trouble !== undefined) {
      this.trouble = { ...this.trouble, restartAtMs: nowMs, holdDownMs: 0, away: false };
    }
    return had;
  }

  /**
   * Restores the failure counts from before a restart of this node. A count is never lowered, and the failures expire as if they had happened now.
   */
  restoreFailures(counts: Readonly<Record<string, number>>, nowMs: number): void {
    for (const { name, failures } of this.members) {
      const missing = (counts[name] ?? 0) - failures.count();
      if (missing > 0) failures.note(nowMs, missing);
    }
  }

  /** When the first failures expire; Infinity when there are none. */
  failuresExpireAtMs(): number {
    return this.members.reduce((atMs, { failures }) => Math.min(atMs, failures.expiresAtMs()), Infinity);
  }

  /** A resource has failed here as often as its rules allow. */
  hasReachedFailureLimit(): boolean {
    return this.members.some(
      ({ failures, rules }) => failures.count() > 0 && failures.count() >= this.movesAfter(rules),
    );
  }

  /** Why the group should move to another node, as a sentence. */
  reasonToMove(): string | undefined {
    if (this.trouble?.away !== true) return undefined;
    return failureText(this.trouble.member, this.trouble.reason, " on this node");
  }

  wantsFence(): boolean {
    return this.fenceWanted;
  }

  /** Why the group stays stopped although it should run. */
  reasonToStayStopped(): string | undefined {
    return this.givenUp;
  }

  /** What is being done, as a sentence. Undefined: nothing. */
  note(): string | undefined {
    if (this.givenUp !== undefined) return this.givenUp;
    if (this.trouble === undefined) return pauseText(this.members.find((one) => one.isPaused()));
    const { member, reason, holdDownMs } = this.trouble;
    const next = holdDownMs === 0 ? "is being restarted" : `is restarted after ${holdDownMs / 1000} s`;
    return `${failureText(member, reason)}, and ${next}`;
  }

  private stopFrom(index: number, isMeant: (member: Member) => boolean = () => true): void {
    for (const member of this.members.slice(index)) if (isMeant(member)) this.stops.add(member);
  }

  private repair(member: Member, reason: string, leave: boolean, nowMs: number): void {
    const { failures } = member;
    const holdDownMs = failures.holdDownMs();
    member.state = "failed";
    this.resumed = undefined;
    this.stopFrom(this.members.indexOf(member), this.isAdded(member) ? this.isAdded : undefined);
    const sinceMs = this.trouble?.sinceMs ?? nowMs;
    const restartAtMs = Math.max(this.trouble?.restartAtMs ?? nowMs, nowMs + holdDownMs);
    this.trouble = { member, reason, sinceMs, restartAtMs, holdDownMs, away: leave || failures.exhausted() };
    if (holdDownMs > 0) {
      const fields = { failures: failures.count(), restartInMs: holdDownMs };
      this.event("resource.held-down", member, fields);
    }
  }
}

function pauseText(member: Member | undefined): string | undefined {
  return member && `${member.name} is paused (${member.doubt?.reason})`;
}

function failureText(member: Member, reason: string, where = ""): string {
  const times = member.failures.count();
  return `${member.name} failed${times > 1 ? ` ${times} times` : ""}${where} (${reason})`;
}

function givenUpText(member: Member, reason: string): string {
  return `${failureText(member, reason)}, and stays down because it has \`on-fail: stop\``;
}
