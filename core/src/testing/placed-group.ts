// For tests: a group on one node without an engine. Its agents answer at once: with the state of the resource, or as a test specifies.
import { movesAfter } from "../engine/rules/node-scores.js";
import { Runner, type RunnerInit } from "../engine/runner/runner.js";
import type {
  GroupMember,
  OperationResult,
  PolicyOutput,
  RecoveryRules,
  ResourceAction,
} from "../ports/index.js";

export const BROKEN: OperationResult = { ok: false, kind: "error", reason: "broken" };

type Order = Extract<PolicyOutput, { readonly kind: "agent.run" }>;

/** The state of a resource on this node. */
export interface Service {
  runs: boolean;
  promoted: boolean;
  score?: number;
}

export class PlacedGroup {
  nowMs = 0;
  readonly services = new Map<string, Service>();
  /** Results that agents return instead of carrying out an operation, by `ACTION RESOURCE`. They apply to every request. */
  readonly troubles = new Map<string, OperationResult>();
  readonly runner: Runner;
  /** All requested operations in order, as `ACTION RESOURCE`. */
  readonly asked: string[] = [];
  readonly events: string[] = [];
  /** The resources whose operations were cancelled. */
  readonly cancelled: string[] = [];
  /** Called before each operation. */
  onPerform: (order: Order) => void = () => undefined;
  private readonly open: Order[] = [];
  private lastId = 0;

  constructor(
    resources: readonly GroupMember[],
    init: Partial<Pick<RunnerInit, "promotable" | "group">> = {},
  ) {
    for (const { name } of resources) this.services.set(name, { runs: false, promoted: false });
    const deadlines: Readonly<Record<ResourceAction, number>> = {
      start: 1,
      stop: 2,
      status: 3,
      announce: 4,
      warm: 5,
      elsewhere: 6,
      promote: 7,
      demote: 8,
    };
    this.runner = new Runner({
      group: { key: "db", home: "alpha", resources },
      timeoutMs: deadlines,
      nextId: () => (this.lastId += 1),
      emit: (output) => this.take(output),
      movesAfter,
      ...init,
    });
  }

  service(name: string): Service {
    const service = this.services.get(name);
    if (service === undefined) throw new Error(`there is no resource ${name}`);
    return service;
  }

  isAsked(): boolean {
    return this.open.length > 0;
  }

  /** The pending operations, the oldest first. */
  pending(): readonly string[] {
    return this.open.map(({ action, resource }) => `${action} ${resource}`);
  }

  /** Answers a pending operation, by default the oldest, with `result` if given. Returns the operation. */
  answer(result?: OperationResult, index = 0): string {
    const [order] = this.open.splice(index, 1);
    if (order === undefined) throw new Error("nothing was asked");
    this.runner.report(order.id, result ?? this.perform(order), this.nowMs);
    return `${order.action} ${order.resource}`;
  }

  /** Carries out the pending operation, but reports a timeout. */
  lose(): void {
    const [order] = this.open;
    if (order === undefined) return;
    this.perform(order);
    this.answer({ ok: false, kind: "timeout", reason: "no answer in time" });
  }

  /** Answers all operations until none is pending. Returns those that were requested meanwhile. */
  settle(): readonly string[] {
    const from = this.asked.length - this.open.length;
    for (let count = 0; this.open.length > 0; count += 1) {
      if (count > 100) throw new Error(`it does not come to rest: ${this.asked.slice(-6).join(", ")}`);
      this.answer();
    }
    return this.asked.slice(from);
  }

  /** Advances the time, stopping at each deadline of the runner. Returns the operations that were requested meanwhile. */
  pass(forMs: number): readonly string[] {
    const [from, untilMs] = [this.asked.length, this.nowMs + forMs];
    this.settle();
    for (let nextMs = this.runner.deadline(); nextMs <= untilMs; nextMs = this.runner.deadline()) {
      if (nextMs < this.nowMs) throw new Error(`at ${this.nowMs} it asks to be woken at ${nextMs}`);
      this.nowMs = nextMs;
      this.runner.tick(nextMs);
      this.settle();
    }
    this.nowMs = untilMs;
    return this.asked.slice(from);
  }

  private take(output: PolicyOutput): void {
    if (output.kind === "agent.run") {
      this.asked.push(`${output.action} ${output.resource}`);
      this.open.push(output);
    }
    if (output.kind === "agent.cancel")
      this.cancelled.push(...this.open.filter(({ id }) => id === output.id).map(({ resource }) => resource));
    if (output.kind === "event") this.events.push(output.event.name);
  }

  private perform(order: Order): OperationResult {
    const { action, resource } = order;
    this.onPerform(order);
    const trouble = this.troubles.get(`${action} ${resource}`);
    if (trouble !== undefined) return trouble;
    const service = this.service(resource);
    if (action === "start") service.runs = true;
    if (action === "warm" && order.handover === true) return { ok: true, state: "stopped", idle: true };
    if (action === "stop") [service.runs, service.promoted] = [false, false];
    if (action === "promote") service.promoted = service.runs;
    if (action === "demote") service.promoted = false;
    return {
      ok: true,
      state: service.runs ? "running" : "stopped",
      ...(service.promoted && { role: "promoted" }),
      ...(service.score !== undefined && { promotionScore: service.score }),
    };
  }
}

/** A group with two resources that can be promoted, and one between them that cannot. */
export function promotableGroup(rules: Partial<RecoveryRules> = {}): PlacedGroup {
  const member = (name: string, canPromote: boolean): GroupMember => ({
    name,
    agent: "any",
    rules: { monitorEveryMs: 0, ...rules },
    canPromote,
  });
  return new PlacedGroup([member("disk", true), member("address", false), member("base", true)], {
    promotable: true,
  });
}
