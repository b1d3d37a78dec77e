// The resource agent `ocf`: runs the actions of OCF agents that each operation needs, and checks whether an agent suits a resource.
import { readFile } from "node:fs/promises";
import type {
  AgentAction,
  AgentDescription,
  Attributes,
  OperationOptions,
  OperationResult,
  ResourceAgent,
  ResourceSpec,
} from "@systole/sdk";
import { ADD_ADDRESS, NEED_ADDRESSES, ONE_AT_A_TIME, refusalOf, unpromotedRemark } from "./known-agents.js";
import {
  type ActionRun,
  type ActionServices,
  answerToDemote,
  answerToMonitor,
  answerToPromote,
  answerToStart,
  answerToStop,
  locateAgent,
  OcfActions,
} from "./ocf-actions.js";
import { OcfCatalogue } from "./ocf-catalogue.js";
import { commonEnvironment, type OcfAction, type OcfConfig } from "./ocf-environment.js";
import { promotionAttribute } from "./promotion-score.js";
import { NO_PROGRAMS, tryScript } from "./run-script.js";
import { StartLock } from "./start-lock.js";

export interface OcfServices extends ActionServices {
  readonly attributes: Attributes;
}

/** What is known about the agent of a resource before it is run. */
interface Suitability {
  /** Absent: the agent has no valid description, and is used nevertheless. */
  readonly description?: AgentDescription;
  /** Why the agent must not be run for this resource. */
  readonly refusal?: string | undefined;
}

const NOT_ISOLATED =
  "OCF agents were not asked whether their parameters are valid, because they may change files when asked, and preventing that needs `unshare`, mount namespaces and overlayfs";

const STOPPED = { ok: true, state: "stopped" } as const;

/**
 * `args` of a resource are provider and type, `parameters` go to the agent. After a start the agent's exit code is trusted, because the regular
 * status notices a resource that does not run. An agent that is refused is only asked for its description: its resource counts as stopped, and its
 * start fails with `not-here`.
 */
export class OcfAgent implements ResourceAgent {
  readonly supports = { announce: false, promote: true };
  readonly #config: OcfConfig;
  readonly #services: OcfServices;
  readonly #catalogue: OcfCatalogue;
  readonly #actions: OcfActions;
  /** Resources that were started or found running on this node, and not stopped since. Their agents are not judged again. */
  readonly #running = new Map<string, Suitability>();
  #canIsolate: Promise<boolean> | undefined;

  constructor(config: OcfConfig, services: OcfServices) {
    this.#config = config;
    this.#services = services;
    this.#catalogue = new OcfCatalogue(config, services);
    this.#actions = new OcfActions(config, services);
  }

  async start(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const agent = await this.#suitability(resource, signal);
    const start = async (): Promise<OperationResult> => {
      const run = await this.#run(resource, "start", signal, options, agent);
      return run.ran ? answerToStart(run.result, run.reason, resource.promotable !== undefined) : run.answer;
    };
    const answer = await (this.#startLock(resource)?.during(signal, start) ?? start());
    if (answer.ok) this.#running.set(resource.name, agent);
    return answer;
  }

  async stop(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const hasRun = this.#running.has(resource.name);
    let run = await this.#run(resource, "stop", signal, options);
    // Some agents refuse to stop a promoted resource.
    if (run.ran && (run.result.exitCode === 8 || run.result.exitCode === 9)) {
      await this.#run(resource, "demote", signal, options);
      run = await this.#run(resource, "stop", signal, options);
    }
    if (!run.ran) return run.answer.kind === "not-here" && !hasRun ? STOPPED : run.answer;
    const answer = answerToStop(run.result, run.reason, hasRun);
    if (answer.ok) this.#running.delete(resource.name);
    return answer;
  }

  async promote(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const run = await this.#run(resource, "promote", signal, options);
    return run.ran ? answerToPromote(run.result, run.reason) : run.answer;
  }

  async demote(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const run = await this.#run(resource, "demote", signal, options);
    return run.ran ? answerToDemote(run.result, run.reason) : run.answer;
  }

  async notify(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const run = await this.#run(resource, "notify", signal, options);
    return run.ran ? answerToStart(run.result, run.reason, false) : run.answer;
  }

  /** The metadata has an entry for each role and depth of a check. */
  async timeLimitMs(resource: ResourceSpec, action: AgentAction, signal: AbortSignal): Promise<number> {
    const { description } = await this.#suitability(resource, signal);
    const entries = description?.actions.filter(
      ({ name }) => name === (action === "status" ? "monitor" : action),
    );
    return Math.max(0, ...(entries ?? []).map(({ timeoutMs = 0 }) => timeoutMs));
  }

  async canReload(before: ResourceSpec, after: ResourceSpec, signal: AbortSignal): Promise<boolean> {
    if (before.args.join(":") !== after.args.join(":")) return false;
    const { description } = await this.#suitability(after, signal);
    const changed = (["parameters", "parameterFiles"] as const).flatMap((kind) =>
      Object.keys({ ...before[kind], ...after[kind] }).filter(
        (name) => before[kind]?.[name] !== after[kind]?.[name],
      ),
    );
    const reloadable = description?.parameters.flatMap((one) => (one.reloadable ? one.name : [])) ?? [];
    return changed.length > 0 && changed.every((name) => reloadable.includes(name));
  }

  async reload(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const agent = await this.#suitability(resource, signal);
    const action = offers(agent, "reload-agent") ? "reload-agent" : "reload";
    const run = await this.#run(resource, action, signal, options, agent);
    return run.ran ? answerToStart(run.result, run.reason, resource.promotable !== undefined) : run.answer;
  }

  async status(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    const agent = await this.#suitability(resource, signal);
    if (agent.refusal !== undefined) return STOPPED;
    await this.#startLock(resource)?.release();
    const run = await this.#run(resource, "monitor", signal, options, agent);
    if (!run.ran) return run.answer;
    const promotable = resource.promotable !== undefined;
    const hasRun = this.#running.has(resource.name);
    const answer = answerToMonitor(run.result, run.reason, { hasRun, promotable });
    if (!answer.ok) return answer;
    if (answer.state === "failed" || run.result.exitCode === 190 || run.result.exitCode === 191)
      this.#services.log.warn("ocf.monitor-complains", { resource: resource.name, reason: run.reason });
    // Agents give the same exit code for a service that is broken and for a check that could not connect once, so it must be confirmed.
    if (answer.state === "failed" && answer.role === undefined && options?.monitor !== undefined)
      return { ok: false, kind: "error", reason: run.reason };
    if (answer.state === "running" && !hasRun) this.#running.set(resource.name, agent);
    return {
      ...answer,
      ...(promotable && { promotionAttribute: promotionAttribute(resource) }),
      ...(isNotified(resource, agent) && { needsNotifications: true }),
    };
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const lookup = await this.#catalogue.describe(resource.args, signal, { isolated: true });
    if (!lookup.ok) return [lookup.reason];
    const problems = parameterProblems(
      { ...resource.parameters, ...resource.parameterFiles },
      lookup.description,
    );
    const refusal = await this.#validateAll(resource, signal);
    return refusal === undefined ? problems : [...problems, refusal];
  }

  /** Accepts an unknown parameter, and an agent without a description: `validate` reports both, but neither prevents a start. */
  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const located = await locateAgent(this.#config.root, resource.args);
    if (!located.found) return located.problem;
    const agent = await this.#suitability(resource, signal);
    return offers(agent, "validate-all") ? this.#validateAll(resource, signal) : agent.refusal;
  }

  /** Agents that add an address do not notice that its interface has lost its link. */
  async obstacle({ args, parameters: { nic } }: ResourceSpec): Promise<string | undefined> {
    if (nic === undefined || !ADD_ADDRESS.has(args.join(":"))) return undefined;
    const [name = ""] = nic.split(":");
    const state = await readFile(`/sys/class/net/${name}/operstate`, "latin1").catch(() => "");
    return state.trim().endsWith("down")
      ? `${name} is down or has no link; check it and its cable`
      : undefined;
  }

  async #validateAll(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const run = await this.#run(resource, "validate-all", signal);
    if (!run.ran) return run.answer.reason;
    // Exit code 3 means that the agent does not support this action.
    const accepted = NEED_ADDRESSES.has(resource.args.join(":")) ? [0, 3, 5] : [0, 3];
    return accepted.includes(run.result.exitCode ?? 1) ? undefined : run.reason;
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const nothing = { command: "true", args: [], env: commonEnvironment(this.#config) };
    this.#canIsolate ??= tryScript(this.#services, nothing, signal).then((run) => run !== undefined);
    const { description } = resource.promotable ? {} : await this.#suitability(resource, signal);
    const remark = description && unpromotedRemark(resource.args.join(":"), description);
    return [(await this.#canIsolate) ? [] : NOT_ISOLATED, remark ?? []].flat();
  }

  #startLock({ name, args, clone }: ResourceSpec): StartLock | undefined {
    return clone && ONE_AT_A_TIME.has(args.join(":")) ? new StartLock(name, this.#services) : undefined;
  }

  async #run(
    resource: ResourceSpec,
    action: OcfAction,
    signal: AbortSignal,
    options?: OperationOptions,
    known?: Suitability,
  ): Promise<ActionRun> {
    const agent = known ?? (await this.#suitability(resource, signal));
    if (agent.refusal !== undefined)
      return { ran: false, answer: { ok: false, kind: "not-here", reason: agent.refusal } };
    return this.#actions.run(resource, action, signal, { ...options, notified: isNotified(resource, agent) });
  }

  async #suitability(
    { name, args, clone, promotable }: ResourceSpec,
    signal: AbortSignal,
  ): Promise<Suitability> {
    const known = this.#running.get(name);
    // Only the description says whether a clone needs notifications.
    if (known !== undefined && (known.description !== undefined || clone === undefined)) return known;
    // On a slow machine the operation of a clone must time out rather than run without notifications.
    const lookup = await this.#catalogue.describe(args, signal, clone && { withinMs: Infinity });
    const description = lookup.ok ? lookup.description : undefined;
    const [provider = "", type = ""] = args;
    const hasAttributes = this.#services.cluster.view().attributes !== undefined;
    const hasPrograms = this.#services.programs !== NO_PROGRAMS;
    const use = { promotable: promotable !== undefined, hasAttributes, hasPrograms };
    return { ...(description && { description }), refusal: refusalOf({ provider, type }, description, use) };
  }
}

function offers({ description }: Suitability, action: OcfAction): boolean {
  return description?.actions.some(({ name }) => name === action) === true;
}

function isNotified({ clone, promotable }: ResourceSpec, agent: Suitability): boolean {
  return (clone ?? promotable) !== undefined && offers(agent, "notify");
}

/** Variables of the cluster manager. They may be set for every resource, although agents do not list them as parameters. */
const ALWAYS_KNOWN = /^(OCF_CHECK_LEVEL|CRM_meta_.+|trace_ra|trace_file|ignore_deprecation)$/;

/** Returns a sentence for each unknown parameter and each required one that is missing. */
function parameterProblems(
  parameters: ResourceSpec["parameters"],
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
