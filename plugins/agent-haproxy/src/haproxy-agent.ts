// The resource agent for HAProxy: start, stop, status, and the steps of a planned move.
import { dirname } from "node:path";
import {
  type Clock,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type Processes,
  programNotStarted,
  type ResourceAgent,
  type ResourceSpec,
  pause,
  timeLimit,
} from "@systole/sdk";
import { isAlive, type ProcessIdentity, type UnitInvocation } from "@systole/sdk/node";
import { ABORTED, Control, isOutdated, UNIT } from "./control.js";
import { DEFAULTS_FILE, digestOf, type Proxy, proxyOf, statsSockets } from "./proxy.js";
import { pidsOf, readRecord, type Running, survey, type Survey, writeRecord, workerName } from "./survey.js";

/** During a reload the process table shows no working HAProxy for a moment. It is read this often, with this pause, before that counts. */
const LOOKS = 4;
const LOOK_EVERY_MS = 100;
/** An HAProxy that goes on serving is renewed only if a drain lasts this long, because a renewal resets its counters and the states of its servers. */
const LONG_DRAIN_MS = 3000;
/** A configuration that is refused or not loaded is reported again after this time. */
const REPORT_INTERVAL_MS = 60_000;
const ASK_UNIT_MS = 2000;
const RUNNING: OperationResult = { ok: true, state: "running" };
const STOPPED: OperationResult = { ok: true, state: "stopped" };

/** Runs one HAProxy for each resource, in master-worker mode. One that `warm` has started or left running counts as stopped until a start. */
export class HaproxyAgent implements ResourceAgent {
  readonly supports = { announce: false, handover: true };
  readonly #control: Control;
  /** By resource: a renewal under way. A start and a stop wait for it, because it replaces processes. */
  readonly #renewals = new Map<string, Promise<unknown>>();
  /** By resource: the last changed configuration that was reported. */
  readonly #reported = new Map<string, { readonly digest: string; readonly atMs: number }>();
  /** By pid file: the main process that was reported last. */
  readonly #mains = new Map<string, ProcessIdentity>();
  /** What systemd has said last. Checks and moves rely on it, so that they need no `systemctl`. */
  #unit: UnitInvocation | undefined;

  constructor(
    processes: Processes,
    private readonly log: Logger,
    private readonly clock: Clock,
    private readonly defaultsFile = DEFAULTS_FILE,
  ) {
    this.#control = new Control(processes, clock, log);
  }

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#with(resource, signal, (proxy) => this.#bringUp(resource, proxy, { idle: false }, signal));
  }

  async files(resource: ResourceSpec): Promise<readonly string[]> {
    return (await this.#proxyOf(resource)).files;
  }

  async directories(resource: ResourceSpec): Promise<readonly string[]> {
    const proxy = await this.#proxyOf(resource);
    return [proxy.pidFile, ...statsSockets(proxy)].map((path) => dirname(path));
  }

  async test(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    return (await this.#control.test(await this.#proxyOf(resource), signal))?.reason;
  }

  async isOutdated(resource: ResourceSpec): Promise<boolean> {
    const proxy = await this.#proxyOf(resource);
    const [found, record] = [await survey(proxy), await readRecord(proxy)];
    return found.state === "running" && record?.idle !== true && isOutdated(proxy, found);
  }

  /** An idle HAProxy loads its files when it starts. */
  async reload(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    const proxy = await this.#proxyOf(resource);
    const [found, record] = [await survey(proxy), await readRecord(proxy)];
    if (found.state !== "running" || record?.idle === true) return STOPPED;
    if (record?.worker === workerName(found) && record.digest === (await digestOf(proxy))) return RUNNING;
    return (await this.#control.reload(proxy, found, signal)) ?? RUNNING;
  }

  stop(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#with(resource, signal, async (proxy) => {
      await this.#renewals.get(resource.name);
      this.#reported.delete(resource.name);
      this.#mains.delete(proxy.pidFile);
      return (await this.#control.end(proxy, signal)) ?? STOPPED;
    });
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#with(resource, signal, async (proxy) => {
      const found = await this.#afterUnit(proxy, await this.#settled(proxy, signal), signal);
      if (signal.aborted) return ABORTED;
      if (found.pausedBy !== undefined) return { ok: true, state: found.state, pausedBy: found.pausedBy };
      if (found.state === "stopped") return STOPPED;
      if ((await readRecord(proxy))?.idle === true) return { ...STOPPED, idle: true };
      if (found.state !== "running") return { ok: true, state: "failed", reason: found.reason ?? "" };
      if (await isOutdated(proxy, found)) await this.#handleChange(resource, proxy, found, signal);
      return this.#running(proxy, found);
    });
  }

  warm(
    resource: ResourceSpec,
    signal: AbortSignal,
    { handover }: OperationOptions = {},
  ): Promise<OperationResult> {
    return this.#with(resource, signal, async (proxy) => {
      if (handover !== true) return STOPPED;
      const found = await this.#settled(proxy, signal);
      if (found.state === "stopped" || (await readRecord(proxy))?.idle === true)
        return await this.#bringUp(resource, proxy, { idle: true }, signal);
      if (found.state !== "running") return { ok: true, state: "failed" };
      await recordRole(proxy, found, { idle: true });
      return STOPPED;
    });
  }

  drain(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#with(resource, signal, async (proxy) => {
      if ((await readRecord(proxy))?.idle !== true) await pause(this.clock, LONG_DRAIN_MS, signal);
      // The drains of several addresses need only one renewal at a time.
      if (signal.aborted || this.#renewals.has(resource.name)) return RUNNING;
      const renewal = this.#with(resource, signal, (current) => this.#renew(current, signal));
      this.#renewals.set(resource.name, renewal);
      const result = await renewal;
      this.#renewals.delete(resource.name);
      if (!result.ok && !signal.aborted)
        this.log.warn("haproxy.drain-skipped", { resource: resource.name, why: result.reason });
      return result;
    });
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const proxy = await this.#proxyOf(resource);
    if (proxy.problems.length > 0) return proxy.problems;
    const refusal = await this.#control.test(proxy, signal);
    return refusal === undefined ? [] : [refusal.reason];
  }

  async unit(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    return this.#control.unitOf(await this.#proxyOf(resource), signal);
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const unit = await this.unit(resource, signal);
    return unit === undefined ? [] : this.#control.units.remarks(unit, signal);
  }

  async #proxyOf(resource: ResourceSpec, known?: UnitInvocation): Promise<Proxy> {
    const unit = known ?? (await this.#control.units.invocationOf(UNIT, timeLimit(ASK_UNIT_MS)));
    // A systemd that does not answer has not changed the unit.
    if (unit.command.length > 0) this.#unit = unit;
    return proxyOf(resource, this.#unit ?? unit, this.defaultsFile);
  }

  async #with(
    resource: ResourceSpec,
    signal: AbortSignal,
    operation: (proxy: Proxy) => Promise<OperationResult>,
  ): Promise<OperationResult> {
    try {
      return signal.aborted ? ABORTED : await operation(await this.#proxyOf(resource, this.#unit));
    } catch (cause) {
      return programNotStarted(cause);
    }
  }

  #running({ pidFile }: Proxy, found: Survey): OperationResult {
    if (found.state !== "running") return RUNNING;
    const main = found.master ?? found.worker;
    this.#mains.set(pidFile, main);
    return { ok: true, state: "running", pid: main.pid };
  }

  async #settled(proxy: Proxy, signal: AbortSignal): Promise<Survey> {
    for (let looks = 1, before = ""; ; looks += 1) {
      // A reload keeps the main process, or ends it only when its successor listens.
      const main = this.#mains.get(proxy.pidFile);
      const hasEnded = main !== undefined && !isAlive(main);
      const found = await survey(proxy);
      const isUnknown = found.state === "stopped" && (await readRecord(proxy)) === undefined;
      // A survey takes time, in which the successor may have been replaced in turn. Two that find the same processes have missed nothing.
      const isOver = hasEnded && pidsOf(found.processes) === before;
      if (found.state === "running" || isUnknown || isOver || looks === LOOKS) return found;
      before = pidsOf(found.processes);
      if (!hasEnded) await pause(this.clock, LOOK_EVERY_MS, signal);
    }
  }

  /** `systemctl restart` is no failure: if HAProxy does not work, this waits for its unit and looks again. */
  async #afterUnit(
    proxy: Proxy,
    found: Survey,
    signal: AbortSignal,
  ): Promise<Survey & { readonly pausedBy?: string }> {
    const unit = found.state === "running" ? undefined : await this.#control.unitOf(proxy, signal);
    const ofUnit = unit === undefined ? undefined : await this.#control.units.status(unit, signal);
    if (ofUnit?.ok !== true) return found;
    if (ofUnit.pausedBy !== undefined) return { ...found, pausedBy: ofUnit.pausedBy };
    if (ofUnit.state === "stopped") return found;
    if (ofUnit.state === "failed")
      return { processes: found.processes, state: "failed", reason: ofUnit.reason ?? "" };
    this.#mains.delete(proxy.pidFile);
    return this.#settled(proxy, signal);
  }

  /** One that was idle loads changed files first, as a new one would. If it refuses them, it serves with the old ones. */
  async #bringUp(
    resource: ResourceSpec,
    proxy: Proxy,
    role: Role,
    signal: AbortSignal,
  ): Promise<OperationResult> {
    await this.#renewals.get(resource.name);
    const found = await this.#settled(proxy, signal);
    if (found.state === "running") {
      const wasIdle = (await readRecord(proxy))?.idle === true;
      if (wasIdle && (await isOutdated(proxy, found))) await this.#load(resource, proxy, found, signal);
    } else {
      const failure = await this.#control.start(proxy, signal);
      if (failure !== undefined) return failure;
    }
    const after = await survey(proxy);
    await recordRole(proxy, after, role);
    return role.idle ? STOPPED : this.#running(proxy, after);
  }

  async #renew(proxy: Proxy, signal: AbortSignal): Promise<OperationResult> {
    const found = await survey(proxy);
    if (found.state !== "running") return STOPPED;
    // A renewal would load files that no operator has asked to load.
    if (await isOutdated(proxy, found))
      return { ok: false, kind: "error", reason: "its configuration was changed and not loaded yet" };
    return (await this.#control.renew(proxy, found, signal)) ?? RUNNING;
  }

  async #handleChange(
    resource: ResourceSpec,
    proxy: Proxy,
    found: Running,
    signal: AbortSignal,
  ): Promise<void> {
    const [last, digest, atMs] = [
      this.#reported.get(resource.name),
      await digestOf(proxy),
      this.clock.nowMs(),
    ];
    if (last?.digest === digest && atMs - last.atMs < REPORT_INTERVAL_MS) return;
    this.#reported.set(resource.name, { digest, atMs });
    if (proxy.reloadsOnChange) return this.#load(resource, proxy, found, signal);
    const advice = `load it with kill -USR2 $(cat ${proxy.pidFile}), or set reload=on-change`;
    const fields = { resource: resource.name, file: proxy.config };
    this.log.info("haproxy.configuration-changed", found.master ? { ...fields, advice } : fields);
  }

  async #load({ name }: ResourceSpec, proxy: Proxy, found: Running, signal: AbortSignal): Promise<void> {
    const fields = { resource: name, file: proxy.config };
    const refusal = await this.#control.reload(proxy, found, signal);
    if (refusal === undefined) this.log.info("haproxy.reloaded", fields);
    else this.log.warn("haproxy.reload-refused", { ...fields, why: refusal.reason });
  }
}

interface Role {
  readonly idle: boolean;
}

async function recordRole(proxy: Proxy, found: Survey, role: Role): Promise<void> {
  if (found.state === "running") await isOutdated(proxy, found);
  await writeRecord(proxy, { worker: "", digest: "", ...(await readRecord(proxy)), ...role });
}
