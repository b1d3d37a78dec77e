// Decides which side of a divided cluster fences first when each considers the other one dead: the side that runs more groups. Both sides compute the
// same order without communicating.
import type { FencingRules, NodeView, PolicyInit } from "../../ports/index.js";
import { isLive } from "../nodes.js";

export interface Race {
  /** The node that must be fenced. */
  readonly victim: string;
  /** All normal nodes in the order of the configuration. */
  readonly order: readonly string[];
  /** Nodes on this side: this node and the peers that it hears. */
  readonly living: readonly string[];
  /** Number of groups that run on this side. */
  readonly groupsHere: number;
  /** Number of groups that run on the other side. Undefined: that side was never reachable. */
  readonly groupsThere: number | undefined;
  /** The node has reported that it runs no groups. It is fenced nevertheless, because it could fence this side and take over. */
  readonly idle: boolean;
  /** See `doubtMs`. */
  readonly doubtMs: number;
}

/** This node and the peers that it hears, in the order of the configuration. */
export function livingOf(
  nodes: readonly NodeView[],
  order: readonly string[],
  self: string,
): readonly string[] {
  const heard = nodes.filter(isLive).map(({ name }) => name);
  return order.filter((name) => name === self || heard.includes(name));
}

/**
 * How long it may take until it is clear which nodes are on this side. Nodes that fall silent together are found dead up to two keepalives apart,
 * so a majority has no doubt if all its nodes were heartbeats later than that after the victim. Other sides always wait, which keeps their order.
 */
export function doubtMs(
  victim: string,
  nodes: readonly NodeView[],
  { self, nodes: order, keepaliveMs }: PolicyInit,
): number {
  if (order.length <= 2) return 0;
  const apartMs = 2 * keepaliveMs;
  const dead = nodes.find(({ name, state }) => name === victim && state === "dead");
  const sinceMs = (dead?.heardAtMs ?? Infinity) + apartMs;
  const peers = nodes.filter((one) => one.name !== self && isLive(one));
  const isSure = peers.every(({ heardAtMs = -Infinity }) => heardAtMs > sinceMs);
  return isSure && (peers.length + 1) * 2 > order.length ? 0 : apartMs;
}

/** How long this side waits before it fences. */
export function headStartMs(race: Race, rules: FencingRules): number {
  const ownDelayMs = rules.delayMs[race.victim] ?? 0;
  return race.doubtMs + ownDelayMs + turnsToWait(race) * rules.priorityDelayMs;
}

function turnsToWait({ order, living, groupsHere, groupsThere }: Race): number {
  if (living.length * 2 > order.length) return 0;
  // The other nodes may be the majority, which does not wait.
  if (living.length * 2 < order.length) return groupsThere === undefined ? 2 : 1;
  const isFirst = order[0] !== undefined && living.includes(order[0]);
  // A side that was never reachable may run all groups. The delays differ, so that two nodes that have never heard each other do not fence at the same
  // time.
  if (groupsThere === undefined) return isFirst ? 1 : 2;
  if (groupsHere === groupsThere) return isFirst ? 0 : 1;
  return groupsHere > groupsThere ? 0 : 1;
}

/**
 * Whether it is this node's turn to fence. Living nodes try in order; a node that reports no result loses its turn after `LIMITS.fenceTurnMs`. When
 * all have failed, every node keeps trying.
 */
export function isTurnOf(
  self: string,
  living: readonly string[],
  failedBy: ReadonlySet<string>,
  turnsGone: number,
): boolean {
  const able = living.filter((name) => !failedBy.has(name));
  if (able.length === 0) return true;
  const place = able.indexOf(self);
  return place !== -1 && place <= turnsGone;
}

/** Why the silent node must be fenced, as a sentence. */
export function whySilent({ victim, groupsThere, idle }: Race): string {
  if (idle) return `${victim} is offline, and must not take over a group`;
  if (groupsThere === undefined) return `${victim} was never reachable, and may run any group`;
  return `${victim} is offline, and may still run its groups`;
}
