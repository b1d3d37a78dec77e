// Functions that all parts of the R1 protocol share, and the queue of groups to start and stop.
import { eventEffect } from "../../events/index.js";
import type { GroupSpec, Message, NodeView, RunState } from "../../ports/index.js";
import {
  type Held,
  isLocal,
  isOlder,
  type Position,
  type ReportInfo,
  resourceMessage,
  union,
} from "./messages.js";
import { type After, type Job, R1_TIMINGS, type R1Init, type R1Output, type R1State } from "./state.js";

export interface R1Context {
  readonly init: R1Init;
  readonly state: R1State;
  /** The view of membership in this step. */
  readonly nodes: readonly NodeView[];
  readonly nowMs: number;
  readonly out: R1Output[];
}

export function send(ctx: R1Context, message: Message, to?: string): void {
  ctx.out.push(to === undefined ? { kind: "message.send", message } : { kind: "message.send", message, to });
}

export function answer(ctx: R1Context, id: number, ok: boolean, reason: string): void {
  ctx.out.push({ kind: "operator.answered", id, ok, reason });
}

export function isLegacy(ctx: R1Context): boolean {
  return ctx.init.failback === "legacy";
}

export function peers(ctx: R1Context): readonly NodeView[] {
  return ctx.nodes.filter((node) => node.kind === "normal" && node.name !== ctx.init.self);
}

/** The first active peer. */
export function activePeer(ctx: R1Context): string | undefined {
  return activePeerView(ctx)?.name;
}

export function activePeerView(ctx: R1Context): NodeView | undefined {
  return peers(ctx).find((node) => node.state === "active");
}

/** A dead peer whose groups must be taken over at the start. Undefined unless all peers are dead. */
export function deadPeer(ctx: R1Context): string | undefined {
  const others = peers(ctx);
  return others.every((node) => node.state === "dead") ? others[0]?.name : undefined;
}

export function isStopping(ctx: R1Context): boolean {
  return ctx.state.stops.length > 0 || ctx.state.phase === "shutdown";
}

/** No group is moving on this node, and no exchange is running. */
export function isQuiet(ctx: R1Context): boolean {
  const { state } = ctx;
  return (
    state.phase === "stable" &&
    state.jobs.length === 0 &&
    state.standby.kind === "none" &&
    state.fence === undefined
  );
}

/** The state that heartbeat calls "not in transition". */
export function isSettled(ctx: R1Context): boolean {
  const { state } = ctx;
  if (!isQuiet(ctx) || state.bothOwn !== undefined) return false;
  if (isLegacy(ctx)) return state.ipRequests.size === 0 && state.legacyHealAtMs === undefined;
  return activePeer(ctx) === undefined || state.otherStable;
}

/**
 * Tells the peer which sets this node holds. While groups are being stopped, the report says `isstable=0` and still names their sets, so that a peer
 * that is starting does not start them too.
 */
export function announce(ctx: R1Context, info?: ReportInfo): void {
  const { state } = ctx;
  if (isLegacy(ctx) || state.phase === "init" || state.released) return;
  const releasing = state.jobs.some((job) => job.action === "release");
  const held = releasing
    ? union(
        state.holds,
        setsWith(ctx, (one) => one !== "stopped"),
      )
    : state.holds;
  report(ctx, held, state.phase === "stable" && !releasing, info);
}

/**
 * Sends a report. A report of "not stable" may arrive after the following "stable", and heartbeat, which does not reorder messages, would keep it for
 * ever. So the "stable" is repeated once.
 */
export function report(ctx: R1Context, held: Held, stable: boolean, info?: ReportInfo): void {
  const { state } = ctx;
  const isStableAgain = stable && state.unstableSaid;
  state.unstableSaid = !stable;
  if (isStableAgain) state.sayAgainAtMs = ctx.nowMs + R1_TIMINGS.sayAgainMs;
  if (!stable) state.sayAgainAtMs = undefined;
  send(ctx, resourceMessage(held, stable, info));
}

/** The sets that have a group in such a state on this node. */
export function setsWith(
  { init, state }: R1Context,
  matches: (state: RunState | undefined) => boolean,
): Held {
  const found = init.groups.filter(({ key }) => matches(state.groups.get(key)));
  return {
    local: found.some((group) => isLocal(group, init.self)),
    foreign: found.some((group) => !isLocal(group, init.self)),
  };
}

/** Answers the pending standby or takeover request of an operator, if there is one. */
export function answerRequest(ctx: R1Context, ok: boolean, reason: string): void {
  const { request } = ctx.state;
  if (request === undefined) return;
  ctx.state.request = undefined;
  answer(ctx, request.id, ok, reason);
}

/** Ends all that waits for the peer. */
export function forgetPeerTimers({ state }: R1Context): void {
  state.bothOwn = undefined;
  state.unclaimedAtMs = undefined;
  state.unknownAtMs = undefined;
  state.probeAtMs = undefined;
  state.legacyHealAtMs = undefined;
  state.ipRequests.clear();
  Object.assign(state.ipfail, { giveUp: undefined, postponed: false, countAgainAtMs: undefined });
}

/** The message was sent before a newer report that has arrived already, so it is out of date. */
export function isStale(ctx: R1Context, position: Position | undefined): boolean {
  const { lastReport } = ctx.state;
  return position !== undefined && lastReport !== undefined && isOlder(position, lastReport);
}

// The queue of groups to start and stop: one group at a time, as heartbeat runs its scripts.

/**
 * Queues groups. A waiting job with the same purpose is merged into the new one, except for groups for which an opposite job was queued since. So the
 * number of kinds of jobs and of groups limits the queue.
 */
export function enqueue(ctx: R1Context, action: Job["action"], keys: readonly string[], after: After): void {
  const { jobs } = ctx.state;
  const isAlike = (job: Job) => job.action === action && isSameEnd(job.after, after);
  const last = jobs.at(-1);
  if (last !== undefined && isAlike(last)) {
    last.keys = [...new Set([...last.keys, ...keys])];
    last.after = after;
    return;
  }
  const index = jobs.findIndex((job, place) => place > 0 && isAlike(job));
  const [waiting] = index === -1 ? [] : jobs.splice(index, 1);
  const meantOtherwise = new Set(jobs.slice(index).flatMap((job) => (job.action === action ? [] : job.keys)));
  const carried = (waiting?.keys ?? []).filter((key) => !meantOtherwise.has(key));
  const all = [...new Set([...carried, ...keys])];
  jobs.push({ action, keys: all, after, busy: undefined, undoing: false, retryAtMs: undefined });
}

function isSameEnd(left: After, right: After): boolean {
  if (left.kind !== right.kind) return false;
  return left.kind === "ip-answer" && right.kind === "ip-answer" ? left.key === right.key : true;
}

/** Cancels the queued start of these groups. */
export function dropAcquisitions(ctx: R1Context, keys: readonly string[]): void {
  for (const job of ctx.state.jobs) {
    if (job.action === "acquire") job.keys = job.keys.filter((key) => !keys.includes(key));
  }
}

/** Cancels answers that the peer no longer expects. */
export function dropAnswers(ctx: R1Context): void {
  for (const job of ctx.state.jobs) {
    if (job.after.kind === "ip-answer") job.after = { kind: "nothing" };
  }
}

/** Cancels the remaining stops of a standby. */
export function dropGiving(ctx: R1Context): void {
  for (const job of ctx.state.jobs) {
    if (job.after.kind === "given") job.keys = [];
  }
}

/** Starts or stops the next group. `complete` is called for each job whose groups have all reported. */
export function runQueue(ctx: R1Context, complete: (after: After) => void): void {
  const { jobs } = ctx.state;
  for (let job = jobs[0]; job !== undefined && isReady(job, ctx.nowMs); job = jobs[0]) {
    const key = job.keys.shift();
    if (key === undefined) {
      jobs.shift();
      complete(job.after);
    } else if (job.action === "release") {
      ask(ctx, job, key, "group.stop");
    } else if (ctx.state.groups.get(key) !== "started") {
      ask(ctx, job, key, "group.start");
    } else {
      // The peer may have run the group too, and may have announced its addresses last.
      ctx.out.push({ kind: "group.announce", key });
    }
  }
}

function isReady(job: Job, nowMs: number): boolean {
  if (job.busy !== undefined) return false;
  if (job.retryAtMs !== undefined && job.retryAtMs > nowMs) return false;
  job.retryAtMs = undefined;
  return true;
}

function ask(ctx: R1Context, job: Job, key: string, kind: "group.start" | "group.stop"): void {
  job.busy = key;
  ctx.state.groups.set(key, kind === "group.start" ? "starting" : "stopping");
  const urgent = kind === "group.stop" && job.after.kind === "yielded";
  ctx.out.push({ kind, key, ...(urgent && { urgent }) });
}

/** Handles the result of a runner. An unexpected one only updates the known state. */
export function groupReported(
  ctx: R1Context,
  key: string,
  reported: "started" | "stopped" | "failed",
  reason: string,
): void {
  const { state } = ctx;
  if (!state.groups.has(key)) return;
  state.groups.set(key, reported);
  const job = state.jobs[0];
  if (job === undefined || job.busy !== key) return;
  job.busy = undefined;
  if (job.action === "release") return releaseReported(ctx, job, key, reported, reason);
  if (job.undoing) {
    job.undoing = false;
    // The group is shown as failed, because its set is still claimed and it does not run.
    state.groups.set(key, "failed");
    if (reported !== "stopped") ctx.out.push(eventEffect("r1.stop-failed", { group: key, reason }));
  } else if (reported !== "started") {
    startFailed(ctx, job, key, reason);
  }
}

/** The group's set is offered to the peer as soon as possible, as after a failed start. */
export function groupFailing(ctx: R1Context, key: string, reason: string): void {
  const group = ctx.init.groups.find((candidate) => candidate.key === key);
  if (group === undefined || ctx.state.groups.get(key) !== "started") return;
  ctx.out.push(eventEffect("r1.group-failing", { group: key, reason }));
  ctx.state.failedStarts.set(isLocal(group, ctx.init.self) ? "local" : "foreign", ctx.nowMs);
}

/** An operator has cleaned up the failures. The group is started again if this node claims it. */
export function groupCleaned(ctx: R1Context, key: string): void {
  const group = ctx.init.groups.find((candidate) => candidate.key === key);
  if (group === undefined || ctx.state.phase !== "stable") return;
  ctx.state.failedStarts.delete(isLocal(group, ctx.init.self) ? "local" : "foreign");
  startAgain(ctx, [group]);
}

/** Starts failed groups of this node again, unless they are being handed over. */
export function startAgain(ctx: R1Context, groups: readonly GroupSpec[]): void {
  const { state, init } = ctx;
  const isStopping = (key: string): boolean =>
    state.jobs.some((job) => job.action === "release" && (job.busy === key || job.keys.includes(key)));
  const claims = (group: GroupSpec): boolean => {
    const atHome = isLocal(group, init.self);
    if (isLegacy(ctx)) return atHome || activePeer(ctx) === undefined;
    return atHome ? state.holds.local : state.holds.foreign;
  };
  const failed = groups.filter((group) => state.groups.get(group.key) === "failed");
  const keys = failed.filter((group) => claims(group) && !isStopping(group.key)).map(({ key }) => key);
  if (keys.length > 0) enqueue(ctx, "acquire", keys, { kind: "nothing" });
}

function releaseReported(
  ctx: R1Context,
  job: Job,
  key: string,
  reported: "started" | "stopped" | "failed",
  reason: string,
): void {
  if (reported === "stopped") return;
  // A group that may still run must not be handed over, so the job continues until the group has stopped.
  ctx.out.push(eventEffect("r1.stop-failed", { group: key, reason, retryMs: R1_TIMINGS.releaseRetryMs }));
  job.keys.unshift(key);
  job.retryAtMs = ctx.nowMs + R1_TIMINGS.releaseRetryMs;
}

function startFailed(ctx: R1Context, job: Job, key: string, reason: string): void {
  const group = ctx.init.groups.find((candidate) => candidate.key === key);
  if (group !== undefined) {
    const set = isLocal(group, ctx.init.self) ? "local" : "foreign";
    ctx.state.failedStarts.set(set, ctx.nowMs + R1_TIMINGS.failedStartStandbyMs);
  }
  ctx.out.push(eventEffect("r1.start-failed", { group: key, reason }));
  job.undoing = true;
  ask(ctx, job, key, "group.stop");
}
