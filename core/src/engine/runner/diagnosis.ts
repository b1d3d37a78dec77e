// Decides what the answer to a check means for a resource that should be running. Pure. Every answer passes here before a remedy is applied.
//
// | answer                    | means                          | diagnosis                                                               |
// |---------------------------|--------------------------------|-------------------------------------------------------------------------|
// | `running`                 | it works                       | healthy                                                                 |
// | `stopped`, `failed`       | the agent is sure              | failed, at once                                                         |
// | either with `pausedBy`    | it was stopped on purpose      | doubt; resumed when that ends, and failed after `LIMITS.longestPauseMs` |
// | `error`                   | this one check went wrong      | doubt; failed if the next check does not succeed either                 |
// | `timeout`, `not-here`     | no check could be completed    | doubt; failed after `graceMs`                                           |
// | `unknown`                 | it could not be checked        | doubt, for as long as it lasts: no remedy on this node would help       |
//
// In doubt nothing is started or stopped, no failure is counted, and the resource is checked again.
import type { OperationResult, RecoveryRules } from "../../ports/index.js";
import { LIMITS } from "../limits.js";

export interface Doubt {
  /** `unconfirmed`: an `error`, `timeout` or `not-here`. */
  readonly kind: "unconfirmed" | "unknown" | "paused";
  /** When the first answer of this kind came. */
  readonly sinceMs: number;
  readonly reason: string;
  /** Of a pause: nothing of the resource runs. */
  readonly isStopped?: true;
}

export type Diagnosis =
  | { readonly kind: "healthy" }
  | { readonly kind: "doubt"; readonly doubt: Doubt; readonly checkAtMs: number }
  /** The pause is over, and has left it stopped. It is started again without a failure. */
  | { readonly kind: "resume" }
  | { readonly kind: "failed"; readonly reason: string };

/** `before`: the doubt that the last answer has left. */
export function diagnose(
  before: Doubt | undefined,
  result: OperationResult,
  rules: RecoveryRules,
  nowMs: number,
): Diagnosis {
  const doubtFor = (limitMs: number, kind: Doubt["kind"], reason: string): Diagnosis => {
    const sinceMs = before?.kind === kind ? before.sinceMs : nowMs;
    if (nowMs - sinceMs >= limitMs) return { kind: "failed", reason };
    const pauseMs = before?.kind === kind ? pauseAfter(nowMs - sinceMs, kind) : 0;
    return {
      kind: "doubt",
      doubt: { kind, sinceMs, reason, ...(result.ok && result.state === "stopped" && { isStopped: true }) },
      checkAtMs: Math.min(nowMs + pauseMs, sinceMs + limitMs),
    };
  };
  if (result.ok) {
    const { state, reason, pausedBy } = result;
    if (state === "running") return { kind: "healthy" };
    if (pausedBy !== undefined && rules.onFail !== "ignore")
      return doubtFor(LIMITS.longestPauseMs, "paused", `it was stopped, and ${pausedBy} is at work`);
    if (before?.kind === "paused") return { kind: "resume" };
    const usual = state === "stopped" ? "it is not running any more" : "it runs, and does not work";
    return { kind: "failed", reason: reason ?? usual };
  }
  const { graceMs = LIMITS.graceMs } = rules;
  switch (result.kind) {
    case "error":
      return doubtFor(before?.kind === "unconfirmed" ? 0 : graceMs, "unconfirmed", result.reason);
    case "not-here":
      return doubtFor(graceMs, "unconfirmed", result.reason);
    case "timeout": {
      // An operator who has set the time limit of a check has said when the resource has failed.
      const limitMs = rules.operationTimeoutMs.status === undefined ? graceMs : (rules.graceMs ?? 0);
      return doubtFor(limitMs, "unconfirmed", `its monitor timed out: ${result.reason}`);
    }
    case "unknown":
      return doubtFor(Infinity, "unknown", result.reason);
  }
}

/** Grows with the time in doubt, to spare a backend that is in trouble. Users wait for the end of a pause, so that is checked often. */
function pauseAfter(doubtedMs: number, kind: Doubt["kind"]): number {
  const { least, most } = LIMITS.checkAgainMs;
  return kind === "paused" ? least : Math.min(Math.max(least, doubtedMs), most);
}
