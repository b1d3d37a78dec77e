// The resource agent for nginx: the steps that `ProxyAgent` asks for, its checks by HTTP, and the drains of a stop and of a switchover. It drains by
// renewing the workers, because nginx's own graceful end closes its sockets first, and would refuse users meanwhile.
import {
  Clock,
  type FailedOperation,
  inject,
  Logger,
  type OperationResult,
  pause,
  Processes,
  type ResourceSpec,
} from "@systole/sdk";
import { ProxyAgent, SystemdUnits } from "@systole/sdk/node";
import { Checks, unservedChecks } from "./http-checks.js";
import { connectionsOn } from "./idle-connections.js";
import { nonlocalProblem } from "./listen.js";
import { locate, type Located, NginxFinder } from "./locate-nginx.js";
import { SiteControl } from "./nginx-control.js";
import {
  failed,
  foreignSocketProblem,
  notHere,
  type Running,
  survey,
  type Survey,
  timeout,
} from "./nginx-state.js";
import { reportTo } from "./events.js";

/** Time limit for the checks to pass after nginx has started, and the pause between attempts. */
const CHECKS_PASS_WITHIN_MS = 10_000;
const CHECKS_EVERY_MS = 50;
/** How often a drain looks at the connections. */
const DRAIN_POLL_MS = 250;
const NOT_LOADED = "its configuration was changed and not loaded yet";

type Outcome = Promise<FailedOperation | undefined>;

/**
 * Runs one nginx for each resource. Several can run on a node with different configurations, or in different network namespaces. A configuration with
 * `daemon off` or `master_process off` is refused as `not-here`: it cannot be overridden, because nginx does not accept these directives twice, and
 * an nginx in the foreground would end with the daemon. `NGINX_PARAMETERS` lists the parameters.
 */
export class NginxAgent extends ProxyAgent<Located, Survey> {
  override readonly supports = { announce: false, warm: true, handover: true };
  readonly #processes: Processes;
  readonly #finder: NginxFinder;
  readonly #control: SiteControl;
  readonly #checks: Checks;

  constructor(
    @inject(Processes) processes: Processes,
    @inject(Logger) log: Logger,
    @inject(Clock) clock: Clock,
  ) {
    const units = new SystemdUnits(processes, clock, log);
    super("nginx", units, log, clock);
    this.#processes = processes;
    this.#finder = new NginxFinder(processes);
    this.#control = new SiteControl(processes, log, clock, units);
    this.#checks = new Checks(log, clock);
  }

  /**
   * Closes the kept connections as soon as all of them are idle, by replacing the workers. Old workers close a kept connection at once, even if its
   * next request is under way, so busy ones are left to `keepalive_requests`, which ends them with `Connection: close`.
   */
  drain(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate(resource, signal, async (located) => {
      const found = await survey(located.site);
      if (found.state === "running" && (await this.hasChanged(located, found)))
        return this.#skipDrain(NOT_LOADED);
      for (;;) {
        const connections = await connectionsOn(found.own, this.#processes, signal);
        if (signal.aborted) return timeout("nginx still had busy connections");
        if (connections === "idle") return await this.#closeIdleConnections(resource, signal);
        if (connections === "unknown")
          return this.#skipDrain("`ss` does not list its connections; install iproute2");
        await pause(this.clock, DRAIN_POLL_MS, signal);
      }
    });
  }

  async validate(resource: ResourceSpec, signal: AbortSignal): Promise<readonly string[]> {
    const located = await this.locate(resource, signal);
    if ("ok" in located) return [located.reason];
    const { site, parameters, problems } = located;
    const { listens, isRead } = site.configuration;
    if (!isRead) return problems;
    const { state, foreign } = await survey(site);
    const serves = state === "running" && !(await this.isIdle(located));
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

  protected locate(resource: ResourceSpec, signal: AbortSignal): Promise<Located | FailedOperation> {
    return locate(resource, this.#finder, signal);
  }

  protected survey({ site }: Located): Promise<Survey> {
    return survey(site);
  }

  protected override problemOf(
    { parameters }: Located,
    { own }: Running,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    return this.#checks.problem(parameters, own, signal);
  }

  protected async refusalOf({ site, problems }: Located, signal: AbortSignal): Promise<string | undefined> {
    return problems[0] ?? this.#control.configurationProblem(site, false, signal);
  }

  /** The checks of an idle nginx could not pass, because the group's addresses are elsewhere. */
  protected async launch(located: Located, found: Survey, isIdle: boolean, signal: AbortSignal): Outcome {
    const { site, problems } = located;
    const nonlocal = isIdle ? await nonlocalProblem(site.configuration.listens) : undefined;
    const obstacles = nonlocal === undefined ? problems : [...problems, nonlocal];
    if (obstacles.length > 0) return notHere(obstacles.join("; "));
    const refusal = await this.#control.bringUp(site, found, signal);
    if (refusal !== undefined || isIdle) return refusal;
    const failure = await this.#waitForChecks(located, signal);
    return failure && this.#control.undo(site, failure);
  }

  protected async load({ site, problems }: Located, running: Running, signal: AbortSignal): Outcome {
    return problems.length > 0 ? notHere(problems.join("; ")) : this.#control.reload(site, running, signal);
  }

  protected async end(located: Located, isUrgent: boolean, signal: AbortSignal): Outcome {
    const { site, parameters } = located;
    // After a switchover the drain is over already.
    const found = parameters.drainMs > 0 && !(await this.isIdle(located)) ? await survey(site) : undefined;
    if (found?.state === "running") {
      if (isUrgent) this.#skipDrain("the stop is urgent");
      else if (await this.hasChanged(located, found)) this.#skipDrain(NOT_LOADED);
      else await this.#control.drain(found, parameters.drainMs, signal);
    }
    if (signal.aborted) return timeout("nginx was still finishing requests");
    return this.#control.end(site, signal, isUrgent ? "SIGTERM" : "SIGQUIT");
  }

  protected unitOf({ site }: Located, signal: AbortSignal): Promise<string | undefined> {
    return this.#control.unitOf(site, signal);
  }

  /** Reads the configuration again, because it may have changed during the drain. */
  #closeIdleConnections(resource: ResourceSpec, signal: AbortSignal): Promise<OperationResult> {
    return this.operate(resource, signal, async (located) => {
      const found = await survey(located.site);
      if (found.state === "running") {
        if (await this.hasChanged(located, found)) return this.#skipDrain(NOT_LOADED);
        await this.#control.retireWorkers(found, signal);
      }
      return { ok: true, state: (await this.isIdle(located)) ? "stopped" : found.state };
    });
  }

  #skipDrain(why: string): OperationResult {
    reportTo(this.log)("nginx.drain-skipped", { why });
    return failed(`idle connections of nginx stay open, because ${why}`);
  }

  async #waitForChecks(located: Located, signal: AbortSignal): Outcome {
    const { check, stubStatus } = located.parameters;
    if (check === undefined && stubStatus === undefined) return undefined;
    const untilMs = this.clock.nowMs() + CHECKS_PASS_WITHIN_MS;
    for (let last: string | undefined; ; await pause(this.clock, CHECKS_EVERY_MS, signal)) {
      const found = await survey(located.site);
      if (found.state === "stopped") return failed("nginx ended right after its start");
      const why = found.state === "running" ? await this.problemOf(located, found, signal) : found.reason;
      if (why === undefined) return undefined;
      if (signal.aborted) return timeout(`nginx runs, but its checks did not pass in time: ${last ?? why}`);
      if (this.clock.nowMs() >= untilMs) return failed(why);
      last = why;
    }
  }
}
