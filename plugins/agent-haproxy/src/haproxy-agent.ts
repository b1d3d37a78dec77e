// The resource agent for HAProxy: the steps that `ProxyAgent` asks for, and the drain after a switchover. It drains beside a second HAProxy, because a
// reload closes idle connections even when a request is on its way, and `option idle-close-on-response` cannot be added without editing the operator's files.
import {
  type Clock,
  type FailedOperation,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type Processes,
  type ResourceSpec,
  pause,
  timeLimit,
} from "@systole/sdk";
import {
  isAlive,
  type ProcessIdentity,
  ProxyAgent,
  readNote,
  SystemdUnits,
  type UnitInvocation,
} from "@systole/sdk/node";
import { Control, UNIT } from "./control.js";
import { DEFAULTS_FILE, type Proxy, proxyOf } from "./proxy.js";
import { pidsOf, type Running, survey, type Survey } from "./survey.js";
import { reportTo } from "./events.js";

/** During a reload the process table shows no working HAProxy for a moment. It must be the same this often, with this pause, before that counts. */
const LOOKS = 4;
const LOOK_EVERY_MS = 100;
/** If it keeps changing, as in a series of reloads. */
const MOST_LOOKS = 20;
/** An HAProxy that goes on serving is renewed only if a drain lasts this long, because a renewal resets its counters and the states of its servers. */
const LONG_DRAIN_MS = 3000;
const ASK_UNIT_MS = 2000;
const RUNNING: OperationResult = { ok: true, state: "running" };

type Outcome = Promise<FailedOperation | undefined>;

/** Runs one HAProxy for each resource, in master-worker mode. */
export class HaproxyAgent extends ProxyAgent<Proxy, Survey> {
  readonly #control: Control;
  /** By resource: a renewal under way. A start and a stop wait for it, because it replaces processes. */
  readonly #renewals = new Map<string, Promise<unknown>>();
  /** By pid file: the main process, if the last survey has found one. */
  readonly #mains = new Map<string, ProcessIdentity>();
  /** What systemd has said last. Checks and moves rely on it, so that they need no `systemctl`. */
  #unit: UnitInvocation | undefined;

  constructor(
    processes: Processes,
    log: Logger,
    clock: Clock,
    private readonly defaultsFile = DEFAULTS_FILE,
  ) {
    const units = new SystemdUnits(processes, clock, log);
    super("haproxy", units, log, clock);
    this.#control = new Control(processes, clock, units);
  }

  override async start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    await this.#renewals.get(resource.name);
    return super.start(resource, signal);
  }

  override async stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    await this.#renewals.get(resource.name);
    return super.stop(resource, signal);
  }

  override async warm(
    resource: ResourceSpec,
    signal: AbortSignal,
    options?: OperationOptions,
  ): Promise<OperationResult> {
    await this.#renewals.get(resource.name);
    return super.warm(resource, signal, options);
  }

  drain(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate(resource, signal, async (proxy) => {
      if (!(await this.isIdle(proxy))) await pause(this.clock, LONG_DRAIN_MS, signal);
      // The drains of several addresses need only one renewal at a time.
      if (signal.aborted || this.#renewals.has(resource.name)) return RUNNING;
      const renewal = this.operate(resource, signal, (current) => this.#renew(current, signal));
      this.#renewals.set(resource.name, renewal);
      const result = await renewal;
      this.#renewals.delete(resource.name);
      if (!result.ok && !signal.aborted)
        reportTo(this.log)("haproxy.drain-skipped", { resource: resource.name, why: result.reason });
      return result;
    });
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const proxy = await this.locate(resource, signal, false);
    if (proxy.problems.length > 0) return proxy.problems;
    const refusal = await this.refusalOf(proxy, signal);
    return refusal === undefined ? [] : [refusal];
  }

  protected async locate(resource: ResourceSpec, _signal: AbortSignal, isUrgent: boolean): Promise<Proxy> {
    const known = isUrgent ? this.#unit : undefined;
    const unit = known ?? (await this.#control.units.invocationOf(UNIT, timeLimit(ASK_UNIT_MS)));
    // A systemd that does not answer has not changed the unit.
    if (unit.command.length > 0) this.#unit = unit;
    return proxyOf(resource, this.#unit ?? unit, this.defaultsFile);
  }

  protected async survey(proxy: Proxy, signal: AbortSignal): Promise<Survey> {
    const found = await this.#settled(proxy, signal);
    if (found.state === "running") this.#mains.set(proxy.pidFile, found.master ?? found.worker);
    else this.#mains.delete(proxy.pidFile);
    return found;
  }

  protected async refusalOf(proxy: Proxy, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#control.test(proxy, signal))?.reason;
  }

  protected launch(proxy: Proxy, _found: Survey, _isIdle: boolean, signal: AbortSignal): Outcome {
    return this.#control.start(proxy, signal);
  }

  protected load(proxy: Proxy, running: Running, signal: AbortSignal): Outcome {
    return this.#control.reload(proxy, running, signal);
  }

  protected end(proxy: Proxy, _isUrgent: boolean, signal: AbortSignal): Outcome {
    this.#mains.delete(proxy.pidFile);
    return this.#control.end(proxy, signal);
  }

  protected unitOf(proxy: Proxy, signal: AbortSignal): Promise<string | undefined> {
    return this.#control.unitOf(proxy, signal);
  }

  async #settled(proxy: Proxy, signal: AbortSignal): Promise<Survey> {
    for (let looks = 1, alike = 0, before = ""; ; looks += 1) {
      // A reload keeps the main process, or ends it only when its successor listens.
      const main = this.#mains.get(proxy.pidFile);
      const hasEnded = main !== undefined && !isAlive(main);
      const found = await survey(proxy);
      const isUnknown = found.state === "stopped" && (await readNote(proxy.notePath)) === "";
      if (found.state === "running" || isUnknown || looks === MOST_LOOKS) return found;
      // A survey takes time, in which the successor may have been replaced in turn. Two that find the same processes, which may be none, have missed
      // nothing if no successor has written the pid file between them.
      const seen = `${pidsOf(found.processes)};${await readNote(proxy.pidFile)}`;
      alike = seen === before ? alike + 1 : 1;
      if (alike >= (hasEnded ? 2 : LOOKS)) return found;
      before = seen;
      if (!hasEnded) await pause(this.clock, LOOK_EVERY_MS, signal);
    }
  }

  async #renew(proxy: Proxy, signal: AbortSignal): Promise<OperationResult> {
    const found = await survey(proxy);
    if (found.state !== "running") return { ok: true, state: "stopped" };
    if (await this.hasChanged(proxy, found))
      return { ok: false, kind: "error", reason: "its configuration was changed and not loaded yet" };
    return (await this.#control.renew(proxy, found, await this.isIdle(proxy), signal)) ?? RUNNING;
  }
}
