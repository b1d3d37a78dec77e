// Decides when this node feeds its watchdog. It keeps the promise on which its peers count:
//
//   this node                                              its watchdog
//   runs nothing                                           is fed
//   may run something, and has a lease                     is fed, unless the node has lost control of a resource
//   may run something, and has no lease                    starves. The groups are stopped, and if that ends in time the node stays up
//   still runs something after twice the timeout           has failed, or was paused with the machine: the node resets itself at once
//
// Twice the timeout, because Linux feeds the device once more when a daemon dies. The next daemon does not open it before it may feed it.
import { eventEffect, newEvent } from "../../events/index.js";
import type { PolicyOutput, WatchdogState } from "../../ports/index.js";

export interface OwnWatchdogInit {
  readonly feedEveryMs: number;
  /** The peers do not wait for a device with a longer timeout. */
  readonly longestTimeoutMs: number;
  readonly emit: (output: PolicyOutput) => void;
}

export class OwnWatchdog {
  /** Undefined: the device was not opened yet. */
  state: WatchdogState | undefined;
  /** The timeout of a device that is open, even if it is too long to count as armed. */
  private timeoutMs: number | undefined;
  private fedAtMs: number | undefined;
  private dueAtMs = Number.NEGATIVE_INFINITY;
  private isStarving = false;
  isReset = false;

  constructor(private readonly init: OwnWatchdogInit) {}

  reported(state: WatchdogState): void {
    const isTooSlow = state.armed && state.timeoutMs > this.init.longestTimeoutMs;
    this.timeoutMs = state.armed ? state.timeoutMs : undefined;
    this.state = isTooSlow ? { armed: false, reason: tooSlow(state.timeoutMs / 1000) } : state;
  }

  /** `reason`: why the device must not be fed. Undefined: it is fed, if that is due. */
  step(reason: string | undefined, nowMs: number): void {
    if (this.isReset) return;
    const hasChanged = this.isStarving !== (reason !== undefined);
    this.isStarving = reason !== undefined;
    if (hasChanged && this.timeoutMs !== undefined) this.announce(reason, this.timeoutMs);
    if (!hasChanged && nowMs < this.dueAtMs) return;
    this.dueAtMs = nowMs + this.init.feedEveryMs;
    if (this.isStarving) return;
    this.fedAtMs = nowMs;
    this.init.emit({ kind: "watchdog.feed" });
  }

  /** The device should have reset the machine by now. */
  isOverdue(nowMs: number): boolean {
    return nowMs >= this.overdueAtMs();
  }

  /** This node was suspended, and its clock may not show that. */
  wasAway(awayMs: number, nowMs: number): void {
    if (this.fedAtMs !== undefined) this.fedAtMs = Math.min(this.fedAtMs, nowMs - awayMs);
  }

  /** Nothing is fed afterwards. Without a device nothing happens. */
  reset(action: "off" | "reset", reason: string): void {
    if (this.isReset || this.timeoutMs === undefined) return;
    this.isReset = true;
    this.init.emit(eventEffect("watchdog.reset", { action, reason }));
    this.init.emit({ kind: "watchdog.reset", action });
  }

  deadline(nowMs: number): number {
    if (this.isReset) return Infinity;
    const overdueAtMs = this.overdueAtMs();
    return Math.min(Math.max(nowMs, this.dueAtMs), overdueAtMs > nowMs ? overdueAtMs : Infinity);
  }

  private overdueAtMs(): number {
    return (this.fedAtMs ?? Infinity) + 2 * (this.timeoutMs ?? Infinity);
  }

  private announce(reason: string | undefined, timeoutMs: number): void {
    const event =
      reason === undefined
        ? newEvent("watchdog.fed-again", {})
        : newEvent("watchdog.starved", { timeoutSeconds: timeoutMs / 1000, reason });
    this.init.emit({ kind: "event", event });
  }
}

function tooSlow(seconds: number): string {
  return `its device has a timeout of ${seconds} s, and accepts no shorter one; write \`watchdog-timeout: ${seconds}s\` under \`fencing\` on all nodes`;
}
