// The order of the operations of a group: which step comes next, for which resources.
import type { OperationResult } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Handover } from "./handover.js";
import type { Maintenance } from "./maintenance.js";
import type { Member } from "./member.js";
import { type CurrentOperations, firstOf, isUnknown, lastOf, type NextStep, stepOf } from "./operation.js";
import type { Promotion } from "./promotion.js";
import type { Recovery } from "./recovery.js";
import type { Replacement } from "./replacement.js";
import type { Trials } from "./trials.js";
import type { WarmStandby } from "./warm-standby.js";

interface SequenceInit {
  readonly members: readonly Member[];
  readonly maintenance: Maintenance;
  readonly promotion: Promotion;
  readonly recovery: Recovery;
  readonly replacement: Replacement;
  readonly trials: Trials;
  readonly handover: Handover;
  readonly standby: WarmStandby;
  readonly shouldRun: () => boolean;
  readonly urgent: UrgentStop;
  readonly allStarted: () => void;
}

export class Sequence {
  constructor(private readonly init: SequenceInit) {}

  /** The next step while the group should be stopped. */
  down(): NextStep {
    // A change may have cancelled a preparation.
    if (this.init.handover.isIn("preparing")) this.init.replacement.stopUnserving();
    return this.nextDown(() => true) ?? this.init.handover.next() ?? this.init.standby.next();
  }

  /** The next step while the group should run: check, demote, stop what must be restarted or replaced, start, promote, monitor. */
  up(nowMs: number): NextStep {
    const look = this.init.maintenance.nextLook();
    if (look !== undefined) return look;
    const promoted = this.init.promotion.nextToDemote();
    if (promoted !== undefined) return [[promoted], "demote"];
    const { replacement } = this.init;
    const isDue =
      replacement.isUnderWay() && !replacement.isHeld && !this.init.handover.isIn("offered", "released");
    const down = isDue ? this.nextDown((one) => replacement.replaces(one)) : undefined;
    const next = down ?? this.nextStart(nowMs);
    if (next !== undefined && next[1] !== "monitor") return next;
    const unpromoted = this.toPromote();
    if (unpromoted === undefined || nowMs < (this.init.promotion.heldUntilMs() ?? nowMs)) return next;
    this.init.promotion.begins(unpromoted);
    return [[unpromoted], "promote"];
  }

  private nextStart(nowMs: number): NextStep {
    const { recovery, replacement, trials } = this.init;
    // A group that is about to move starts in the new order on the next node.
    const isLeaving = this.init.handover.stage !== "none";
    const follower = replacement.isUnderWay() || isLeaving ? undefined : trials.takeFollower();
    if (follower !== undefined) recovery.restart(follower.name);
    const down = recovery.hasStops() ? this.nextDown((one) => recovery.mustStop(one)) : undefined;
    if (down !== undefined) return down;
    recovery.allStopped();
    if (!recovery.isHeldDown(nowMs)) {
      const early = this.init.handover.nextToStart();
      const due = early.length > 0 ? early : firstOf(this.init.members, (one) => !one.isStarted());
      if (due.length > 0) return stepOf(due.filter(isUnknown), "look") ?? [due, "start"];
      this.init.allStarted();
      recovery.done(nowMs);
      const changed = this.init.members.find(({ mustReload }) => mustReload);
      if (changed !== undefined) return [[changed], "reload"];
    }
    return this.nextMonitor(nowMs);
  }

  /** Resources in doubt come last, because their checks may take long and follow each other closely. */
  private nextMonitor(nowMs: number): NextStep {
    const isDue = (member: Member): boolean => nowMs >= member.nextMonitorMs();
    const usual = firstOf(this.init.members, (member) => isDue(member) && member.doubt === undefined);
    return stepOf(usual.length > 0 ? usual : firstOf(this.init.members, isDue), "monitor");
  }

  /** The next step for stopping some resources: check, demote, stop; then the changed resources replace them. */
  private nextDown(isMeant: (member: Member) => boolean): NextStep {
    const look = this.init.maintenance.nextLook();
    if (look !== undefined) return look;
    const promoted = this.init.members
      .filter(isMeant)
      .findLast((member) => this.init.promotion.mayBePromoted(member));
    if (promoted !== undefined) return [[promoted], "demote"];
    const stop = this.nextStop(this.init.members.filter(isMeant));
    if (stop !== undefined || !this.init.replacement.complete()) return stop;
    this.init.promotion.follow(this.init.members);
    this.init.recovery.follow();
    return this.nextStop(this.init.members.filter(isMeant));
  }

  private nextStop(members: readonly Member[]): NextStep {
    const last = lastOf(members, ({ state }) => state !== "stopped");
    const [member] = last;
    if (member === undefined) return undefined;
    if (isUnknown(member)) return [last.filter(isUnknown), "look"];
    const known = last.filter((one) => !isUnknown(one));
    if (this.init.shouldRun() || this.init.urgent.isOn) return [known, "stop"];
    return this.init.handover.keeps(member) ? undefined : this.init.handover.nextDown(known);
  }

  toPromote(): Member | undefined {
    const runs = this.init.members.every((member) => member.isStarted());
    return this.init.shouldRun() && runs ? this.init.promotion.nextToPromote() : undefined;
  }
}

/**
 * A stop while another node may run the group already, or soon. Services stop first, so that their users still hear the end of their connections. But
 * a slow or failed stop must not leave an address on two nodes, so after a short time the addresses are removed out of their turn.
 */
export class UrgentStop {
  private removesAtMs = Infinity;
  /** When another node may start the group without waiting for this stop. */
  private killsAtMs: number | undefined;
  /** By the id of its operation: each address that is being removed out of its turn. */
  private readonly removals = new Map<number, Member>();

  constructor(
    private readonly members: readonly Member[],
    private readonly operation: CurrentOperations,
  ) {}

  get isOn(): boolean {
    return this.removesAtMs < Infinity;
  }

  turn(isOn: boolean, nowMs: number): void {
    this.removesAtMs = isOn ? nowMs + LIMITS.urgentStopMs : Infinity;
    if (isOn) return;
    this.removals.clear();
    this.killsAtMs = undefined;
  }

  limitTo(atMs: number): void {
    this.killsAtMs ??= atMs;
  }

  /** See `StopOptions.killAfterMs`. */
  killAfterMs(nowMs: number): number | undefined {
    return this.killsAtMs === undefined ? undefined : Math.max(0, this.killsAtMs - nowMs);
  }

  deadline(): number {
    return this.isOn && this.members.some(waitsForItsTurn) ? this.removesAtMs : Infinity;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.deadline()) this.remove(this.members.filter(waitsForItsTurn));
  }

  /** At once, and also where no check has told yet whether they are here. */
  removeAddresses(): void {
    this.remove(
      this.members.filter((one) => waitsForItsTurn(one) || (one.isAddress && one.state === "unknown")),
    );
  }

  private remove(addresses: readonly Member[]): void {
    for (const member of addresses) {
      member.state = "stopping";
      this.removals.set(this.operation.runUntracked(member, "stop", { urgent: true }), member);
    }
  }

  /** Returns whether the operation was such a removal. One that has failed is repeated in its turn. */
  ended(id: number, result: OperationResult): boolean {
    if (result.ok) this.removals.get(id)?.settle("stopped");
    return this.removals.delete(id);
  }
}

function waitsForItsTurn({ isAddress, state }: Member): boolean {
  return isAddress && !["stopped", "stopping", "unknown"].includes(state);
}
