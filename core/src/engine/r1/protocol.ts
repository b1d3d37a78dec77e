// heartbeat 3.0.6's resource protocol between two nodes (haresources mode), as a state machine without I/O.
import { eventEffect } from "../../events/index.js";
import type { NodeView } from "../../ports/index.js";
import {
  abortGiveUp,
  ipfailTimers,
  legacyTimers,
  peerAnsweredRequest,
  peerCountsPings,
  peerIsStable,
  peerRequestsGroup,
  pingNodeChanged,
  planGiveUp,
  sendPingCount,
} from "./ipfail-and-legacy.js";
import {
  allReleased,
  askForTakeover,
  beginStandby,
  given,
  offerFailedStarts,
  peerAsked,
  peerWantsTakeover,
  requestStop,
  standbyRefusal,
  standbyTimers,
  taken,
  watchStop,
} from "./leaving.js";
import { heldText, ipAnswerMessage, isNone, type PeerMessage, readPeerMessage } from "./messages.js";
import {
  declaredDead,
  isListening,
  peerReturned,
  resumedAfterSuspension,
  reunionTimers,
  watchBothOwn,
  watchUnclaimed,
  watchUnknown,
} from "./reunion.js";
import {
  becomeActive,
  fenceReported,
  peerDied,
  peerReported,
  peerSaidGoodbye,
  peerStarting,
  startupTimers,
  takenOver,
} from "./startup.js";
import {
  type After,
  initialState,
  nextTimer,
  R1_TIMINGS,
  type R1GroupView,
  type R1Init,
  type R1Input,
  type R1Output,
  type R1Request,
  type R1State,
  type R1View,
} from "./state.js";
import {
  announce,
  answer,
  groupCleaned,
  groupFailing,
  groupReported,
  isLegacy,
  isSettled,
  peers,
  type R1Context,
  runQueue,
  send,
  setsWith,
} from "./work.js";

/** It does nothing before its first step, and never throws. All times are monotonic ms, passed by the caller. */
export class R1Machine {
  private readonly state: R1State;
  private nodes: readonly NodeView[] = [];
  private nowMs = -Infinity;

  constructor(private readonly init: R1Init) {
    this.state = initialState(init);
  }

  /** `nodes` is the present view of membership. */
  step(input: R1Input, nodes: readonly NodeView[], nowMs: number): readonly R1Output[] {
    this.nodes = nodes;
    this.nowMs = nowMs;
    const ctx = this.context();
    absorb(ctx, input);
    if (!this.state.released && !isListening(ctx)) proceed(ctx);
    return ctx.out;
  }

  /** When the next `tick` is needed; Infinity when only another input can change something. */
  deadline(): number {
    return nextTimer(this.state, this.nowMs);
  }

  view(): R1View {
    return viewOf(this.context());
  }

  private context(): R1Context {
    const { init, state, nodes, nowMs } = this;
    return { init, state, nodes, nowMs, out: [] };
  }
}

/** Handles time limits, the queue of jobs, and what may begin when nothing moves. A finished job may allow more of that, so twice. */
function proceed(ctx: R1Context): void {
  timers(ctx);
  for (let round = 0; round < 2; round += 1) {
    runQueue(ctx, (after) => complete(ctx, after));
    watchStop(ctx);
    watchBothOwn(ctx);
    watchUnclaimed(ctx);
    watchUnknown(ctx);
    offerFailedStarts(ctx);
    watchFailback(ctx);
  }
  runQueue(ctx, (after) => complete(ctx, after));
}

function timers(ctx: R1Context): void {
  if (ctx.state.phase === "shutdown") return;
  startupTimers(ctx);
  standbyTimers(ctx);
  reunionTimers(ctx);
  legacyTimers(ctx);
  ipfailTimers(ctx);
}

function absorb(ctx: R1Context, input: R1Input): void {
  if (ctx.state.released && input.kind !== "operator.requested") return;
  switch (input.kind) {
    case "tick":
      return;
    case "self.active":
      return becomeActive(ctx);
    case "node.changed":
      return nodeChanged(ctx, input);
    case "message.delivered": {
      const message = readPeerMessage(input.message);
      if (message !== undefined && input.from !== ctx.init.self) heard(ctx, input.from, message);
      return;
    }
    case "group.reported":
      return groupReported(ctx, input.key, input.state, input.reason ?? "");
    case "group.failing":
      return groupFailing(ctx, input.key, input.reason);
    case "group.cleaned":
      return groupCleaned(ctx, input.key);
    case "self.away":
      return resumedAfterSuspension(ctx);
    case "fence.reported":
      return fenceReported(ctx, input.node, input.ok, input.reason);
    case "operator.requested":
      return requested(ctx, input.id, input.request);
  }
}

function nodeChanged(ctx: R1Context, change: R1Input & { kind: "node.changed" }): void {
  const { node, from, to, reason } = change;
  if (node === ctx.init.self) return;
  if (!ctx.init.nodes.includes(node)) return pingNodeChanged(ctx, to);
  if (to === "dead") return peerDied(ctx, node);
  if (ctx.state.buried === node) ctx.state.buried = undefined;
  const restarted = from === "active";
  const returned = from === "dead" && (to === "up" || to === "active");
  if (restarted || returned) peerReturned(ctx, node, reason, to === "active");
}

function heard(ctx: R1Context, from: string, message: PeerMessage): void {
  switch (message.kind) {
    case "starting":
      return peerStarting(ctx, from, message.position);
    case "resource":
      peerReported(ctx, from, message);
      return peerIsStable(ctx, message);
    case "ask":
      return peerAsked(ctx, from, message);
    case "takeover":
      return peerWantsTakeover(ctx, from, message.set);
    case "shutdone":
      return peerSaidGoodbye(ctx, from, message.position);
    case "ip-request":
      return peerRequestsGroup(ctx, from, message.key);
    case "ip-answer":
      return peerAnsweredRequest(ctx, from, message.key, message.ok);
    case "stonith":
      ctx.out.push(eventEffect("r1.peer-fenced", { peer: from, node: message.node, result: message.result }));
      return message.node === ctx.init.self ? declaredDead(ctx, message.position) : undefined;
    case "ipfail-join":
      return sendPingCount(ctx);
    case "ping-count":
      return peerCountsPings(ctx, from, message.count);
    case "you-are-dead":
      return planGiveUp(ctx, "all");
    case "abort-giveup":
      return abortGiveUp(ctx);
  }
}

function requested(ctx: R1Context, id: number, request: R1Request): void {
  if (request.kind === "stop") return requestStop(ctx, id);
  const refusal = ctx.state.released ? "this node has stopped" : standbyRefusal(ctx);
  if (refusal !== undefined || ctx.state.request !== undefined) {
    const reason = refusal ?? "another request is running";
    answer(ctx, id, false, reason);
  } else if (request.kind === "standby") {
    ctx.state.request = { id, kind: "standby", untilMs: undefined, again: undefined };
    beginStandby(ctx, request.set);
  } else {
    const { nowMs } = ctx;
    const again = { set: request.set, atMs: nowMs + R1_TIMINGS.takeoverAgainMs };
    ctx.state.request = { id, kind: "takeover", untilMs: nowMs + R1_TIMINGS.standbyReplyMs, again };
    askForTakeover(ctx, request.set);
  }
}

function complete(ctx: R1Context, after: After): void {
  switch (after.kind) {
    case "nothing":
      return;
    case "announce":
    case "yielded":
      return announce(ctx);
    case "own-acquired":
      return announce(ctx, "req_our_resources()");
    case "taken-over":
      return takenOver(ctx);
    case "given":
      return given(ctx, after.set, after.serial);
    case "taken":
      return taken(ctx, after.set, after.serial);
    case "released":
      return allReleased(ctx);
    case "ip-answer":
      return send(ctx, ipAnswerMessage(after.key, true), after.to);
  }
}

/** The state for people: which groups run where, and what the protocol waits for. */
function viewOf(ctx: R1Context): R1View {
  const { state, init } = ctx;
  return {
    phase: state.phase,
    stable: state.phase === "shutdown" ? state.released : isSettled(ctx) && state.stops.length === 0,
    why: whyOf(ctx),
    holds: heldText(isLegacy(ctx) ? setsWith(ctx, (one) => one === "started") : state.holds),
    otherHolds: heldText(state.otherHolds),
    otherStable: state.otherStable,
    groups: init.groups.map((group) => groupView(ctx, group.key, group.home)),
  };
}

function groupView(ctx: R1Context, key: string, home: string): R1GroupView {
  const { state, init } = ctx;
  const own = state.groups.get(key) ?? "unknown";
  // A group that could not be stopped, and will be tried again, is still on this node.
  const resists =
    own === "failed" && state.jobs.some((job) => job.action === "release" && job.keys.includes(key));
  const isHere = own === "started" || own === "starting" || own === "stopping" || resists;
  return { key, home, state: own, owner: isHere ? init.self : ownerElsewhere(ctx, home) };
}

function ownerElsewhere(ctx: R1Context, home: string): string | undefined {
  const { state, init } = ctx;
  const others = peers(ctx).filter((node) => node.state === "active");
  const peer = others.find((node) => node.name === home) ?? others[0];
  if (peer === undefined || state.peerLeft) return undefined;
  if (isLegacy(ctx)) return home === peer.name ? peer.name : undefined;
  const claimed = home === init.self ? state.otherHolds.foreign : state.otherHolds.local;
  return claimed ? peer.name : undefined;
}

function whyOf(ctx: R1Context): string {
  const { state } = ctx;
  if (state.released) return "this node has stopped or handed over all groups";
  if (state.phase === "shutdown") return "this node stops or hands over its groups, and then leaves";
  if (state.stops.length > 0) return "this node stops as soon as no group is moving";
  if (state.fence !== undefined) return `waits until ${state.fence.node} is fenced`;
  switch (state.phase) {
    case "init":
      return "waits until this node is active";
    case "starting":
    case "both-starting":
      return "waits for the other node to report its groups";
    case "reports-received":
      return "waits until the other node has settled, at most ten seconds";
    case "stable":
      return whyStable(ctx);
  }
}

function whyStable(ctx: R1Context): string {
  const { state, init } = ctx;
  const busy = state.jobs[0]?.busy;
  if (busy !== undefined) return `waits until ${busy} has started or stopped`;
  if (state.standby.kind !== "none") return `A standby of the ${state.standby.set} groups is under way.`;
  if (state.bothOwn !== undefined)
    return "both nodes claim the same groups; waits for the other node to stop them";
  if (!isSettled(ctx)) return "groups are still starting or stopping on the other node";
  return `no group is moving; auto_failback is ${init.failback}`;
}

/** With auto_failback on, groups that were taken over return home as soon as the peer is stable and holds none. */
function watchFailback(ctx: R1Context): void {
  const { state, init } = ctx;
  if (init.failback !== "on" || isLegacy(ctx)) return;
  if (!state.needsFailback || !state.holds.foreign || state.failbackNotBeforeMs > ctx.nowMs) return;
  if (!state.otherKnown || !isNone(state.otherHolds) || state.bothOwn !== undefined) return;
  if (standbyRefusal(ctx) === undefined) beginStandby(ctx, "foreign");
}
