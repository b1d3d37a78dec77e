// Measures for how long a copy has made no progress although it has work. Any progress begins the time anew, so a copy that is only slow is not given up.
import { LIMITS } from "../limits.js";
import { nodesOf } from "./copy-names.js";
import { type Facts, REPLICATION_LIMITS } from "./facts.js";

export class Stall {
  private last: { readonly reason: string; readonly sinceMs: number } | undefined;

  /** Undefined: there is progress. */
  note(reason: string | undefined, nowMs: number): void {
    this.last = reason === undefined ? undefined : { reason, sinceMs: this.last?.sinceMs ?? nowMs };
  }

  /** Undefined: it is too short to be reported. */
  reason(nowMs: number): string | undefined {
    return this.forMs(nowMs) >= REPLICATION_LIMITS.stallMs ? this.last?.reason : undefined;
  }

  isOverdue(nowMs: number): boolean {
    return this.forMs(nowMs) >= LIMITS.graceMs;
  }

  private forMs(nowMs: number): number {
    return nowMs - (this.last?.sinceMs ?? nowMs);
  }
}

/** Why the server itself gets no further. */
export function whyStalled({ copy }: Facts): string | undefined {
  return copy.server === "silent" ? (copy.stall ?? copy.reason ?? "its server does not answer") : copy.stall;
}

/** Why a primary that works gets no confirmation. */
export function whyUnconfirmed({ copy }: Facts): string | undefined {
  const { followers = {}, stuckFollowers = [], confirmers: { nodes = [], count = 0 } = {} } = copy;
  const absent = nodes.filter((name) => followers[name] === undefined || stuckFollowers.includes(name));
  const areTooFew = nodes.length - absent.length < count;
  if (!areTooFew && copy.awaitsConfirmation !== true) return undefined;
  return `its commits wait for ${nodesOf(areTooFew ? absent : nodes).join(" or ") || "a standby"}`;
}
