// The report that each node sends with its heartbeats: for every group the owner according to this node, and the group's state on this node.
import { textField, type Message } from "@systole/sdk";

/** Names the owner of a group. The highest claim counts, so that all nodes agree as soon as they have exchanged their claims. */
export interface Claim {
  readonly epoch: number;
  /** Undefined: no node has claimed the group yet. */
  readonly owner: string | undefined;
}

/** `stuck`: a resource could not be stopped. */
export type GroupState = "stopped" | "starting" | "started" | "stopping" | "stuck";

export interface GroupReport {
  readonly claim: Claim;
  readonly state: GroupState;
  /** This node has recently failed to start the group. */
  readonly failed: boolean;
}

export interface Report {
  /** The node can take over groups. False: it is leaving the cluster. */
  readonly ready: boolean;
  readonly groups: ReadonlyMap<string, GroupReport>;
}

export const UNCLAIMED: Claim = { epoch: 0, owner: undefined };
/** The field of heartbeats that contains the report. */
export const REPORT_FIELD = "template-name";
const STATES: readonly GroupState[] = ["stopped", "starting", "started", "stopping", "stuck"];

/**
 * Positive when `left` is the higher claim: the one with the higher epoch, then the home node's, then the one whose owner is first in the alphabet.
 */
export function compareClaims(left: Claim, right: Claim, home: string): number {
  if (left.epoch !== right.epoch) return left.epoch - right.epoch;
  if (left.owner === right.owner) return 0;
  if (left.owner === home || right.owner === home) return left.owner === home ? 1 : -1;
  return (left.owner ?? "") < (right.owner ?? "") ? 1 : -1;
}

export function encodeReport({ ready, groups }: Report): string {
  const entries = [...groups].map(([key, { claim, state, failed }]) => {
    return [key, claim.epoch, claim.owner ?? "", state, failed];
  });
  return JSON.stringify({ ready, groups: entries });
}

/** Undefined for a message without a valid report. */
export function decodeReport(message: Message): Report | undefined {
  const value = parseJson(textField(message, REPORT_FIELD));
  if (typeof value !== "object" || value === null || !("groups" in value)) return undefined;
  if (!Array.isArray(value.groups)) return undefined;
  const groups = new Map<string, GroupReport>();
  for (const entry of value.groups as readonly unknown[]) {
    const [key, epoch, owner, state, failed]: unknown[] = Array.isArray(entry) ? entry : [];
    const known = STATES.find((one) => one === state);
    if (typeof key !== "string" || typeof owner !== "string" || known === undefined) return undefined;
    if (typeof epoch !== "number" || !Number.isSafeInteger(epoch) || epoch < 0) return undefined;
    const claim = { epoch, owner: owner === "" ? undefined : owner };
    groups.set(key, { claim, state: known, failed: failed === true });
  }
  return { ready: "ready" in value && value.ready === true, groups };
}

function parseJson(text: string | undefined): unknown {
  try {
    return JSON.parse(text ?? "");
  } catch {
    return undefined;
  }
}
