// Writes each fault as a line of a script. Nothing is lost, so that the transcript of a life can be played again.
import type { RecordChange } from "@systole/core/ports";
import type { AgentTrouble } from "../effects.js";
import { type Fault, isRare, type RareFault } from "../lives/fault.js";
import type { Impairment } from "../network.js";

/** The reason of a failed operation if the line names none. */
export const BROKEN = "it is broken";

export function faultLine(fault: Fault): string {
  if (isRare(fault)) return rareFaultLine(fault);
  switch (fault.kind) {
    case "mend":
    case "agents-well":
      return fault.kind;
    case "cut":
      return `cut ${[fault.left, fault.right, ...(fault.medium === undefined ? [] : [fault.medium])].join(" ")}`;
    case "half-cut":
      return `half-cut ${fault.from} ${fault.to}`;
    case "impairment":
      return `impairment ${impairmentText(fault.impairment)}`;
    case "slow":
      return `slow ${fault.node} ${spanText(fault.slowMs)}`;
    case "drift":
      return `drift ${fault.node} ${fault.rate}`;
    case "set-clock":
      return `set-clock ${fault.node} ${spanText(fault.byMs)}`;
    case "crash":
      return `crash ${fault.node} ${fault.resource}`;
    case "agent":
      return `agent ${fault.node} ${fault.resource} ${fault.action} ${troubleText(fault.trouble)}`;
    case "switch":
    case "watchdog":
      return `${fault.kind} ${fault.node} ${fault.behaviour}`;
    case "standby":
    case "takeover":
      return `${fault.kind} ${fault.node}${fault.set === "all" ? "" : ` ${fault.set}`}`;
    case "fence":
    case "confirm":
      return `${fault.kind} ${fault.by} ${fault.node}`;
    case "witness":
      return `witness ${fault.does}`;
    default:
      return `${fault.kind} ${fault.node}`;
  }
}

function impairmentText(impairment: Impairment): string {
  const { loss, duplicates, corruption, replays, lateShare, lateMs } = impairment;
  const shares = Object.entries({ loss, duplicates, corruption, replays });
  const parts = shares.flatMap(([name, share]) => (share === 0 ? [] : [`${name} ${shareText(share)}`]));
  if (lateShare > 0) parts.push(`late ${shareText(lateShare)} by ${lateMs}ms`);
  return parts.length === 0 ? "none" : parts.join(", ");
}

/** Writes a share as a percentage, or as a fraction if the percentage would not be exact. */
function shareText(share: number): string {
  const percent = Math.round(share * 100);
  return percent / 100 === share ? `${percent}%` : String(share);
}

function troubleText(trouble: AgentTrouble): string {
  if ("kind" in trouble && (trouble.kind === "hangs" || trouble.kind === "lies")) return trouble.kind;
  if (!("ok" in trouble)) return "works";
  if (trouble.ok) return trouble.state === "failed" ? "limps" : "works";
  return trouble.reason === BROKEN ? "fails" : `fails because ${trouble.reason}`;
}

function rareFaultLine(fault: RareFault): string {
  switch (fault.kind) {
    case "resume":
      return `resume ${fault.node}`;
    case "replace":
      return `replace ${fault.node} ${spanText(fault.afterMs)}`;
    case "observe": {
      const { node, suspendedMs, stolenMs, cpuPressure } = fault;
      const values = [
        ...(suspendedMs === undefined ? [] : [`suspended ${spanText(suspendedMs)}`]),
        ...(stolenMs === undefined ? [] : [`stolen ${spanText(stolenMs)}`]),
        ...(cpuPressure === undefined ? [] : [`pressure ${cpuPressure}`]),
      ];
      return ["observe", node, ...values].join(" ");
    }
    case "say":
      return `say ${fault.node} ${fault.bytes}${fault.to === undefined ? "" : ` ${fault.to}`}`;
    case "hint":
      return `hint ${fault.node} ${fault.of} ${fault.medium}`;
    case "add":
      return `add ${fault.node} ${fault.name}`;
    case "weigh":
      return `weigh ${fault.node} ${fault.of} ${fault.weight}`;
    case "place":
      return `place ${fault.node} ${fault.of} ${fault.site}`;
    case "clean":
    case "restart":
      return `${fault.kind} ${fault.node} ${fault.name}`;
    case "move":
      return `move ${fault.node} ${fault.group}${fault.to === undefined ? "" : ` ${fault.to}`}`;
    case "record":
      return `record ${fault.node} ${changeLine(fault.change)}`;
    case "fitness":
      return `fitness ${fault.node} ${fault.resource} ${fault.score}`;
    case "squat":
    case "go":
    case "proxy":
    case "unproxy":
      return `${fault.kind} ${fault.resource}`;
    case "lose-probes":
      return `lose-probes ${shareText(fault.share)}`;
    case "neighbour":
      return `neighbour ${fault.node} ${fault.who}`;
  }
}

function changeLine(change: RecordChange): string {
  switch (change.kind) {
    case "mode":
      return `mode ${change.node} ${change.mode}`;
    case "maintenance":
      return ["maintenance", change.on ? "on" : "off", change.group ?? ""].join(" ").trimEnd();
    case "wish": {
      const { kind, group, node, role, forMs } = change.wish;
      return `${role === undefined ? kind : "ban-promotion"} ${group} ${node}${forMs === undefined ? "" : ` for ${spanText(forMs)}`}`;
    }
    case "clear":
      return `clear ${change.group ?? ""}`.trimEnd();
    case "disable":
      return `${change.on ? "disable" : "enable"} ${change.group}`;
    default:
      throw new Error(`a script cannot contain a change of ${change.kind}`);
  }
}

/** Writes a duration in the largest unit in which it is a whole number. */
export function spanText(ms: number): string {
  for (const unit of ["h", "min", "s"]) {
    const unitMs = UNITS_MS[unit] ?? 1;
    if (ms !== 0 && ms % unitMs === 0) return `${ms / unitMs}${unit}`;
  }
  return `${ms}ms`;
}

export const UNITS_MS: Readonly<Record<string, number>> = { ms: 1, s: 1000, min: 60_000, h: 3_600_000 };
