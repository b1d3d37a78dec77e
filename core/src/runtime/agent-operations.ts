// Runs the operations that the engine requests from resource agents. Each has a time limit and always ends with a report.
import {
  SystoleError,
  type AgentOrder,
  type Clock,
  type EngineEvent,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type AgentAction,
  type ResourceAgent,
  type ResourceSpec,
} from "../ports/index.js";
import type { ClusterModel } from "./cluster-model.js";
import { isOperationResult, noAnswer } from "./plugin-call.js";
import { Admission, ResourceQueue } from "./resource-queue.js";

/** A resource and the agent that manages it. */
export interface Target {
  readonly spec: ResourceSpec;
  readonly agent: ResourceAgent;
}

export interface OperationsInit {
  readonly clock: Clock;
  /** The name of this node. */
  readonly node: string;
  /** By resource name. */
  readonly resources: ReadonlyMap<string, Target>;
  readonly report: (id: number, result: OperationResult) => void;
  /** Called for `resource.started` and `resource.stopped`, before the operation is reported. */
  readonly done?: (event: EngineEvent) => void;
}

/** A requested operation that has not ended yet. */
export interface OperationView {
  readonly resource: string;
  readonly action: AgentAction;
  /** Time since the request. */
  readonly forMs: number;
  /** Time limit, counted from the beginning of the operation. */
  readonly timeoutMs: number;
}

interface UnderWay {
  readonly order: AgentOrder;
  readonly controller: AbortController;
  readonly sinceMs: number;
}

const IDLE: OperationResult = { ok: true, state: "stopped", idle: true };

export class Operations {
  private readonly underWay = new Map<number, UnderWay>();
  private readonly queues = new Map<string, ResourceQueue>();
  private readonly admission: Admission;
  private readonly services = new SharedServices();

  /** In the order in which they start. */
  readonly resources: OperationsInit["resources"];

  constructor(private readonly init: OperationsInit) {
    this.resources = init.resources;
    this.admission = new Admission(init.clock);
  }

  run(id: number, order: AgentOrder): void {
    void this.runAndReport(id, order);
  }

  /** Ends an operation early. It is reported nevertheless, and the next one waits until it has ended. */
  cancel(id: number): void {
    this.underWay.get(id)?.controller.abort(new Error("no longer wanted"));
  }

  /** Runs an operation that the engine has not requested, after the engine has failed. Cancels all requested operations of this resource first. */
  execute(order: AgentOrder): Promise<OperationResult> {
    const name = this.resources.get(order.resource)?.spec.name ?? order.resource;
    this.queues.get(name)?.cancelAll(new Error(`gave way to a ${order.action}`));
    return this.enqueue(order, new AbortController());
  }

  isBusy(): boolean {
    return this.underWay.size > 0;
  }

  /** Operations that are running or waiting, the oldest first. */
  views(): readonly OperationView[] {
    const nowMs = this.init.clock.nowMs();
    return [...this.underWay.values()].map(({ order: { resource, action, timeoutMs }, sinceMs }) => {
      return { resource, action, timeoutMs, forMs: Math.round(nowMs - sinceMs) };
    });
  }

  private async runAndReport(id: number, order: AgentOrder): Promise<void> {
    const controller = new AbortController();
    const sinceMs = this.init.clock.nowMs();
    this.underWay.set(id, { order, controller, sinceMs });
    const result = await this.enqueue(order, controller);
    this.underWay.delete(id);
    if (result.ok) this.tell(order, Math.round(this.init.clock.nowMs() - sinceMs));
    this.init.report(id, result);
  }

  private tell({ resource, action }: AgentOrder, tookMs: number): void {
    if (action !== "start" && action !== "stop") return;
    const name = action === "start" ? "resource.started" : "resource.stopped";
    // A resource can have another internal name since a change of the configuration. People know the configured one.
    const { name: known } = this.resources.get(resource)?.spec ?? { name: resource };
    this.init.done?.({ name, level: "info", fields: { resource: known, tookMs } });
  }

  private enqueue(order: AgentOrder, controller: AbortController): Promise<OperationResult> {
    const { resource, action, timeoutMs, urgent = false } = order;
    const target = this.resources.get(resource);
    if (target === undefined)
      return Promise.resolve({ ok: false, kind: "error", reason: `no such resource: ${resource}` });
    const options = { node: this.init.node, withinMs: timeoutMs };
    const perform = async (signal: AbortSignal): Promise<OperationResult> => {
      const { spec } = target;
      if (action === "stop" && this.services.isStillUsed(spec, order)) return { ok: true, state: "stopped" };
      if (order.handover === true) return this.handOver(target, order, options, signal);
      const result = await performed(target, order, options, signal);
      if ((action === "start" || action === "adopt") && result.ok)
        this.services.use(spec, resource, "serves");
      return result;
    };
    // A drain only waits. It delays neither the other operations of its resource, nor those of the node.
    if (action === "drain") {
      const queue = new ResourceQueue(resource, this.init.clock, new Admission(this.init.clock));
      return queue.run({ action, urgent, timeoutMs, controller, perform });
    }
    // A replaced resource has another internal name, but must use the same queue as its successor.
    return this.queueOf(target.spec.name).run({ action, urgent, timeoutMs, controller, perform });
  }

  /** Lets a resource run without serving its group. If its agent knows nothing of that, it is simply started early, and stopped late. */
  private async handOver(
    target: Target,
    order: AgentOrder,
    options: OperationOptions,
    signal: AbortSignal,
  ): Promise<OperationResult> {
    const { spec, agent } = target;
    const { services } = this;
    const served = services.use(spec, order.resource, "idle") === "serves";
    if (services.serves(spec)) return IDLE;
    if (agent.supports.handover === true) return performed(target, order, options, signal);
    if (served) return IDLE;
    const result = await performed(target, { ...order, action: "start", handover: false }, options, signal);
    return result.ok ? IDLE : result;
  }

  private queueOf(resource: string): ResourceQueue {
    const queue = this.queues.get(resource) ?? new ResourceQueue(resource, this.init.clock, this.admission);
    this.queues.set(resource, queue);
    return queue;
  }
}

/** An exception of an agent counts as a failed operation. */
async function performed(
  { agent, spec }: Target,
  order: AgentOrder,
  options: OperationOptions,
  signal: AbortSignal,
): Promise<OperationResult> {
  try {
    return await perform(agent, spec, order, options, signal);
  } catch (error) {
    return { ok: false, kind: "error", reason: reasonOf(error) };
  }
}

async function perform(
  agent: ResourceAgent,
  spec: ResourceSpec,
  { action, urgent = false, handover = false }: AgentOrder,
  options: OperationOptions,
  signal: AbortSignal,
): Promise<OperationResult> {
  // An action that the agent does not support succeeds without effect, such as announcing a resource without an address.
  if (agent[action] === undefined)
    return { ok: true, state: action === "announce" || action === "adopt" ? "running" : "stopped" };
  const answer: unknown = await agent[action](spec, signal, {
    ...options,
    ...(action === "stop" && { urgent }),
    ...(handover && { handover }),
  });
  if (isOperationResult(answer)) return answer;
  return { ok: false, kind: "error", reason: noAnswer(agent, `${action} ${spec.name}`, answer) };
}

function reasonOf(error: unknown): string {
  if (error instanceof SystoleError) return `${error.message} (${error.code})`;
  return error instanceof Error ? error.message : String(error);
}

/** `idle`: the service runs for a planned move of the group. */
type Use = "serves" | "idle";

/** Counts the groups that use the same service. The service runs once on a node, and stops with the last of them. */
export class SharedServices {
  /** By service, and then by the name of the resource. */
  private readonly users = new Map<ResourceSpec, Map<string, Use>>();

  /** Returns the former use. */
  use(spec: ResourceSpec, resource: string, use: Use): Use | undefined {
    const users = this.users.get(spec) ?? new Map<string, Use>();
    const before = users.get(resource);
    this.users.set(spec, users.set(resource, use));
    return before;
  }

  /** Whether the service serves a group. */
  serves(spec: ResourceSpec): boolean {
    return [...(this.users.get(spec)?.values() ?? [])].includes("serves");
  }

  /** Whether the service keeps running after this stop, because another group uses it and it is not being restarted. */
  isStillUsed(spec: ResourceSpec, { resource, restarts = false }: AgentOrder): boolean {
    const users = this.users.get(spec);
    users?.delete(resource);
    return !restarts && users !== undefined && users.size > 0;
  }
}

/**
 * Stops all configured resources after the engine has failed: in the reverse order of the configuration, and urgently, because another node may run
 * them already. Never rejects.
 */
export async function stopAllResources(
  model: ClusterModel,
  operations: Operations,
  logger: Logger,
): Promise<void> {
  const stop = { action: "stop", timeoutMs: model.operationTimeoutMs.stop, urgent: true } as const;
  for (const resource of [...operations.resources.keys()].toReversed()) {
    const result = await operations.execute({ ...stop, resource });
    if (!result.ok) logger.error("resource.stop-failed", { resource, reason: result.reason });
  }
}
