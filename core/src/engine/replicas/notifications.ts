// Notifies all copies of a resource before and after one of them starts, stops, is promoted or demoted. It stands between the runners and the agents: to a
// runner, an operation with its notifications is one operation that takes longer. Each copy announces its own operations, because a node restarts a failed
// copy, and stops an isolated one, without a coordinator.
//
//   phase     what holds                                      it ends when
//   asked     the runner has ordered the operation            the transition is known
//   pre       all nodes notify their copies                   each has answered
//   due       the agent may still be busy with a notification it is free
//   running   the agent carries out the operation             it answers; a failure goes to the runner at once
//   post      as `pre`, and the result is held back           each node has answered
//
// Invariants:
// 1. An agent has one operation at a time, and notifications come before an operation that is due. A node delivers them in every phase but
//    `running`, so two nodes never wait for each other.
// 2. Only a running copy is notified. One that is starting delays nobody: it gets the notifications after its start, all but `pre` `start`.
// 3. Every wait has a time limit. An urgent stop, and a node that may not serve, wait for nothing, unless the copy has crashed.
import { eventEffect } from "../../events/index.js";
import {
  type AgentOrder,
  type GroupSpec,
  NOTIFIED_ACTIONS,
  type NotifiedAction,
  type OperationResult,
  type PolicyOutput,
  type Transition,
} from "../../ports/index.js";
import { isLive } from "../nodes.js";
import { placeOf } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { isAlone, isGone, peerOf, type World } from "../ownership/world.js";
import type { Role } from "../runner/promotion.js";
import type { Calls, NotifyCall } from "./calls.js";
import {
  type Copies,
  type CopyRole,
  isEmpty,
  plannedTransition,
  transitionAfterLoss,
  transitionOf,
} from "./transitions.js";

type Order = Extract<PolicyOutput, { readonly kind: "agent.run" }>;

export interface Reported {
  readonly id: number;
  readonly result: OperationResult;
}

interface Operation {
  readonly order: Order;
  phase: "asked" | "pre" | "due" | "running" | "post";
  transition?: Transition;
  /** In `pre` and `post`: the call to all nodes, and its time limit. */
  waits?: { readonly call: string; readonly untilMs: number } | undefined;
  result?: OperationResult;
  /** It stops a copy that has not been demoted, because that has failed or the copy has crashed. */
  readonly wasPromoted: boolean;
}

/** A notification for a copy on this node, and the call to answer afterwards. */
interface Delivery {
  readonly notice: NotifyCall;
  readonly call?: string;
}

/** A resource of a copy on this node. */
interface Local {
  /** The name in orders. */
  name: string;
  readonly resource: string;
  readonly copy: string;
  readonly group: string;
  /** What its agent has asked for: `role` only needs the roles of the copies. */
  needs: "role" | "notifications" | undefined;
  role: Role | undefined;
  /** See `Copies.crashed`. Until it has stopped. */
  isCrashed: boolean;
  operation: Operation | undefined;
  inbox: readonly Delivery[];
  /** The id of the agent's `notify` for the first of `inbox`. */
  notifying: number | undefined;
}

export interface NotificationsInit {
  readonly calls: Calls;
  readonly emit: (output: PolicyOutput) => void;
  /** The time limit of a notification. */
  readonly timeoutOf: (copy: string, resource: string) => number;
}

/** Other actions run beside these, and are passed on as they are. */
const IN_TURN: ReadonlySet<AgentOrder["action"]> = new Set([
  ...NOTIFIED_ACTIONS,
  "status",
  "adopt",
  "reload",
]);
const CANCELLED: OperationResult = { ok: false, kind: "timeout", reason: "it was cancelled before it began" };

export class Notifications {
  /** By name. */
  private readonly locals = new Map<string, Local>();
  /** The name of the resource, by the id of its running operation. */
  private readonly running = new Map<number, string>();
  /** By peer. Those of a dead peer stay until it is known to run nothing. */
  private readonly peerRoles = new Map<string, readonly CopyRole[]>();
  /** By resource: the latest notification of a transition that is not over. */
  private readonly last = new Map<string, NotifyCall>();
  /** The roles that the last daemon of this node has left, for resources that this one has not checked yet. */
  private adopted: readonly CopyRole[] = [];
  private results: Reported[] = [];
  /** Ids of notifications are negative, so that they differ from those of the runners. */
  private lastId = 0;

  constructor(private readonly init: NotificationsInit) {}

  adopt(roles: readonly CopyRole[]): void {
    this.adopted = roles;
  }

  /** Takes an output of the runner of a copy. */
  fromRunner(copy: GroupSpec, output: PolicyOutput): void {
    if (output.kind === "agent.cancel" && !this.running.has(output.id) && this.cancel(output.id)) return;
    if (output.kind !== "agent.run" || !IN_TURN.has(output.action)) return this.init.emit(output);
    const local = this.localOf(copy, output.resource);
    const isNotified = local.needs === "notifications" && notifiedAction(output) !== undefined;
    const wasPromoted = output.action === "stop" && local.role === "promoted";
    local.operation = { order: output, phase: isNotified ? "asked" : "due", wasPromoted };
    this.serve(local);
  }

  /** Takes the result of an agent. Returns false if it is not for a runner, or not yet. */
  fromAgent({ id, result }: Reported): boolean {
    const local = this.locals.get(this.running.get(id) ?? "");
    this.running.delete(id);
    if (local === undefined) return id > 0;
    if (id === local.notifying) {
      this.notified(local, result);
      return false;
    }
    const { operation } = local;
    if (operation === undefined) return true;
    this.learn(local, operation.order, result);
    if (operation.transition === undefined || !result.ok) local.operation = undefined;
    else Object.assign(operation, { phase: "post", result });
    return local.operation === undefined;
  }

  /** Results that were held back, and are now due for their runners. */
  takeResults(): readonly Reported[] {
    return this.results.splice(0);
  }

  /** A node has called for a notification. */
  called(call: string, notice: NotifyCall): void {
    this.last.set(notice.resource, notice);
    this.deliver({ notice, call });
    this.answerIfDelivered(call);
  }

  hear(from: string, roles: readonly CopyRole[]): void {
    if (roles.length > 0) this.peerRoles.set(from, roles);
    else this.peerRoles.delete(from);
  }

  /** Resources that a change of the configuration replaces have another name until they have stopped. */
  rename(former: Readonly<Record<string, string>>): void {
    for (const [name, other] of Object.entries(former)) {
      const local = this.locals.get(name);
      if (local === undefined) continue;
      this.locals.delete(name);
      this.locals.set((local.name = other), local);
      for (const [id, of] of this.running) if (of === name) this.running.set(id, other);
    }
  }

  advance(claims: readonly GroupClaim[], world: World): void {
    for (const node of this.peerRoles.keys()) if (isLost(node, world)) this.lose(node, claims, world);
    for (const local of this.locals.values()) {
      const { operation, resource } = local;
      if (operation !== undefined) this.proceed(local, operation, this.copiesOf(local, claims, world));
      else if (this.last.has(resource) && isEmpty(plannedTransition(this.copiesOf(local, claims, world))))
        this.last.delete(resource);
      this.serve(local);
      if (local.needs !== undefined && local.operation === undefined) this.forgetStopped(local, claims);
    }
  }

  /** The copies of the group have yet to hear the end of a change: a notification is under way, or a copy beside `holders` is still promoted. */
  isUnsettled(copies: readonly GroupClaim[], holders: readonly string[]): boolean {
    const resources = copies.flatMap(({ spec }) => spec.resources.map(({ name }) => name));
    if (
      this.init.calls.open().some(({ call }) => call.kind === "notify" && resources.includes(call.resource))
    )
      return true;
    if (resources.some((name) => this.locals.get(name)?.operation?.phase === "post")) return true;
    const others = copies.filter(({ spec }) => !holders.includes(spec.home)).map(({ spec }) => spec.key);
    return this.roles().some(({ copy, role }) => role === "promoted" && others.includes(copy));
  }

  isBusy(): boolean {
    return [...this.locals.values()].some(
      ({ inbox, operation }) => inbox.length > 0 || operation?.transition,
    );
  }

  deadline(): number {
    if (this.results.length > 0) return 0;
    let nextMs = Infinity;
    for (const { operation } of this.locals.values())
      nextMs = Math.min(nextMs, operation?.waits?.untilMs ?? nextMs);
    return nextMs;
  }

  ownRoles(): readonly CopyRole[] {
    const known = [...this.locals.values()].flatMap(({ copy, resource, role, needs }) =>
      role === undefined || needs === undefined ? [] : [{ copy, resource, role }],
    );
    return [...this.adopted, ...known];
  }

  /** Of all nodes. */
  roles(): readonly CopyRole[] {
    return [...this.ownRoles(), ...[...this.peerRoles.values()].flat()];
  }

  private localOf(spec: GroupSpec, name: string): Local {
    const place = placeOf(spec);
    const local: Local = this.locals.get(name) ?? {
      name,
      resource: place === 1 ? name : name.slice(0, -`.${place}`.length),
      copy: spec.key,
      group: spec.copyOf ?? "",
      needs: undefined,
      role: undefined,
      isCrashed: false,
      operation: undefined,
      inbox: [],
      notifying: undefined,
    };
    this.locals.set(name, local);
    return local;
  }

  private copiesOf(
    { group, resource, copy: own, isCrashed }: Local,
    claims: readonly GroupClaim[],
    world: World,
  ): Copies {
    const roleOf = (copy: string): Role | undefined =>
      this.roles().find((one) => one.copy === copy && one.resource === resource)?.role;
    return { group, claims, roleOf, world, crashed: isCrashed ? own : undefined };
  }

  /** A resource that has failed keeps its role until it is stopped. */
  private learn(local: Local, { action }: Order, result: OperationResult): void {
    if (action === "status")
      this.adopted = this.adopted.filter((one) => one.copy !== local.copy || one.resource !== local.resource);
    if (!result.ok || action === "adopt" || action === "reload") return;
    if (result.needsNotifications === true) local.needs = "notifications";
    else if (result.promotionAttribute !== undefined) local.needs = "role";
    const isFound = result.state === "failed" && local.role === undefined;
    local.isCrashed = isFound || (local.isCrashed && action !== "stop" && action !== "start");
    if (action === "stop") local.role = undefined;
    else if (result.state === "running" || isFound) local.role = result.role ?? "started";
  }

  /** A resource that was stopped by hand, during maintenance, needs no stop. */
  private forgetStopped(local: Local, claims: readonly GroupClaim[]): void {
    const runner = local.role && claims.find(({ spec }) => spec.key === local.copy)?.runner;
    if (runner === undefined || runner.state() === "stopped") local.role = undefined;
  }

  private proceed(local: Local, operation: Operation, copies: Copies): void {
    const { order, phase, waits } = operation;
    const action = notifiedAction(order);
    if (action === undefined || phase === "due" || phase === "running") return;
    const { calls, timeoutOf } = this.init;
    const { world } = copies;
    const { resource, isCrashed } = local;
    if (isCrashed && phase === "asked" && !knowsPeers(world)) return;
    const transition = (operation.transition ??= transitionOf(action, this.last.get(resource), copies));
    const mayWait = isCrashed || (order.urgent !== true && world.standing.serves);
    if (mayWait && waits === undefined) {
      const when = phase === "post" ? "post" : "pre";
      // Another copy may have to end an operation of its own first.
      const untilMs = world.nowMs + order.timeoutMs + 2 * timeoutOf(local.copy, local.name);
      const wasPromoted = when === "post" && operation.wasPromoted;
      const call = calls.make(
        { kind: "notify", resource, when, action, transition, wasPromoted },
        world.nowMs,
      );
      return void Object.assign(operation, { phase: when, waits: { call, untilMs } });
    }
    if (
      mayWait &&
      waits !== undefined &&
      world.nowMs < waits.untilMs &&
      !calls.isAnsweredByAll(waits.call, world)
    )
      return;
    this.endWait(local, operation, operation.result);
  }

  /** `result`: what the runner gets. Undefined: the operation is due. */
  private endWait(local: Local, operation: Operation, result: OperationResult | undefined): void {
    this.init.calls.end(operation.waits?.call);
    Object.assign(operation, { phase: "due", waits: undefined });
    if (result === undefined) return;
    local.operation = undefined;
    this.results.push({ id: operation.order.id, result });
  }

  /** Returns whether the operation was held back here. */
  private cancel(id: number): boolean {
    const local = [...this.locals.values()].find(({ operation }) => operation?.order.id === id);
    if (local?.operation === undefined) return false;
    this.endWait(local, local.operation, local.operation.result ?? CANCELLED);
    return true;
  }

  private deliver({ notice, call }: Delivery): void {
    if (notice.wasPromoted === true)
      this.deliver({ notice: { ...notice, action: "demote", wasPromoted: false } });
    for (const local of this.locals.values()) {
      if (local.resource !== notice.resource || local.needs !== "notifications") continue;
      const isEarly = notice.when === "pre" && notice.action === "start";
      const isKept = isStarting(local) ? !isEarly : local.role !== undefined;
      const answers = call !== undefined && !isStarting(local);
      if (isKept) local.inbox = [...local.inbox, { notice, ...(answers && { call }) }];
    }
  }

  /** Gives the agent its next operation, if it is free. */
  private serve(local: Local): void {
    const { operation, name } = local;
    const isUrgent = operation?.order.urgent === true && !local.isCrashed;
    if (local.notifying !== undefined && isUrgent && this.running.delete(local.notifying)) {
      this.init.emit({ kind: "agent.cancel", id: local.notifying });
      local.notifying = undefined;
    }
    if (local.notifying !== undefined || operation?.phase === "running") return;
    if (isUrgent || (local.role === undefined && !isStarting(local))) this.dismiss(local, local.inbox.length);
    const [next] = isStarting(local) ? [] : local.inbox;
    if (next !== undefined) {
      const { when, action, transition } = next.notice;
      const timeoutMs = this.init.timeoutOf(local.copy, name);
      const id = (local.notifying = this.lastId -= 1);
      const order = { id, resource: name, action: "notify", timeoutMs } as const;
      return this.run(local, { kind: "agent.run", ...order, transition, notification: { when, action } });
    }
    if (operation?.phase !== "due") return;
    operation.phase = "running";
    const { order, transition } = operation;
    this.run(local, { ...order, resource: name, ...(transition && { transition }) });
  }

  private run({ name }: Local, order: Order): void {
    this.running.set(order.id, name);
    this.init.emit(order);
  }

  private notified(local: Local, result: OperationResult): void {
    const [{ notice } = {}] = local.inbox;
    local.notifying = undefined;
    this.dismiss(local, 1);
    if (result.ok || notice === undefined) return;
    const notification = `${notice.when}-${notice.action}`;
    const fields = { group: local.copy, resource: local.name, notification, reason: result.reason };
    this.init.emit(eventEffect("resource.notify-failed", fields));
  }

  private dismiss(local: Local, count: number): void {
    const done = local.inbox.slice(0, count);
    local.inbox = local.inbox.slice(count);
    for (const { call } of done) if (call !== undefined) this.answerIfDelivered(call);
  }

  private answerIfDelivered(call: string): void {
    const waits = [...this.locals.values()].some(({ inbox }) => inbox.some((one) => one.call === call));
    if (!waits) this.init.calls.answer(call);
  }

  /** A lost node cannot tell the others that its copies have ended, so each node tells its own. */
  private lose(node: string, claims: readonly GroupClaim[], world: World): void {
    for (const resource of new Set(this.peerRoles.get(node)?.map((one) => one.resource))) {
      const local = [...this.locals.values()].find((one) => one.resource === resource);
      if (local === undefined) continue;
      const transition = transitionAfterLoss(node, this.copiesOf(local, claims, world));
      this.last.delete(resource);
      const wasPromoted = transition.demote.length > 0;
      this.deliver({
        notice: { kind: "notify", resource, when: "post", action: "stop", transition, wasPromoted },
      });
    }
    this.peerRoles.delete(node);
  }
}

function notifiedAction({ action }: Order): NotifiedAction | undefined {
  return NOTIFIED_ACTIONS.find((one) => one === action);
}

function isStarting({ operation }: Local): boolean {
  return operation?.order.action === "start" && operation.phase !== "post";
}

function knowsPeers({ active, leaving, peers }: World): boolean {
  return leaving || (active && peers.every((peer) => !isLive(peer) || peer.report !== undefined));
}

function isLost(node: string, world: World): boolean {
  const peer = peerOf(world, node);
  return peer === undefined || isAlone(peer) || isGone(peer, world);
}
