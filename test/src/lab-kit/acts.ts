// The six steps of the walk-through, in its order, each with the node that must answer afterwards.
import { namesOf } from "./answer-log.js";
import { NODE_NAMES, type NodeName } from "./cluster-files.js";
import type { Lab } from "./lab.js";
import { peerOf, reachableHolders } from "./pair.js";
import { LabError, monotonicMs, waitFor } from "./wait.js";

export type ActId = "cold-start" | "stop" | "failback" | "cable-pulled" | "cable-back" | "icmp-dropped";

/** One act: what is done, and which node must answer once the cluster has settled. */
export interface Act {
  readonly id: string;
  readonly title: string;
  readonly perform: (lab: Lab) => Promise<void>;
  /** Called before `perform`, because the answer may depend on which node is active. */
  readonly expected: (lab: Lab) => NodeName;
}

export const ACTS: readonly (Act & { readonly id: ActId })[] = [
  {
    id: "cold-start",
    title: "cold start",
    perform: async (lab) => {
      await Promise.all(lab.nodes.map((node) => node.start()));
    },
    expected: () => "master",
  },
  {
    id: "stop",
    title: "stop the active daemon",
    perform: async (lab) => {
      const code = await lab.node("master").stop();
      if (code !== 0)
        throw new LabError(`the daemon of master ended with status ${String(code)} after SIGTERM`);
    },
    expected: () => "cluster1",
  },
  {
    id: "failback",
    title: "start it again (failback)",
    perform: (lab) => lab.node("master").start(),
    expected: () => "master",
  },
  {
    id: "cable-pulled",
    title: "pull the cable",
    perform: (lab) => lab.inject({ kind: "pull-cable", node: "master" }),
    expected: () => "cluster1",
  },
  {
    id: "cable-back",
    title: "put it back",
    perform: (lab) => lab.inject({ kind: "mend" }),
    expected: () => "master",
  },
  {
    id: "icmp-dropped",
    title: "drop ICMP on the active node",
    perform: (lab) => lab.inject({ kind: "drop-icmp", node: activeNode(lab) }),
    expected: (lab) => peerOf(activeNode(lab)),
  },
];

/** Not part of the walk-through: the active daemon is killed, and started again at once, as a service manager does. */
export const DAEMON_REPLACED: Act = {
  id: "daemon-replaced",
  title: "kill the active daemon, start it",
  perform: async (lab) => {
    await lab.node("master").killHard();
    await lab.node("master").start();
  },
  expected: () => "master",
};

export function act(id: ActId): Act {
  const found = ACTS.find((one) => one.id === id);
  if (found === undefined) throw new LabError(`no act ${id}`);
  return found;
}

/** The one node that has the address. Throws LabError when there is none or more than one. */
export function activeNode(lab: Lab): NodeName {
  const holders = reachableHolders(lab);
  const [only] = holders;
  if (only === undefined || holders.length > 1) {
    throw new LabError(`expected one node with the address, found: ${holders.join(", ") || "none"}`);
  }
  return only;
}

// Runs an act and judges it: which node answers afterwards, which node has the address, and how long users were without answers.

export interface ActOptions {
  /** How long the cluster may take. */
  readonly timeoutMs?: number;
  /** How long the expected state must last before the act counts as finished. */
  readonly settleMs?: number;
  /** Aborts `runAct`, which then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
}

export interface ActResult {
  readonly id: string;
  readonly title: string;
  readonly ok: boolean;
  /** Why it is not ok. */
  readonly reason?: string;
  readonly expected: NodeName;
  /** In the order of their first answers. */
  readonly answeredBy: readonly string[];
  /** See `longestGapMs`; in a cold start the time to the first answer. */
  readonly longestGapMs: number;
  /** From the act until the cluster reached its final state. */
  readonly settledAfterMs: number;
  /** How long both nodes had the address, reachable or not. */
  readonly twoHoldersMs: number;
  readonly startMs: number;
  readonly endMs: number;
}

const TIMEOUT_MS = 20_000;
const SETTLE_MS = 800;

/** Performs `act`. A fault of the cluster is reported in the result, not thrown. */
export async function runAct(lab: Lab, act: Act, options: ActOptions = {}): Promise<ActResult> {
  const settleMs = options.settleMs ?? SETTLE_MS;
  const startMs = monotonicMs();
  let reason: string | undefined;
  let expected: NodeName = "master";
  try {
    expected = act.expected(lab);
    await act.perform(lab);
    await settled(lab, expected, settleMs, options.timeoutMs ?? TIMEOUT_MS, options.signal);
  } catch (error) {
    if (!(error instanceof LabError)) throw error;
    reason = error.message;
  }
  const endMs = monotonicMs();
  const answers = lab.answers.since(startMs);
  return {
    id: act.id,
    title: act.title,
    ok: reason === undefined,
    ...(reason === undefined ? {} : { reason }),
    expected,
    answeredBy: namesOf(answers),
    longestGapMs: Math.round(lab.answers.longestGap(startMs, endMs)),
    settledAfterMs: Math.max(0, Math.round(endMs - settleMs - startMs)),
    twoHoldersMs: Math.round(lab.holders.timeWith((count) => count > 1, startMs, endMs)),
    startMs,
    endMs,
  };
}

/** Resolves when for `settleMs` only `expected` has had the address, and has answered every request. */
export async function settled(
  lab: Lab,
  expected: NodeName,
  settleMs: number,
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<void> {
  const sinceMs = monotonicMs();
  let holdersRightSinceMs: number | undefined;
  await waitFor(
    `${expected} alone to have the address and to answer`,
    () => {
      const failed = NODE_NAMES.find((name) => lab.node(name).hasFailed());
      if (failed !== undefined) {
        throw new LabError(
          `the daemon of ${failed} ended by itself; its log ends with:\n${lab.node(failed).logTail()}`,
        );
      }
      const nowMs = monotonicMs();
      if (reachableHolders(lab).join() !== expected) holdersRightSinceMs = undefined;
      else holdersRightSinceMs ??= nowMs;
      if (holdersRightSinceMs === undefined || nowMs - holdersRightSinceMs < settleMs) return false;
      const recent = lab.answers.since(Math.max(sinceMs, nowMs - settleMs));
      return recent.length > 0 && recent.every((one) => one.answeredBy === expected);
    },
    { timeoutMs, signal, describe: () => situation(lab) },
  );
}

/** One line that says which nodes answer and which have the address. */
export function situation(lab: Lab): string {
  const recent = lab.answers.since(monotonicMs() - 500);
  const failures = [...new Set(recent.flatMap((one) => (one.failure === undefined ? [] : [one.failure])))];
  const answering = namesOf(recent).join(", ") || "no node";
  const holders = lab.holders.now().join(", ") || "no node";
  const why = failures.length === 0 ? "" : ` (failures: ${failures.join(", ")})`;
  return `in the last 500 ms ${answering} answered${why}; the address is on ${holders}`;
}
