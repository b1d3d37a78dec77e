// Looks at the units of resources again and again. It takes new ones over, orders them before the daemon, so that a shutdown is a switchover, gives
// exclusive ones to the guard, and reports those that could run on two nodes.
import { specOf } from "@systole/core";
import { errorText } from "@systole/core/ports";
import { SystemdUnits } from "@systole/sdk/node";
import { timeLimit, pause } from "../../kit/time.js";
import { SERVICE_AGENTS } from "../../node/config/known-services.js";
import type { DaemonContext } from "../../node/peers/service.js";
import type { DaemonTask } from "../../node/peers/lazy-providers.js";
import { newAlert } from "../../node/problems/problems.js";
import type { Alert } from "../../node/status/status-schema.js";
import { NewUnits, type UsedUnit } from "./new-units.js";
import { UnitChanges } from "./unit-changes.js";

/** The pause between two looks: at least this long, and this many times as long as a look. Without news it is the longest. */
const PAUSE = { leastMs: 5000, factor: 10, longestMs: 60_000 } as const;
/** How often a pause asks whether a new unit can be taken over. */
const NEW_UNITS_MS = 250;
const LOOK_MS = 120_000;
const NEVER_RUN_SU: ReadonlySet<string> = new Set(["ipaddr", "systemd", ...SERVICE_AGENTS]);

export class UnitWatch implements DaemonTask {
  private readonly stopping = new AbortController();
  private readonly units: SystemdUnits;
  private readonly newUnits: NewUnits;
  private readonly changes: UnitChanges;
  private readonly loop: Promise<void>;
  private endPause = new AbortController();
  private alerts: readonly Alert[] = [];
  /** What the last look has found. */
  private strays: readonly string[] = [];
  private sessions: readonly string[] = [];
  private orderProblems: readonly string[] = [];
  /** The exclusive units, with their parts. Undefined: not known yet. */
  private exclusive: readonly { readonly group: string; readonly names: readonly string[] }[] | undefined;

  constructor(private readonly context: DaemonContext) {
    this.units = new SystemdUnits(context.machine.processes, context.machine.clock, context.log);
    this.newUnits = new NewUnits(context, this.units);
    this.changes = new UnitChanges(context.machine.files);
    // Where a unit may run changes with events of the cluster.
    context.events.listen(() => this.changes.end());
    context.handle.problemSources.add(() => this.alerts);
    context.handle.onRecord(() => this.guard());
    this.loop = context.machine.systemd.isRunning() ? this.run() : Promise.resolve();
  }

  reconfigured(): void {
    this.endPause.abort();
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    this.endPause.abort();
    await this.loop;
    this.changes.end();
  }

  private async run(): Promise<void> {
    const { signal } = this.stopping;
    while (!signal.aborted) {
      const beganMs = this.context.machine.clock.nowMs();
      this.endPause = new AbortController();
      this.changes.watch();
      await this.look(timeLimit(this.context.machine.clock, LOOK_MS, signal)).catch((error: unknown) => {
        this.context.log.error("daemon.service.failed", { service: "units", reason: errorText(error) });
        this.changes.end();
      });
      const isInDoubt =
        this.newUnits.areWaiting ||
        this.strays.length + this.sessions.length + this.orderProblems.length + this.alerts.length > 0;
      const pauseMs = Math.min(
        PAUSE.longestMs,
        PAUSE.factor * (this.context.machine.clock.nowMs() - beganMs),
      );
      const dueMs = beganMs + (isInDoubt ? 0 : PAUSE.longestMs);
      do
        await this.rest(
          timeLimit(
            this.context.machine.clock,
            Math.ceil(Math.max(PAUSE.leastMs, pauseMs)),
            this.endPause.signal,
          ),
        );
      while (
        !this.changes.hasNews &&
        !this.endPause.signal.aborted &&
        this.context.machine.clock.nowMs() < dueMs
      );
    }
  }

  private async rest(until: AbortSignal): Promise<void> {
    while (!until.aborted && !this.newUnits.areDue())
      await pause(
        this.context.machine.clock,
        this.newUnits.areWaiting ? NEW_UNITS_MS : PAUSE.longestMs,
        until,
      );
  }

  private async look(signal: AbortSignal): Promise<void> {
    const used = await usedUnits(this.context, signal);
    await this.findExclusive(used, signal);
    await this.order(
      [...new Set(used.map(({ unit }) => unit)), ...(await this.lastingSessions(signal))],
      signal,
    );
    const coming = await this.newUnits.takeOver(used, () => expectedStopped(this.context, used), signal);
    const exclusive = used.filter((one) => one.isExclusive && !coming.includes(one));
    const alerts = [
      ...(await this.strayAlerts(exclusive, signal)),
      ...(await this.bootAlerts(exclusive, signal)),
    ];
    if (!signal.aborted) this.alerts = alerts;
  }

  private async findExclusive(used: readonly UsedUnit[], signal: AbortSignal): Promise<void> {
    const found = [];
    for (const { group, unit, isExclusive } of used)
      if (isExclusive) found.push({ group, names: [unit, ...(await this.units.partsOf(unit, signal))] });
    if (signal.aborted) return;
    this.exclusive = found;
    this.guard();
  }

  /** No peer takes over a group in maintenance, and a single node has none. */
  private guard(): void {
    const { handle, model } = this.context;
    if (this.exclusive === undefined) return;
    const { maintenance = [] } = (this.exclusive.length > 0 && handle.status().policy.record) || {};
    const isTaken = (group: string): boolean =>
      model().nodes.length > 1 && maintenance !== "cluster" && !maintenance.includes(group);
    handle.guardUnits?.([
      ...new Set(this.exclusive.flatMap(({ group, names }) => (isTaken(group) ? names : []))),
    ]);
  }

  private async order(names: readonly string[], signal: AbortSignal): Promise<void> {
    const service = this.context.machine.systemd.serviceOf(this.context.machine.process.pid);
    const problems = service === undefined ? [] : await this.units.orderBefore(names, service, signal);
    if (signal.aborted) return;
    for (const problem of problems.filter((one) => !this.orderProblems.includes(one)))
      this.context.log.warn("systemd.not-ordered", { problem });
    this.orderProblems = problems;
  }

  private async bootAlerts(used: readonly UsedUnit[], signal: AbortSignal): Promise<readonly Alert[]> {
    const { self } = this.context.model();
    const alerts: Alert[] = [];
    for (const { unit, group } of used) {
      const remedy = await this.units.bootAdvice(unit, signal);
      if (remedy !== undefined)
        alerts.push(newAlert("starts-at-boot", [group, unit], { unit, node: self, remedy }));
    }
    return alerts;
  }

  /** Only what two looks in a row have found, because a group may have been on its way. */
  private async strayAlerts(used: readonly UsedUnit[], signal: AbortSignal): Promise<readonly Alert[]> {
    const { self } = this.context.model();
    const alerts: Alert[] = [];
    for (const { unit, group } of expectedStopped(this.context, used)) {
      const running = await this.units.runningOf(unit, signal);
      const fields = { unit: running[0], units: running, node: self, group };
      if (running.length > 0) alerts.push(newAlert("runs-unmanaged", [group, unit], fields));
    }
    const before = this.strays;
    this.strays = alerts.map(({ text }) => text);
    return alerts.filter(({ text }) => before.includes(text));
  }

  /**
   * An agent that runs `su` starts its service in a session of logind, outside the agent's scope. Nothing tells whose session it is, so this returns
   * all that services have opened and that have lasted since the last look. The others only end a little later.
   */
  private async lastingSessions(signal: AbortSignal): Promise<readonly string[]> {
    const agents = this.context
      .model()
      .groups.flatMap(({ resources }) => resources.map(({ agent }) => agent));
    if (agents.every((agent) => NEVER_RUN_SU.has(agent))) return [];
    const shown = await this.units.systemctl.ask(["show", "--property=Id", "session-c*.scope"], signal);
    const before = this.sessions;
    this.sessions = (shown.ok && shown.value.match(/session-c\d+\.scope/g)) || [];
    return this.sessions.filter((name) => before.includes(name));
  }
}

async function usedUnits(
  { handle, model }: DaemonContext,
  signal: AbortSignal,
): Promise<readonly UsedUnit[]> {
  const used: UsedUnit[] = [];
  for (const { key: group, resources } of model().groups)
    for (const { name, agent: agentName, canHandOver } of resources) {
      const agent = handle.agent?.(agentName);
      const spec = agent?.unit && specOf(model(), name);
      const unit = spec && (await agent.unit?.(spec, signal));
      const mayRunTwice = (canHandOver ?? agent?.supports.handover) === true || spec?.clone !== undefined;
      if (spec !== undefined && unit !== undefined)
        used.push({ unit, group, spec, isExclusive: !mayRunTwice });
    }
  return used;
}

/** The units that no group needs on this node, and that no operator has taken into maintenance. */
function expectedStopped({ handle, model }: DaemonContext, used: readonly UsedUnit[]): readonly UsedUnit[] {
  // A status takes long with hundreds of addresses.
  if (used.length === 0) return [];
  const { self } = model();
  const { policy, operations = [] } = handle.status();
  const { maintenance = [], modes = {} } = policy.record ?? {};
  const isBusy = operations.some(({ action }) => action === "start" || action === "stop");
  if (isBusy || maintenance === "cluster" || modes[self] === "maintenance") return [];
  const here = policy.groups.flatMap(({ key, copyOf = key, owner }) => (owner === self ? copyOf : []));
  const allowed = new Set([...here, ...maintenance]);
  const needed = new Set(used.flatMap(({ unit, group }) => (allowed.has(group) ? unit : [])));
  return used.filter(({ unit }) => !needed.has(unit));
}
