// What happens when two nodes that lost contact hear each other again.
//
// A heartbeat restarts itself when a node that it had declared dead comes back without having restarted: 2 s later it announces its shutdown, stops
// all groups, says goodbye, and starts again. This node never does that. It keeps its groups running, and the peer's messages settle the rest:
// `shutdown`, `shutdone`, `starting`, and then failback as usual.
//
// A heartbeat that was frozen does not restart, because it never considered this node dead, and it claims all groups too. Users are connected to this
// node then, since heartbeat does not announce an address again that it already has. So when both nodes claim the same set, and the peer has not
// announced its shutdown within the time that a restart takes, this node requests the set like an operator's takeover. Only if that is not answered
// either does it stop the groups itself.
//
// To learn what a returned peer claims, this node reports first that it is unstable and then that it is stable, which heartbeat answers with a
// report.
import { eventEffect } from "../../events/index.js";
import {
  activePeer,
  announce,
  dropAcquisitions,
  enqueue,
  isLegacy,
  isQuiet,
  isSettled,
  isStopping,
  type R1Context,
} from "./work.js";
import {
  type Held,
  heldText,
  isNone,
  keysIn,
  mirrored,
  overlap,
  type Position,
  without,
} from "./messages.js";
import { acquireForeign, acquireOwn, isStarting, probe } from "./startup.js";
import { askForTakeover, endHandover } from "./leaving.js";
import { R1_TIMINGS } from "./state.js";

/** A peer is reachable again after it was dead or has restarted. `ready`: it is active already. */
export function peerReturned(ctx: R1Context, node: string, reason: string, ready: boolean): void {
  const { state } = ctx;
  state.otherStable = false;
  state.otherKnown = false;
  state.missedOffer = false;
  state.otherReleasing = false;
  state.peerLeft = false;
  if (state.fence !== undefined) ctx.out.push(eventEffect("r1.fence-abandoned", { node }));
  state.fence = undefined;
  if (isStarting(ctx)) restartStarting(ctx);
  if (state.phase !== "stable") return;
  const healed = reason === "partition-healed";
  // A peer that is active at once has started without hearing this node, and has taken all groups. To a heartbeat this node is a newcomer then.
  if (isLegacy(ctx)) {
    if (healed || ready) healLegacy(ctx);
  } else if (healed) {
    probe(ctx);
  }
}

/** Earlier reports are out of date: the peer may have taken all groups, so it is asked again. */
function restartStarting({ state, nowMs }: R1Context): void {
  state.phase = "starting";
  state.localTakeoverAtMs = undefined;
  state.startingAgainAtMs = nowMs;
}

/** The peer declares this node dead and has taken all groups. It does not reach this node, or did not for a while. */
export function declaredDead(ctx: R1Context, position: Position | undefined): void {
  const { state } = ctx;
  if (state.phase === "shutdown") return;
  // With auto_failback legacy no node reports what it holds, so even a node that is starting requests its groups once it is active.
  if (isLegacy(ctx)) healLegacy(ctx);
  else if (state.phase === "stable") {
    state.otherKnown = false;
    endHandover(ctx, position);
  }
}

/** This node was suspended. Everything that became due meanwhile waits until it has read the messages that arrived. */
export function resumedAfterSuspension(ctx: R1Context): void {
  const { state } = ctx;
  if (state.phase === "init" || state.phase === "shutdown") return;
  state.listensUntilMs = ctx.nowMs + ctx.init.keepaliveMs;
}

/** Whether this node is still reading the messages that arrived while it was suspended. */
export function isListening(ctx: R1Context): boolean {
  const { state } = ctx;
  if (state.listensUntilMs === undefined) return false;
  if (state.listensUntilMs > ctx.nowMs) return true;
  state.listensUntilMs = undefined;
  if (isStarting(ctx)) restartStarting(ctx);
  else if (state.phase === "stable") settleAbsence(ctx);
  return false;
}

/** The peer may have taken all groups meanwhile, and may have restarted since. */
function settleAbsence(ctx: R1Context): void {
  const { state, init } = ctx;
  if (isLegacy(ctx)) return healLegacy(ctx);
  const both = overlap(state.holds, mirrored(state.otherHolds));
  const keys = keysIn(init.groups, init.self, both);
  const isNoneHere = keys.every((key) => state.groups.get(key) === "stopped");
  // Groups that were to be started here and run on the peer.
  if (isNoneHere) state.holds = without(state.holds, both);
  if (isNoneHere) dropAcquisitions(ctx, keys);
  state.otherKnown = false;
  probe(ctx);
}

/** With auto_failback legacy each node keeps the groups whose home it is, after the peer had time to restart itself. */
function healLegacy(ctx: R1Context): void {
  ctx.state.legacyHealAtMs = ctx.nowMs + patienceMs(ctx);
}

/** How long a peer may take to restart itself: heartbeat's pause, and the time until both nodes have heard each other. */
function patienceMs(ctx: R1Context): number {
  const { init } = ctx;
  // If both nodes wait, which happens only without heartbeat, they must not stop their groups at the same time.
  const turnMs = init.nodes[0] === init.self ? R1_TIMINGS.bothOwnMarginMs : 0;
  return R1_TIMINGS.healRestartMs + 2 * init.keepaliveMs + R1_TIMINGS.bothOwnMarginMs + turnMs;
}

export function reunionTimers(ctx: R1Context): void {
  const { state } = ctx;
  const isProbed = state.probeAtMs !== undefined && state.probeAtMs <= ctx.nowMs;
  const isDue = state.sayAgainAtMs !== undefined && state.sayAgainAtMs <= ctx.nowMs;
  // During an exchange a report would leave out the groups that are moving, and heartbeat would complain that they have no owner.
  const isSaidAgain = isDue && isSettled(ctx);
  if (isProbed) state.probeAtMs = undefined;
  if (isDue) state.sayAgainAtMs = isSaidAgain ? undefined : ctx.nowMs + R1_TIMINGS.sayAgainMs;
  if (isProbed || isSaidAgain) announce(ctx);
}

/** When both nodes claim the same set, this is reported at once, and settled after the peer had time to restart itself. */
export function watchBothOwn(ctx: R1Context): void {
  const { state } = ctx;
  if (state.standby.kind !== "none" || isStopping(ctx)) return;
  const apart = state.phase !== "stable" || state.peerLeft || activePeer(ctx) === undefined;
  const both = overlap(state.holds, mirrored(state.otherHolds));
  if (apart || isNone(both)) {
    state.bothOwn = undefined;
  } else if (state.bothOwn === undefined) {
    state.bothOwn = { held: both, atMs: ctx.nowMs + patienceMs(ctx), asked: false };
    ctx.out.push(eventEffect("r1.both-own", { set: heldText(both) }));
  } else if (state.bothOwn.atMs <= ctx.nowMs) {
    if (state.bothOwn.asked || !askForBoth(ctx, both)) yieldTo(ctx, both);
  }
}

/** Returns false if heartbeat knows no takeover request for this case. */
function askForBoth(ctx: R1Context, both: Held): boolean {
  const set = heldText(both);
  if (isLegacy(ctx) || set === "none") return false;
  ctx.state.bothOwn = { held: both, atMs: ctx.nowMs + R1_TIMINGS.bothOwnAnswerMs, asked: true };
  ctx.out.push(eventEffect("r1.both-own-asked", { set }));
  askForTakeover(ctx, set);
  return true;
}

function yieldTo(ctx: R1Context, both: Held): void {
  const { state, init } = ctx;
  state.bothOwn = undefined;
  ctx.out.push(eventEffect("r1.both-own-settled", { released: heldText(both) }));
  state.holds = without(state.holds, both);
  if (both.foreign) state.needsFailback = false;
  const keys = keysIn(init.groups, init.self, both);
  dropAcquisitions(ctx, keys);
  enqueue(ctx, "release", keys, { kind: "yielded" });
}

/** An active peer whose report was lost, or sent when this node could not hear it, is asked again. */
export function watchUnknown(ctx: R1Context): void {
  const { state } = ctx;
  const isUnknown = !state.otherKnown && !state.peerLeft && activePeer(ctx) !== undefined;
  if (!isUnknown || isLegacy(ctx) || !isQuiet(ctx) || isStopping(ctx)) {
    state.unknownAtMs = undefined;
  } else if (state.unknownAtMs === undefined) {
    state.unknownAtMs = ctx.nowMs + R1_TIMINGS.unknownMs;
  } else if (state.unknownAtMs <= ctx.nowMs) {
    state.unknownAtMs = ctx.nowMs + R1_TIMINGS.unknownMs;
    probe(ctx);
  }
}

/**
 * No node claims a set although both are quiet. This happens after a crash that was not noticed, or when a node was back before it was declared dead.
 * The home node takes the set first.
 */
export function watchUnclaimed(ctx: R1Context): void {
  const { state, init } = ctx;
  const isOwn = !state.holds.local && !state.otherHolds.foreign;
  // With more than two nodes it is unknown which of the others should hold the set.
  const isPair = init.nodes.length === 2 && init.groups.some(({ home }) => home !== init.self);
  const isForeign = isPair && !state.holds.foreign && !state.otherHolds.local;
  const atRest = isQuiet(ctx) && state.otherStable && state.otherKnown && !isStopping(ctx);
  if (!(isOwn || isForeign) || !atRest || state.peerLeft || isLegacy(ctx) || activePeer(ctx) === undefined) {
    state.unclaimedAtMs = undefined;
  } else if (state.unclaimedAtMs === undefined) {
    state.unclaimedAtMs = ctx.nowMs + (isOwn ? 1 : 2) * R1_TIMINGS.unclaimedMs;
  } else if (state.unclaimedAtMs <= ctx.nowMs) {
    state.unclaimedAtMs = undefined;
    ctx.out.push(eventEffect("r1.unclaimed-taken", {}));
    if (isOwn) acquireOwn(ctx);
    else acquireForeign(ctx);
    announce(ctx);
  }
}
