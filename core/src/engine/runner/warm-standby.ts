// The warm standby runs resources beside a stopped group, so that neither their start nor their stop delays a takeover. They count as stopped. There are
// two kinds:
// - An agent prepares a resource in its own way, on every node (`warm`).
// - Services that may run on two nodes are started while this node stands by (`preheat`). ownership/warm-standby.ts decides when it does.
import type { OperationResult } from "../../ports/index.js";
import type { Handover } from "./handover.js";
import type { Member } from "./member.js";
import type { CurrentOperations, NextStep, Operation } from "./operation.js";

export class WarmStandby {
  isOn = false;
  /** A service did not start, perhaps for lack of the address. That is no failure of the group. It is tried again when the node next stands by. */
  hasFailed = false;

  constructor(
    private readonly members: readonly Member[],
    private readonly handover: Handover,
    private readonly operation: CurrentOperations,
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
    this.hasFailed = false;
    this.operation.cancel(["preheat"]);
    return true;
  }

  /** The next step of a stopped group, which must then begin. A planned change goes first. */
  next(): NextStep {
    if (!this.handover.isIn("none")) return undefined;
    const wanted = this.isOn && !this.hasFailed ? this.handover.services() : [];
    const last = this.members.findLast((member) => member.beside !== undefined && !wanted.includes(member));
    if (last !== undefined) return [[last], "quit"];
    const first = wanted.find(({ beside, isKeptWarm }) => beside !== "ready" && !isKeptWarm);
    if (first === undefined) return undefined;
    first.beside = "unsure";
    return [[first], "preheat"];
  }

  /** Processes the result of `warm` or `preheat`. */
  ended({ member, step, cancelled }: Operation, result: OperationResult): void {
    if (step === "warm") member.isKeptWarm = result.ok && result.idle === true;
    else if (cancelled) return;
    else if (result.ok) member.beside = "ready";
    else this.hasFailed = true;
  }

  /** The group is about to stop. Its services run on until the rest of it has. */
  leaveRunning(): void {
    for (const member of this.handover.services().filter((one) => one.isStarted())) {
      member.settle("stopped");
      member.beside = "unsure";
    }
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
