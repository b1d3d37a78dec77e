// The resource agent `ocf`: runs the actions of OCF agents that each operation needs, and checks whether an agent suits a resource.
import type {
  AgentDescription,
  Logger,
  OperationOptions,
  OperationResult,
  Processes,
  ResourceAgent,
  ResourceSpec,
} from "@systole/sdk";
import { OcfCatalogue, promotionRefusal } from "./ocf-catalogue.js";
import type { OcfConfig } from "./ocf-environment.js";
import {
  answerToDemote,
  answerToMonitor,
  answerToPromote,
  answerToStart,
  answerToStop,
  OcfActions,
} from "./ocf-actions.js";

/**
 * `args` of a resource are provider and type, `parameters` go to the agent. After a start the agent's exit code is trusted, because the regular
 * status notices a resource that does not run. An agent is refused with `not-here` if it is useful only in promotable groups and the group is not
 * promotable, or if the group is promotable and the agent cannot be promoted.
 */
export class OcfAgent implements ResourceAgent {
  readonly supports = { announce: false, promote: true };
  readonly #log: Logger;
  readonly #catalogue: OcfCatalogue;
  readonly #actions: OcfActions;
  /** Resources that were started on this node. Their agents are told that `monitor` is called regularly. */
  readonly #started = new Set<string>();

  constructor(config: OcfConfig, processes: Processes, log: Logger) {
    this.#log = log;
    this.#catalogue = new OcfCatalogue(config, processes);
    this.#actions = new OcfActions(config, processes, log);
  }

  async start(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const refusal = await this.#refusal(resource, signal);
    if (refusal !== undefined) return { ok: false, kind: "not-here", reason: refusal };
    const run = await this.#actions.run(resource, "start", signal, options);
    if (!run.ran) return run.answer;
    const answer = answerToStart(run.result, run.reason, resource.promotable !== undefined);
    if (answer.ok) this.#started.add(resource.name);
    return this.#actions.withScore(resource, answer);
  }

  adopt(resource: ResourceSpec): Promise<OperationResult> {
    this.#started.add(resource.name);
    return Promise.resolve({ ok: true, state: "running" });
  }

  async stop(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    let run = await this.#actions.run(resource, "stop", signal, options);
    // Some agents refuse to stop a promoted resource.
    if (run.ran && (run.result.exitCode === 8 || run.result.exitCode === 9)) {
      await this.#actions.run(resource, "demote", signal, options);
      run = await this.#actions.run(resource, "stop", signal, options);
    }
    if (!run.ran) return run.answer;
    const answer = answerToStop(run.result, run.reason, this.#started.has(resource.name));
    if (answer.ok) this.#started.delete(resource.name);
    return answer;
  }

  async promote(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const run = await this.#actions.run(resource, "promote", signal, options);
    return run.ran ? this.#actions.withScore(resource, answerToPromote(run.result, run.reason)) : run.answer;
  }

  async demote(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const run = await this.#actions.run(resource, "demote", signal, options);
    return run.ran ? this.#actions.withScore(resource, answerToDemote(run.result, run.reason)) : run.answer;
  }

  async status(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const startedHere = this.#started.has(resource.name);
    const run = await this.#actions.run(resource, "monitor", signal, { ...options, recurs: startedHere });
    if (!run.ran) return run.answer;
    const promotable = resource.promotable !== undefined;
    const answer = answerToMonitor(run.result, run.reason, { startedHere, promotable });
    const isDegraded = run.result.exitCode === 190 || run.result.exitCode === 191;
    if (answer.ok && (answer.state === "failed" || isDegraded))
      this.#log.warn("ocf.monitor-complains", { resource: resource.name, reason: run.reason });
    // Reads the agent's description now, so that the first start does not have to wait for it.
    if (!startedHere) await this.#catalogue.describe(resource.args, signal);
    return this.#actions.withScore(resource, answer);
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const lookup = await this.#catalogue.describe(resource.args, signal);
    if (!lookup.ok) return [lookup.reason];
    const refusal = await this.#refusal(resource, signal);
    const problems = [...parameterProblems(resource, lookup.description)];
    if (refusal !== undefined) problems.push(refusal);
    const run = await this.#actions.run(resource, "validate-all", signal);
    if (!run.ran) return [...problems, run.answer.reason];
    // Exit code 3 means that the agent does not support this action.
    const isValid = run.result.exitCode === 0 || run.result.exitCode === 3;
    return isValid ? problems : [...problems, run.reason];
  }

  /** Returns why the agent cannot be used for this resource, or undefined. An agent that has no valid description is used. */
  async #refusal({ args, promotable }: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const lookup = await this.#catalogue.describe(args, signal);
    if (!lookup.ok) return undefined;
    const [provider = "", type = ""] = args;
    return promotionRefusal({ provider, type }, lookup.description, promotable !== undefined);
  }
}

/** Variables of the cluster manager. They may be set for every resource, although agents do not list them as parameters. */
const ALWAYS_KNOWN = /^(OCF_CHECK_LEVEL|CRM_meta_.+|trace_ra|trace_file|ignore_deprecation)$/;

/** Returns a sentence for each unknown parameter and each required one that is missing. */
function parameterProblems(
  { parameters }: Pick<ResourceSpec, "parameters">,
  { parameters: described }: Pick<AgentDescription, "parameters">,
): readonly string[] {
  const names = described.map(({ name }) => name);
  const unknown = Object.keys(parameters)
    .filter((name) => !names.includes(name) && !ALWAYS_KNOWN.test(name))
    .map((name) => `the agent has no parameter ${name}; it has ${names.join(", ") || "none"}`);
  const missing = described
    .filter(
      ({ name, required, default: fallback }) => required && fallback === undefined && !parameters[name],
    )
    .map(({ name, title }) => `the parameter ${name} is required${title === "" ? "" : ` (${title})`}`);
  return [...unknown, ...missing];
}
