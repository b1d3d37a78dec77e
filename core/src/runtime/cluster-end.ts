// Why a node has stopped.
import type { GroupView } from "../ports/index.js";

export interface ClusterEnd {
  /** `left`: all groups were stopped or handed over. `stuck`: a resource could not be stopped. `halted`: an invariant of the engine was violated. */
  readonly kind: "left" | "stuck" | "halted";
  readonly reason: string;
}

export const leftCleanly: ClusterEnd = { kind: "left", reason: "every group was stopped or handed over" };

/** `groups`: the last view of this node. */
export function leftStuck(groups: readonly GroupView[]): ClusterEnd {
  const stuck = groups.filter(({ state }) => state === "failed").map(({ why }) => why);
  return { kind: "stuck", reason: stuck.join("; ") || "a resource could not be stopped; see the log" };
}
