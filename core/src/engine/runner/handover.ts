// What the stages of a planned change mean for the resources of one group. ownership/planned-change.ts has the stages, and decides which one applies.
// A resource is idle while it runs without serving its group: prepared on the new node, or released on the old one.
import type { OperationResult } from "../../ports/index.js";
import type { Failure, Member } from "./member.js";
import {
  type CurrentOperations,
  firstOf,
  lastOf,
  type NextStep,
  type Operation,
  stepOf,
} from "./operation.js";

export type Stage =
  | "none"
  | "awaiting-trial"
  | "awaiting-claim"
  | "demoting"
  | "offered"
  | "released"
  | "yielding"
  | "holding"
  | "draining"
  | "stopping"
  | "cut"
  | "invited"
  | "preparing";

/** What the next daemon of this node needs to go on with a planned change. */
export interface LeftHandover {
  readonly stage: Stage;
  readonly to: string | undefined;
  /** Names of the idle resources. */
  readonly idle: readonly string[];
}

export class Handover {
  stage: Stage = "none";
  /** The owner of the group when the stage began. */
  to: string | undefined;
  /** The time limit of the stage. */
  untilMs = Number.POSITIVE_INFINITY;
  /** This node takes the group over early, so its addresses forward older connections to the former owner. */
  isEarly = false;
  private isDraining = false;
  /** The `drain` operations that have not ended, by id: whether each is that of an address. */
  private readonly drains = new Map<number, boolean>();

  constructor(
    private readonly members: readonly Member[],
    private readonly operation: CurrentOperations,
  ) {}

  isIn(...stages: readonly Stage[]): boolean {
    return stages.includes(this.stage);
  }

  enter(stage: Stage, to: string | undefined, untilMs: number): void {
    Object.assign(this, { stage, to, untilMs });
    for (const member of this.members) member.prepared = false;
    this.operation.cancel(["prepare"]);
    this.drain(stage === "draining");
  }

  /** Begins or ends the drain of all resources that run. They drain at the same time, beside the group's other operations. */
  drain(on: boolean): void {
    if (on === this.isDraining) return;
    this.isDraining = on;
    for (const id of this.drains.keys()) this.operation.cancelUntracked(id);
    this.drains.clear();
    for (const member of on ? this.members : []) {
      const runs = member.isIdle || (member.state === "started" && !member.isAddress);
      if (runs) this.drains.set(this.operation.runUntracked(member, "drain"), member.isAddress);
    }
  }

  /** Returns whether the operation that has ended was a drain of this group. */
  drained(id: number): boolean {
    return this.drains.delete(id);
  }

  /** An address of the group is being handed over, and has not drained yet. */
  hasConnections(): boolean {
    if (this.stage === "draining") return [...this.drains.values()].includes(true);
    const isBeforeDrain = this.isIn("awaiting-trial", "awaiting-claim", "offered") || this.releases();
    return isBeforeDrain && this.hasAddress();
  }

  /** Resources that serve are to run on without serving. */
  releases(): boolean {
    return this.isIn("released", "yielding", "holding");
  }

  /** A resource could not be released, or an address still answers at the time limit of the stage. */
  hasFailedToRelease(nowMs: number): boolean {
    const isLate = nowMs >= this.untilMs;
    return this.members.some((one) => one.mustStop || (isLate && one.isAddress && one.state !== "stopped"));
  }

  /** An address of the group can be handed over. */
  hasAddress(): boolean {
    return this.able().some(({ isAddress }) => isAddress);
  }

  /** The services that can run on two nodes. */
  services(): readonly Member[] {
    return this.able().filter(({ isAddress }) => !isAddress);
  }

  hasIdle(): boolean {
    return this.members.some(({ isIdle }) => isIdle);
  }

  /** The first resource that cannot run on two nodes. It and those after it stop before they start elsewhere. */
  firstUnable(): Member | undefined {
    return this.members[this.able().length];
  }

  /** The group has resources, and all of them can run on two nodes, so a switchover does not interrupt it. */
  isWhole(): boolean {
    return this.members.length > 0 && this.firstUnable() === undefined;
  }

  /** The connections of its addresses end at a service of its own, which can be handed over. */
  servesByItself(): boolean {
    return this.isWhole() && this.members.some(({ isAddress }) => !isAddress);
  }

  /** Also true when an agent could not prepare its resource: the move does not wait for an address. */
  isPrepared(): boolean {
    return (
      this.stage === "preparing" &&
      this.members.every(({ state }) => state === "stopped") &&
      this.able().every(({ prepared }) => prepared)
    );
  }

  /** The time that the services may take to start. On another node they are taken to need as long as here. */
  longestPreparationMs(): number {
    const limitOf = (member: Member): number =>
      member.longStartMs ?? this.operation.timeoutOf(member, "start");
    return this.services().reduce((sum, member) => sum + limitOf(member), 0);
  }

  /** Whether a failure of `prepare` counts as a failed start: all before the service are there, or the address cannot come to this node. */
  callsOff(member: Member, { kind }: Failure): boolean {
    if (member.isAddress) return kind === "not-here";
    return this.members.slice(0, this.members.indexOf(member)).every(({ isIdle }) => isIdle);
  }

  /** The resource is one of the addresses at the head of the group, which stay until the primary is demoted. */
  keeps(member: Member): boolean {
    return this.stage === "demoting" && this.members.indexOf(member) < this.leadingAddresses();
  }

  /** Nothing runs but what must outlast the demotion. */
  awaitsDemotion(): boolean {
    if (this.stage !== "demoting") return false;
    const others = this.members.slice(this.leadingAddresses());
    return this.servesByItself() || others.every(({ state }) => state === "stopped");
  }

  /** The next step of a stopped group. */
  next(): NextStep {
    if (this.stage === "preparing")
      return stepOf(
        firstOf(this.able(), ({ prepared }) => !prepared),
        "prepare",
      );
    if (!this.isIn("stopping", "cut")) return undefined;
    return stepOf(
      lastOf(this.members, ({ isIdle }) => isIdle),
      "quit",
    );
  }

  /** A prepared address is started after the services, so that it attracts no clients if one of them does not start. Empty: the usual order. */
  nextToStart(): readonly Member[] {
    const isPreparedAddress = ({ isAddress, isIdle, prepared }: Member): boolean =>
      isAddress && isIdle && prepared;
    return firstOf(this.able(), (member) => !member.isStarted() && !isPreparedAddress(member));
  }

  /**
   * `last`: the last resources that serve, the very last one first. They stop, unless they can run on without serving. Then the first resource is
   * released first. It is usually the address, without which the others cannot finish their work: if it cannot run on, they stop in the ordinary way.
   */
  nextDown(last: readonly Member[]): NextStep {
    const able = this.able();
    if (!this.releases() || able.some(({ mustStop }) => mustStop)) return [last, "stop"];
    const runsOn = new Set(able);
    return (
      stepOf(
        last.filter((member) => !runsOn.has(member)),
        "stop",
      ) ??
      stepOf(
        firstOf(able, ({ state }) => state === "started"),
        "release",
      ) ?? [last, "stop"]
    );
  }

  /** Processes the result of `prepare` or `release`. */
  ended({ member, step, cancelled }: Operation, result: OperationResult): void {
    if (step === "prepare") {
      member.prepared = !cancelled;
      member.beside = undefined;
      // A service may run in part after a failure. The agent of an address says whether it has added it.
      member.isIdle = cancelled || !member.isAddress || (result.ok && result.idle === true);
      return;
    }
    const isReleased = result.ok && result.state === "stopped";
    member.confirmed = false;
    member.isIdle = isReleased;
    member.mustStop = !isReleased && !cancelled;
    member.state = isReleased ? "stopped" : "started";
  }

  /** Undefined: no planned change is under way. */
  left(): LeftHandover | undefined {
    const { stage, to } = this;
    const idle = this.members.filter(({ isIdle }) => isIdle).map(({ name }) => name);
    return stage === "none" ? undefined : { stage, to, idle };
  }

  /** Called before the first step. A drain begins anew, once the resources are checked. */
  adopt({ stage, to, idle }: LeftHandover, untilMs: number): void {
    if (stage !== "draining") Object.assign(this, { stage, to, untilMs });
    const names = new Set(idle);
    for (const member of this.members) member.isIdle = names.has(member.name);
  }

  private leadingAddresses(): number {
    const end = this.members.findIndex(({ isAddress }) => !isAddress);
    return end < 0 ? this.members.length : end;
  }

  /** The resources before the first one that cannot run on two nodes, because the resources after it need it. */
  private able(): readonly Member[] {
    const end = this.members.findIndex(({ canHandOver }) => !canHandOver);
    return end < 0 ? this.members : this.members.slice(0, end);
  }
}
