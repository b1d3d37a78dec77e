// Carries out the effects of engines in a simulation: frames, operations of agents, fencing, quorums and saved state. Each can be made to fail.
import { mayReach } from "@systole/core";
import type { EngineEffect } from "@systole/core/engine";
import {
  type AgentOrder,
  type FenceResult,
  type NamedQuorumAnswer,
  type OperationResult,
  type QuorumQuestion,
  textField,
  type AgentAction,
} from "@systole/core/ports";
import { type Frame, frameOf, type Network } from "./network.js";
import type { Operation, SimNode } from "./node.js";
import { type ClusterPlan, GUARDED_AGENT } from "./cluster-plan.js";
import { askNetwork, type Segment } from "./probes.js";
import type { Machines, SharedDisk, SimWatchdog } from "./watchdog.js";

/** What effects need of `SimulatedCluster`. */
interface EffectContext extends Machines, Segment {
  readonly nodes: ReadonlyMap<string, SimNode>;
  readonly network: Network;
  readonly disk: SharedDisk;
  readonly switches: ReadonlyMap<string, SwitchBehaviour>;
  readonly promotionScores: ReadonlyMap<string, number>;
  readonly promotionAttributes: ReadonlyMap<string, string>;
  readonly notified: ReadonlySet<string>;
  readonly durationsMs: ReadonlyMap<string, number>;
  readonly operationMs: number;
  readonly lookMs: number;
  readonly drainMs: number;
  node(name: string): SimNode;
  watchdogOf(name: string): SimWatchdog;
  troubleOf(node: string, resource: string, action: AgentAction): AgentTrouble | undefined;
  leave(node: SimNode, clean: boolean): void;
  halt(node: SimNode, violations: readonly string[]): void;
}

/** A fault of an agent: it always returns this result, `hangs` until its timeout, or `lies`: it reports success without doing anything. */
export type AgentTrouble = OperationResult | { readonly kind: "hangs" } | { readonly kind: "lies" };

/** The delay of things that happen almost immediately. */
const MOMENT_MS = 1;
const CHECK_TIMEOUT_MS = 500;
const CANCELLED: OperationResult = { ok: false, kind: "timeout", reason: "given up" };

export function performEffect(cluster: EffectContext, node: SimNode, effect: EngineEffect): void {
  switch (effect.kind) {
    case "frame.send":
      return transmit(cluster, node, effect);
    case "agent.run":
      return startOperation(cluster, node, effect.id, effect);
    case "agent.cancel": {
      const operation = node.operations.get(effect.id);
      if (operation !== undefined)
        cluster.later(MOMENT_MS, () => endOperation(cluster, node, operation, CANCELLED));
      return;
    }
    case "happened":
      return;
    case "state.persist":
      return save(cluster, node, effect);
    case "witness.call":
      return cluster.plan.quorums
        .get(effect.witness)
        ?.vote?.(node.name, effect.call, answerTo(cluster, node, effect.id));
    case "nodes.persist":
      return node.disk.write("nodes", effect.state);
    case "operator.answered": {
      const { id, ok, reason, mayStillHappen = false } = effect;
      cluster.answers.set(id, { ok, reason, ...(mayStillHappen && { mayStillHappen }) });
      return;
    }
    case "event":
      return cluster.recordEvent(node, effect.event);
    case "left":
      return cluster.leave(node, effect.clean);
    case "quorum.ask":
      return askQuorum(cluster, node, effect.id, effect.question);
    case "quorum.check":
      return checkQuorums(cluster, node, effect.id);
    case "fence.request":
      if (effect.onlyIfOff === true && !isSeenOff(cluster, effect.node))
        return refuseFence(cluster, node, effect.id);
      if (cluster.plan.watchdog?.byMailbox === true)
        return cluster.disk.fence(node, effect.id, effect.node, effect.waitMs ?? 0);
      return fence(cluster, node, effect.id, effect.node);
    case "watchdog.feed":
      return cluster.watchdogOf(node.name).feed(cluster.plan.watchdog?.timeoutMs ?? 0);
    case "watchdog.reset":
      return cluster.watchdogOf(node.name).reset("its daemon has reset it");
    case "mailbox.clear":
      return cluster.disk.clear(node.name);
    case "halt":
      return cluster.halt(node, effect.violations);
  }
}

/** One write at a time, and of those that wait only the last, as in the daemon. */
function save(
  cluster: EffectContext,
  node: SimNode,
  next: { readonly state: unknown; readonly receipt?: unknown },
): void {
  const { disk, daemons: daemon } = node;
  if (disk.writing?.daemon === daemon) return void (disk.writing.next = next);
  if (next.receipt === undefined) return disk.write("policy", next.state);
  const writing = (disk.writing = { daemon, next });
  const isFull = node.flushMs === Infinity;
  cluster.later(isFull ? cluster.plan.deadMs : node.flushMs, () => {
    if (!node.alive || node.daemons !== daemon) return;
    disk.writing = undefined;
    if (!isFull) disk.write("policy", JSON.parse(JSON.stringify(next.state)));
    if (isFull || writing.next !== next) save(cluster, node, writing.next);
    if (!isFull) cluster.offer(node, { kind: "state.saved", receipt: next.receipt });
  });
}

function answerTo(cluster: EffectContext, node: SimNode, id: number): (answer: unknown) => void {
  const { daemons } = node;
  return (answer) => {
    if (node.daemons === daemons) cluster.offer(node, { kind: "witness.answered", id, answer });
  };
}

function transmit(
  cluster: EffectContext,
  node: SimNode,
  { message: original, links, to: receiver, whole }: Extract<EngineEffect, { readonly kind: "frame.send" }>,
): void {
  const message = node.plan.says?.(original) ?? original;
  const targets = node.plan.carriers.filter(
    (carrier) =>
      (links === undefined ? carrier.supports.probe === undefined : links.includes(carrier.medium)) &&
      mayReach(carrier, receiver),
  );
  let frame: Frame | undefined;
  for (const { to, bytes } of node.framing.frames(
    message,
    targets,
    whole === true || node.plan.isHeartbeat === true,
  ).frames) {
    for (const observer of cluster.observers) observer.sent?.(node, bytes);
    if (frame?.bytes !== bytes) frame = frameOf(node.name, bytes);
    cluster.network.send(to, frame);
  }
  if (textField(original, "t") !== "status") return;
  restoreAddresses(cluster.plan, node, cluster.nowMs);
  node.statusAtMs = cluster.nowMs;
}

/** Starts an operation of an agent. Operations of one resource run one after the other, as in the daemon. */
function startOperation(cluster: EffectContext, node: SimNode, id: number, order: AgentOrder): void {
  const { resource, action, timeoutMs, handover = false } = order;
  cluster.operationStarted(node, resource, action, order.urgent);
  const operation: Operation = { id, resource, action, sinceMs: cluster.nowMs, handover, ended: false };
  const mustWait = [...node.operations.values()].some(
    (other) => other.resource === resource && other.action !== "drain",
  );
  node.operations.set(id, operation);
  if (action === "drain") {
    const isAddress = guardedAddresses(cluster.plan).includes(resource);
    return cluster.later(isAddress ? cluster.drainMs : cluster.lookMs, () =>
      endOperation(cluster, node, operation, undefined),
    );
  }
  // A service that is prepared is started, and runs already when its group comes.
  const isPrepared =
    order.handover === true &&
    !node.running.has(resource) &&
    !guardedAddresses(cluster.plan).includes(resource);
  const isLong = action === "stop" || ((action === "start" || isPrepared) && !node.idle.has(resource));
  const usualMs = isLong ? cluster.operationMs : cluster.lookMs;
  const takesMs = cluster.durationsMs.get(`${node.name} ${resource} ${action}`) ?? usualMs;
  const trouble = cluster.troubleOf(node.name, resource, action);
  const timeout: OperationResult = { ok: false, kind: "timeout", reason: `no answer within ${timeoutMs} ms` };
  if (trouble !== undefined && "kind" in trouble && trouble.kind === "hangs")
    return cluster.later(timeoutMs, () => endOperation(cluster, node, operation, timeout));
  const waitMs = mustWait ? takesMs + MOMENT_MS : takesMs;
  if (action === "elsewhere" && trouble === undefined)
    return cluster.later(waitMs, () => ask(cluster, node, operation, order, order.probeMs));
  cluster.later(waitMs, () => endOperation(cluster, node, operation, undefined));
}

/** A probe that gets no answer asks again at the end of its time. */
function ask(
  cluster: EffectContext,
  node: SimNode,
  operation: Operation,
  order: AgentOrder,
  againMs?: number,
): void {
  if (node.paused) return node.postpone(() => ask(cluster, node, operation, order, againMs), false);
  const result = askNetwork(cluster, node, order);
  if (againMs === undefined || (result.ok && result.state === "running"))
    return endOperation(cluster, node, operation, result);
  cluster.later(againMs, () => ask(cluster, node, operation, order));
}

/** Ends an operation. `result`: undefined if it follows from the state of the resource at this moment. */
function endOperation(
  cluster: EffectContext,
  node: SimNode,
  operation: Operation,
  result: OperationResult | undefined,
): void {
  const { id, resource, action } = operation;
  if (operation.ended || node.operations.get(id) !== operation || !node.alive) return;
  // On a frozen machine the agent stands still too.
  if (node.paused) return node.postpone(() => endOperation(cluster, node, operation, result), false);
  operation.ended = true;
  node.operations.delete(id);
  const outcome = result ?? resultOf(cluster, node, operation);
  cluster.operationEnded(node, resource, action, outcome.ok);
  cluster.offer(node, { kind: "agent.reported", id, result: outcome });
}

/** Changes the state of the resource as the operation does, and returns the agent's result. */
function resultOf(
  cluster: EffectContext,
  node: SimNode,
  { resource, action, handover }: Operation,
): OperationResult {
  const trouble = cluster.troubleOf(node.name, resource, action);
  if (trouble !== undefined && "ok" in trouble) return trouble;
  if (trouble?.kind === "lies") return { ok: true, state: action === "stop" ? "stopped" : "running" };
  switch (action) {
    case "start":
      node.forfeitedAddresses.delete(resource);
      if (!node.running.has(resource)) node.promoted.delete(resource);
      node.running.add(resource);
      node.idle.delete(resource);
      break;
    case "stop":
      node.idle.delete(resource);
      node.forfeitedAddresses.delete(resource);
      node.removedAddresses.delete(resource);
      node.running.delete(resource);
      break;
    case "promote":
      node.promoted.add(resource);
      break;
    case "demote":
      node.promoted.delete(resource);
      break;
    case "status":
      if (node.forfeitedAddresses.has(resource))
        return { ok: true, state: "failed", reason: "this node stood still for too long" };
      break;
    case "warm":
      if (handover) {
        node.idle.add(resource);
        node.running.delete(resource);
      }
      break;
    case "adopt":
    case "announce":
    case "drain":
    case "elsewhere":
    case "notify":
    case "reload":
      break;
  }
  // The agent of a service does not know whether it serves its group.
  if (action === "status" && node.idle.has(resource) && !guardedAddresses(cluster.plan).includes(resource))
    return { ok: true, state: "running" };
  return {
    ok: true,
    state: node.running.has(resource) ? "running" : "stopped",
    ...(node.idle.has(resource) && { idle: true }),
    ...(cluster.notified.has(resource) && { needsNotifications: true }),
    ...roleAt(cluster, node, resource),
  };
}

/** The role and the promotion score that an agent reports if it can promote its resource. */
function roleAt(
  cluster: EffectContext,
  node: SimNode,
  resource: string,
): Pick<Extract<OperationResult, { ok: true }>, "role" | "promotionScore" | "promotionAttribute"> {
  const promotionAttribute = cluster.promotionAttributes.get(resource);
  const role = node.running.has(resource) && node.promoted.has(resource) && ({ role: "promoted" } as const);
  if (promotionAttribute !== undefined) return { promotionAttribute, ...role };
  const promotionScore = cluster.promotionScores.get(`${node.name} ${resource}`);
  if (promotionScore === undefined || !node.running.has(resource)) return {};
  return { promotionScore, ...role };
}

/** Asks all quorums of the cluster, and reports their answers together. */
function askQuorum(cluster: EffectContext, node: SimNode, id: number, question: QuorumQuestion): void {
  const { quorums } = cluster.plan;
  const { daemons } = node;
  const answers: NamedQuorumAnswer[] = [];
  for (const [name, quorum] of quorums) {
    quorum.ask(question, (answer) => {
      answers.push({ name, answer });
      if (answers.length === quorums.size && node.daemons === daemons)
        cluster.offer(node, { kind: "quorum.reported", id, answers });
    });
  }
}

function checkQuorums(cluster: EffectContext, node: SimNode, id: number): void {
  const { daemons } = node;
  const answers = [...cluster.plan.quorums].flatMap(([name, quorum]): NamedQuorumAnswer[] => {
    if (quorum.check === undefined) return [];
    const reason = quorum.check(node.name);
    return [{ name, answer: reason === undefined ? { kind: "granted" } : { kind: "unreachable", reason } }];
  });
  const isAnswered = answers.some(({ answer }) => answer.kind === "granted");
  cluster.later(isAnswered ? MOMENT_MS : CHECK_TIMEOUT_MS, () => {
    if (node.daemons === daemons) cluster.offer(node, { kind: "quorum.reported", id, answers });
  });
}

function isSeenOff(cluster: EffectContext, victim: string): boolean {
  return cluster.nodes.get(victim)?.powered !== true && (cluster.switches.get(victim) ?? "works") === "works";
}

function refuseFence(cluster: EffectContext, by: SimNode, id: number): void {
  const [{ daemons }, result] = [by, { ok: false, kind: "error", reason: "it is not off" } as const];
  cluster.later(SWITCH_MS, () => {
    if (by.daemons === daemons) cluster.offer(by, { kind: "fence.reported", id, result });
  });
}

function fence(cluster: EffectContext, by: SimNode, id: number, victim: string): void {
  const { afterMs, isOff, result } = switchOutcome(cluster.switches.get(victim) ?? "works");
  const { daemons } = by;
  cluster.later(afterMs, () => {
    if (isOff && cluster.nodes.has(victim)) cluster.kill(victim, true);
    if (by.daemons === daemons) cluster.offer(by, { kind: "fence.reported", id, result });
  });
}

/**
 * How a power switch behaves. `fails`: reports an error. `hangs`: never answers. `late`: switches the node off, but only after the timeout. `caught`:
 * reports success, but its status shows that the node is still on. `lies`: reports success without doing anything, and has no status.
 */
export type SwitchBehaviour = "works" | "fails" | "hangs" | "late" | "caught" | "lies";

interface SwitchOutcome {
  readonly afterMs: number;
  /** Whether the node is off afterwards. */
  readonly isOff: boolean;
  readonly result: FenceResult;
}

/** How long a power switch takes. */
const SWITCH_MS = 200;
/** After so long, a power switch that does not answer is given up. */
const SWITCH_TIMEOUT_MS = 3000;

function switchOutcome(behaviour: SwitchBehaviour): SwitchOutcome {
  const failed = (kind: "error" | "timeout", reason: string) => ({ ok: false, kind, reason }) as const;
  switch (behaviour) {
    case "works":
      return { afterMs: SWITCH_MS, isOff: true, result: { ok: true } };
    case "fails":
      return { afterMs: SWITCH_MS, isOff: false, result: failed("error", "no answer") };
    case "hangs":
      return { afterMs: SWITCH_TIMEOUT_MS, isOff: false, result: failed("timeout", "it hangs") };
    case "late":
      return { afterMs: SWITCH_TIMEOUT_MS, isOff: true, result: failed("timeout", "it is late") };
    case "caught":
      return { afterMs: SWITCH_TIMEOUT_MS, isOff: false, result: failed("error", "its status is still on") };
    case "lies":
      return { afterMs: SWITCH_MS, isOff: false, result: { ok: true } };
  }
}

// The address guard and the daemon's part in it (docs/explanation/virtual-ips.md), as far as a simulation needs them.

const guardedAddresses = (plan: ClusterPlan): readonly string[] =>
  plan.groups.flatMap(({ resources }) =>
    resources.filter(({ agent }) => agent === GUARDED_AGENT).map(({ name }) => name),
  );

/** How long a daemon may be silent before the guard removes its addresses; undefined: this daemon has no guard. */
const guardDelayMs = ({ guardAfterMs }: ClusterPlan, { plan }: SimNode): number | undefined =>
  plan.isHeartbeat === true ? undefined : guardAfterMs;

/** Removes the addresses of a node whose daemon has ended or was silent for too long. On a frozen machine the guard stands still too. */
export function removeAddresses(plan: ClusterPlan, node: SimNode): void {
  if (guardDelayMs(plan, node) === undefined || !node.isAwake) return;
  for (const name of guardedAddresses(plan)) if (node.running.delete(name)) node.removedAddresses.add(name);
}

/** Whether a daemon was silent for so long that the guard must remove its addresses. */
export function guardIsDue(plan: ClusterPlan, node: SimNode, nowMs: number): boolean {
  const guardAfterMs = guardDelayMs(plan, node);
  return guardAfterMs !== undefined && node.isAwake && nowMs - node.statusAtMs >= guardAfterMs;
}

/**
 * Called when a daemon gives a sign of life. After a short silence it restores the addresses that the guard has removed. After `deadtime` another
 * node may have taken over, so the daemon gives them up.
 */
function restoreAddresses(plan: ClusterPlan, node: SimNode, nowMs: number): void {
  if (guardDelayMs(plan, node) === undefined) return;
  const isForfeited = nowMs - node.statusAtMs >= plan.deadMs;
  if (isForfeited) {
    for (const name of guardedAddresses(plan)) {
      const hadAddress = node.running.delete(name) || node.removedAddresses.has(name);
      if (hadAddress) node.forfeitedAddresses.add(name);
    }
  } else for (const name of node.removedAddresses) node.running.add(name);
  node.removedAddresses.clear();
}

/** Added to the guard's waiting time, so that rounding never wakes it too early. */
const ROUNDING_MS = 1e-6;

/** Starts the guard of a daemon. It checks the daemon whenever a sign of life is overdue. */
export function startGuard(cluster: EffectContext, node: SimNode): void {
  const { plan } = cluster;
  const { keepaliveMs } = plan;
  const guardAfterMs = guardDelayMs(plan, node);
  if (guardAfterMs === undefined) return;
  const { daemons } = node;
  const check = (): void => {
    if (node.daemons !== daemons) return;
    const isDue = guardIsDue(plan, node, cluster.nowMs);
    if (isDue) removeAddresses(plan, node);
    if (isDue && !node.alive) return;
    const waitMs = node.statusAtMs + guardAfterMs - cluster.nowMs;
    cluster.later(waitMs > 0 ? waitMs + ROUNDING_MS : keepaliveMs, check);
  };
  cluster.later(guardAfterMs, check);
}
