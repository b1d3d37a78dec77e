// The saved history of fences: which node, when, by whom, how and why.
import { typed } from "../../events/index.js";
import { type EngineEvent, type FenceAction, isRecord } from "../../ports/index.js";
import type { FenceStep } from "./fence-devices.js";
import { FENCING_LIMITS } from "./fencing-config.js";

export interface FenceRecord {
  /** Beginning of the fence, in milliseconds since 1970 UTC. */
  readonly atWallMs: number;
  readonly node: string;
  /** The node that fenced it, or `operator`. */
  readonly by: string;
  readonly ok: boolean;
  /** What was done, or why it failed, as a sentence. */
  readonly how: string;
  /** Why the node had to be fenced, as a sentence. */
  readonly why: string;
  readonly tookMs: number;
  /** The actions of the devices. Only for fences by this node. */
  readonly steps: readonly FenceStep[];
}

export class FenceHistory {
  private records: readonly FenceRecord[];

  constructor(
    /** The saved state. Invalid parts are left out. */
    restored: unknown,
    private readonly self: string,
    private readonly save: (state: unknown) => void,
  ) {
    this.records = readRecords(restored).slice(-FENCING_LIMITS.history);
  }

  /** The latest record last. */
  all(): readonly FenceRecord[] {
    return this.records;
  }

  add(record: FenceRecord): void {
    const { how, why, steps } = record;
    const kept = {
      ...record,
      how: cut(how),
      why: cut(why),
      steps: steps.slice(0, FENCING_LIMITS.steps).map(cutStep),
    };
    this.records = [...this.records, kept].slice(-FENCING_LIMITS.history);
    this.save({ version: 1, records: this.records });
  }

  /** Records the engine's events about fences by others. Those by this node are recorded with their steps by `add`. */
  hear(event: EngineEvent, atWallMs: number): void {
    const { name, fields } = typed(event);
    if (name === "fence.done") {
      const { node = "", by = this.self, how = "", why = "", tookMs = 0 } = fields;
      if (by !== this.self) this.add({ atWallMs, node, why, tookMs, steps: [], by, ok: true, how });
    } else if (name === "fence.lied") {
      const { node = "" } = fields;
      const how = `${node} is still running`;
      this.add({ atWallMs, node, why: "", tookMs: 0, steps: [], by: this.self, ok: false, how });
    }
  }
}

function cut(text: string): string {
  const most = FENCING_LIMITS.sentence;
  return text.length > most ? `${text.slice(0, most - 1)}…` : text;
}

function cutStep(step: FenceStep): FenceStep {
  return step.reason === undefined ? step : { ...step, reason: cut(step.reason) };
}

function readRecords(restored: unknown): readonly FenceRecord[] {
  if (!isRecord(restored) || restored["version"] !== 1 || !Array.isArray(restored["records"])) return [];
  return restored["records"].flatMap((value: unknown) => readRecord(value) ?? []);
}

function readRecord(value: unknown): FenceRecord | undefined {
  if (!isRecord(value) || !Array.isArray(value["steps"])) return undefined;
  const { atWallMs, node, by, ok, how, why, tookMs } = value;
  const isWhole =
    isTime(atWallMs) && isTime(tookMs) && typeof ok === "boolean" && [node, by, how, why].every(isText);
  if (!isWhole) return undefined;
  const steps = value["steps"].flatMap((step: unknown) => readStep(step) ?? []);
  return {
    atWallMs,
    node: String(node),
    by: String(by),
    ok,
    how: String(how),
    why: String(why),
    tookMs,
    steps,
  };
}

const ACTIONS: readonly FenceAction[] = ["off", "on", "reset"];

function readStep(value: unknown): FenceStep | undefined {
  if (!isRecord(value)) return undefined;
  const { device, ok, verified, reason, tookMs } = value;
  const action = ACTIONS.find((candidate) => candidate === value["action"]);
  if (!isText(device) || action === undefined || typeof ok !== "boolean" || !isTime(tookMs)) return undefined;
  return { device, action, ok, verified: verified === true, ...(isText(reason) && { reason }), tookMs };
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}

function isTime(value: unknown): value is number {
  return typeof value === "number" && Number.isFinite(value) && value >= 0;
}
