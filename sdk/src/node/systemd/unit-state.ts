// Reads the state of a unit together with the services that it stands for, and judges it as a resource.
import { advised, type OperationResult, type ResourceState } from "@systole/core/ports";
import { type Answered, type Systemctl, wordsOf } from "./systemctl.js";

const PROPERTIES = [
  "Id",
  "LoadState",
  "LoadError",
  "UnitFileState",
  "FragmentPath",
  "ActiveState",
  "SubState",
  "Result",
  "Job",
  "InactiveExitTimestampMonotonic",
  "ActiveExitTimestampMonotonic",
  "ExecMainExitTimestampMonotonic",
  "ConditionResult",
  "ConditionTimestampMonotonic",
  "ControlGroup",
  "KillMode",
  "MainPID",
  "ExecMainPID",
  "ControlPID",
  "Type",
  "TimeoutStartUSec",
  "TimeoutStopUSec",
  "ConsistsOf",
  "TriggeredBy",
  "Triggers",
  "Wants",
  "Requires",
] as const;

export interface Unit extends Readonly<Record<(typeof PROPERTIES)[number], string>> {
  /** A socket, timer or path starts it on demand. It need not run, but must stop with that unit. */
  readonly isOnDemand?: boolean;
}

/**
 * A unit, and then those that it starts and that belong to it: sockets, which would start it again, and the services of a unit without a process, such
 * as `postgresql.service`. Last come the services that it starts on demand.
 */
export type UnitWithParts = readonly [Unit, ...Unit[]];

export async function readUnit(
  systemctl: Systemctl,
  name: string,
  signal: AbortSignal,
): Promise<Answered<UnitWithParts>> {
  const shown = await systemctl.show([name], PROPERTIES, signal);
  if (!shown.ok) return shown;
  const [unit] = shown.value as UnitWithParts;
  const started = new Set(wordsOf(`${unit.Wants} ${unit.Requires}`));
  const hasNoProcess = unit.Type === "oneshot" || name.endsWith(".target");
  const own = new Set(wordsOf(`${unit.TriggeredBy} ${hasNoProcess ? unit.ConsistsOf : ""}`));
  const names = [...own].filter((part) => started.has(part));
  const parts = await systemctl.show([...names, ...wordsOf(unit.Triggers)], PROPERTIES, signal);
  if (!parts.ok) return parts;
  const lasting = parts.value.slice(0, names.length).filter(mustKeepRunning);
  const onDemand = parts.value.slice(names.length).map((part) => ({ ...part, isOnDemand: true }));
  return { ok: true, value: [unit, ...lasting, ...onDemand] };
}

function mustKeepRunning(part: Unit): boolean {
  const wasSkipped = part.ConditionResult === "no" && Number(part.ConditionTimestampMonotonic) > 0;
  return part.LoadState === "loaded" && part.Type !== "oneshot" && !wasSkipped;
}

/** A service that systemd restarts again and again is not changing: it has failed. */
export function isChanging({ ActiveState, SubState }: Unit): boolean {
  if (ActiveState === "activating") return !SubState.startsWith("auto-restart");
  return ActiveState === "deactivating";
}

/** It does not run, and systemd has a job for it that waits for other units. */
export function isAboutToStart(unit: Unit): boolean {
  return unit.Job !== "" && (unit.ActiveState === "inactive" || unit.ActiveState === "failed");
}

/** As between the two halves of `systemctl restart`. */
export function isRestarting(unit: Unit): boolean {
  return isAboutToStart(unit) && hasRun(unit);
}

export function hasRun({ InactiveExitTimestampMonotonic }: Unit): boolean {
  return Number(InactiveExitTimestampMonotonic) > 0;
}

/** It does not run because somebody has stopped it: its main process, if it had one, has ended only after the stop began. */
export function wasStopped(unit: Unit): boolean {
  const exitUs = Number(unit.ExecMainExitTimestampMonotonic);
  const hasEndedByItself =
    unit.Type !== "oneshot" && exitUs > 0 && exitUs <= Number(unit.ActiveExitTimestampMonotonic);
  return ["inactive", "failed"].includes(unit.ActiveState) && !hasEndedByItself;
}

/** systemd has given up a stop, because a process cannot be killed. Processes that `KillMode` spares, such as sessions, do not count. */
export function hasSurvivors(unit: Unit): boolean {
  if (unit.ActiveState !== "failed" || unit.ControlGroup === "" || unit.KillMode === "none") return false;
  const hasMainProcess = Number(unit.ExecMainPID) > 0 && Number(unit.ExecMainExitTimestampMonotonic) === 0;
  return unit.KillMode !== "process" || hasMainProcess;
}

export function stateOf(unit: Unit): ResourceState {
  if (["active", "reloading", "refreshing"].includes(unit.ActiveState)) return "running";
  return unit.ActiveState === "inactive" && unit.Job === "" ? "stopped" : "failed";
}

export function resultOf(units: UnitWithParts): Extract<OperationResult, { ok: true }> {
  if (units.every((unit) => stateOf(unit) === "stopped")) return { ok: true, state: "stopped" };
  const exited = units.find(({ Result }) => Result === "exit-code");
  const advice = exited === undefined ? "" : `; see ${advised`journalctl -u ${exited.Id}`}`;
  const lasting = units.filter(({ isOnDemand }) => isOnDemand !== true);
  if (lasting.some((unit) => stateOf(unit) !== "running"))
    return { ok: true, state: "failed", reason: units.map(stateText).join(", and ") + advice };
  const pid = lasting.map(({ MainPID }) => Number(MainPID)).find((one) => one > 0);
  return { ok: true, state: "running", ...(pid !== undefined && { pid }) };
}

export function stateText(unit: Unit): string {
  const { Id, ActiveState, SubState, Result } = unit;
  if (isAboutToStart(unit)) return `systemd is about to start ${Id}`;
  return ActiveState === "failed" || SubState.startsWith("auto-restart")
    ? `${Id} has failed with the result "${Result}"`
    : `${Id} is ${ActiveState}`;
}

const SPAN_UNITS_MS: Readonly<Record<string, number>> = { us: 0, ms: 1, s: 1000, min: 60_000, h: 3_600_000 };

/** The time that systemd gives each phase of a start or stop. 0 for a start of a `oneshot` without a limit, because that is only systemd's default. */
export function timeoutMsOf(unit: Unit, action: "start" | "stop"): number {
  const span = action === "start" ? unit.TimeoutStartUSec : unit.TimeoutStopUSec;
  if (span === "infinity") return action === "start" && unit.Type === "oneshot" ? 0 : Infinity;
  // As in `1min 30.500000s`. Days and longer units exceed every limit.
  const parts = [...span.matchAll(/([\d.]{1,20})([a-z]{1,6})/g)];
  return parts.reduce(
    (sum, [, count, name = ""]) => sum + Number(count) * (SPAN_UNITS_MS[name] ?? Infinity),
    0,
  );
}

/** Why the unit cannot be started on this node. */
export function loadProblem(name: string, { LoadState, LoadError }: Unit): string | undefined {
  switch (LoadState) {
    case "loaded":
      return undefined;
    case "not-found":
      return `there is no unit ${name}: install its package, or see systemctl list-unit-files`;
    case "masked":
      return `${name} is masked: run ${advised`systemctl unmask ${name}`}`;
    default:
      return `${name} cannot be loaded (${LoadState}${LoadError === "" ? "" : `: ${LoadError}`}): see ${advised`systemctl status ${name}`}`;
  }
}
