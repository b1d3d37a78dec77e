// The resource agent for nginx: start, stop, status, and `warm`, which keeps nginx running on a standby node.
import {
  type Clock,
  type Logger,
  type OperationOptions,
  type OperationResult,
  type Processes,
  type ResourceAgent,
  type ResourceSpec,
  type StopOptions,
  pause,
} from "@systole/sdk";
import { Checks, unservedChecks } from "./http-checks.js";
import { connectionsOn } from "./idle-connections.js";
import { nonlocalProblem } from "./listen.js";
import { locate, type Located, NginxFinder } from "./locate-nginx.js";
import { SiteControl } from "./nginx-control.js";
import { NginxFiles } from "./nginx-files.js";
import {
  resultOf,
  failed,
  foreignSocketProblem,
  notHere,
  readRecord,
  type SiteRecord,
  survey,
  type Survey,
  timeout,
  writeRecord,
} from "./nginx-state.js";
import { unitOf } from "./nginx-unit.js";
import { LoadedConfigurations } from "./loaded-configurations.js";

/** Time limit for the checks to pass after nginx has started, and the pause between attempts. */
const CHECKS_PASS_WITHIN_MS = 10_000;
const CHECKS_EVERY_MS = 50;
/** How often a drain looks at the connections. */
const DRAIN_POLL_MS = 250;
const STOPPED: OperationResult = { ok: true, state: "stopped" };
const IDLE: OperationResult = { ...STOPPED, idle: true };

/** The observed state of a resource. */
interface Observation extends Survey {
  readonly record: SiteRecord | undefined;
  /** False for an nginx that is only kept warm. It counts as stopped, whatever its state. */
  readonly forGroup: boolean;
  /** Who has stopped its unit, and is still at work. */
  readonly pausedBy?: string;
}

/**
 * Runs one nginx for each resource. Several can run on a node with different configurations, or in different network namespaces. A configuration with
 * `daemon off` or `master_process off` is refused as `not-here`: it cannot be overridden, because nginx does not accept these directives twice, and
 * an nginx in the foreground would end with the daemon. UDP sockets are not monitored. `NGINX_PARAMETERS` lists the parameters.
 *
 * An nginx that `warm` has started or left running counts as stopped until a start for the group. With the parameter `warm`, so does one that was
 * started at boot. A stop ends nginx in all cases.
 */
export class NginxAgent implements ResourceAgent {
  readonly supports = { announce: false, warm: true, handover: true };
  readonly #processes: Processes;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #finder: NginxFinder;
  readonly #control: SiteControl;
  readonly #checks: Checks;
  readonly #loaded: LoadedConfigurations;
  readonly files: NginxFiles["list"];
  readonly directories: NginxFiles["directories"];
  readonly test: NginxFiles["test"];
  readonly isOutdated: NginxFiles["isOutdated"];
  readonly reload: NginxFiles["load"];

  constructor(processes: Processes, log: Logger, clock: Clock) {
    this.#processes = processes;
    this.#log = log;
    this.#clock = clock;
    this.#finder = new NginxFinder(processes);
    this.#control = new SiteControl(processes, log, clock);
    this.#checks = new Checks(log, clock);
    this.#loaded = new LoadedConfigurations(this.#control, log, clock);
    const files = new NginxFiles(processes, log, clock);
    this.files = files.list.bind(files);
    this.directories = files.directories.bind(files);
    this.test = files.test.bind(files);
    this.isOutdated = files.isOutdated.bind(files);
    this.reload = files.load.bind(files);
  }

  start(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#located(resource, signal, async (located) => {
      const { site, problems } = located;
      const { digest } = site.configuration;
      const before = await this.#withChecks(located, await this.#observe(located), signal);
      if (before.state === "running") {
        const loaded = before.forGroup
          ? before.record?.loaded
          : await this.#loaded.update(located, before, signal);
        return this.#recordServing(located, before, loaded ?? digest);
      }
      if (problems.length > 0) return notHere(problems.join("; "));
      const refusal = await this.#control.bringUp(site, before, signal);
      if (refusal !== undefined) return refusal;
      const after = await this.#waitForChecks(located, signal);
      return "ok" in after ? this.#control.undo(site, after) : this.#recordServing(located, after, digest);
    });
  }

  stop(
    resource: ResourceSpec,
    signal: AbortSignal,
    { urgent = false }: StopOptions = {},
  ): Promise<OperationResult> {
    return this.#located(resource, signal, async (located) => {
      const { site, parameters } = located;
      const before = parameters.drainMs > 0 ? await this.#observe(located) : undefined;
      // After a planned move the drain is over already.
      if (before?.forGroup === true) {
        const why = urgent ? "the stop is urgent" : reasonNotToReload(located, before);
        if (why !== undefined) this.#log.warn("nginx.drain-skipped", { why });
        else if (before.state === "running") await this.#control.drain(before, parameters.drainMs, signal);
      }
      if (signal.aborted) return timeout("nginx was still finishing requests");
      return (await this.#control.end(site, signal, urgent ? "SIGTERM" : "SIGQUIT")) ?? STOPPED;
    });
  }

  status(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#located(resource, signal, async (located) => {
      const observed = await this.#observe(located);
      if (!observed.forGroup) return located.parameters.warm || observed.state === "stopped" ? STOPPED : IDLE;
      const checked = await this.#afterUnit(
        located,
        await this.#withChecks(located, observed, signal),
        signal,
      );
      if (signal.aborted) return timeout("the checks of nginx did not end in time");
      if (checked.pausedBy !== undefined)
        return { ok: true, state: checked.state, pausedBy: checked.pausedBy };
      if (checked.state === "stopped") return STOPPED;
      if (checked.state === "failed") return { ok: true, state: "failed", reason: checked.why };
      await this.#loaded.handleChange(located, checked, signal);
      return runningAs(checked);
    });
  }

  /**
   * Starts nginx without serving the group, if the parameter `warm` is set or a planned move is about to begin or end. Then an nginx that serves the
   * group runs on without serving it.
   */
  warm(
    resource: ResourceSpec,
    signal: AbortSignal,
    { handover = false }: OperationOptions = {},
  ): Promise<OperationResult> {
    return this.#located(resource, signal, async (located) => {
      const { site, parameters, problems } = located;
      const { listens, digest } = site.configuration;
      const before = await this.#observe(located);
      if (!parameters.warm && !handover) return STOPPED;
      if (before.forGroup && before.state !== "stopped") {
        if (!handover || before.state !== "running") return { ok: true, state: before.state };
        await writeRecord(site.configuration, { serving: false, loaded: before.record?.loaded ?? digest });
        return STOPPED;
      }
      if (before.state === "running") {
        await this.#loaded.update(located, before, signal);
        return STOPPED;
      }
      const nonlocal = await nonlocalProblem(listens);
      const obstacles = nonlocal === undefined ? problems : [...problems, nonlocal];
      if (obstacles.length > 0) return notHere(obstacles.join("; "));
      // Written before the start too, so that an old record does not make this nginx count as started for the group.
      await writeRecord(site.configuration, { serving: false, loaded: digest });
      const refusal = await this.#control.bringUp(site, before, signal);
      if (refusal !== undefined) return refusal;
      await writeRecord(site.configuration, { serving: false, loaded: digest });
      return STOPPED;
    });
  }

  /**
   * Closes the kept connections as soon as all of them are idle, by replacing the workers. Old workers close a kept connection at once, even if its
   * next request is under way, so busy ones are left to `keepalive_requests`, which ends them with `Connection: close`.
   */
  drain(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#located(resource, signal, async ({ site }) => {
      for (;;) {
        const connections = await connectionsOn(site.configuration.listens, this.#processes, signal);
        if (signal.aborted) return timeout("nginx still had busy connections");
        if (connections === "idle") return await this.#closeIdleConnections(resource, signal);
        if (connections === "unknown")
          return this.#skipDrain("`ss` does not list its connections; install iproute2");
        await pause(this.#clock, DRAIN_POLL_MS, signal);
      }
    });
  }

  /** The record beside the pid file has all that a start leaves. An nginx that this agent has not started gets one. */
  adopt(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#located(resource, signal, async (located) => {
      const found = await this.#observe(located);
      if (found.state !== "running" || !found.forGroup) return await this.status(resource, signal);
      return found.record === undefined
        ? await this.#recordServing(located, found, located.site.configuration.digest)
        : runningAs(found);
    });
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const located = await locate(resource, this.#finder, signal);
    if (!located.ok) return located.answer.ok ? [] : [located.answer.reason];
    const { site, parameters, problems } = located;
    const { listens, digest } = site.configuration;
    // The configuration cannot be read, so nothing else can be checked.
    if (digest === "") return problems;
    const { state, forGroup, foreign } = await this.#observe(located);
    const serves = forGroup && state === "running";
    const [foreignSocket] = foreign;
    const found = [
      problems.length > 0 ? undefined : await this.#control.configurationProblem(site, serves, signal),
      // Not on a standby node, where another service of the cluster may use the port now.
      serves && foreignSocket !== undefined ? await foreignSocketProblem(foreignSocket) : undefined,
      parameters.warm ? await nonlocalProblem(listens) : undefined,
    ];
    return [
      ...problems,
      ...unservedChecks(parameters, listens),
      ...found.filter((problem) => problem !== undefined),
    ];
  }

  async unit(resource: ResourceSpec, signal: AbortSignal): Promise<string | undefined> {
    const located = await locate(resource, this.#finder, signal);
    return located.ok ? unitOf(located.site, this.#control.units, signal) : undefined;
  }

  async remarks(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const unit = await this.unit(resource, signal);
    return unit === undefined ? [] : this.#control.units.remarks(unit, signal);
  }

  #located(
    resource: ResourceSpec,
    signal: AbortSignal,
    operation: (located: Located) => Promise<OperationResult>,
  ): Promise<OperationResult> {
    return resultOf(async () => {
      const located = await locate(resource, this.#finder, signal);
      return located.ok ? operation(located) : located.answer;
    });
  }

  /** Reads the configuration again, because it may have changed during the drain. */
  #closeIdleConnections(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.#located(resource, signal, async (located) => {
      const observed = await this.#observe(located);
      const why = reasonNotToReload(located, observed);
      if (why !== undefined) return this.#skipDrain(why);
      if (observed.state === "running") await this.#control.retireWorkers(observed, signal);
      return { ok: true, state: observed.forGroup ? observed.state : "stopped" };
    });
  }

  #skipDrain(why: string): OperationResult {
    this.#log.warn("nginx.drain-skipped", { why });
    return failed(`idle connections of nginx stay open, because ${why}`);
  }

  async #observe({ site, parameters }: Located): Promise<Observation> {
    const record = await readRecord(site.configuration);
    const forGroup = parameters.warm ? record?.serving === true : record?.serving !== false;
    return { ...(await survey(site)), record, forGroup };
  }

  /** If the processes of nginx are running, runs the checks too. */
  async #withChecks(
    { parameters }: Located,
    observed: Observation,
    signal: AbortSignal,
  ): Promise<Observation> {
    if (observed.state !== "running") return observed;
    const why = await this.#checks.problem(parameters, observed.own, signal);
    return why === undefined ? observed : { ...observed, state: "failed", why };
  }

  /** `systemctl restart` is no failure: if nginx does not work, this waits for its unit and looks again. */
  async #afterUnit(located: Located, found: Observation, signal: AbortSignal): Promise<Observation> {
    const unit =
      found.state === "running" ? undefined : await unitOf(located.site, this.#control.units, signal);
    const ofUnit = unit === undefined ? undefined : await this.#control.units.status(unit, signal);
    if (ofUnit?.ok !== true) return found;
    if (ofUnit.pausedBy !== undefined) return { ...found, pausedBy: ofUnit.pausedBy };
    if (ofUnit.state === "stopped") return found;
    if (ofUnit.state === "failed")
      return { ...found, state: "failed", why: found.why || (ofUnit.reason ?? "") };
    const isSame = found.masters.some(({ pid }) => pid === ofUnit.pid);
    return isSame ? found : this.#withChecks(located, await this.#observe(located), signal);
  }

  /** Waits until the checks pass. Returns the state then, or the failure. */
  async #waitForChecks(located: Located, signal: AbortSignal): Promise<Observation | OperationResult> {
    const until = this.#clock.nowMs() + CHECKS_PASS_WITHIN_MS;
    let last = "";
    for (;;) {
      const checked = await this.#withChecks(located, await this.#observe(located), signal);
      const { state, why } = checked;
      if (state === "running") return checked;
      if (signal.aborted) return timeout(`nginx runs, but its checks did not pass in time: ${last || why}`);
      last = why || "nginx ended right after its start";
      if (state === "stopped" || this.#clock.nowMs() >= until) return failed(last);
      await pause(this.#clock, CHECKS_EVERY_MS, signal);
    }
  }

  /** Records that nginx runs for the group from now on. */
  async #recordServing({ site }: Located, running: Survey, loaded: string): Promise<OperationResult> {
    await writeRecord(site.configuration, { serving: true, loaded });
    return runningAs(running);
  }
}

function runningAs({ masters: [master] }: Survey): OperationResult {
  return { ok: true, state: "running", ...(master && { pid: master.pid }) };
}

/** New workers would load the configuration from disk, which no operator has requested yet. */
function reasonNotToReload({ site }: Located, { record }: Observation): string | undefined {
  const isChanged = record !== undefined && record.loaded !== site.configuration.digest;
  return isChanged ? "its configuration was changed and not loaded yet" : undefined;
}
