// The warm standby runs resources beside a stopped group, so that neither their start nor their stop delays a takeover. They count as stopped. There are
// two kinds:
// - An agent prepares a resource in its own way, on every node (`warm`).
// - Services that may run on two nodes are started while this node stands by (`preheat`). ownership/warm-standby.ts decides when it does.
import type { OperationResult } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Handover } from "./handover.js";
import type { Member } from "./member.js";
import type { CurrentOperations, NextStep, Operation } from "./operation.js";
import type { MemberEvent } from "./recovery.js";

export class WarmStandby {
  isOn = false;
  /** How the last attempt to start the services has ended. A failure, perhaps for lack of the address, is no failure of the group. */
  outcome: { readonly state: "started" | "failed"; readonly reason?: string } | undefined;
  /** When the services are started again, which leaves alone those that run. Undefined: that is under way, or not wanted. */
  private againAtMs: number | undefined;

  constructor(
    private readonly members: readonly Member[],
    private readonly handover: Handover,
    private readonly operation: CurrentOperations,
    private readonly event: MemberEvent,
  ) {}

  /** Asks the next agent to prepare its resource. */
  askAgents(): void {
    const member = this.members.find(({ canWarm, warmed, isIdle }) => canWarm && !warmed && !isIdle);
    if (member === undefined) return;
    member.warmed = true;
    this.operation.begin([member], "warm");
  }

  /** What the agents have prepared is to be stopped. */
  stopWarmed(): void {
    this.operation.cancel(["warm"]);
    for (const member of this.members) {
      if (member.warmed && member.state === "stopped") member.state = "stopping";
      member.warmed = false;
    }
  }

  /** Returns whether that is a change. */
  turn(isOn: boolean): boolean {
    if (isOn === this.isOn) return false;
    this.isOn = isOn;
    this.outcome = undefined;
    this.againAtMs = undefined;
    this.operation.cancel(["preheat"]);
    return true;
  }

  /** The services are being started for the first time. */
  isStarting(): boolean {
    return this.outcome === undefined && this.operation.step() === "preheat";
  }

  deadline(): number {
    return this.againAtMs ?? Number.POSITIVE_INFINITY;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.deadline()) this.repeat();
  }

  repeat(): void {
    this.againAtMs = undefined;
    for (const member of this.members) member.beside &&= "unsure";
  }

  /** The next step of a stopped group, which must then begin. A planned change goes first. */
  next(): NextStep {
    if (!this.handover.isIn("none")) return undefined;
    const isHeldDown = this.outcome?.state === "failed" && this.againAtMs !== undefined;
    const wanted = this.isOn && !isHeldDown ? this.handover.services() : [];
    const last = this.members.findLast((member) => member.beside !== undefined && !wanted.includes(member));
    if (last !== undefined) return [[last], "quit"];
    const first = wanted.find(isCold);
    if (first === undefined) return undefined;
    first.beside = "unsure";
    return [[first], "preheat"];
  }

  /** Processes the result of `warm` or `preheat`. */
  ended({ member, step, cancelled }: Operation, result: OperationResult, nowMs: number): void {
    if (step === "warm") member.isKeptWarm = result.ok && result.idle === true;
    if (cancelled) return;
    const reason = `${member.name} failed (${result.reason})`;
    if (!result.ok && (step === "warm" || reason !== this.outcome?.reason))
      this.event("resource.warm-failed", member, { reason: result.reason });
    if (step === "warm") return;
    if (result.ok) return this.started(member, nowMs);
    this.againAtMs = nowMs + (this.outcome?.state === "started" ? LIMITS.holdDownMs : LIMITS.startRetryMs);
    this.outcome = { state: "failed", reason };
  }

  private started(member: Member, nowMs: number): void {
    member.beside = "ready";
    if (this.outcome === undefined) this.event("resource.warmed", member, {});
    const services = this.handover.services();
    if (services.some(isCold)) return;
    if (this.outcome?.state === "failed") for (const one of services) this.event("resource.warmed", one, {});
    this.outcome = { state: "started" };
    this.againAtMs = nowMs + Math.min(...services.map(({ rules }) => rules.monitorEveryMs || Infinity));
  }

  /** The services that may run. */
  names(): readonly string[] {
    return this.members.flatMap(({ name, beside }) => (beside === undefined ? [] : name));
  }

  /** An earlier daemon of this node has left these running. */
  adopt(names: readonly string[]): void {
    this.isOn = names.length > 0;
    for (const member of this.members) if (names.includes(member.name)) member.beside = "unsure";
  }
}

function isCold({ beside, isKeptWarm }: Member): boolean {
  return beside !== "ready" && !isKeptWarm;
}
