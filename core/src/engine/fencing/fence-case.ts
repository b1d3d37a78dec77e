// One node that must be fenced, from the moment when this is known until the fence is confirmed.
import { advised, type FenceCaseView, type FencingRules } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Restraint } from "./blind-fences.js";

/**
 * `silent`: the node died without a goodbye, and may still run groups. `idle`: it died and ran none. `asked`: it asks to be fenced, because it has
 * lost control of a resource. `operator`: an operator requested it.
 */
export type FenceCause = "silent" | "idle" | "asked" | "operator";

export interface FenceCase {
  readonly node: string;
  readonly cause: FenceCause;
  readonly why: string;
  readonly openedAtMs: number;
  /** The id of the request that the devices are working on. */
  requestId: number | undefined;
  notBeforeMs: number;
  failures: number;
  lastFailure: string | undefined;
  /** Living nodes that have tried and failed, this node included. */
  readonly failedBy: Set<string>;
  /** Ids of operators' requests that wait for the result. */
  readonly waiting: number[];
  /** The node was heard again while the devices were working: only their success still matters. */
  abandoned: boolean;
  /** It is another node's turn to fence. */
  elsewhere: boolean;
  /** Why the last attempt that was due has not begun, or only on a condition. */
  restraint: Restraint | undefined;
}

export function openCase(
  { node, cause, why }: Pick<FenceCase, "node" | "cause" | "why">,
  nowMs: number,
  delayMs: number,
): FenceCase {
  return {
    node,
    cause,
    why,
    openedAtMs: nowMs,
    requestId: undefined,
    notBeforeMs: nowMs + delayMs,
    failures: 0,
    lastFailure: undefined,
    failedBy: new Set(),
    waiting: [],
    abandoned: false,
    elsewhere: false,
    restraint: undefined,
  };
}

export function openCases(cases: ReadonlyMap<string, FenceCase>): readonly FenceCase[] {
  return [...cases.values()].filter(({ abandoned }) => !abandoned);
}

export function namesOf(cases: readonly FenceCase[]): ReadonlySet<string> {
  return new Set(cases.map(({ node }) => node));
}

/** Default rules: no delay, and an unlimited number of attempts. */
export const DEFAULT_RULES: FencingRules = {
  delayMs: {},
  priorityDelayMs: 0,
  retryMs: LIMITS.fenceRetryMs,
  longestRetryMs: LIMITS.longestFenceRetryMs,
  attempts: 0,
};

/** Whether a new cause replaces the known one. A case from an operator's request ends with one attempt, and an idle node blocks nothing. */
export function isMoreUrgent(cause: FenceCause, known: FenceCause): boolean {
  return (known === "operator" && cause !== "operator") || (known === "idle" && cause === "silent");
}

/** Pause after this number of failures. */
export function pauseMs(failures: number, { retryMs, longestRetryMs }: FencingRules): number {
  const doublings = Math.min(Math.max(0, failures - 1), 30);
  return Math.min(longestRetryMs, retryMs * 2 ** doublings);
}

/** The maximum number of attempts is reached, and an operator must intervene. */
export function isGivenUp({ failures }: FenceCase, { attempts }: FencingRules): boolean {
  return attempts > 0 && failures >= attempts;
}

/** Number of turns that have passed. Compares points in time in the same way as `dueAtMs`, because rounded differences could disagree with it. */
export function turnsGone({ openedAtMs }: FenceCase, nowMs: number): number {
  const turns = Math.floor((nowMs - openedAtMs) / LIMITS.fenceTurnMs);
  return openedAtMs + (turns + 1) * LIMITS.fenceTurnMs <= nowMs ? turns + 1 : turns;
}

/** When the next action is due. `rests`: never. */
export function dueAtMs(open: FenceCase, rests: boolean, nowMs: number): number {
  if (rests || open.requestId !== undefined || open.abandoned) return Number.POSITIVE_INFINITY;
  if (!open.elsewhere) return open.notBeforeMs;
  return open.openedAtMs + (turnsGone(open, nowMs) + 1) * LIMITS.fenceTurnMs;
}

export function caseView(open: FenceCase, rules: FencingRules, nowMs: number): FenceCaseView {
  const phase = phaseOf(open, rules);
  const waits = phase === "delayed" || phase === "retrying";
  const nextInMs = waits ? Math.max(0, Math.round(open.notBeforeMs - nowMs)) : undefined;
  return {
    node: open.node,
    why: open.why,
    phase,
    waitsFor: open.restraint?.waitsFor ?? waitsFor(open, phase, nextInMs ?? 0),
    failures: open.failures,
    ...(open.lastFailure !== undefined && { lastFailure: open.lastFailure }),
    ...(nextInMs !== undefined && { nextInMs }),
  };
}

function phaseOf(open: FenceCase, rules: FencingRules): FenceCaseView["phase"] {
  if (open.restraint !== undefined) return "delayed";
  if (open.requestId !== undefined) return "under-way";
  if (isGivenUp(open, rules)) return "given-up";
  if (open.elsewhere) return "elsewhere";
  return open.failures === 0 ? "delayed" : "retrying";
}

function waitsFor(open: FenceCase, phase: FenceCaseView["phase"], nextInMs: number): string {
  const { node, failures, lastFailure } = open;
  const last = lastFailure === undefined ? "" : ` (the last attempt failed: ${lastFailure})`;
  const when = nextInMs === 0 ? "now" : `in ${Math.ceil(nextInMs / 1000)} s`;
  switch (phase) {
    case "under-way":
      return `a fence device is at work on ${node}${last}`;
    case "delayed":
      return `the first attempt begins ${when}`;
    case "retrying":
      return `attempt ${failures + 1} begins ${when}${last}`;
    case "elsewhere":
      return `another node fences ${node}${last}`;
    case "given-up":
      return `no further attempt is made, unless you run ${advised`systole fence ${node} --yes`}${last}`;
  }
}
