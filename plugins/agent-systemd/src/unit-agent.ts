// Starts, stops and monitors systemd units. A start or stop is judged by the state that `systemctl show` reports afterwards.
import { existsSync } from "node:fs";
import {
  type AgentCatalogue,
  type AgentLookup,
  type Clock,
  endingOf,
  type FailedOperation,
  type Logger,
  type OperationResult,
  type ProcessResult,
  quotedWords,
  type ResourceAgent,
  type ResourceSpec,
  timeLimit,
  pause,
} from "@systole/sdk";
import { type Answered, type Systemctl, unitName, type UnitState } from "./systemctl.js";

/** Pause between two calls of `systemctl show` while a unit is changing its state. */
const POLL_INTERVAL_MS = 100;
/** Number of times that a stop checks for processes that have survived SIGKILL, before it fails. */
const SURVIVOR_CHECKS = 20;
/** Time limit for the request that cancels an aborted start. */
const CANCEL_START_MS = 2000;

type ShownState = Answered<UnitState>;
const failed = (kind: FailedOperation["kind"], reason: string): FailedOperation => ({
  ok: false,
  kind,
  reason,
});

/**
 * `args[0]` of a resource is the unit. Start and stop wait for systemd's job, and then until the unit no longer changes its state. When a start is
 * aborted, systemd is asked to stop the unit. After a stop, a `failed` unit is reset to `inactive`, unless some of its processes have survived.
 */
export class UnitAgent implements ResourceAgent {
  readonly supports = { announce: false };
  readonly #systemctl: Systemctl;
  readonly #clock: Clock;
  readonly #log: Logger;

  constructor(systemctl: Systemctl, clock: Clock, log: Logger) {
    this.#systemctl = systemctl;
    this.#clock = clock;
    this.#log = log;
  }

  async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const name = unitName(resource.args[0]);
    if (!name.ok) return failed("not-here", name.problem);
    const { unit } = name;
    const before = await this.#settled(unit, signal);
    if (!before.ok) return before.answer;
    if (stateOf(before.value) === "running") return resultOf(before.value);
    const problem = loadProblem(unit, before.value);
    if (problem !== undefined) return failed("not-here", problem);
    if (before.value.file === "enabled") {
      const advice = `run systemctl disable ${unit}, because the cluster starts it`;
      this.#log.warn("systemd.enabled-at-boot", { unit, advice });
    }
    const order = await this.#systemctl.order("start", unit, signal);
    if (!order.ran) return await this.#cancelStart(unit, order.answer);
    const after = await this.#settled(unit, signal);
    if (!after.ok)
      return after.answer.kind === "timeout" ? this.#cancelStart(unit, after.answer) : after.answer;
    if (stateOf(after.value) === "running") return resultOf(after.value);
    return failed("error", failureReason("start", unit, order.result, after.value));
  }

  async stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const name = unitName(resource.args[0]);
    if (!name.ok) return failed("not-here", name.problem);
    const { unit } = name;
    const before = await this.#systemctl.show(unit, signal);
    if (!before.ok) return before.answer;
    if (before.value.active === "inactive") return { ok: true, state: "stopped" };
    const order = await this.#systemctl.order("stop", unit, signal);
    if (!order.ran) return order.answer;
    let after = await this.#settled(unit, signal);
    for (let checks = 1; checks < SURVIVOR_CHECKS && after.ok && hasSurvivors(after.value); checks += 1) {
      await pause(this.#clock, POLL_INTERVAL_MS, signal);
      after = await this.#settled(unit, signal);
    }
    if (!after.ok) return after.answer;
    if (hasSurvivors(after.value))
      return failed("error", `processes of ${unit} have survived its stop: see systemctl status ${unit}`);
    const state = stateOf(after.value);
    if (state === "failed" && order.result.exitCode === 0)
      await this.#systemctl.order("reset-failed", unit, signal);
    if (state === "running" || order.result.exitCode !== 0)
      return failed("error", failureReason("stop", unit, order.result, after.value));
    return { ok: true, state: "stopped" };
  }

  async status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const name = unitName(resource.args[0]);
    if (!name.ok) return failed("not-here", name.problem);
    const shown = await this.#settled(name.unit, signal);
    return shown.ok ? resultOf(shown.value) : shown.answer;
  }

  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const [problem] = await this.validate(
      { ...resource, args: resource.args.slice(0, 1), parameters: {} },
      signal,
    );
    const name = unitName(resource.args[0]);
    if (problem !== undefined || !name.ok) return problem;
    const missing = (await this.#systemctl.neededFiles(name.unit, signal)).find((path) => !existsSync(path));
    return missing && `${name.unit} needs ${missing}, which does not exist`;
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const name = unitName(resource.args[0]);
    if (!name.ok) return [name.problem];
    const unsupported = [...resource.args.slice(1), ...Object.keys(resource.parameters)];
    const problems = unsupported.map((parameter) => `a unit takes no parameters: remove "${parameter}"`);
    const shown = await this.#systemctl.show(name.unit, signal);
    const problem = shown.ok ? loadProblem(name.unit, shown.value) : shown.answer.reason;
    return problem === undefined ? problems : [...problems, problem];
  }

  /** Waits until the unit no longer changes its state, and returns that state. */
  async #settled(unit: string, signal: AbortSignal): Promise<ShownState> {
    for (;;) {
      const shown = await this.#systemctl.show(unit, signal);
      if (!shown.ok || !isChanging(shown.value)) return shown;
      await pause(this.#clock, POLL_INTERVAL_MS, signal);
      if (signal.aborted)
        return { ok: false, answer: failed("timeout", `${unit} was still ${shown.value.active}`) };
    }
  }

  /** After a start that was aborted: asks systemd to stop the unit. Returns `answer`. */
  async #cancelStart(unit: string, answer: FailedOperation): Promise<FailedOperation> {
    const cancellation = await this.#systemctl.stopWithoutWaiting(unit, timeLimit(CANCEL_START_MS));
    if (!cancellation.ran)
      this.#log.error("systemd.start-not-withdrawn", { unit, reason: cancellation.answer.reason });
    return answer;
  }
}

/** Returns whether the unit is changing its state. A service that systemd restarts again and again counts as failed. */
function isChanging({ active, sub }: UnitState): boolean {
  return active === "deactivating" || (active === "activating" && !sub.startsWith("auto-restart"));
}

/** Returns whether systemd has given up a stop because a process cannot be killed. */
function hasSurvivors({ active, controlGroup }: UnitState): boolean {
  return active === "failed" && controlGroup !== "";
}

function resultOf(unit: UnitState): OperationResult {
  const [state, pid] = [stateOf(unit), Number(unit.mainPid)];
  return { ok: true, state, ...(state === "running" && pid > 0 && { pid }) };
}

function stateOf({ active }: UnitState): "running" | "stopped" | "failed" {
  if (active === "active" || active === "reloading" || active === "refreshing") return "running";
  return active === "inactive" ? "stopped" : "failed";
}

/** Returns why the unit cannot be started on this node, or undefined. */
function loadProblem(unit: string, { load, loadError }: UnitState): string | undefined {
  switch (load) {
    case "loaded":
      return undefined;
    case "not-found":
      return `there is no unit ${unit}: install its package, or see systemctl list-unit-files`;
    case "masked":
      return `${unit} is masked: run systemctl unmask ${unit}`;
    default:
      return `${unit} cannot be loaded (${load}${loadError === "" ? "" : `: ${loadError}`}): see systemctl status ${unit}`;
  }
}

function failureReason(verb: string, unit: string, result: ProcessResult, state: UnitState): string {
  const now = `${unit} is ${state.active} (${state.sub}${state.result === "" ? "" : `, ${state.result}`})`;
  if (result.exitCode !== 0) return `systemctl ${verb} ${endingOf(result)}, and ${now}${quotedWords(result)}`;
  const oneshot = verb === "start" && state.active === "inactive";
  return oneshot
    ? `${unit} ended right after its start, but a resource must keep running: set RemainAfterExit=yes if it has Type=oneshot`
    : `after systemctl ${verb}, ${now}`;
}

/** Lists the services of this machine and describes units. */
export class UnitCatalogue implements AgentCatalogue {
  readonly #systemctl: Systemctl;

  constructor(systemctl: Systemctl) {
    this.#systemctl = systemctl;
  }

  /** Returns an empty list on a machine where systemd does not run. */
  async list(signal: AbortSignal): Promise<readonly string[]> {
    const services = await this.#systemctl.services(signal);
    return services.ok ? services.value.map((name) => `systemd:${name}`).toSorted() : [];
  }

  async describe(args: readonly string[], signal: AbortSignal): Promise<AgentLookup> {
    const name = unitName(args[0]);
    if (!name.ok) return { ok: false, reason: name.problem };
    const shown = await this.#systemctl.show(name.unit, signal);
    if (!shown.ok) return { ok: false, reason: shown.answer.reason };
    const { load, description, path, file } = shown.value;
    if (load === "not-found") return { ok: false, reason: `there is no unit ${name.unit} on this machine` };
    const facts = [path, file].filter((fact) => fact !== "").join(", ");
    const actions = ["start", "stop", "status"].map((action) => ({ name: action }));
    return { ok: true, description: { title: description, text: facts, parameters: [], actions } };
  }
}
