// Starts and stops a resource by calls to a cloud function. A start or stop has succeeded when the function's status confirms it, not when the call
// was answered. A function may still be working on a call that has timed out, so the next operation on the resource waits until that has ended.
import {
  type AgentCatalogue,
  type AgentLookup,
  type Clock,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type ResourceAgent,
  type ResourceSpec,
  type ResourceState,
  type StopOptions,
  timeLimit,
  pause,
} from "@systole/sdk";
import {
  type AgentCall,
  type Asked,
  asLookup,
  asOperationResult,
  asProblems,
  type FunctionClient,
  WORKING_SHARE,
} from "@systole/sdk/functions";
import { functionSettings } from "@systole/sdk/functions/settings";
import * as v from "valibot";

const name = v.pipe(
  v.string(),
  v.regex(
    /^[A-Za-z0-9][A-Za-z0-9_.:-]*$/,
    "must be a name of letters, digits, _ . : and -, such as function:elastic-ip",
  ),
);

const Agent = functionSettings({
  /** Name of the agent in the function. Required only if the function has several. */
  agent: v.optional(v.pipe(v.string(), v.nonEmpty(), v.maxLength(255))),
});

export const AgentFunctionConfig = v.strictObject({
  /** The key is the agent's name, which `agent` of a resource in systole.yaml refers to. */
  agents: v.optional(v.record(name, Agent), {}),
  /** The key is the name that `addresses.cloud` in systole.yaml refers to. */
  clouds: v.optional(v.record(name, functionSettings({})), {}),
});

export type AgentConfig = v.InferOutput<typeof Agent>;

/** Pause between the first two status calls. It doubles with each call, up to `LONGEST_STATUS_PAUSE_MS`. */
const FIRST_STATUS_PAUSE_MS = 250;
const LONGEST_STATUS_PAUSE_MS = 5000;
/** With less time left, status is not called again. */
const LEAST_STATUS_MS = 100;
/** Added to the time limit of a call without an answer, before the function is taken to have ended its work. */
const SETTLE_MARGIN_MS = 250;
/** Number of resources whose unfinished starts and stops are remembered. With more, the oldest is forgotten. */
const MAX_UNSETTLED = 1000;

const GIVEN_UP: OperationResult = { ok: false, kind: "timeout", reason: "cancelled before it began" };

type Work = "start" | "stop";
const STATE_AFTER: Readonly<Record<Work, ResourceState>> = { start: "running", stop: "stopped" };

export class FunctionAgent implements ResourceAgent {
  readonly supports = { announce: false };
  readonly #unsettled = new UnsettledWork();

  constructor(
    private readonly client: FunctionClient,
    private readonly settings: AgentConfig,
    private readonly clock: Clock,
    private readonly log: Logger,
  ) {}

  start(
    resource: ResourceSpec,
    signal: AbortSignal,
    options: OperationOptions = {},
  ): Promise<OperationResult> {
    return this.#work("start", resource, signal, options);
  }

  stop(resource: ResourceSpec, signal: AbortSignal, options: StopOptions = {}): Promise<OperationResult> {
    return this.#work("stop", resource, signal, options);
  }

  /** A function that cannot be called, or that is late, says nothing about the resource. */
  async status(
    resource: ResourceSpec,
    signal: AbortSignal,
    options: OperationOptions = {},
  ): Promise<OperationResult> {
    if (signal.aborted) return GIVEN_UP;
    const result = await this.#status(resource, signal, options);
    if (result.ok) return result;
    const isUnknown =
      result.kind === "timeout" || (result.kind === "not-here" && options.monitor !== undefined);
    return isUnknown ? { ...result, kind: "unknown" } : result;
  }

  async #status(
    resource: ResourceSpec,
    signal: AbortSignal,
    options: OperationOptions,
  ): Promise<OperationResult> {
    if (signal.aborted) return GIVEN_UP;
    const endMs = this.#endMs(options);
    let pauseMs = FIRST_STATUS_PAUSE_MS;
    for (;;) {
      const asked = await this.#ask("status", resource, options, endMs, signal);
      if (asked.ok) return asked.answer;
      if (!asked.isUnknown || !(await this.#pause(pauseMs, endMs, signal))) return failureOf(asked, signal);
      pauseMs = Math.min(2 * pauseMs, LONGEST_STATUS_PAUSE_MS);
    }
  }

  /** Reports a function that cannot be called as a problem. */
  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    if (signal.aborted) return [];
    if (resource.parameterFiles !== undefined)
      return ["a function gets no parameter from a file; write its value"];
    const call = { port: "resource-agent", operation: "validate", resource, ...this.#name() } as const;
    const asked = await this.client.ask(call, this.settings.withinMs, asProblems, signal);
    return asked.ok ? asked.answer.problems : [`the function cannot be called: ${asked.reason}`];
  }

  async #work(
    work: Work,
    resource: ResourceSpec,
    signal: AbortSignal,
    options: StopOptions,
  ): Promise<OperationResult> {
    if (signal.aborted) return GIVEN_UP;
    const endMs = this.#endMs(options);
    if (!(await this.#waitForEarlierWork(work, resource, signal)))
      return { ok: false, kind: "timeout", reason: "an earlier start or stop may still be under way" };
    // The rest of the time is left for the status calls that confirm the work.
    const workEndMs = this.clock.nowMs() + WORKING_SHARE * (endMs - this.clock.nowMs());
    this.#unsettled.add(resource.name, workEndMs + SETTLE_MARGIN_MS);
    const asked = await this.#ask(work, resource, options, workEndMs, signal);
    if (asked.ok || !asked.isUnknown) this.#unsettled.settle(resource.name);
    if (!asked.ok && !asked.isUnknown) return failureOf(asked, signal);
    if (asked.ok && !asked.answer.ok && asked.answer.kind !== "timeout") return asked.answer;
    if (!asked.ok || !asked.answer.ok)
      this.log.warn("function.outcome-unknown", { resource: resource.name, work, reason: reasonOf(asked) });
    return this.#confirm(work, resource, { ...options, withinMs: endMs - this.clock.nowMs() }, signal);
  }

  /** Calls status until it confirms the start or stop, or the time is over. */
  async #confirm(
    work: Work,
    resource: ResourceSpec,
    options: OperationOptions,
    signal: AbortSignal,
  ): Promise<OperationResult> {
    const endMs = this.#endMs(options);
    let pauseMs = FIRST_STATUS_PAUSE_MS;
    // The last call may time out. Then the reason names the state from the last call that was answered.
    let lastAnswer: OperationResult | undefined;
    for (;;) {
      const status = await this.#status(resource, signal, {
        ...options,
        withinMs: Math.max(1, endMs - this.clock.nowMs()),
      });
      if (status.ok && status.state === STATE_AFTER[work]) return status;
      if (!status.ok && status.kind !== "timeout" && status.kind !== "unknown")
        return unconfirmed(work, status);
      if (status.ok) lastAnswer = status;
      if (!(await this.#pause(pauseMs, endMs, signal))) return unconfirmed(work, lastAnswer ?? status);
      pauseMs = Math.min(2 * pauseMs, LONGEST_STATUS_PAUSE_MS);
    }
  }

  /** Waits before the next status call, for at most half of the time that is left. Returns false when no time is left for another call. */
  async #pause(forMs: number, endMs: number, signal: AbortSignal): Promise<boolean> {
    const leftMs = endMs - this.clock.nowMs();
    if (signal.aborted || leftMs < LEAST_STATUS_MS) return false;
    await pause(this.clock, Math.min(forMs, leftMs / 2), signal);
    return !signal.aborted;
  }

  /** Waits until an earlier start or stop of the resource has certainly ended. Returns false when `signal` aborted. */
  async #waitForEarlierWork(work: Work, { name }: ResourceSpec, signal: AbortSignal): Promise<boolean> {
    const waitMs = this.#unsettled.leftMs(name, this.clock.nowMs());
    if (waitMs > 0) {
      this.log.info("function.waits-for-earlier", { resource: name, work, waitMs: Math.ceil(waitMs) });
      await pause(this.clock, waitMs, signal);
    }
    return !signal.aborted;
  }

  #ask(
    operation: Work | "status",
    resource: ResourceSpec,
    { node, urgent }: StopOptions,
    endMs: number,
    signal: AbortSignal,
  ): Promise<Asked<OperationResult>> {
    const call: Omit<AgentCall, "untilMs"> = {
      port: "resource-agent",
      operation,
      resource,
      ...this.#name(),
      ...(node !== undefined && { node }),
      ...(urgent === true && { urgent }),
    };
    const leftMs = Math.max(1, Math.ceil(endMs - this.clock.nowMs()));
    const bounded = timeLimit(leftMs, signal);
    return this.client.ask(call, leftMs, asOperationResult, bounded);
  }

  #name(): { readonly name?: string } {
    return this.settings.agent === undefined ? {} : { name: this.settings.agent };
  }

  #endMs({ withinMs = this.settings.withinMs }: OperationOptions): number {
    return this.clock.nowMs() + withinMs;
  }
}

type Failure = Extract<Asked<never>, { readonly ok: false }>;

/** The result is `not-here` when this node cannot call the function, because another node may be able to. */
function failureOf({ isUnknown, reason }: Failure, signal: AbortSignal): OperationResult {
  return { ok: false, kind: isUnknown || signal.aborted ? "timeout" : "not-here", reason };
}

function reasonOf(asked: Asked<OperationResult>): string {
  if (!asked.ok) return asked.reason;
  return asked.answer.reason ?? "";
}

function unconfirmed(work: Work, status: OperationResult): OperationResult {
  if (!status.ok)
    return { ...status, reason: `it is unknown whether the ${work} succeeded: ${status.reason}` };
  const why = status.reason === undefined ? "" : `: ${status.reason}`;
  const reason = `the function's status says ${status.state} after the ${work}${why}`;
  return { ok: false, kind: "timeout", reason };
}

/** Starts and stops on which a function may still be working although their calls have timed out. */
class UnsettledWork {
  /** For each resource the monotonic time at which the work has certainly ended. */
  readonly #endsMs = new Map<string, number>();

  add(resource: string, endsMs: number): void {
    const [oldest] = this.#endsMs.keys();
    if (oldest !== undefined && this.#endsMs.size >= MAX_UNSETTLED) this.#endsMs.delete(oldest);
    this.#endsMs.set(resource, endsMs);
  }

  settle(resource: string): void {
    this.#endsMs.delete(resource);
  }

  /** Time until the resource's earlier start or stop has certainly ended. */
  leftMs(resource: string, nowMs: number): number {
    return Math.max(0, (this.#endsMs.get(resource) ?? nowMs) - nowMs);
  }
}

/** Returns the function's own description of its agent. */
export class FunctionCatalogue implements AgentCatalogue {
  constructor(
    private readonly name: string,
    private readonly client: FunctionClient,
    private readonly settings: AgentConfig,
  ) {}

  /** Returns only the name from the configuration: each entry of `agents` is one agent. */
  async list(): Promise<readonly string[]> {
    return [this.name];
  }

  async describe(args: readonly string[], signal: AbortSignal): Promise<AgentLookup> {
    const { agent, withinMs } = this.settings;
    const resource = { name: this.name, args, parameters: {} };
    const call = {
      port: "resource-agent",
      operation: "describe",
      resource,
      ...(agent !== undefined && { name: agent }),
    } as const;
    const asked = await this.client.ask(call, withinMs, asLookup, signal);
    return asked.ok ? asked.answer : { ok: false, reason: asked.reason };
  }
}
