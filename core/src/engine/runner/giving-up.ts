// When a node gives a group up although no start has failed, because users would otherwise wait beside a healthy node. The group then counts as failed
// here, so placement moves it if another node can take it.
//
//   a service                                  of a stateless group   of an exclusive group
//   fails to stop                              at once                never: see failed-stops.ts
//   has failed, and is slow to stop            after `stuckMs`        never
//   is paused, as by the package manager       after `stuckMs`        after `graceMs`, if it is stopped and nothing else holds the group here
//
// The failure that a pause has caused ends with the pause.
import type { GroupSpec, OperationResult } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Member } from "./member.js";
import type { CurrentOperations } from "./operation.js";
import type { Recovery } from "./recovery.js";

export interface StuckService {
  readonly member: Member;
  readonly reason: string;
  /** When the group is given up. */
  readonly atMs: number;
}

export class GivingUp {
  /** The service whose pause has made the group leave. It is checked until the pause ends. `id`: of the check under way. */
  private paused: { readonly member: Member; checkAtMs: number; id?: number } | undefined;

  constructor(
    private readonly members: readonly Member[],
    private readonly recovery: Recovery,
    private readonly operation: CurrentOperations,
  ) {}

  /** The service that keeps a group from running, by the last two rows of the table. */
  stuckService({
    isStateless,
    isBound,
  }: Pick<GroupSpec, "isStateless" | "isBound">): StuckService | undefined {
    const failure = isStateless === true ? this.recovery.awaitedStop() : undefined;
    if (failure !== undefined)
      return { member: failure.member, reason: "it does not stop", atMs: failure.sinceMs + LIMITS.stuckMs };
    const member = this.members.find((one) => one.isPaused());
    if (member?.doubt === undefined) return undefined;
    const { reason, sinceMs } = member.doubt;
    if (isStateless === true) return { member, reason, atMs: sinceMs + LIMITS.stuckMs };
    // A package may be working on a disk of the group.
    const isFree = (one: Member): boolean => one.canHandOver || one.doubt?.isStopped === true;
    return isBound !== true && this.members.every(isFree)
      ? { member, reason, atMs: sinceMs + LIMITS.graceMs }
      : undefined;
  }

  gaveUpFor(member: Member, nowMs: number): void {
    if (member.isPaused()) this.paused = { member, checkAtMs: nowMs + LIMITS.pauseCheckMs };
  }

  /** The group is told to run, so its monitors take over. */
  forget(): void {
    this.paused = undefined;
  }

  deadline(): number {
    return this.paused?.checkAtMs ?? Infinity;
  }

  tick(nowMs: number): void {
    const { paused } = this;
    if (paused === undefined || nowMs < paused.checkAtMs) return;
    paused.checkAtMs = Infinity;
    paused.id = this.operation.runUntracked(paused.member, "status");
  }

  /** Returns the service if the result says that its pause is over. */
  checked(id: number, result: OperationResult, nowMs: number): Member | undefined {
    const { paused } = this;
    if (paused?.id !== id) return undefined;
    paused.checkAtMs = nowMs + LIMITS.pauseCheckMs;
    if (!result.ok || result.pausedBy !== undefined) return undefined;
    this.paused = undefined;
    // Whoever has paused it may have started it again.
    if (result.state !== "stopped" && paused.member.state === "stopped") paused.member.state = "unknown";
    return paused.member;
  }
}
