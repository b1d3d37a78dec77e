// Planned moves away from a node with Systole 1.0. Such a node stops a group as soon as its claim names another owner, and hands it over only if that
// owner is prepared by then. So the node that makes the claim invites the new owner first, and makes the claim when that one is prepared.
import { LIMITS } from "../limits.js";
import { isLive } from "../nodes.js";
import type { Decision, GroupClaim, PlannedMove } from "./group-claim.js";
import { isEmergency, preparing } from "./planned-change.js";
import { isReady, peerOf, type World } from "./world.js";

/** Returns the decision without its claim while that must wait, and keeps the claim in `group.move` meanwhile. */
export function delayed(decision: Decision, group: GroupClaim, world: World): Decision {
  const { move } = group;
  const isRequested = decision.claim === undefined && move?.isRequested === true && canGoTo(move.to, world);
  const claim = isRequested ? { owner: move.to, why: move.why } : decision.claim;
  group.move = claim === undefined ? undefined : planMove(group, claim, world, isRequested);
  if (claim === undefined) return decision;
  if (group.move === undefined) return { ...decision, claim };
  const { to, untilMs } = group.move;
  const { claim: _claim, ...rest } = decision;
  return { ...rest, waiting: preparing(to), againAtMs: untilMs };
}

/** Undefined: the claim need not wait. */
export function planMove(
  group: GroupClaim,
  { owner: to, why }: NonNullable<Decision["claim"]>,
  world: World,
  isRequested: boolean,
): PlannedMove | undefined {
  const { claim, move } = group;
  if (to === undefined || to === claim.owner || !runsOnOlderOwner(group, world)) return undefined;
  if (isEmergency(why, claim.owner ?? "") || isPrepared(group, to, world)) return undefined;
  const untilMs = move?.to === to ? move.untilMs : world.nowMs + LIMITS.olderOwnerMs;
  return world.nowMs < untilMs ? { to, why, untilMs, isRequested } : undefined;
}

function runsOnOlderOwner({ spec, claim }: GroupClaim, world: World): boolean {
  const peer = peerOf(world, claim.owner ?? "");
  const report = peer !== undefined && isLive(peer) ? peer.report : undefined;
  if (report?.prepared === undefined || report.serves !== undefined) return false;
  return spec.resources[0]?.canHandOver === true && report.groups.get(spec.key)?.state === "started";
}

function canGoTo(node: string, world: World): boolean {
  if (!world.active || !world.standing.serves || world.leaving) return false;
  const peer = peerOf(world, node);
  return node === world.self || (peer !== undefined && isReady(peer));
}

/** Also true when the node has a version that cannot prepare a group. */
function isPrepared({ spec, runner }: GroupClaim, to: string, world: World): boolean {
  if (to === world.self) return runner.handover.isPrepared();
  return peerOf(world, to)?.report?.prepared?.includes(spec.key) ?? true;
}
