// Takes an operator's move back if a group that peers reached before is unreachable after it. The daemon does it, not the command, because the
// operator's connection may go through that address.
import { logEvent, newEvent } from "@systole/core/events";
import type {
  ClusterRecord,
  GroupView,
  OperatorRequest,
  RecordChange,
  RecordedWish,
} from "@systole/core/ports";
import {
  background,
  isBusy,
  oncePerDaemon,
  type Operation,
  pause,
  replicationBehind,
  replicationOf,
  timeLimit,
} from "@systole/daemon/internal/host";
import type { Answer, DaemonContext } from "@systole/daemon/internal";
import { type Placed, probedAmong, verdictOn } from "./ask-owners.js";
import type { ReachResult } from "./verdict.js";
import { CONFIRM_MS } from "./watch.js";

/** A move waits no longer for the verdicts before it, and for one after it that no peer can give yet. */
const BEFORE_MS = 500;
const PATIENCE_MS = 1000;
/** Longer than a drain, during which the former node cannot probe. */
const WATCH_MS = 70_000;
const LOOK_EVERY_MS = 200;
const BACK_MS = 150_000;

/** By group: the operator's last request on this node that meant it. It ends the trial of an earlier one. */
const requests = oncePerDaemon(() => new Map<string, Operation>());

export async function moveOnTrial(
  operation: Operation,
  context: DaemonContext,
  proceed: () => Promise<Answer>,
): Promise<Answer> {
  const status = context.handle.status();
  const { groups, record } = status.policy;
  const { boundGroups = [] } = ("group" in operation && replicationOf(operation.group ?? "", status)) || {};
  const meant = groups.filter(
    (group) => boundGroups.includes(group.key) || isMeant(group, operation, context.model().self),
  );
  for (const { key } of meant) requests(context).set(key, operation);
  const isOver = (group: string): boolean => requests(context).get(group) !== operation;
  const reached = await Promise.all(
    probedAmong(meant, context).map(async (one) => {
      const verdict = await verdictOn(one, context, { withinMs: BEFORE_MS });
      return verdict?.state === "reached" ? [one] : [];
    }),
  );
  const answer = await proceed();
  if (!answer.ok) return answer;
  const watch: TrialWatch = { isOver, hasDoubt: false, slowProbes: new Set() };
  const trial = Promise.all(reached.flat().map((one) => lossOf(one, context, watch))).then((found) => {
    const losses = found.flatMap((one) => (one === undefined || isOver(one.group) ? [] : one));
    return losses.length === 0 ? answer : goBack(losses, record, context);
  });
  await Promise.race([trial, pause(background(context.machine.clock), PATIENCE_MS)]);
  // A busy node is slow too, and its verdict may stay unknown for the whole drain.
  await Promise.race([
    trial,
    Promise.allSettled(watch.slowProbes).then(() => context.machine.process.nextTurn()),
  ]);
  // An update must not go on while its node may get a group back.
  return watch.hasDoubt || isBusy(context) ? trial : Promise.race([trial, answer]);
}

function isMeant({ key, owner, resources }: GroupView, operation: Operation, self: string): boolean {
  if ("group" in operation)
    return [key, ...resources.map(({ name }) => name)].includes(operation.group ?? "");
  if (operation.command === "node-mode")
    return operation.mode === "standby" && owner === (operation.node ?? self);
  return (owner === self) === (operation.command === "standby");
}

interface TrialWatch {
  readonly isOver: (group: string) => boolean;
  /** A verdict has said that a group is not reached. */
  hasDoubt: boolean;
  /** Verdicts that are late, as when a probe gets no answer. */
  readonly slowProbes: Set<Promise<unknown>>;
}

interface Loss extends Placed {
  readonly next: string;
  readonly verdict: ReachResult;
}

/** Undefined: the group has stayed, is reached, has moved on, or nobody could tell. */
async function lossOf(before: Placed, context: DaemonContext, watch: TrialWatch): Promise<Loss | undefined> {
  const beganMs = context.machine.clock.nowMs();
  let failing: ReachResult | undefined;
  let [next, failsSinceMs] = [before.owner, Infinity];
  while (!watch.isOver(before.group) && context.machine.clock.nowMs() - beganMs < WATCH_MS) {
    const { stable, groups } = context.handle.status().policy;
    const { owner = next } = groups.find(({ key }) => key === before.group) ?? {};
    const askedMs = context.machine.clock.nowMs();
    // The answer to a request may come before this node hears of the move.
    if (next === before.owner) next = owner;
    // It has failed there, and has not waited for this trial.
    if (owner === before.owner && failing !== undefined) return { ...before, next, verdict: failing };
    if (owner !== next || (next === before.owner && stable)) break;
    const asked = verdictOn({ ...before, owner: next }, context);
    if (!(await Promise.race([asked.then(() => true), pause(background(context.machine.clock), BEFORE_MS)])))
      watch.slowProbes.add(asked);
    const verdict = await asked;
    watch.slowProbes.delete(asked);
    if (verdict === undefined || (verdict.state === "reached" && next !== before.owner)) break;
    if (verdict.state === "unknown" || verdict.state === "reached") failsSinceMs = Infinity;
    else {
      watch.hasDoubt = true;
      if (next !== before.owner) failing = verdict;
      failsSinceMs = Math.min(failsSinceMs, askedMs);
      if (context.machine.clock.nowMs() - failsSinceMs >= CONFIRM_MS[verdict.state])
        return { ...before, next, verdict };
    }
    await pause(background(context.machine.clock), LOOK_EVERY_MS);
  }
  return undefined;
}

/** Restores the modes, moves and bans that held before, with the groups where they were. */
async function goBack(
  losses: readonly Loss[],
  before: ClusterRecord | undefined,
  { machine, handle, log }: DaemonContext,
): Promise<Answer> {
  const why = losses
    .map(({ group, next, verdict }) => `${group} was not reachable on ${next} (${verdict.reason})`)
    .join("; ");
  for (const { group, next, owner, verdict } of losses)
    logEvent(
      log,
      newEvent("group.sent-back", { group, from: next, to: owner, reason: verdict.reason ?? "" }),
    );
  const failures: string[] = [];
  const request = async (one: OperatorRequest): Promise<void> => {
    const { ok, reason } = await handle.request(one, timeLimit(machine.clock, BACK_MS));
    if (!ok) failures.push(reason);
  };
  const record = (change: RecordChange): Promise<void> => request({ kind: "record", change });
  const wishesNow = (): readonly RecordedWish[] => handle.status().policy.record?.wishes ?? [];
  const lacks = (all: readonly RecordedWish[] = [], { kind, group, node }: RecordedWish): boolean =>
    !all.some((one) => one.kind === kind && one.group === group && one.node === node);
  for (const { group: lost, owner } of losses) {
    const group = replicationBehind(lost, handle.status())?.group ?? lost;
    if (handle.status().policy.record?.modes[owner] === "standby")
      await record({ kind: "mode", node: owner, mode: "online" });
    await request({ kind: "move", group, to: owner });
    for (const wish of before?.wishes ?? [])
      if (wish.group === group && lacks(wishesNow(), wish)) await record({ kind: "wish", wish });
    for (const wish of wishesNow())
      if (wish.group === group && lacks(before?.wishes, wish)) await record({ kind: "revoke", wish });
  }
  if (failures.length > 0)
    return {
      ok: false,
      reason: `${why}; it could not go back: ${failures.join("; ")}`,
      mayStillHappen: true,
    };
  return {
    ok: false,
    changed: false,
    reason: `the move was taken back, because ${why}. ${losses[0]?.verdict.advice}`,
  };
}
