// Processes the status of a resource whose state the runner does not know: after the start of the daemon, and after maintenance.
import type { OperationResult } from "../../ports/index.js";
import type { Adoption } from "./adoption.js";
import type { Maintenance } from "./maintenance.js";
import type { Failure, Member } from "./member.js";
import type { Operation } from "./operation.js";
import type { Recovery } from "./recovery.js";

interface LooksInit {
  readonly adoption: Adoption;
  readonly maintenance: Maintenance;
  readonly recovery: Recovery;
  readonly shouldRun: () => boolean;
  readonly cannotRunHere: (member: Member, result: Failure, nowMs: number) => void;
  /** Nothing is to be done for the group before this time. */
  readonly waitUntil: (atMs: number) => void;
}

export class Looks {
  constructor(private readonly init: LooksInit) {}

  /** Returns true if the result of a look or a monitor leaves doubt, and must have no other effect. */
  leavesDoubt({ member, step, cancelled }: Operation, result: OperationResult, nowMs: number): boolean {
    if (step === "look") return this.lookLeavesDoubt(member, result, nowMs);
    return step === "monitor" && !cancelled && this.init.recovery.doubts(member, result, nowMs) !== undefined;
  }

  /**
   * A resource that served before still counts as started, and its monitors decide. Any other one is asked again after `unknown`; after other doubts it
   * counts as started, and so is stopped.
   */
  private lookLeavesDoubt(member: Member, result: OperationResult, nowMs: number): boolean {
    const { adoption, maintenance, recovery } = this.init;
    const hasServed = this.init.shouldRun() && (adoption.underWay || member.isStarted());
    if (!hasServed && (result.ok || result.kind !== "unknown" || maintenance.applies())) return false;
    const checkAtMs = recovery.doubts(member, result, nowMs);
    if (checkAtMs === undefined) return false;
    if (hasServed) {
      maintenance.looked(member);
      member.state = "started";
    } else this.init.waitUntil(checkAtMs);
    return true;
  }

  found(member: Member, result: OperationResult, nowMs: number): void {
    member.doubt = undefined;
    if (this.init.maintenance.looked(member)) this.foundAfterMaintenance(member, result, nowMs);
    else this.foundAtStart(member, result, nowMs);
    // The claim can arrive first. Agents of databases refuse to start a crashed server before they have stopped it.
    if (result.ok && result.state === "failed" && result.needsNotifications)
      this.init.recovery.restart(member.name);
  }

  private foundAtStart(member: Member, result: OperationResult, nowMs: number): void {
    const runsUnseen = member.noteStatus(result) && this.init.adoption.isUnmonitored(member);
    member.state = member.isFoundStopped(result) && !runsUnseen ? "stopped" : "started";
    if (result.ok || result.kind !== "not-here") return;
    member.state = "stopped"; // A resource that this node cannot run does not run here.
    this.init.cannotRunHere(member, result, nowMs);
  }

  private foundAfterMaintenance(member: Member, result: OperationResult, nowMs: number): void {
    const { recovery } = this.init;
    const isMissed = (member.state === "started" || member.state === "failed") && this.init.shouldRun();
    const unseen = member.noteStatus(result);
    member.scheduleMonitor(nowMs);
    if (unseen && member.state === "started") return;
    if (member.isFoundStopped(result)) {
      member.state = "stopped";
      member.confirmed = false;
      member.reason = undefined;
      // Resources after it depend on it, and are restarted too.
      if (isMissed) recovery.restart(member.name);
      return;
    }
    member.state = "started";
    if (isMissed) recovery.checked(member, result, nowMs);
    else if (result.ok && result.state === "running") member.reason = undefined;
  }
}
