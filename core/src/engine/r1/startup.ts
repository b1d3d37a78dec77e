// How a node becomes stable after its start, and how it handles the reports of its peer (4.4, 4.5 and 4.6 of the protocol).
import { eventEffect } from "../../events/index.js";
import { requestOwn } from "./ipfail-and-legacy.js";
import { cancelStandby, reportedAfterGiving, reportedGiving } from "./leaving.js";
import {
  ALL,
  heldOf,
  ipfailJoinMessage,
  isAll,
  isNone,
  keysIn,
  machDownMessage,
  NONE,
  type Position,
  type ResourceReport,
  startingMessage,
  stonithMessage,
  union,
  without,
} from "./messages.js";
import { R1_TIMINGS, type R1State } from "./state.js";
import {
  activePeer,
  activePeerView,
  announce,
  deadPeer,
  dropAnswers,
  enqueue,
  forgetPeerTimers,
  isLegacy,
  isStale,
  type R1Context,
  report,
  send,
} from "./work.js";

export function becomeActive(ctx: R1Context): void {
  const { state, init } = ctx;
  if (state.phase !== "init") return;
  if (init.nodes.length > 2) ctx.out.push(eventEffect("r1.more-than-two-nodes", { nodes: init.nodes }));
  if (isLegacy(ctx)) {
    state.phase = "stable";
  } else {
    state.phase = "starting";
    state.startingAgainAtMs = ctx.nowMs + R1_TIMINGS.startingAgainMs;
    send(ctx, startingMessage());
    if (init.ipfail) send(ctx, ipfailJoinMessage());
  }
  const dead = deadPeer(ctx);
  const alone = init.nodes.every((node) => node === init.self);
  if (dead !== undefined) peerDied(ctx, dead);
  else if (alone || state.peerLeft) takeOver(ctx, activePeer(ctx) ?? init.self);
  else if (isLegacy(ctx)) requestOwn(ctx);
}

export function peerStarting(ctx: R1Context, from: string, position: Position | undefined): void {
  const { state } = ctx;
  if (isLegacy(ctx) || isStale(ctx, position)) return;
  state.peerLeft = false;
  state.otherStable = false;
  cancelStandby(ctx, `${from} restarted.`);
  if (state.phase === "starting") state.phase = "both-starting";
  announce(ctx);
  reportSeen(ctx);
}

/** A peer reports which sets it holds. */
export function peerReported(ctx: R1Context, from: string, report: ResourceReport): void {
  const { state } = ctx;
  if (isLegacy(ctx) || isStale(ctx, report.position)) return;
  if (state.peerLeft && !isNewLife(ctx, report.position)) return;
  state.peerLeft = false;
  if (report.full && report.position !== undefined) state.lastReport = report.position;
  learn(ctx, report);
  ctx.out.push(eventEffect("r1.reported", { peer: from, held: report.held, stable: report.stable }));
  reportSeen(ctx);
  if (report.info === "standby") reportedGiving(ctx);
  if (report.stable === undefined) return;
  const becameStable = report.stable && !state.otherStable;
  state.otherStable = report.stable;
  if (becameStable) announce(ctx);
  if (report.stable) reportedAfterGiving(ctx);
  if (report.stable && isStarting(ctx)) becomeStable(ctx);
}

function learn(ctx: R1Context, report: ResourceReport): void {
  const { state } = ctx;
  const held = heldOf(report.held);
  state.otherHolds = report.full || report.held === "none" ? held : union(state.otherHolds, held);
  state.otherKnown = true;
  if (report.info === "shutdown" || report.info === "standby") state.otherReleasing = true;
  else if (report.full) state.otherReleasing = false;
  // The peer will restart or leave, which settles what both nodes hold.
  if (report.info === "shutdown") state.probeAtMs = undefined;
}

function isNewLife(ctx: R1Context, position: Position | undefined): boolean {
  const { lastReport } = ctx.state;
  if (position === undefined || lastReport === undefined) return false;
  return position.generation > lastReport.generation;
}

export function isStarting(ctx: R1Context): boolean {
  const { phase } = ctx.state;
  return phase === "starting" || phase === "both-starting" || phase === "reports-received";
}

/** Any report, even this node's own, ends the first phase of starting and begins the time limit of the second. */
function reportSeen(ctx: R1Context): void {
  const { state } = ctx;
  if (state.phase !== "starting" && state.phase !== "both-starting") return;
  state.phase = "reports-received";
  state.startingAgainAtMs = undefined;
  state.localTakeoverAtMs = ctx.nowMs + R1_TIMINGS.localTakeoverMs;
}

function becomeStable(ctx: R1Context): void {
  const { state } = ctx;
  state.phase = "stable";
  state.localTakeoverAtMs = undefined;
  state.startingAgainAtMs = undefined;
  acquireOwn(ctx);
  announce(ctx);
}

/** Takes the groups whose home is the peer: both nodes are quiet, and the peer does not claim them. */
export function acquireForeign(ctx: R1Context): void {
  const { state, init } = ctx;
  state.holds = { local: state.holds.local, foreign: true };
  state.needsFailback = true;
  const keys = keysIn(init.groups, init.self, { local: false, foreign: true });
  enqueue(ctx, "acquire", keys, { kind: "announce" });
}

/** Takes the groups whose home is this node, unless the peer holds them. */
export function acquireOwn(ctx: R1Context): void {
  const { state, init } = ctx;
  if (state.otherHolds.foreign) return void ctx.out.push(eventEffect("r1.own-groups-elsewhere", {}));
  state.holds = { local: true, foreign: state.holds.foreign };
  const keys = keysIn(init.groups, init.self, { local: true, foreign: false });
  enqueue(ctx, "acquire", keys, { kind: "own-acquired" });
}

export function startupTimers(ctx: R1Context): void {
  const { state, nowMs } = ctx;
  if (state.announceDue) joinInMidLife(ctx);
  const isDue = state.localTakeoverAtMs !== undefined && state.localTakeoverAtMs <= nowMs;
  if (isDue && state.fence === undefined && !isPeerSilent(ctx)) becomeStable(ctx);
  if (state.startingAgainAtMs === undefined || state.startingAgainAtMs > nowMs) return;
  state.startingAgainAtMs = nowMs + R1_TIMINGS.startingAgainMs;
  if (state.phase === "starting" && activePeer(ctx) !== undefined) send(ctx, startingMessage());
}

/** The peer may be isolated and may have taken the groups that this node has not claimed. Soon it is reachable again, or declared dead. */
function isPeerSilent(ctx: R1Context): boolean {
  const heardAtMs = activePeerView(ctx)?.heardAtMs;
  return heardAtMs !== undefined && ctx.nowMs - heardAtMs > 2 * ctx.init.keepaliveMs;
}

/**
 * Makes the peer report what it holds: heartbeat answers when an unstable node becomes stable. A peer that is starting and waits for a stable node
 * treats the second message as that.
 */
export function probe(ctx: R1Context): void {
  const { state } = ctx;
  state.probeAtMs = ctx.nowMs + R1_TIMINGS.probeMs;
  report(ctx, state.holds, false);
}

/** The peer takes its own groups as soon as it is active, without asking. */
function joinLegacy(ctx: R1Context): void {
  requestOwn(ctx);
  if (ctx.state.holds.foreign) ctx.state.legacyHealAtMs = ctx.nowMs + R1_TIMINGS.healRestartMs;
}

/**
 * This node was active before it began to use this protocol: it starts the missing groups of the sets that it holds, and tells the peer about them.
 */
function joinInMidLife(ctx: R1Context): void {
  const { state, init } = ctx;
  state.announceDue = false;
  if (isLegacy(ctx)) return joinLegacy(ctx);
  enqueue(ctx, "acquire", keysIn(init.groups, init.self, state.holds), { kind: "nothing" });
  probe(ctx);
}

// The peer is gone: it is fenced first if necessary, and then its groups are taken over.

/** The peer fell silent, possibly some time after it said goodbye. */
export function peerDied(ctx: R1Context, node: string): void {
  const { state, init } = ctx;
  if (state.phase === "init" || state.buried === node) return;
  state.buried = node;
  const unneeded = isLegacy(ctx) ? state.peerLeft : heldNothing(state);
  forgetExchanges(ctx, `${node} died.`);
  if (state.phase === "shutdown") return;
  state.needsFailback = true;
  if (unneeded) {
    send(ctx, stonithMessage(node, "unneeded"));
    const nothingMissing = isAll(state.holds) && state.phase === "stable";
    if (!nothingMissing) takeOver(ctx, node);
  } else if (init.fencing) {
    state.fence = { node };
    ctx.out.push({ kind: "fence.request", node });
  } else {
    ctx.out.push(eventEffect("r1.fence-missing", { node }));
    send(ctx, stonithMessage(node, "n_stnth"));
    takeOver(ctx, node);
  }
}

/** Stricter than heartbeat, which accepts a report of `none` even while its sender is still stopping groups or has just been given some. */
function heldNothing(state: R1State): boolean {
  const mayBeTaking = state.standby.kind === "given";
  return state.otherKnown && isNone(state.otherHolds) && !state.otherReleasing && !mayBeTaking;
}

/** The peer has stopped all groups and leaves. */
export function peerSaidGoodbye(ctx: R1Context, node: string, position: Position | undefined): void {
  const { state } = ctx;
  if (isStale(ctx, position)) return;
  state.peerLeft = true;
  state.otherHolds = NONE;
  state.otherKnown = true;
  state.otherStable = true;
  state.otherReleasing = false;
  state.fence = undefined;
  forgetExchanges(ctx, `${node} stopped.`);
  ctx.out.push(eventEffect("r1.peer-left", { node }));
  announceGroups(ctx);
  if (state.phase === "init" || state.phase === "shutdown") return;
  const missing = without(ALL, state.holds);
  if (state.phase === "stable" && !isLegacy(ctx) && isNone(missing)) return;
  takeOver(ctx, node);
}

/** After a partition both nodes ran these groups, and the announcement of the one that has stopped them may have been the last one. */
function announceGroups(ctx: R1Context): void {
  for (const [key, group] of ctx.state.groups) {
    if (group === "started") ctx.out.push({ kind: "group.announce", key });
  }
}

function forgetExchanges(ctx: R1Context, reason: string): void {
  cancelStandby(ctx, reason);
  dropAnswers(ctx);
  forgetPeerTimers(ctx);
}

/** Starts all groups that do not run here. */
function takeOver(ctx: R1Context, node: string): void {
  const { state, init } = ctx;
  state.phase = "stable";
  state.localTakeoverAtMs = undefined;
  state.startingAgainAtMs = undefined;
  state.otherHolds = NONE;
  state.otherReleasing = false;
  state.otherStable = true;
  state.needsFailback = true;
  state.holds = ALL;
  ctx.out.push(eventEffect("r1.takeover", { node }));
  const own = keysIn(init.groups, init.self, { local: true, foreign: false });
  const foreign = keysIn(init.groups, init.self, { local: false, foreign: true });
  enqueue(ctx, "acquire", own, { kind: "own-acquired" });
  enqueue(ctx, "acquire", foreign, { kind: "taken-over" });
}

/** The groups whose home is another node run here. */
export function takenOver(ctx: R1Context): void {
  ctx.out.push(eventEffect("r1.takeover-done", {}));
  if (isLegacy(ctx) || ctx.state.phase === "shutdown") return;
  // After a goodbye heartbeat would also send the `done` of a standby. It is left out: no node waits for it, and a peer that comes back soon
  // complains about it.
  send(ctx, machDownMessage());
}

export function fenceReported(ctx: R1Context, node: string, ok: boolean, reason: string): void {
  const { state } = ctx;
  ctx.out.push(eventEffect(ok ? "r1.fenced" : "r1.fence-failed", { node, reason }));
  if (state.fence?.node !== node) return;
  send(ctx, stonithMessage(node, ok ? "OK" : "bad"));
  if (!ok) return;
  state.fence = undefined;
  takeOver(ctx, node);
}
