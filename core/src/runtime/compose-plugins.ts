// Creates the services of a composition, starts them after their dependencies, and stops them in the reverse order, each within a time limit.
import { type MadeService, ServiceContainer, type ServiceTable } from "../di/container.js";
import { Clock, ResourceAgent, type Startable, SystoleError, type Token } from "../ports/index.js";
import { type Declaration, inspectComposition, requiredPorts, ofCluster } from "./check-plugins.js";
import { type Composition, HOST, hostServiceName, throwProblems } from "./composition.js";
import { boundedCall, type CallOutcome, type Ending, reasonOf, rememberPlugin } from "./plugin-call.js";

/** The services of a node, created but not started. */
export interface ComposedPlugins {
  /** The service with this name; without a name, the one that would be injected. Throws `PLUGIN_UNRESOLVED`. */
  get<Port>(port: Token<Port>, name?: string): Port;
  /** Names of the services of a port, in the order of registration. */
  names(port: Token<unknown>): readonly string[];
  /** Starts all services after their dependencies. Throws `PLUGIN_START_FAILED`, and then has stopped those that had started. */
  start(signal: AbortSignal): Promise<void>;
  /** Stops all services in the reverse order. Throws `PLUGIN_STOP_FAILED` with all failures in `details.failures`. */
  stop(signal: AbortSignal): Promise<void>;
}

/**
 * Checks the composition, and creates the required services with their dependencies. Throws one `SystoleError` with the code of the first problem and
 * all problems in `details.problems`; then nothing was opened. `arrange` may change how the parts start.
 */
export async function composeInto(
  table: ServiceTable,
  composition: Composition,
  deadlines: LifecycleDeadlines = LIFECYCLE_DEADLINES,
  arrange: (parts: readonly LifecyclePart[]) => readonly LifecyclePart[] = (parts) => parts,
): Promise<ComposedPlugins> {
  const { problems, declarations } = await inspectComposition(composition);
  throwProblems(problems);
  const container = registerAll(table, composition, declarations);
  for (const { port, names } of requiredPorts(composition))
    for (const name of names ?? [undefined]) container.resolve(port, name);
  const clock = container.resolve(Clock);
  const made = container.seal();
  for (const { instance, owner } of made) rememberPlugin(instance, owner);
  const lifecycle = new Lifecycle(arrange(lifecycleParts(made)), clock, deadlines);
  return {
    get: (port, name) => container.resolve(port, name),
    names: (port) => container.names(port),
    start: (signal) => lifecycle.start(signal),
    stop: (signal) => lifecycle.stop(signal),
  };
}

function registerAll(
  table: ServiceTable,
  composition: Composition,
  declarations: readonly Declaration[],
): ServiceContainer {
  const container = new ServiceContainer(table);
  for (const offer of composition.hostServices)
    container.provideValue(HOST, offer.token, hostServiceName(offer), offer.value);
  for (const { owner, token, name, provider } of ofCluster(declarations))
    container.provide(owner, token, name, provider);
  container.freeze(composition.services);
  return container;
}

/** `start` and `stop` of an agent concern a resource, not the agent itself. */
const STARTS_SOMETHING_ELSE: ReadonlySet<string> = new Set([ResourceAgent.port]);

/** The services that must be started and stopped. */
export function lifecycleParts(made: readonly MadeService[]): readonly LifecyclePart[] {
  return made.flatMap(({ token, name, owner, instance }) =>
    !STARTS_SOMETHING_ELSE.has(token.port) && isStartable(instance)
      ? [{ plugin: owner, port: token.port, name, part: instance }]
      : [],
  );
}

export function isStartable(instance: unknown): instance is Startable {
  const { start, stop } = Object(instance) as Partial<Record<keyof Startable, unknown>>;
  return typeof start === "function" && typeof stop === "function";
}

export interface LifecyclePart {
  readonly plugin: string;
  readonly port: string;
  readonly name: string;
  readonly part: Startable;
}

export interface LifecycleDeadlines {
  /** Time limits for each part. */
  readonly startMs: number;
  readonly stopMs: number;
  /** How long a part may take to release what it has opened, after its signal has aborted. */
  readonly releaseMs: number;
}

export const LIFECYCLE_DEADLINES: LifecycleDeadlines = { startMs: 10_000, stopMs: 10_000, releaseMs: 1_000 };

/** A part that did not start or stop, for `details`. */
interface PartFailure {
  readonly plugin: string;
  readonly port: string;
  readonly name: string;
  readonly reason: string;
}

/** Starts and stops a list of parts once. */
export class Lifecycle {
  readonly #parts: readonly LifecyclePart[];
  readonly #clock: Clock;
  readonly #deadlines: LifecycleDeadlines;
  /** Aborts a running start when `stop` is called. */
  readonly #overtaken = new AbortController();
  /** Parts whose `start` was called, in that order. */
  readonly #begun: LifecyclePart[] = [];
  /** Parts that could not be stopped after a failed start. */
  #unwound: readonly PartFailure[] = [];
  #starting: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  /** `parts` must be sorted: each after all parts that it uses. */
  constructor(
    parts: readonly LifecyclePart[],
    clock: Clock,
    deadlines: LifecycleDeadlines = LIFECYCLE_DEADLINES,
  ) {
    this.#parts = parts;
    this.#clock = clock;
    this.#deadlines = deadlines;
  }

  /**
   * Starts the parts one after the other. When one fails or hangs, or the signal aborts, the parts that had begun are stopped in the reverse order,
   * and `PLUGIN_START_FAILED` names the plugin and the provider. Can be called once.
   */
  start(signal: AbortSignal): Promise<void> {
    if (this.#starting !== undefined || this.#stopping !== undefined)
      return Promise.reject(new SystoleError("PLUGIN_START_FAILED", "A lifecycle starts only once."));
    this.#starting = this.#startAll(AbortSignal.any([signal, this.#overtaken.signal]));
    return this.#starting;
  }

  /**
   * Stops all parts that had begun, in the reverse order, even if some fail; then throws `PLUGIN_STOP_FAILED` with all failures. Aborts a running
   * start first. Further calls return the same promise.
   */
  stop(signal: AbortSignal): Promise<void> {
    this.#stopping ??= this.#overtakeAndStop(signal);
    return this.#stopping;
  }

  async #startAll(signal: AbortSignal): Promise<void> {
    for (const part of this.#parts) {
      const outcome = await this.#startOne(part, signal);
      if (outcome.kind === "done") continue;
      // The parts must be stopped even though the signal of the start has aborted.
      this.#unwound = await this.#stopBegun(new AbortController().signal);
      throw startError(part, outcome, this.#deadlines.startMs, this.#unwound);
    }
  }

  #startOne(part: LifecyclePart, signal: AbortSignal): Promise<CallOutcome> | CallOutcome {
    if (signal.aborted) return { kind: "aborted", ending: { kind: "done" } };
    this.#begun.push(part);
    const bounds = { deadlineMs: this.#deadlines.startMs, releaseMs: this.#deadlines.releaseMs };
    return boundedCall(this.#clock, bounds, signal, (inner) => part.part.start(inner));
  }

  async #overtakeAndStop(signal: AbortSignal): Promise<void> {
    this.#overtaken.abort(new Error("stopped while starting"));
    // The caller of `start` gets its error; here only its end matters.
    await this.#starting?.catch(() => undefined);
    const failures = [...this.#unwound, ...(await this.#stopBegun(signal))];
    if (failures.length === 0) return;
    const sentences = failures.map(
      ({ plugin, port, name, reason }) => `${port}:${name} of ${plugin} ${reason}.`,
    );
    throw new SystoleError("PLUGIN_STOP_FAILED", `Not everything stopped: ${sentences.join(" ")}`, {
      details: { failures },
    });
  }

  async #stopBegun(signal: AbortSignal): Promise<readonly PartFailure[]> {
    const bounds = { deadlineMs: this.#deadlines.stopMs, releaseMs: this.#deadlines.releaseMs };
    const failures: PartFailure[] = [];
    for (let next = this.#begun.pop(); next !== undefined; next = this.#begun.pop()) {
      const { part, ...who } = next;
      const outcome = await boundedCall(this.#clock, bounds, signal, (inner) => part.stop(inner));
      const ending = "ending" in outcome ? outcome.ending : outcome;
      // A stop that ended after its time limit has still succeeded.
      if (ending.kind !== "done")
        failures.push({ ...who, reason: reasonSentence(outcome, bounds.deadlineMs) });
    }
    return failures;
  }
}

function startError(
  { plugin, port, name }: LifecyclePart,
  outcome: CallOutcome,
  deadlineMs: number,
  stopFailures: readonly PartFailure[],
): SystoleError {
  const reason = reasonSentence(outcome, deadlineMs);
  const left = stopFailures.map((failure) => `${failure.port}:${failure.name}`).join(", ");
  const clearing = left === "" ? "What had started is stopped." : `Not stopped again: ${left}.`;
  const cause = outcome.kind === "failed" ? outcome.error : undefined;
  return new SystoleError(
    "PLUGIN_START_FAILED",
    `${port}:${name} of plugin ${plugin} did not start: it ${reason}. ${clearing}`,
    {
      retryable: (cause as { readonly retryable?: unknown } | undefined)?.retryable === true,
      details: { plugin, port, name, outcome: outcome.kind, reason, stopFailures },
      cause,
    },
  );
}

/** What happened to a part, as the end of a sentence that begins with its name. */
function reasonSentence(outcome: CallOutcome, deadlineMs: number): string {
  switch (outcome.kind) {
    case "done":
      return "succeeded";
    case "failed":
      return `failed: ${reasonOf(outcome.error)}`;
    case "timeout":
      return `took longer than ${deadlineMs} ms${endingSentence(outcome.ending)}`;
    case "aborted":
      return `was aborted${endingSentence(outcome.ending)}`;
  }
}

function endingSentence(ending: Ending): string {
  switch (ending.kind) {
    case "done":
      return "";
    case "failed":
      return ` and then failed: ${reasonOf(ending.error)}`;
    case "hung":
      return " and does not react to being aborted";
  }
}
