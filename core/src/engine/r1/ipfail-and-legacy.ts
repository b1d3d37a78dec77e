// Two parts of heartbeat's protocol. First `ipfail`: the groups move to the node that reaches more ping nodes, in coordination with the `ipfail`
// program of a heartbeat peer (5.3).
import { eventEffect } from "../../events/index.js";
import { utf8Of } from "../../message/index.js";
import type { GroupSet, NodeState } from "../../ports/index.js";
import { activePeer, dropAcquisitions, enqueue, isLegacy, isSettled, type R1Context, send } from "./work.js";
import {
  abortGiveUpMessage,
  heldOf,
  ipAnswerMessage,
  ipRequestMessage,
  isNone,
  keysIn,
  overlap,
  pingCountMessage,
  type ResourceReport,
  youAreDeadMessage,
} from "./messages.js";
import { beginStandby, standbyRefusal } from "./leaving.js";
import { R1_TIMINGS } from "./state.js";

export function isWatchingPings(ctx: R1Context): boolean {
  return ctx.init.ipfail && !isLegacy(ctx) && ctx.state.phase !== "init" && ctx.state.phase !== "shutdown";
}

function livePings(ctx: R1Context): number {
  return ctx.nodes.filter((node) => node.kind === "ping" && node.state === "ping").length;
}

/** A ping node has started or stopped to answer. */
export function pingNodeChanged(ctx: R1Context, to: NodeState): void {
  if (isWatchingPings(ctx) && (to === "ping" || to === "dead")) sendPingCount(ctx);
}

export function sendPingCount(ctx: R1Context): void {
  const peer = activePeer(ctx);
  if (isWatchingPings(ctx) && peer !== undefined) send(ctx, pingCountMessage(livePings(ctx)), peer);
}

export function peerCountsPings(ctx: R1Context, from: string, count: number): void {
  if (!isWatchingPings(ctx)) return;
  const { ipfail } = ctx.state;
  const own = livePings(ctx);
  if (own > count) return send(ctx, youAreDeadMessage(), from);
  if (own < count) return planGiveUp(ctx, "all");
  send(ctx, abortGiveUpMessage(), from);
  if (ipfail.giveUp !== undefined) ipfail.giveUp = undefined;
  else if (ctx.init.failback === "on" && isSettled(ctx)) planGiveUp(ctx, "foreign");
}

/** `all`: the peer reaches more ping nodes. `foreign`: both reach equally many again. Replaces an earlier plan. */
export function planGiveUp(ctx: R1Context, set: GroupSet): void {
  if (!isWatchingPings(ctx)) return;
  ctx.state.ipfail.giveUp = { set, atMs: ctx.nowMs + 2 * ctx.init.keepaliveMs };
}

export function abortGiveUp(ctx: R1Context): void {
  ctx.state.ipfail.giveUp = undefined;
}

/** The peer has become stable, so a postponed handover is considered again. */
export function peerIsStable(ctx: R1Context, report: ResourceReport): void {
  const { ipfail } = ctx.state;
  if (!ipfail.postponed || report.stable !== true || report.info !== undefined) return;
  ipfail.postponed = false;
  ipfail.countAgainAtMs = ctx.nowMs + R1_TIMINGS.ipfailAgainMs;
}

export function ipfailTimers(ctx: R1Context): void {
  const { state, nowMs } = ctx;
  const { ipfail } = state;
  if (ipfail.countAgainAtMs !== undefined && ipfail.countAgainAtMs <= nowMs) {
    ipfail.countAgainAtMs = undefined;
    sendPingCount(ctx);
  }
  if (ipfail.giveUp === undefined || ipfail.giveUp.atMs > nowMs) return;
  const { set } = ipfail.giveUp;
  ipfail.giveUp = undefined;
  if (isNone(overlap(state.holds, heldOf(set)))) return;
  const refusal = isSettled(ctx)
    ? standbyRefusal(ctx)
    : "groups are still moving in the cluster; try again in a moment";
  if (refusal === undefined) return beginStandby(ctx, set);
  ipfail.postponed = true;
  ctx.out.push(eventEffect("r1.ipfail-postponed", { set, reason: refusal }));
}

/** `auto_failback legacy`: every node requests its own groups with `ip-request`, and no node reports what it holds. */
const LOCAL = { local: true, foreign: false };
const FOREIGN = { local: false, foreign: true };

/** Starts the groups whose home is this node. If a peer is active, it is asked for them first. */
export function requestOwn(ctx: R1Context): void {
  const { state, init, nowMs } = ctx;
  const missing = keysIn(init.groups, init.self, LOCAL).filter((key) => state.groups.get(key) !== "started");
  if (activePeer(ctx) === undefined) return enqueue(ctx, "acquire", missing, { kind: "nothing" });
  for (const key of missing) {
    state.ipRequests.set(key, nowMs + R1_TIMINGS.ipRequestAgainMs);
    send(ctx, ipRequestMessage(key));
  }
}

/** heartbeat names a group by the bytes in its haresources, which are UTF-8 or Latin-1. */
function keyOf({ init }: R1Context, written: string): string {
  return init.groups.find(({ key }) => utf8Of(key) === written)?.key ?? written;
}

/** A peer requests a group. It is stopped if it runs here, and then the peer is told. */
export function peerRequestsGroup(ctx: R1Context, from: string, written: string): void {
  const { state } = ctx;
  if (state.phase === "init" || state.phase === "shutdown") return;
  const key = keyOf(ctx, written);
  const running = state.groups.get(key);
  const mayRun = running !== undefined && running !== "stopped";
  const queued = state.jobs.some((job) => job.keys.includes(key) || job.busy === key);
  // The answer to an earlier request may be on its way, so no planned start may start the group again.
  dropAcquisitions(ctx, [key]);
  if (mayRun || queued) enqueue(ctx, "release", [key], { kind: "ip-answer", key: written, to: from });
  else send(ctx, ipAnswerMessage(written, false), from);
}

export function peerAnsweredRequest(ctx: R1Context, from: string, written: string, ok: boolean): void {
  const key = keyOf(ctx, written);
  if (!ctx.state.ipRequests.has(key)) return;
  if (!ok) return void ctx.out.push(eventEffect("r1.ip-request-refused", { peer: from, group: key }));
  ctx.state.ipRequests.delete(key);
  enqueue(ctx, "acquire", [key], { kind: "nothing" });
}

export function legacyTimers(ctx: R1Context): void {
  const { state, init, nowMs } = ctx;
  for (const [key, againAtMs] of state.ipRequests) {
    if (againAtMs > nowMs) continue;
    if (activePeer(ctx) === undefined) {
      state.ipRequests.delete(key);
      enqueue(ctx, "acquire", [key], { kind: "nothing" });
    } else {
      state.ipRequests.set(key, nowMs + R1_TIMINGS.ipRequestAgainMs);
      send(ctx, ipRequestMessage(key));
    }
  }
  if (state.legacyHealAtMs === undefined || state.legacyHealAtMs > nowMs) return;
  // A peer that is not active yet has started no groups, and this node must not request any while it is starting itself.
  const isThere = activePeer(ctx) !== undefined && state.phase !== "init";
  state.legacyHealAtMs = isThere ? undefined : nowMs + init.keepaliveMs;
  if (!isThere) return;
  settleHeal(ctx, keysIn(init.groups, init.self, FOREIGN), keysIn(init.groups, init.self, LOCAL));
}

/** The peer came back after a partition and does not restart itself: each node keeps the groups whose home it is. */
function settleHeal(ctx: R1Context, foreign: readonly string[], local: readonly string[]): void {
  ctx.out.push(eventEffect("r1.both-own-settled", { released: foreign }));
  enqueue(ctx, "release", foreign, { kind: "nothing" });
  for (const key of local) {
    ctx.state.ipRequests.set(key, ctx.nowMs + R1_TIMINGS.ipRequestAgainMs);
    send(ctx, ipRequestMessage(key));
  }
}
