// Delays a planned move until the new node is prepared. That node first starts every resource of the group that can run on two nodes at once, such as
// nginx, while the old node still serves. Users then miss the group only while its address moves.
import type { GroupCause } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { HandoverPart } from "../runner/handover.js";
import { because } from "../reason.js";
import type { Decision, GroupClaim, PlannedMove } from "./group-claim.js";
import { isLive, isReady, type Peer, peerOf, type World } from "./world.js";

/** Only these moves wait. A group that has failed, or that users cannot reach, moves at once. */
const PLANNED: ReadonlySet<GroupCause> = new Set<GroupCause>([
  "operator",
  "failback",
  "node-leaving",
  "node-mode",
  "placement",
]);

/** Returns the decision, with the group's planned move: its claim is left out while the new node prepares. */
export function delayed(decision: Decision, group: GroupClaim, world: World): Decision {
  const { move } = group;
  const isRequested = decision.claim === undefined && move?.isRequested === true && canGoTo(move.to, world);
  const claim = isRequested ? { owner: move.to, why: move.why } : decision.claim;
  group.move = claim === undefined ? undefined : planMove(group, claim, world, isRequested);
  if (claim === undefined) return decision;
  if (group.move === undefined) return { ...decision, claim };
  const { to, untilMs } = group.move;
  const { claim: _claim, ...rest } = decision;
  const waiting = because("placement", [to], `${to} prepares to take it over`);
  return { ...rest, waiting, againAtMs: untilMs };
}

/** Undefined: there is nothing to wait for. */
export function planMove(
  group: GroupClaim,
  { owner: to, why }: NonNullable<Decision["claim"]>,
  world: World,
  isRequested: boolean,
): PlannedMove | undefined {
  if (to === undefined || !PLANNED.has(why.cause) || isPrepared(group, to, world)) return undefined;
  const { move } = group;
  const untilMs = move?.to === to ? move.untilMs : world.nowMs + LIMITS.prepareMs;
  return world.nowMs < untilMs ? { to, why, untilMs, isRequested } : undefined;
}

/** The part of this node in a planned move of the group. */
export function partOf({ spec, claim, move, runner }: GroupClaim, { self, peers }: World): HandoverPart {
  const isNext = peers.some((peer) => isLive(peer) && peer.report?.moves?.get(spec.key) === self);
  if (isNext || move?.to === self) return "next";
  // It stays prepared until it starts the group.
  if (claim.owner === self) return runner.handover.part === "next" ? "next" : "none";
  const owner = peers.find((peer) => isLive(peer) && peer.name === claim.owner)?.report;
  if (owner?.prepared?.includes(spec.key) === true) return "last";
  // This node serves open connections until the new owner has started the group.
  const isStarting = owner?.groups.get(spec.key)?.state === "starting";
  return isStarting && runner.handover.part === "last" ? "last" : "none";
}

function canGoTo(node: string, world: World): boolean {
  if (!world.active || !world.standing.serves || world.leaving) return false;
  const peer = peerOf(world, node);
  return node === world.self || (peer !== undefined && isReady(peer));
}

/** Also true when no resource can be prepared, when the group does not run, or when the new node has a version that cannot prepare it. */
function isPrepared(group: GroupClaim, to: string, world: World): boolean {
  const { spec, claim, runner } = group;
  const from = claim.owner;
  if (from === undefined || from === to || spec.resources[0]?.canHandOver !== true) return true;
  const runs = from === world.self ? group.runningHere() : runsOn(peerOf(world, from), spec.key);
  if (!runs) return true;
  if (to === world.self) return runner.handover.isPrepared();
  const prepared = peerOf(world, to)?.report?.prepared;
  return prepared === undefined || prepared.includes(spec.key);
}

function runsOn(peer: Peer | undefined, key: string): boolean {
  return peer !== undefined && isLive(peer) && peer.report?.groups.get(key)?.state === "started";
}
