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
      const result = await performed(target, order, options, signal);
      if (action === "start" && result.ok) this.services.started(spec, resource);
      return result;
    };
    // A replaced resource has another internal name, but must use the same queue as its successor.
    return this.queueOf(target.spec.name).run({ action, urgent, timeoutMs, controller, perform });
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
  if (agent[action] === undefined) return { ok: true, state: action === "announce" ? "running" : "stopped" };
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

/** Counts the groups that use the same service. The service runs once on a node, and stops with the last of them. */
export class SharedServices {
  /** By service: the names of its started resources. */
  private readonly users = new Map<ResourceSpec, Set<string>>();

  started(spec: ResourceSpec, resource: string): void {
    this.users.set(spec, (this.users.get(spec) ?? new Set()).add(resource));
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

// When an operation begins: one at a time for each resource, and a few at a time on the whole node, the most urgent first. Two simultaneous
// operations of one resource would conflict: a stop that overtakes a start reports "stopped" and leaves the resource running.

/** An operation that is waiting or running. */
interface Turn {
  readonly action: AgentAction;
  /** Another node may run the resource already. */
  readonly urgent: boolean;
  /** Time limit, counted from the beginning of the operation. It may wait for its turn just as long. */
  readonly timeoutMs: number;
  readonly controller: AbortController;
  /** Calls the agent. The operation lasts until this promise settles, even if its result was reported earlier. */
  readonly perform: (signal: AbortSignal) => Promise<OperationResult>;
}

/** How long an agent may take to end after the time limit, before the operation is reported as hanging. */
const GRACE_MS = 5000;
/** Operations that may wait for one resource. The engine requests one at a time, and announcements may be added. */
const MAX_WAITING = 16;
/** The order in which waiting operations begin, the most important first. */
const RANKS: readonly AgentAction[] = [
  "demote",
  "stop",
  "start",
  "promote",
  "announce",
  "elsewhere",
  "status",
  "warm",
];

interface Waiting {
  readonly turn: Turn;
  readonly begin: () => void;
  /** It has waited so long for other resources that it now begins before them. */
  isOverdue: boolean;
}

/**
 * Runs the operations of one resource one at a time, in the order of the calls to `run`. The next one begins when the agent has ended the previous
 * one, even if that was cancelled or is late; after `GRACE_MS` its result is reported, but the next one still waits. An announcement is aborted when
 * a start or stop is requested, because it would soon be wrong. The same applies to the question whether another host runs the resource.
 */
export class ResourceQueue {
  readonly #waiting: Waiting[] = [];
  #current: Turn | undefined;
  /** The queue has asked `Admission` to begin its next operation. */
  #applies = false;

  constructor(
    private readonly resource: string,
    private readonly clock: Clock,
    private readonly admission: Admission,
  ) {}

  /** Aborts all waiting and running operations. They are answered nevertheless. */
  cancelAll(reason: Error): void {
    const turns = [this.#current, ...this.#waiting.map(({ turn }) => turn)];
    for (const turn of turns) turn?.controller.abort(reason);
  }

  /**
   * Always answers and never rejects. An operation that waits for another one of its resource fails after its time limit plus `GRACE_MS`. One that
   * waits because the node is busy does not fail, but then begins before the others.
   */
  run(turn: Turn): Promise<OperationResult> {
    if (this.#waiting.length >= MAX_WAITING) {
      const reason = `${MAX_WAITING} operations wait for ${this.resource} already`;
      return Promise.resolve({ ok: false, kind: "error", reason });
    }
    if (turn.action === "start" || turn.action === "stop") this.#silence(turn.action);
    return new Promise((resolve) => {
      const giveUp = (reason: string): void => {
        const index = this.#waiting.indexOf(waiting);
        if (index < 0) return;
        this.#waiting.splice(index, 1);
        settleWait();
        resolve({ ok: false, kind: "timeout", reason });
      };
      const cancelled = (): void =>
        giveUp(`the ${turn.action} of ${this.resource} was cancelled before it began`);
      let cancelWait = (): void => undefined;
      const watch = (): void => {
        cancelWait = this.clock.wakeAt(this.clock.nowMs() + turn.timeoutMs + GRACE_MS, () => {
          waiting.isOverdue = true;
          if (this.#current === undefined) watch();
          else
            giveUp(
              `the ${turn.action} of ${this.resource} could not begin: its ${this.#current.action} has not ended`,
            );
        });
      };
      const settleWait = (): void => {
        cancelWait();
        turn.controller.signal.removeEventListener("abort", cancelled);
      };
      const begin = (): void => {
        settleWait();
        void this.#begin(turn, resolve);
      };
      const waiting: Waiting = { turn, begin, isOverdue: false };
      watch();
      turn.controller.signal.addEventListener("abort", cancelled, { once: true });
      this.#waiting.push(waiting);
      this.#next();
    });
  }

  #silence(by: AgentAction): void {
    const turns = [this.#current, ...this.#waiting.map(({ turn }) => turn)];
    for (const turn of turns)
      if (turn?.action === "announce" || turn?.action === "elsewhere")
        turn.controller.abort(new Error(`gave way to a ${by}`));
  }

  #next(): void {
    if (this.#current !== undefined || this.#applies || this.#waiting.length === 0) return;
    this.#applies = true;
    this.admission.apply({
      rank: () => rankOf(this.#waiting[0]),
      begin: () => {
        this.#applies = false;
        const next = this.#waiting.shift();
        if (next === undefined) return;
        this.#current = next.turn;
        next.begin();
      },
    });
  }

  async #begin(turn: Turn, resolve: (result: OperationResult) => void): Promise<void> {
    const { action, timeoutMs, controller } = turn;
    const beganMs = this.clock.nowMs();
    const ended = this.admission.begun();
    const overdue = new Error(`${action} of ${this.resource} took longer than ${timeoutMs} ms`);
    const cancelTimeout = this.clock.wakeAt(beganMs + timeoutMs, () => controller.abort(overdue));
    const cancelGrace = this.clock.wakeAt(beganMs + timeoutMs + GRACE_MS, () => {
      const reason = `the agent does not end its ${action} of ${this.resource}`;
      resolve({ ok: false, kind: "timeout", reason });
    });
    try {
      resolve(await turn.perform(controller.signal));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      resolve({ ok: false, kind: "error", reason });
    } finally {
      cancelTimeout();
      cancelGrace();
      ended();
      this.#current = undefined;
      this.#next();
    }
  }
}

/** Operations that were cancelled, and urgent ones, come first. */
function rankOf(first: Waiting | undefined): number {
  if (first === undefined || first.turn.urgent) return -1;
  return first.isOverdue ? 0 : RANKS.indexOf(first.turn.action);
}

/** Maximum number of operations of the node that began within `LATELY_MS` and have not ended. Most take milliseconds. */
const AT_ONCE = 6;
/** An operation that takes longer than this is waiting for something, and no longer delays others. */
const LATELY_MS = 1000;

/** A queue that wants to begin its next operation. */
export interface Applicant {
  /** The lowest rank begins first. Called each time, because the next operation of a queue can change. */
  readonly rank: () => number;
  readonly begin: () => void;
}

/**
 * Limits how many operations begin at the same time. A node that takes over hundreds of groups starts hundreds of programs, and must be able to send
 * and receive status messages meanwhile.
 */
export class Admission {
  private readonly waiting = new Set<Applicant>();
  private lately = 0;

  constructor(private readonly clock: Clock) {}

  /** `begin` is called once, now or later. */
  apply(applicant: Applicant): void {
    this.waiting.add(applicant);
    this.admit();
  }

  /** Must be called when an operation begins. Returns a function to call when it has ended. */
  begun(): () => void {
    this.lately += 1;
    let counts = true;
    const forget = (): void => {
      if (!counts) return;
      counts = false;
      this.lately -= 1;
      this.admit();
    };
    const cancel = this.clock.wakeAt(this.clock.nowMs() + LATELY_MS, forget);
    return () => {
      cancel();
      forget();
    };
  }

  private admit(): void {
    while (this.waiting.size > 0 && this.lately < AT_ONCE) {
      const first = [...this.waiting].reduce((best, one) => (one.rank() < best.rank() ? one : best));
      this.waiting.delete(first);
      first.begin();
    }
  }
}
