// Starts, stops and monitors units of systemd for resource agents. A start or stop is judged by the state that the unit has afterwards.
import { readlinkSync } from "node:fs";
import { hasSystemd } from "@systole/core/systemd";
import {
  advised,
  type AgentAction,
  type Clock,
  type Logger,
  type OperationResult,
  pause,
  type Processes,
  type ProcessResult,
  type StopOptions,
  timeLimit,
} from "@systole/core/ports";
import { endingOf, type FailedOperation, quotedWords } from "../../agent-program.js";
import { bootAdvice } from "./dependencies.js";
import { isBeingInstalled, packageManager } from "./package-locks.js";
import { orderBefore, orderProblem, waitsForDaemon } from "./shutdown-order.js";
import { allowStarts, barStarts } from "./start-barrier.js";
import { type Answered, Systemctl } from "./systemctl.js";
import { invocationOf, NO_INVOCATION, type UnitInvocation } from "./unit-command.js";
import {
  hasRun,
  hasSurvivors,
  isAboutToStart,
  isChanging,
  isRestarting,
  loadProblem,
  readUnit,
  resultOf,
  stateOf,
  stateText,
  timeoutMsOf,
  type Unit,
  type UnitWithParts,
  wasStopped,
} from "./unit-state.js";

/** The pause between two looks at a unit that is changing its state doubles from the first to the longest. */
const POLL_MS = { first: 10, longest: 100 } as const;
const PACKAGE_POLL_MS = 500;
/** Number of times that a stop checks for processes that have survived SIGKILL, before it fails. */
const SURVIVOR_CHECKS = 20;
/** Time limit for the request that cancels an aborted start. */
const CANCEL_START_MS = 2000;
/** The time that systemd may need to end a job after the unit's own time limits. */
const JOB_ENDS_MS = 10_000;
/** How long a check waits for a start, stop or restart that somebody has ordered. */
const CHECK_WAITS_MS = 5000;

const failed = (kind: FailedOperation["kind"], reason: string): FailedOperation => ({
  ok: false,
  kind,
  reason,
});

/**
 * Units of systemd, by their full names, for agents whose services have one. A unit without a process of its own, such as `postgresql.service` or a
 * target, runs only while the services do that it starts and stops. No method rejects.
 */
export class SystemdUnits {
  readonly systemctl: Systemctl;

  /** `program`: the path of `systemctl`, or a name in PATH. */
  constructor(
    private readonly processes: Processes,
    private readonly clock: Clock,
    private readonly log: Logger,
    program?: string,
  ) {
    this.systemctl = new Systemctl(processes, program);
  }

  /** The words of the command that the unit runs. Empty if it is missing or masked, or if no systemd runs it in the network of this process. */
  async commandOf(name: string, signal: AbortSignal): Promise<readonly string[]> {
    return (await this.invocationOf(name, signal)).command;
  }

  /** That command, and its variables. */
  async invocationOf(name: string, signal: AbortSignal): Promise<UnitInvocation> {
    return hasSystemd() && sharesNetworkWithSystemd()
      ? invocationOf(this.systemctl, name, signal)
      : NO_INVOCATION;
  }

  /** Waits while its package is being installed, because that may be working on the service's data. After an abort systemd is asked to stop the unit, so that it does not start later. */
  async start(name: string, signal: AbortSignal): Promise<OperationResult> {
    const before = await this.settled(name, signal);
    if (!before.ok) return before.answer;
    if (resultOf(before.value).state === "running") return resultOf(before.value);
    const problem = loadProblem(name, before.value[0]);
    if (problem !== undefined) return failed("not-here", problem);
    while (await isBeingInstalled(before.value[0].FragmentPath, this.processes, signal))
      await pause(this.clock, PACKAGE_POLL_MS, signal);
    if (signal.aborted)
      return failed("timeout", `${name} was not started in time; its package may be being installed`);
    if (before.value[0].UnitFileState === "enabled") {
      const advice = `run ${advised`systemctl disable ${name}`}, because the cluster starts it`;
      this.log.warn("systemd.enabled-at-boot", { unit: name, advice });
    }
    // systemd refuses to start a socket whose service runs.
    if (before.value.some((one) => one.isOnDemand && stateOf(one) === "running"))
      await this.stop(name, signal);
    await allowStarts(
      this.systemctl,
      before.value.map(({ Id }) => Id),
      signal,
    );
    // The cluster has its own limit for restarts, and switchovers are no failures. This clears systemd's count of starts.
    if (before.value.some(hasRun))
      await this.systemctl.run(["reset-failed", "--", ...before.value.map(({ Id }) => Id)], signal);
    const order = await this.systemctl.run(["start", "--", name], signal);
    if (!order.ran) return await this.cancelStart(name, order.answer);
    const after = await this.settled(name, signal, isAboutToStart);
    if (!after.ok)
      return after.answer.kind === "timeout" ? this.cancelStart(name, after.answer) : after.answer;
    if (resultOf(after.value).state === "running") return resultOf(after.value);
    return failed("error", failureReason("start", order.result, after.value));
  }

  /** Also cancels a start that waits. A `failed` unit is reset to `inactive`, unless some of its processes have survived. */
  async stop(name: string, signal: AbortSignal, { killAfterMs }: StopOptions = {}): Promise<OperationResult> {
    const [before, isShutdown] = await Promise.all([
      readUnit(this.systemctl, name, signal),
      waitsForDaemon(this.systemctl, name, signal),
    ]);
    if (!before.ok) return before.answer;
    const names = before.value.map(({ Id }) => Id);
    const pauser = await this.pauserOf(before.value, signal);
    if (pauser !== undefined) await barStarts(this.systemctl, names, pauser, signal);
    if (resultOf(before.value).state === "stopped") return resultOf(before.value);
    const over = new AbortController();
    using cleanup = new DisposableStack();
    cleanup.defer(() => over.abort());
    if (killAfterMs !== undefined) void this.kill(name, killAfterMs, over.signal);
    // At shutdown systemd has a stop of its own, which waits for the daemon. The state tells when the stop is over, because D-Bus may end first.
    const options = isShutdown ? ["--job-mode=ignore-dependencies", "--no-block"] : [];
    const order = await this.systemctl.run(["stop", ...options, "--", ...names], signal);
    if (!order.ran) return order.answer;
    const after = await this.ended(name, signal, ({ Job }) => order.result.exitCode === 0 && Job !== "");
    if (!after.ok) return after.answer;
    const left = after.value.find(hasSurvivors)?.Id;
    if (left !== undefined)
      return failed(
        "error",
        `processes of ${left} have survived its stop: see ${advised`systemctl status ${left}`}`,
      );
    const states = after.value.map(stateOf);
    if (states.includes("running") || order.result.exitCode !== 0)
      return failed("error", failureReason("stop", order.result, after.value));
    if (states.includes("failed")) await this.systemctl.run(["reset-failed", "--", ...names], signal);
    return { ok: true, state: "stopped" };
  }

  /**
   * Waits for the end of a start, stop or restart. If that takes long, the unit has `pausedBy`. So has one that was stopped while the package manager is
   * at work, because packages stop their service to work on its files. A unit whose first start still waits, as at boot, has `failed`, so that a stop follows.
   */
  async status(name: string, signal: AbortSignal): Promise<OperationResult> {
    const untilMs = this.clock.nowMs() + CHECK_WAITS_MS;
    const isSlow = (one: Unit): boolean => one.Job !== "" && this.clock.nowMs() > untilMs;
    const isBusy = (one: Unit): boolean => !one.isOnDemand && (isChanging(one) || isRestarting(one));
    const unit = await this.until(name, signal, (one) => isBusy(one) && !isSlow(one));
    if (!unit.ok) return unit.answer;
    if (unit.value.some(isBusy)) return { ...resultOf(unit.value), pausedBy: "systemd" };
    if ((await this.pauserOf(unit.value, signal)) === undefined) return resultOf(unit.value);
    // Many programs end with an error code when they are stopped.
    const isStopped = unit.value.every((one) => stateOf(one) !== "running" && !hasSurvivors(one));
    return {
      ...resultOf(unit.value),
      ...(isStopped && { state: "stopped" }),
      pausedBy: "the package manager",
    };
  }

  /**
   * For `ResourceAgent.timeLimitMs`. systemd ends a start or stop that takes too long, and should be left to do so. It applies the unit's limit to each
   * phase, such as `ExecStop` and then SIGTERM, so this allows for two of them.
   */
  async timeLimitMs(name: string, action: AgentAction, signal: AbortSignal): Promise<number | undefined> {
    if (action !== "start" && action !== "stop") return undefined;
    const unit = await readUnit(this.systemctl, name, signal);
    return unit.ok
      ? 2 * Math.max(...unit.value.map((one) => timeoutMsOf(one, action))) + JOB_ENDS_MS
      : undefined;
  }

  /** Why the unit cannot be started on this node. */
  async problem(name: string, signal: AbortSignal): Promise<string | undefined> {
    const unit = await readUnit(this.systemctl, name, signal);
    return unit.ok ? loadProblem(name, unit.value[0]) : unit.answer.reason;
  }

  /** The units that are started, watched and stopped with it: its sockets, and the services that a unit without a process stands for. */
  async partsOf(name: string, signal: AbortSignal): Promise<readonly string[]> {
    const unit = await readUnit(this.systemctl, name, signal);
    return unit.ok ? unit.value.slice(1).map(({ Id }) => Id) : [];
  }

  /** Those of the unit and its parts that run now. */
  async runningOf(name: string, signal: AbortSignal): Promise<readonly string[]> {
    const unit = await readUnit(this.systemctl, name, signal);
    return unit.ok ? unit.value.flatMap((one) => (stateOf(one) === "running" ? one.Id : [])) : [];
  }

  /** What to do so that systemd does not start the unit at boot. Undefined: it does not. */
  bootAdvice(name: string, signal: AbortSignal): Promise<string | undefined> {
    return bootAdvice(this.systemctl, name, signal);
  }

  /** For `ResourceAgent.remarks`: what systemd does with the unit at boot and shutdown against the cluster. */
  async remarks(name: string, signal: AbortSignal): Promise<readonly string[]> {
    const advice = await this.bootAdvice(name, signal);
    return [
      advice && `systemd starts ${name} at boot, also while another node runs it; ${advice}`,
      await orderProblem(this.systemctl, name, "systole.service", signal),
    ].filter((remark) => remark !== undefined);
  }

  /** From now until the next boot, systemd stops these units at shutdown only after `service`. Returns the problems. */
  orderBefore(names: readonly string[], service: string, signal: AbortSignal): Promise<readonly string[]> {
    return orderBefore({ systemctl: this.systemctl, processes: this.processes }, names, service, signal);
  }

  /** The process id of a package manager that may have stopped the unit. */
  private async pauserOf(units: UnitWithParts, signal: AbortSignal): Promise<number | undefined> {
    const down = units.filter((one) => !one.isOnDemand && stateOf(one) !== "running");
    return down.length > 0 && down.every(wasStopped) ? packageManager(this.processes, signal) : undefined;
  }

  /** From `afterMs` on, kills what still runs of the unit. `ExecStop` goes on, because it may be ending a container. */
  private async kill(name: string, afterMs: number, signal: AbortSignal): Promise<void> {
    for (
      await pause(this.clock, afterMs, signal);
      !signal.aborted;
      await pause(this.clock, POLL_MS.longest, signal)
    ) {
      const read = await readUnit(this.systemctl, name, signal);
      for (const { Id, ControlPID } of read.ok ? read.value.filter((one) => one.ControlGroup !== "") : []) {
        const who = Number(ControlPID) > 0 ? "main" : "all";
        await this.systemctl.run(["kill", "--signal=KILL", `--kill-who=${who}`, "--", Id], signal);
      }
    }
  }

  /** Waits until no unit is changing its state or `isPending`. A service that is started on demand may do so at any time. */
  private settled(
    name: string,
    signal: AbortSignal,
    isPending: (unit: Unit) => boolean = isRestarting,
  ): Promise<Answered<UnitWithParts>> {
    return this.until(name, signal, (unit) => !unit.isOnDemand && (isChanging(unit) || isPending(unit)));
  }

  /** Waits until no unit `isBusy`. */
  private async until(
    name: string,
    signal: AbortSignal,
    isBusy: (unit: Unit) => boolean,
  ): Promise<Answered<UnitWithParts>> {
    for (let pauseMs: number = POLL_MS.first; ; pauseMs = Math.min(2 * pauseMs, POLL_MS.longest)) {
      const read = await readUnit(this.systemctl, name, signal);
      const busy = read.ok ? read.value.find(isBusy) : undefined;
      if (busy === undefined) return read;
      await pause(this.clock, pauseMs, signal);
      if (signal.aborted)
        return { ok: false, answer: failed("timeout", `${busy.Id} was still ${busy.ActiveState}`) };
    }
  }

  /** Waits until no unit is changing its state or `isPending`, and gives killed processes some time to go. */
  private async ended(
    name: string,
    signal: AbortSignal,
    isPending: (unit: Unit) => boolean,
  ): Promise<Answered<UnitWithParts>> {
    for (let checks = 1; ; checks += 1) {
      const read = await this.until(name, signal, (unit) => isChanging(unit) || isPending(unit));
      if (!read.ok || !read.value.some(hasSurvivors) || checks === SURVIVOR_CHECKS) return read;
      await pause(this.clock, POLL_MS.longest, signal);
    }
  }

  private async cancelStart(name: string, answer: FailedOperation): Promise<FailedOperation> {
    const cancellation = await this.systemctl.run(
      ["stop", "--no-block", "--", name],
      timeLimit(CANCEL_START_MS),
    );
    if (!cancellation.ran)
      this.log.error("systemd.start-not-withdrawn", { unit: name, reason: cancellation.answer.reason });
    return answer;
  }
}

/** Assumed without the permission to look. */
function sharesNetworkWithSystemd(): boolean {
  try {
    return readlinkSync("/proc/1/ns/net") === readlinkSync("/proc/self/ns/net");
  } catch {
    return process.getuid?.() !== 0;
  }
}

function failureReason(verb: string, result: ProcessResult, units: UnitWithParts): string {
  const now = units.map(stateText).join(", and ");
  if (result.exitCode !== 0) return `systemctl ${verb} ${endingOf(result)}, and ${now}${quotedWords(result)}`;
  const [{ Id, ActiveState }] = units;
  return verb === "start" && ActiveState === "inactive"
    ? `${Id} ended right after its start, but a resource must keep running: set RemainAfterExit=yes if it has Type=oneshot`
    : `after systemctl ${verb}, ${now}`;
}
