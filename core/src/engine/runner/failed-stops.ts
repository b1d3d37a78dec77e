// Counts the failed stops of a group on this node. They decide when the stop is tried again, and when the node has lost control of the group.
import { LIMITS } from "../limits.js";
import type { Failure, Member } from "./member.js";
import type { MemberEvent } from "./recovery.js";

export class FailedStops {
  private attempts = 0;
  /** One of the current stops has failed. Together they count as one attempt. */
  private isCounted = false;

  constructor(
    private readonly canFence: boolean,
    private readonly event: MemberEvent,
  ) {}

  /** Called before further operations begin. */
  nextAttempt(): void {
    this.isCounted = false;
  }

  succeeded(): void {
    if (!this.isCounted) this.attempts = 0;
  }

  /** Returns the pause before the next attempt. Undefined: this attempt has failed already. */
  failed(member: Member, { reason, isShortage }: Failure): number | undefined {
    if (this.isCounted) return undefined;
    this.isCounted = true;
    // A stop that could not even begin says nothing about the resource.
    if (isShortage !== true) this.attempts += 1;
    const retryInMs = this.attempts > LIMITS.stopRetries ? LIMITS.stuckStopRetryMs : LIMITS.stopRetryMs;
    this.event("resource.stop-failed", member, { reason, attempt: this.attempts, retryInMs });
    return retryInMs;
  }

  forget(): void {
    this.attempts = 0;
  }

  /** A resource cannot be stopped. If the node can be fenced, that is quicker and surer than another attempt. */
  isStuck(): boolean {
    return this.attempts > (this.canFence ? 0 : LIMITS.stopRetries);
  }
}

export function stuckText(member: Member): string {
  const reason = member.reason ?? "unknown reason";
  return `${member.name} cannot be stopped (${reason}), so no other node may start the group until you stop it by hand or reset its node`;
}
