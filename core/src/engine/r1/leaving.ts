// Handing over sets of groups (4.9 of the protocol), on both sides: `ask_resources` with `me`, `other`, `done`, `done`. The end of this file is the
// stop of a node (4.8).
import { eventEffect } from "../../events/index.js";
import type { GroupSet } from "../../ports/index.js";
import {
  ALL,
  type Ask,
  askMessage,
  heldOf,
  isLocal,
  isNone,
  isOlder,
  keysIn,
  mirrored,
  mirroredSet,
  NONE,
  type Position,
  shutdoneMessage,
  takeoverMessage,
  union,
  without,
} from "./messages.js";
import { R1_TIMINGS } from "./state.js";
import {
  activePeer,
  announce,
  answer,
  answerRequest,
  dropAcquisitions,
  dropGiving,
  enqueue,
  forgetPeerTimers,
  isLegacy,
  isStopping,
  type R1Context,
  report,
  send,
  startAgain,
} from "./work.js";

/** Why no standby can begin now, as a sentence. */
export function standbyRefusal(ctx: R1Context): string | undefined {
  const { state } = ctx;
  if (isLegacy(ctx)) return "standby needs `auto_failback on` or `off`, and this cluster uses legacy";
  if (isStopping(ctx)) return "this node is stopping";
  if (state.phase !== "stable") return "this node has not finished starting";
  if (state.listensUntilMs !== undefined)
    return "this node was frozen, and first waits for messages of its peer";
  if (activePeer(ctx) === undefined || state.peerLeft) return "no other node is active";
  if (state.standby.kind !== "none") return "another standby is running";
  if (state.jobs.length > 0) return "groups are still starting or stopping on this node";
  if (!state.otherStable) return "groups are still starting or stopping on the other node";
  return undefined;
}

/** Asks the peer to take a set of groups. Only if `standbyRefusal` returns nothing. */
export function beginStandby(ctx: R1Context, set: GroupSet): void {
  const { state } = ctx;
  state.standby = { kind: "asked", set, untilMs: ctx.nowMs + R1_TIMINGS.standbyReplyMs };
  state.otherStable = false;
  ctx.out.push(eventEffect("r1.standby-asked", { set }));
  send(ctx, askMessage(set, "me"));
}

/** An operator on the peer requests a set of groups: this node begins a standby for it. */
export function peerWantsTakeover(ctx: R1Context, from: string, set: GroupSet): void {
  const refusal = standbyRefusal(ctx);
  if (refusal === undefined) return beginStandby(ctx, mirroredSet(set));
  ctx.out.push(eventEffect("r1.takeover-ignored", { peer: from, set, reason: refusal }));
}

/** An operator on this node requests a set of groups. */
export function askForTakeover(ctx: R1Context, set: GroupSet): void {
  send(ctx, takeoverMessage(set));
}

export function peerAsked(ctx: R1Context, from: string, message: Ask): void {
  const { standby, lastAsk } = ctx.state;
  const { set, info, position } = message;
  if (position !== undefined && lastAsk !== undefined && isOlder(position, lastAsk)) return;
  ctx.state.lastAsk = position;
  if (info === "me") return peerOffers(ctx, from, set);
  if (info === "other" && standby.kind === "asked") return give(ctx, standby.set);
  if (info === "other" && isLate(ctx)) return give(ctx, set);
  if (info === "done" && (standby.kind === "offered" || isMissed(ctx))) return take(ctx, set);
  if (info === "done" && standby.kind === "given") return handedOver(ctx, standby.set);
  ctx.out.push(eventEffect("r1.standby-message-ignored", { peer: from, set, info, standby: standby.kind }));
}

/** The peer agrees after this node has stopped waiting, and would itself wait for an hour. Its own offer no longer counts. */
function isLate({ state }: R1Context): boolean {
  const { kind } = state.standby;
  return state.phase === "stable" && (kind === "none" || kind === "offered");
}

/** The peer has stopped the groups after this node stopped waiting for that, and would itself wait for an hour. */
function isMissed({ state }: R1Context): boolean {
  return state.phase === "stable" && state.standby.kind === "none" && state.missedOffer;
}

function peerOffers(ctx: R1Context, from: string, set: GroupSet): void {
  const { state } = ctx;
  const refusal = offerRefusal(ctx);
  if (refusal !== undefined) {
    return void ctx.out.push(eventEffect("r1.standby-ignored", { peer: from, set, reason: refusal }));
  }
  state.standby = { kind: "offered", set, untilMs: ctx.nowMs + R1_TIMINGS.standbyReplyMs };
  state.missedOffer = false;
  state.otherStable = false;
  if (state.request?.kind === "takeover") state.request.untilMs = undefined;
  ctx.out.push(eventEffect("r1.standby-offered", { peer: from, set }));
  send(ctx, askMessage(set, "other"));
}

function offerRefusal(ctx: R1Context): string | undefined {
  const { state } = ctx;
  if (isLegacy(ctx)) return "standby needs `auto_failback on` or `off`";
  if (isStopping(ctx)) return "this node is stopping";
  if (state.phase !== "stable") return "groups are still starting or stopping on this node";
  // The peer repeats its offer, so it has forgotten the first one. Nothing has moved yet, and the answer is the same.
  if (state.standby.kind === "offered") return undefined;
  if (state.standby.kind !== "none") return "another standby is running";
  return state.otherStable ? undefined : "groups are still starting or stopping on the other node";
}

function give(ctx: R1Context, set: GroupSet): void {
  const { state, init } = ctx;
  state.standby = { kind: "giving", set, before: state.holds };
  state.standbySerial += 1;
  state.holds = without(state.holds, heldOf(set));
  report(ctx, state.holds, false, "standby");
  const keys = keysIn(init.groups, init.self, heldOf(set));
  dropAcquisitions(ctx, keys);
  enqueue(ctx, "release", keys, { kind: "given", set, serial: state.standbySerial });
}

/** All groups of the set have stopped here. */
export function given(ctx: R1Context, set: GroupSet, serial: number): void {
  const { state } = ctx;
  if (state.standby.kind !== "giving" || serial !== state.standbySerial) return announce(ctx);
  state.standby = { kind: "given", set, untilMs: ctx.nowMs + R1_TIMINGS.standbyDoneMs };
  send(ctx, askMessage(set, "done"));
}

function take(ctx: R1Context, set: GroupSet): void {
  const { state, init } = ctx;
  const taken = mirrored(heldOf(set));
  state.standby = { kind: "taking", set };
  state.missedOffer = false;
  state.standbySerial += 1;
  // Claimed before the groups run, so that the peer does not start them if it restarts meanwhile.
  state.holds = union(state.holds, taken);
  state.otherReleasing = false;
  const keys = keysIn(init.groups, init.self, taken);
  enqueue(ctx, "acquire", keys, { kind: "taken", set, serial: state.standbySerial });
}

/** All groups of the set have started here, or failed to. */
export function taken(ctx: R1Context, set: GroupSet, serial: number): void {
  const { state, init } = ctx;
  if (state.standby.kind !== "taking" || serial !== state.standbySerial) return announce(ctx);
  send(ctx, askMessage(set, "done"));
  state.standby = { kind: "none" };
  announce(ctx);
  const failed = keysIn(init.groups, init.self, mirrored(heldOf(set))).filter(
    (key) => state.groups.get(key) !== "started",
  );
  ctx.out.push(eventEffect("r1.standby-taken", { set: mirroredSet(set), failed }));
  const problem = `these groups could not be started: ${failed.join(", ")}`;
  answerRequest(ctx, failed.length === 0, failed.length === 0 ? "the groups run on this node" : problem);
}

/** The peer is stopping the groups that it offered, which may take long. */
export function reportedGiving(ctx: R1Context): void {
  const { standby } = ctx.state;
  if (standby.kind !== "offered") return;
  ctx.state.standby = { ...standby, untilMs: ctx.nowMs + R1_TIMINGS.standbyDoneMs };
}

/** The peer is stable and has the groups that this node gave up. This counts like its `done`, which may come later or never. */
export function reportedAfterGiving(ctx: R1Context): void {
  const { standby, otherHolds } = ctx.state;
  if (standby.kind !== "given") return;
  if (isNone(without(heldOf(standby.set), mirrored(otherHolds)))) handedOver(ctx, standby.set);
}

function handedOver(ctx: R1Context, set: GroupSet): void {
  const { state } = ctx;
  state.standby = { kind: "none" };
  // The peer's report may be lost. If the peer dies with these groups, it must be fenced.
  state.otherHolds = union(state.otherHolds, mirrored(heldOf(set)));
  if (set !== "local") state.needsFailback = false;
  ctx.out.push(eventEffect("r1.standby-given", { set }));
  announce(ctx);
  answerRequest(ctx, true, "the groups run on the other node");
}

/**
 * The peer has declared this node dead since it agreed to take the set. It has taken the groups over and forgotten the exchange, so it will not
 * answer any more. Groups that are being stopped here are stopped nevertheless.
 */
export function endHandover(ctx: R1Context, position: Position | undefined): void {
  const { lastAsk, standby } = ctx.state;
  const { kind } = standby;
  if (kind !== "giving" && kind !== "given") return;
  if (position === undefined || lastAsk === undefined || isOlder(position, lastAsk)) return;
  ctx.state.standby = { kind: "none" };
  if (kind === "given") announce(ctx);
  answerRequest(ctx, true, "the groups run on the other node");
}

/** Ends an exchange whose partner is gone. Groups that are being stopped are started again, because the peer never had them. */
export function cancelStandby(ctx: R1Context, reason: string): void {
  const { state, init } = ctx;
  const { standby } = state;
  state.standby = { kind: "none" };
  answerRequest(ctx, false, reason);
  if (standby.kind === "none") return;
  ctx.out.push(eventEffect("r1.standby-cancelled", { set: standby.set, was: standby.kind, reason }));
  if (standby.kind !== "giving") return;
  dropGiving(ctx);
  state.holds = standby.before;
  enqueue(ctx, "acquire", keysIn(init.groups, init.self, standby.before), { kind: "announce" });
}

/** Time limits of the exchange, and of the operator's request for it. */
export function standbyTimers(ctx: R1Context): void {
  const { state, nowMs } = ctx;
  const { standby, request } = state;
  if ("untilMs" in standby && standby.untilMs <= nowMs) {
    state.otherStable = true;
    state.failbackNotBeforeMs = nowMs + R1_TIMINGS.failbackRetryMs;
    state.missedOffer = standby.kind === "offered";
    cancelStandby(ctx, "the other node has not answered the request for standby");
    if (standby.kind === "given") announce(ctx);
  } else if (request?.untilMs !== undefined && request.untilMs <= nowMs) {
    answerRequest(ctx, false, "the other node has not answered the request");
  } else if (request?.untilMs !== undefined && request.again !== undefined && request.again.atMs <= nowMs) {
    askForTakeover(ctx, request.again.set);
    request.again = undefined;
  }
}

/** Some time after a failed start the group's set is offered to the peer once. If that is not possible, the start is tried here again. */
export function offerFailedStarts(ctx: R1Context): void {
  for (const [set, atMs] of ctx.state.failedStarts) {
    if (atMs > ctx.nowMs) continue;
    ctx.state.failedStarts.delete(set);
    const refusal = standbyRefusal(ctx);
    if (refusal === undefined) {
      beginStandby(ctx, set);
      continue;
    }
    ctx.out.push(eventEffect("r1.failed-group-stays", { set, reason: refusal }));
    const { groups, self } = ctx.init;
    startAgain(
      ctx,
      groups.filter((group) => isLocal(group, self) === (set === "local")),
    );
  }
}

// Stop of this node: announce it, stop all groups, say goodbye (4.8 of the protocol).

/** Records the request. The stop begins when no group is moving. */
export function requestStop(ctx: R1Context, id: number): void {
  const { state } = ctx;
  if (state.released) {
    answer(ctx, id, true, "this node has stopped or handed over all groups already");
  } else if (state.stops.length >= R1_TIMINGS.waitingStops) {
    answer(ctx, id, false, "too many requests to stop are waiting");
  } else {
    state.stops.push(id);
    if (state.phase !== "shutdown") state.stopPatienceAtMs ??= ctx.nowMs + R1_TIMINGS.stopPatienceMs;
  }
}

/** Begins a requested stop once no group is moving here and no exchange is running. */
export function watchStop(ctx: R1Context): void {
  const { state } = ctx;
  if (state.stops.length === 0 || state.phase === "shutdown" || state.jobs.length > 0) return;
  if (state.stopPatienceAtMs !== undefined && state.stopPatienceAtMs <= ctx.nowMs) {
    state.stopPatienceAtMs = undefined;
    cancelStandby(ctx, "this node is stopping");
  }
  if (state.standby.kind === "none") beginStop(ctx);
}

function beginStop(ctx: R1Context): void {
  const { state, init } = ctx;
  const wasSilent = state.phase === "init";
  const idle = [...state.groups.values()].every((group) => group === "stopped");
  answerRequest(ctx, false, "this node is stopping");
  forgetPlans(ctx);
  state.phase = "shutdown";
  state.holds = NONE;
  if (wasSilent && idle) return releaseNode(ctx);
  if (!isLegacy(ctx)) report(ctx, NONE, false, "shutdown");
  enqueue(ctx, "release", keysIn(init.groups, init.self, ALL), { kind: "released" });
}

function forgetPlans(ctx: R1Context): void {
  const { state } = ctx;
  state.localTakeoverAtMs = undefined;
  state.startingAgainAtMs = undefined;
  state.announceDue = false;
  state.needsFailback = false;
  state.fence = undefined;
  state.failedStarts.clear();
  state.sayAgainAtMs = undefined;
  state.stopPatienceAtMs = undefined;
  forgetPeerTimers(ctx);
}

/** The last group has stopped. */
export function allReleased(ctx: R1Context): void {
  send(ctx, shutdoneMessage());
  releaseNode(ctx);
}

function releaseNode(ctx: R1Context): void {
  const { state } = ctx;
  state.released = true;
  ctx.out.push({ kind: "released" });
  for (const id of state.stops.splice(0)) {
    answer(ctx, id, true, "this node has stopped or handed over all groups");
  }
}
