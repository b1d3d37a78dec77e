// Runs the operations that the engine requests from resource agents. Each has a time limit and always ends with a report.
import { newEvent } from "../events/index.js";
import {
  SystoleError,
  type AgentOrder,
  type Clock,
  type EngineEvent,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type AgentAction,
  type Processes,
  type ResourceAgent,
  type ResourceSpec,
  errorText,
  isShortage,
  waitFor,
} from "../ports/index.js";
import { FewAtOnce, InSlices } from "./admission.js";
import { agentText } from "./agent-text.js";
import type { ClusterModel } from "./cluster-model.js";
import { isOperationResult, noAnswer } from "./plugin-call.js";
import { ResourceQueue } from "./resource-queue.js";

/** A resource and the agent that manages it. */
export interface Target {
  readonly spec: ResourceSpec;
  readonly agent: ResourceAgent;
}

/** The agent, with some of its members replaced. */
export function withOperations(agent: ResourceAgent, own: Partial<ResourceAgent>): ResourceAgent {
  const get = (_: object, key: string): unknown => {
    const value: unknown = Reflect.get(Object.hasOwn(own, key) ? own : agent, key);
    return typeof value === "function" ? value.bind(agent) : value;
  };
  return new Proxy<ResourceAgent>(agent, { get });
}

/** An operation of a service that its agent has just answered. */
export interface Performed {
  /** As its group names it. */
  readonly resource: string;
  readonly action: AgentAction;
  readonly withinMs: number;
  /** Brings the next check of the resource forward. */
  readonly checkNow: () => void;
}

/** Returns the result that the engine gets. Never rejects. */
export type Review = (result: OperationResult, operation: Performed) => Promise<OperationResult>;

/** Resolves when this node may prepare the resource for a switchover. The old node serves meanwhile. Never rejects. */
export type BeforeHandover = (resource: string) => Promise<unknown>;

/** Whether another host answers by TCP at this address of a group, within a moment or `withinMs`. Never rejects. */
export type AnswersOnPorts = (resource: string, withinMs?: number) => Promise<boolean>;

/** @limit Files: Time for which a switchover waits for a copy of changed files. It goes on, and the copy follows. */
export const HANDOVER_WAIT_MS = 20_000;

export interface OperationsInit {
  readonly clock: Clock;
  /** The name of this node. */
  readonly node: string;
  /** The shorter it is, the less is done in one turn of the event loop. Absent: there is no hurry. */
  readonly keepaliveMs?: number;
  /** By resource name. */
  readonly resources: ReadonlyMap<string, Target>;
  /** `expectsMore`: operations of the same pace are running or waiting. */
  readonly report: (id: number, result: OperationResult, expectsMore: boolean) => void;
  /** Called for `resource.started` and `resource.stopped`, before the operation is reported. */
  readonly done?: (event: EngineEvent) => void;
  /** Watches the main processes that agents name, so that `processEnded` is called. */
  readonly processes?: Pick<Processes, "watch">;
  readonly processEnded?: (resource: string) => void;
  readonly review?: Review | undefined;
  readonly beforeHandover?: BeforeHandover | undefined;
  readonly answersOnPorts?: AnswersOnPorts | undefined;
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
  /** That of the order, until the agent has lengthened it. */
  timeoutMs: number;
  readonly controller: AbortController;
  readonly queue: ResourceQueue | undefined;
  readonly sinceMs: number;
}

/** Operations of one pace tend to end together: those of addresses within milliseconds, of services when programs end, and those that wait for the network. */
type Pace = "address" | "service" | "waits";

/** @limit Resources: Time limit that a unit or an agent's metadata can ask for. This limit applies. */
const LONGEST_AGENT_LIMIT_MS = 3_600_000;
const IDLE: OperationResult = { ok: true, state: "stopped", idle: true };

export class Operations {
  private readonly underWay = new Map<number, UnderWay>();
  private readonly queues = new Map<string, ResourceQueue>();
  private readonly outstanding: Record<Pace, number> = { address: 0, service: 0, waits: 0 };
  private readonly fewAtOnce: FewAtOnce;
  private readonly inSlices: InSlices;
  private readonly services = new SharedServices();
  /** Services whose status has confirmed that they run on a warm standby. */
  private readonly seenWarm = new WeakSet<ResourceSpec>();
  /** By the configured name of the service. One that has ended stays, so that an agent which still names it causes no loop. */
  private readonly mainProcesses = new Map<string, { readonly pid: number; readonly unwatch: () => void }>();
  private isClosed = false;

  /** In the order in which they start. */
  readonly resources: OperationsInit["resources"];

  constructor(private readonly init: OperationsInit) {
    this.resources = init.resources;
    this.fewAtOnce = new FewAtOnce(init.clock);
    this.inSlices = new InSlices(init.clock, init.keepaliveMs);
  }

  run(id: number, order: AgentOrder): void {
    void this.runAndReport(id, order);
  }

  /** Ends an operation early. It is reported nevertheless, and the next one waits until it has ended. */
  cancel(id: number): void {
    const { queue, controller } = this.underWay.get(id) ?? {};
    queue?.cancel(
      (turn) => turn.controller === controller,
      () => new Error("no longer wanted"),
    );
  }

  /** Runs an operation that the engine has not requested, after the engine has failed. Cancels all requested operations of this resource first. */
  execute(order: AgentOrder): Promise<OperationResult> {
    this.queueOf(order)?.cancel(
      () => true,
      () => new Error(`gave way to a ${order.action}`),
    );
    return this.enqueue(this.operationOf(order));
  }

  /** Operations that are running or waiting, the oldest first. */
  views(): readonly OperationView[] {
    const nowMs = this.init.clock.nowMs();
    return [...this.underWay.values()].map(({ order: { resource, action }, timeoutMs, sinceMs }) => {
      return { resource, action, timeoutMs, forMs: Math.round(nowMs - sinceMs) };
    });
  }

  /** Watches no process from now on. */
  close(): void {
    this.isClosed = true;
    for (const service of this.mainProcesses.keys()) this.unwatch(service);
  }

  private watch(service: string, pid: number | undefined): void {
    if (pid === undefined || pid === this.mainProcesses.get(service)?.pid) return;
    if (this.isClosed || !Number.isInteger(pid) || pid < 1) return;
    this.unwatch(service);
    const unwatch = this.init.processes?.watch?.(pid, () => {
      for (const [name, { spec }] of this.resources)
        if (spec.name === service) this.init.processEnded?.(name);
    });
    if (unwatch !== undefined) this.mainProcesses.set(service, { pid, unwatch });
  }

  private unwatch(service: string): void {
    this.mainProcesses.get(service)?.unwatch();
    this.mainProcesses.delete(service);
  }

  private async runAndReport(id: number, order: AgentOrder): Promise<void> {
    const operation = this.operationOf(order);
    this.underWay.set(id, operation);
    const pace = this.paceOf(order);
    this.outstanding[pace] += 1;
    const result = await this.enqueue(operation);
    this.outstanding[pace] -= 1;
    this.underWay.delete(id);
    if (result.ok) this.emit(order, Math.round(this.init.clock.nowMs() - operation.sinceMs));
    this.init.report(id, result, this.outstanding[pace] > 0);
  }

  private operationOf(order: AgentOrder): UnderWay {
    const [controller, queue, sinceMs] = [
      new AbortController(),
      this.queueOf(order),
      this.init.clock.nowMs(),
    ];
    return { order, timeoutMs: order.timeoutMs, controller, queue, sinceMs };
  }

  private paceOf({ resource, action }: AgentOrder): Pace {
    if (action === "drain" || action === "elsewhere") return "waits";
    return isAddress(this.resources.get(resource)) ? "address" : "service";
  }

  private emit({ resource, action }: AgentOrder, tookMs: number): void {
    if (action !== "start" && action !== "stop") return;
    const name = action === "start" ? "resource.started" : "resource.stopped";
    // A resource can have another internal name since a change of the configuration. People know the configured one.
    const { name: known } = this.resources.get(resource)?.spec ?? { name: resource };
    this.init.done?.(newEvent(name, { resource: known, tookMs }));
  }

  private enqueue(operation: UnderWay): Promise<OperationResult> {
    const { order, queue, controller } = operation;
    const { resource, action, timeoutMs, urgent = false } = order;
    const target = this.resources.get(resource);
    if (target === undefined || queue === undefined)
      return Promise.resolve({ ok: false, kind: "error", reason: `no such resource: ${resource}` });
    const { monitor, transition, notification, standby, probeMs, needsProof, early, endsForwarding } = order;
    const perform = async (signal: AbortSignal, limitTo: (ms: number) => void): Promise<OperationResult> => {
      const { spec, agent } = target;
      if (order.isDefaultTimeout === true && !urgent && agent.timeLimitMs !== undefined) {
        operation.timeoutMs = await agentsLimitMs(target, order, signal);
        limitTo(operation.timeoutMs);
      }
      const options = {
        node: this.init.node,
        withinMs: operation.timeoutMs,
        ...(monitor && { monitor }),
        ...(standby && { standby }),
        ...(transition && { transition }),
        ...(notification && { notification }),
        ...(probeMs !== undefined && { probeMs }),
        ...(needsProof && { needsProof }),
        ...(early && { early }),
        ...(endsForwarding && { endsForwarding }),
      };
      if (action === "stop" && this.services.isStillUsed(spec, order)) return { ok: true, state: "stopped" };
      if (order.handover === true) {
        const { beforeHandover, clock } = this.init;
        if (beforeHandover !== undefined && standby !== true && !this.services.serves(spec)) {
          const beganMs = clock.nowMs();
          limitTo(operation.timeoutMs + HANDOVER_WAIT_MS);
          await waitFor(beforeHandover(resource), { clock, signal, limitMs: HANDOVER_WAIT_MS });
          limitTo(operation.timeoutMs + clock.nowMs() - beganMs);
        }
        return this.handOver(target, order, options, signal);
      }
      if (action === "stop") {
        this.unwatch(spec.name);
        this.seenWarm.delete(spec);
      }
      let result = await performed(target, order, options, signal);
      if (this.init.review !== undefined && !isAddress(target))
        result = await this.init.review(result, {
          resource,
          action,
          withinMs: operation.timeoutMs,
          checkNow: () => this.init.processEnded?.(resource),
        });
      if (result.ok && result.isProven === false)
        result = { ...result, isProven: (await this.init.answersOnPorts?.(resource, probeMs)) === true };
      if (result.ok && result.state === "running") this.watch(spec.name, result.pid);
      if ((action !== "start" && action !== "adopt") || !result.ok) return result;
      this.services.use(spec, resource, "serves");
      return operation.timeoutMs > timeoutMs ? { ...result, timeLimitMs: operation.timeoutMs } : result;
    };
    return queue.run({ action, urgent, isMonitor: monitor !== undefined, timeoutMs, controller, perform });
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
    const before = services.use(spec, order.resource, "idle");
    if (services.serves(spec)) return IDLE;
    const ask = (action: AgentAction): Promise<OperationResult> =>
      performed(target, { ...order, action, handover: action === "warm" }, options, signal);
    const isNative = agent.supports.handover === true;
    const isStandby = order.standby === true;
    if (isStandby && before === "idle")
      return this.failureOfWarm(spec, await ask("status")) ?? (isNative ? ask("warm") : IDLE);
    // Not every script can be started twice.
    if (!isNative && (before === "serves" || (before === "idle" && isAlive(await ask("status")))))
      return IDLE;
    const result = await ask(isNative ? "warm" : "start");
    if (!result.ok) return result;
    return (
      (isStandby ? this.failureOfWarm(spec, await ask("status")) : undefined) ?? (isNative ? result : IDLE)
    );
  }

  /** A script may never say that it runs, so its "stopped" counts only after it has. */
  private failureOfWarm(spec: ResourceSpec, found: OperationResult): OperationResult | undefined {
    if (isAlive(found)) return void this.seenWarm.add(spec);
    const hasFailed =
      found.ok && found.pausedBy === undefined && (found.state === "failed" || this.seenWarm.has(spec));
    return hasFailed ? { ok: false, kind: "error", reason: found.reason ?? "it has ended" } : undefined;
  }

  private queueOf({ resource, action }: AgentOrder): ResourceQueue | undefined {
    const target = this.resources.get(resource);
    if (target === undefined) return undefined;
    // A drain only waits. It delays neither the other operations of its resource, nor those of the node.
    if (action === "drain") return new ResourceQueue(resource, this.init.clock, this.inSlices);
    // A replaced resource has another internal name, but must use the same queue as its successor.
    const { name } = target.spec;
    const admission = isAddress(target) ? this.inSlices : this.fewAtOnce;
    const queue = this.queues.get(name) ?? new ResourceQueue(name, this.init.clock, admission);
    this.queues.set(name, queue);
    return queue;
  }
}

function isAlive(found: OperationResult): boolean {
  return found.ok && (found.state === "running" || found.idle === true);
}

function isAddress(target: Target | undefined): boolean {
  return target?.agent.supports.announce === true;
}

/** The time limit that the agent asks for, within its bounds. An agent that cannot tell gets that of the order. */
async function agentsLimitMs(
  { agent, spec }: Target,
  order: AgentOrder,
  signal: AbortSignal,
): Promise<number> {
  try {
    const action = order.handover === true || order.action === "adopt" ? "start" : order.action;
    const askedMs = (await agent.timeLimitMs?.(spec, action, signal)) ?? 0;
    return askedMs > order.timeoutMs ? Math.min(askedMs, LONGEST_AGENT_LIMIT_MS) : order.timeoutMs;
  } catch {
    return order.timeoutMs;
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
    const result = await perform(agent, spec, order, options, signal);
    return typeof result.reason === "string" ? { ...result, reason: agentText(result.reason, spec) } : result;
  } catch (error) {
    const reason = agentText(reasonOf(error), spec);
    return isShortage(error)
      ? { ok: false, kind: "unknown", reason, isShortage: true }
      : { ok: false, kind: "error", reason };
  }
}

async function perform(
  agent: ResourceAgent,
  spec: ResourceSpec,
  { action, urgent = false, killAfterMs, restarts = false, handover = false }: AgentOrder,
  options: OperationOptions,
  signal: AbortSignal,
): Promise<OperationResult> {
  // An action that the agent does not support succeeds without effect, such as announcing a resource without an address.
  if (agent[action] === undefined)
    return { ok: true, state: action === "announce" || action === "adopt" ? "running" : "stopped" };
  const answer: unknown = await agent[action](spec, signal, {
    ...options,
    ...(action === "stop" && { urgent, ...(agent.supports.replication === true && { restarts }) }),
    ...(killAfterMs !== undefined && { killAfterMs }),
    ...(handover && { handover }),
  });
  if (isOperationResult(answer)) return answer;
  return { ok: false, kind: "error", reason: noAnswer(agent, `${action} ${spec.name}`, answer) };
}

function reasonOf(error: unknown): string {
  if (error instanceof SystoleError) return `${error.message} (${error.code})`;
  return errorText(error);
}

/** `idle`: the service runs for a switchover of the group. */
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
 * Stops all configured resources after the engine has failed: in the reverse order of the configuration, neighbouring addresses
 * side by side, and urgently, because another node may run them already. Never rejects.
 */
export async function stopAllResources(
  model: ClusterModel,
  operations: Operations,
  logger: Logger,
): Promise<void> {
  const stop = { action: "stop", timeoutMs: model.operationTimeoutMs.stop, urgent: true } as const;
  const stopOne = async (resource: string): Promise<void> => {
    const result = await operations.execute({ ...stop, resource });
    if (!result.ok) logger.error("resource.stop-failed", { resource, reason: result.reason });
  };
  const addresses: Promise<void>[] = [];
  for (const [resource, target] of [...operations.resources].toReversed()) {
    if (isAddress(target)) addresses.push(stopOne(resource));
    else await Promise.all(addresses.splice(0)).then(() => stopOne(resource));
  }
  await Promise.all(addresses);
}
