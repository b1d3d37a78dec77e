// The configuration of fencing, and its limits.
import type { FencingRules } from "../../ports/index.js";

/** A program that runs before or after a fence. */
export interface FenceHook {
  /** Absolute path. */
  readonly program: string;
  readonly args: readonly string[];
  readonly timeoutMs: number;
  /** For a program that runs before a fence: the node is fenced only if it succeeds. No effect afterwards. */
  readonly required: boolean;
}

/** Names of devices that must all succeed. */
export type FenceLevel = readonly string[];

export interface FencingConfig {
  /** Whether a node is switched off, or off and on again. */
  readonly action: "off" | "reset";
  /** Time limit for one action of a device. */
  readonly timeoutMs: number;
  /** Levels for nodes that are not in `nodes`. They are tried in order until one succeeds; levels that cannot fence the node are skipped. */
  readonly levels: readonly FenceLevel[];
  readonly nodes: Readonly<Record<string, readonly FenceLevel[]>>;
  readonly rules: FencingRules;
  /** The side with the quorum counts an unreachable node as fenced when its watchdog has had its time. Absent: false. */
  readonly byWatchdog?: boolean;
  /** The timeout of a watchdog that takes part in fencing. Absent: that of `defaultWatchdogMs`. */
  readonly watchdogMs?: number;
  readonly before: readonly FenceHook[];
  readonly after: readonly FenceHook[];
}

export const FENCING_LIMITS = {
  /** Default time limit for one action of a device. */
  executeMs: 60_000,
  /** Time limits for the list of nodes and for the state of one node. */
  listMs: 10_000,
  statusMs: 10_000,
  /** A device is asked for its list at most once in this time. Other requests get the same answer. */
  listSharedMs: 5000,
  /** @limit Fencing and quorum: Time for which a device may still report `on` after its success. The attempt has failed. */
  verifyMs: 20_000,
  verifyEveryMs: 500,
  /** How long a call may take to end after it was aborted. */
  releaseMs: 1000,
  /** Default time limit for a program that runs before or after a fence. */
  hookMs: 10_000,
  /** A node reads its mailbox within this time, so it is silent for the whole wait that follows. */
  pickUpMs: 2500,
  /** @limit Fencing and quorum: Entries in the history of fencing. The oldest is deleted. */
  history: 200,
  /** Steps of each entry, and characters of each sentence. */
  steps: 32,
  sentence: 500,
} as const;

/** As SBD's, but never so short that a daemon which its peers still count as alive is reset. */
export function defaultWatchdogMs(deadMs: number): number {
  return Math.max(5000, Math.ceil(deadMs / 1000) * 1000);
}

/** The default configuration: each device by itself, in their order. */
export function fencingBy(devices: readonly string[], rules: FencingRules): FencingConfig {
  const levels = devices.map((device) => [device]);
  const { executeMs: timeoutMs } = FENCING_LIMITS;
  return { action: "reset", timeoutMs, levels, nodes: {}, rules, before: [], after: [] };
}

export function levelsOf(node: string, { levels, nodes }: FencingConfig): readonly FenceLevel[] {
  return (Object.hasOwn(nodes, node) ? nodes[node] : undefined) ?? levels;
}
