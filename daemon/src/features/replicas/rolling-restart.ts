// `systole restart` of a replicated group, with one switchover instead of an outage.
//
// 1. The standbys are restarted, one at a time.
// 2. One of them becomes the primary, and the former primary is restarted. A primary with subscribers or unreplicated data is restarted in place. So it
//    is if the standbys still need a restart: they can lower some limits only after their primary has.
// 3. This is repeated for the copies that still need a restart.
//
// Invariant: a step begins only when all copies follow, and a failover is as safe as at the beginning. With `--node`, only that copy is restarted.
import { advised } from "@systole/core/command-lines";
import type { OperatorRequest, RecordChange } from "@systole/core/ports";
import { timeLimit, pause } from "../../kit/time.js";
import { newAuthor } from "../../node/control/author.js";
import { checked } from "../../node/control/call-answers.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { DEFAULT_TIMEOUT_MS, type RoutedOperation } from "../../node/control/protocol.js";
import { inSteps, StepFailure } from "../../node/peers/every-node.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import { PeerAnswer, route } from "../../node/peers/routed-operations.js";
import type { DaemonContext } from "../../node/peers/service.js";
import {
  copyText,
  isInStep,
  replicationOf,
  shortfallOf,
  successorsOf,
} from "../../node/status/replication.js";
import type { Copy, Replication } from "../../node/status/replication-schema.js";
import { whyBusy } from "../jobs/index.js";
import type { Order } from "./replica-service.js";
import { TestAnswer } from "./test-service.js";
import { loadSync } from "../../node/service-files/sync.js";

type Restart = Extract<RoutedOperation, { readonly command: "restart" }>;

/** Why a restart is not over. `isFailure`: it will probably not go away by itself. */
interface Problem {
  readonly reason: string;
  readonly isFailure: boolean;
}

const LOOK_EVERY_MS = 100;
/** Reports of a copy that has just been restarted may still be on their way. */
const CALM_MS = 500;
/** A copy finds out within this time after its start whether it needs another one. */
const UPKEEP_MS = 6000;
/** The standbys get a setting that was just made within this time. */
const SETTINGS_MS = 3000;
/** A copy that has failed, or lacks something, for so long will not recover without an operator. */
const FAILED_MS = 15_000;
/** One more than a lowered limit needs, because the first may begin before the copies know of it. */
const ROUNDS = 3;
/** For undoing the moves, also after the operator's time is over. */
const UNDO_MS = 60_000;

const NOT_BACK: ReadonlySet<Copy["state"]> = new Set([
  "unknown",
  "stopping",
  "stopped",
  "recovering",
  "failed",
]);

const underWay = oncePerDaemon(() => new Set<string>());

export async function restartCopies(
  operation: Restart,
  context: DaemonContext,
  proceed: () => Promise<Answer>,
): Promise<Answer> {
  const before = replicationOf(operation.name, context.handle.status());
  const running = before?.copies.filter(({ state }) => state !== "stopped" && state !== "unknown") ?? [];
  if (before === undefined) return proceed();
  const { group, primary } = before;
  const node = operation.node?.toLowerCase() ?? (running.length === 1 ? running[0]?.node : undefined);
  const signal = timeLimit(context.machine.clock, operation.timeoutMs ?? DEFAULT_TIMEOUT_MS);
  if (node !== undefined)
    return inSteps(async () => {
      if (node === primary) await testPrimary(node, before, context);
      const answer = await proceed();
      if (!answer.ok) return answer;
      const problem = await lastingProblem(context, signal, () => problemOfCopy(node, before, context));
      return problem ? { ok: false, reason: problem.reason, mayStillHappen: !problem.isFailure } : answer;
    });
  if (primary === undefined || running.length === 0) return proceed();
  return inSteps(async (begin) => {
    // The standbys take no settings that the primary refuses, so their restart would prove nothing.
    await testPrimary(primary, before, context);
    const standbys = running.flatMap((copy) => (copy.node === primary ? [] : copy.node));
    const sync = await loadSync(context.machine);
    const notCopied = await sync?.whyNotCopied(group, [primary, ...standbys], context, signal);
    if (notCopied !== undefined)
      throw new StepFailure(
        `the files of ${group} are not on all replicas (${notCopied}); run ${advised`systole sync ${group}`} to copy them now`,
      );
    const busy = await whyBusy(context, { mends: true });
    if (busy !== undefined || underWay(context).has(group))
      throw new StepFailure(busy ?? `a restart of ${group} is under way`);
    const behind = running.find((copy) => !isInStep(copy));
    if (behind !== undefined)
      throw new StepFailure(
        `${copyText(group, behind)}; ${advised`systole restart ${group} --node NODE`} restarts one instance`,
      );
    begin();
    underWay(context).add(group);
    return new RollingRestart(operation, before, context, signal)
      .run()
      .finally(() => underWay(context).delete(group));
  });
}

async function testPrimary(
  node: string,
  { group, resource }: Replication,
  context: DaemonContext,
): Promise<void> {
  const tested = checked(await context.call(node, "replica-test", resource), TestAnswer);
  if (tested.ok && tested.value.reason !== undefined)
    throw new StepFailure(`correct the configuration of ${group} on ${node} first: ${tested.value.reason}`);
}

/** Looks until there has been no problem for a moment. Resolves to a problem that outlasts the operator's time, or a failure that stays. */
async function lastingProblem(
  { machine: { clock } }: DaemonContext,
  signal: AbortSignal,
  look: () => Problem | undefined,
): Promise<Problem | undefined> {
  for (let calmMs = 0, failedMs = 0; calmMs < CALM_MS; await pause(clock, LOOK_EVERY_MS)) {
    const problem = look();
    calmMs = problem === undefined ? calmMs + LOOK_EVERY_MS : 0;
    if (problem?.isFailure) failedMs += LOOK_EVERY_MS;
    if (problem !== undefined && (signal.aborted || failedMs > FAILED_MS)) return problem;
  }
  return undefined;
}

/** A copy counts as started whatever its server does, so the answer to its restart does not tell whether that runs. */
function problemOfCopy(
  node: string,
  { group, primary }: Replication,
  { handle }: DaemonContext,
): Problem | undefined {
  const copies = replicationOf(group, handle.status())?.copies ?? [];
  const copy = copies.find((one) => one.node === node);
  // The server of a primary may be started only by its next election.
  const isElecting = node === primary && !copies.some(({ state }) => state === "primary");
  if (copy === undefined || !(isElecting || NOT_BACK.has(copy.state))) return undefined;
  return { reason: copyText(group, copy), isFailure: copy.state === "failed" };
}

class RollingRestart {
  private readonly timeoutMs: number;
  /** Some copy has said that it needs a restart. */
  private wasNeeded = false;
  private restartedInPlace: string | undefined;

  constructor(
    private readonly operation: Restart,
    private readonly before: Replication,
    private readonly context: DaemonContext,
    private readonly signal: AbortSignal,
  ) {
    this.timeoutMs = operation.timeoutMs ?? DEFAULT_TIMEOUT_MS;
  }

  async run(): Promise<Answer> {
    const { group, copies } = this.before;
    const nodes = copies.filter(isInStep).map(({ node }) => node);
    await pause(this.context.machine.clock, SETTINGS_MS);
    this.wasNeeded = this.now().copies.some(needsRestart);
    for (let due: readonly string[] = nodes, round = 1; due.length > 0; round += 1) {
      await this.round(due);
      const left = await this.stillDue(nodes);
      const stuck = round === ROUNDS ? left[0] : left.find(({ node }) => node === this.restartedInPlace);
      if (stuck !== undefined) return { ok: false, reason: whyStuck(group, stuck) };
      due = left.map(({ node }) => node);
    }
    return {
      ok: true,
      reason: `${group} was restarted on ${nodes.join(", ")}; ${this.now().primary} is the primary`,
    };
  }

  private async round(nodes: readonly string[]): Promise<void> {
    const { primary = "" } = this.now();
    const standbys = nodes.filter((node) => node !== primary);
    for (const node of standbys) await this.restart(node);
    if (!nodes.includes(primary)) return;
    const isAwaited = (await this.stillDue(standbys)).length > 0;
    const { subscribers = [], unreplicated } = this.now().copies.find(({ node }) => node === primary) ?? {};
    const mustStay = isAwaited || subscribers.length > 0 || unreplicated !== undefined;
    await (mustStay ? this.restartInPlace(primary) : this.restartAfterSwitchover(primary));
  }

  /** The copies on these nodes that need a restart. */
  private async stillDue(nodes: readonly string[]): Promise<readonly Copy[]> {
    this.wasNeeded ||= this.now().copies.some(needsRestart);
    if (this.wasNeeded) await pause(this.context.machine.clock, UPKEEP_MS);
    return this.now().copies.filter((copy) => needsRestart(copy) && nodes.includes(copy.node));
  }

  private async restart(node: string): Promise<void> {
    must(await route({ ...this.operation, node }, this.context, this.signal));
    await this.recovered();
  }

  /** An operator's move is in force again afterwards, and may bring the primary back. */
  private async restartAfterSwitchover(node: string): Promise<void> {
    const { group } = this.before;
    const { record } = this.context.handle.status().policy;
    const [to] = successorsOf(this.now(), record);
    if (to === undefined) throw new StepFailure(`no replica can take over, so ${node} was not restarted`);
    const earlier = record?.wishes.find((wish) => wish.kind === "move" && wish.group === group);
    // It expires if this daemon dies.
    const wish = { kind: "move", group, node: to, forMs: this.timeoutMs } as const;
    const undo: RecordChange = earlier ? { kind: "wish", wish: earlier } : { kind: "revoke", wish };
    try {
      must(await this.request({ kind: "record", change: { kind: "wish", wish } }, this.signal));
      await this.recovered();
      await this.restart(node);
    } finally {
      // The former primary may be unable to take over again.
      const { ok } = await this.request(
        { kind: "record", change: undo },
        timeLimit(this.context.machine.clock, UNDO_MS),
      );
      if (!ok)
        await this.request(
          { kind: "record", change: { kind: "revoke", wish } },
          timeLimit(this.context.machine.clock, UNDO_MS),
        );
    }
    await this.recovered();
  }

  private async restartInPlace(node: string): Promise<void> {
    const { before, context, signal, timeoutMs } = this;
    const order: Order = {
      kind: "restart",
      resource: before.resource,
      author: newAuthor(this.context.machine),
    };
    const answer = checked(await context.call(node, "replicas", order, { signal, timeoutMs }), PeerAnswer);
    must(answer.ok ? answer.value : answer);
    this.restartedInPlace = node;
    await this.recovered();
  }

  private async recovered(): Promise<void> {
    const problem = await lastingProblem(this.context, this.signal, () => this.problem());
    if (problem !== undefined || this.signal.aborted)
      throw new StepFailure(problem?.reason ?? "its time is over");
  }

  private problem(): Problem | undefined {
    const status = this.context.handle.status();
    const reason =
      shortfallOf([this.before], status) ?? (status.policy.stable ? undefined : status.policy.why);
    if (reason === undefined) return undefined;
    const { copies } = this.now();
    const isLacking = copies.every(isInStep) && copies.some(({ lacks }) => lacks !== undefined);
    return { reason, isFailure: isLacking || copies.some(({ state }) => state === "failed") };
  }

  private request(request: OperatorRequest, signal: AbortSignal): Promise<Answer> {
    return this.context.handle.request(request, signal);
  }

  private now(): Replication {
    return replicationOf(this.before.group, this.context.handle.status()) ?? this.before;
  }
}

function needsRestart({ restartFor }: Copy): boolean {
  return restartFor !== undefined;
}

function whyStuck(group: string, { node, restartFor, trouble }: Copy): string {
  const cause = trouble === undefined ? "" : `: ${trouble}`;
  return `${group} was restarted on ${node}, but ${restartFor} has not taken effect${cause}; correct the setting`;
}

function must({ ok, reason }: Answer): void {
  if (!ok) throw new StepFailure(reason);
}
