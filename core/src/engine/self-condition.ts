// Judges this node's own health from its late steps and from what the host measures. A node that was suspended must not conclude that its peers are
// dead, and a node without a network link knows that it is the isolated one.
import { newEvent } from "../events/index.js";
import type { EngineEvent, SelfJudgement, SelfObserved, SelfView } from "../ports/index.js";
import { LIMITS } from "./limits.js";

export interface ConditionTimings {
  readonly keepaliveMs: number;
  readonly deadMs: number;
}

/** Shorter differences are ignored, because the compared clocks have a coarse resolution. */
const SHORTEST_SUSPENSION_MS = 50;
/** Share of time in which processes wait for a CPU: the machine counts as overloaded from `beginsAt` on, until the share falls below `endsAt`. */
const STRAIN = { beginsAt: 0.6, endsAt: 0.3 } as const;
/** The same for the share of CPU time that the hypervisor gave to other machines. That comes in bursts, so it must stay low for `calmMs`. */
const STEAL = { beginsAt: 0.2, endsAt: 0.05, calmMs: 60_000 } as const;

export interface Assessment {
  /** Undefined: nothing changed that concerns the policy. */
  readonly judgement: SelfJudgement | undefined;
  readonly events: readonly EngineEvent[];
}

export class SelfCondition {
  private dueMs = Number.POSITIVE_INFINITY;
  /** When the last status message was sent: peers judge this node by it. */
  private saidAtMs = 0;
  private carriers: SelfObserved["carriers"] = [];
  private suspendedMs: number | undefined;
  private stolen: { readonly ms: number; readonly atMs: number } | undefined;
  private cpuPressure: number | undefined;
  private suspensionMs: number | undefined;
  private stealShare: number | undefined;
  private cutOff = false;
  private strained = false;
  private robbedUntilMs = Number.NEGATIVE_INFINITY;
  private worst = { lateMs: 0, atMs: Number.NEGATIVE_INFINITY };
  private lateTimes = 0;

  /** `formerStatusAtMs`: as in `EngineInit`. The first step is then late when the peers may have declared this node dead. */
  constructor(
    private readonly timings: ConditionTimings,
    formerStatusAtMs?: number,
  ) {
    if (formerStatusAtMs === undefined) return;
    this.saidAtMs = formerStatusAtMs;
    this.dueMs = formerStatusAtMs + timings.deadMs - timings.keepaliveMs;
  }

  /** At the beginning of each step. Returns a judgement when the step is more than one keepalive late. */
  begin(nowMs: number): SelfJudgement | undefined {
    const lateMs = nowMs - this.dueMs;
    if (lateMs <= this.timings.keepaliveMs) return undefined;
    this.lateTimes += 1;
    const isWorst = lateMs >= this.worst.lateMs || nowMs >= this.worst.atMs + LIMITS.latenessShownMs;
    if (isWorst) this.worst = { lateMs, atMs: nowMs };
    return { awayMs: nowMs - this.saidAtMs, cutOff: this.cutOff };
  }

  /** At the end of each step, with the time at which the next one is due. */
  end(dueMs: number, nowMs: number): void {
    this.dueMs = Math.max(dueMs, nowMs);
  }

  /** This node has sent a status message. */
  statusSent(nowMs: number): void {
    this.saidAtMs = nowMs;
  }

  observe(observed: SelfObserved, nowMs: number): Assessment {
    this.carriers = observed.carriers;
    const events = [...this.noteSteal(observed, nowMs), ...this.notePressure(observed)];
    const suspendedMs = grown(observed.suspendedMs, this.suspendedMs);
    this.suspendedMs = observed.suspendedMs ?? this.suspendedMs;
    const wasCutOff = this.cutOff;
    this.cutOff = isCutOff(observed);
    if (this.cutOff !== wasCutOff) events.push(carrierEvent(this.cutOff, observed));
    const wasSuspended = suspendedMs > Math.max(SHORTEST_SUSPENSION_MS, this.timings.keepaliveMs);
    if (this.suspendedMs !== undefined)
      this.suspensionMs = (this.suspensionMs ?? 0) + (wasSuspended ? suspendedMs : 0);
    if (wasSuspended) events.push(newEvent("self.suspended", { suspendedMs: Math.round(suspendedMs) }));
    const matters = wasSuspended || this.cutOff !== wasCutOff;
    const awayMs = wasSuspended ? suspendedMs + (nowMs - this.saidAtMs) : 0;
    return { judgement: matters ? { awayMs, cutOff: this.cutOff } : undefined, events };
  }

  view(nowMs: number): SelfView {
    const isShown = nowMs < this.worst.atMs + LIMITS.latenessShownMs;
    const { suspensionMs, stealShare, cpuPressure, carriers, cutOff } = this;
    return {
      lateMs: isShown ? Math.round(this.worst.lateMs) : 0,
      lateTimes: this.lateTimes,
      ...(suspensionMs !== undefined && { suspendedMs: Math.round(suspensionMs) }),
      ...(stealShare !== undefined && { stealShare }),
      ...(cpuPressure !== undefined && { cpuPressure }),
      carriers,
      cutOff,
    };
  }

  private noteSteal({ stolenMs, cpus = 1 }: SelfObserved, nowMs: number): EngineEvent[] {
    const before = this.stolen;
    if (stolenMs === undefined) return [];
    this.stolen = { ms: stolenMs, atMs: nowMs };
    if (before === undefined || nowMs <= before.atMs) return [];
    const share = grown(stolenMs, before.ms) / ((nowMs - before.atMs) * cpus);
    this.stealShare = Math.min(1, share);
    const was = before.atMs < this.robbedUntilMs;
    if (share >= (was ? STEAL.endsAt : STEAL.beginsAt)) this.robbedUntilMs = nowMs + STEAL.calmMs;
    const is = nowMs < this.robbedUntilMs;
    return was === is ? [] : [strainEvent("self.steal", is, this.stealShare)];
  }

  private notePressure({ cpuPressure }: SelfObserved): EngineEvent[] {
    if (cpuPressure === undefined) return [];
    this.cpuPressure = cpuPressure;
    const was = this.strained;
    this.strained = cpuPressure >= (was ? STRAIN.endsAt : STRAIN.beginsAt);
    return was === this.strained ? [] : [strainEvent("self.pressure", this.strained, cpuPressure)];
  }
}

/** True only if every interface is known to have lost its link. */
export function isCutOff({ carriers }: Pick<SelfObserved, "carriers">): boolean {
  return carriers.length > 0 && carriers.every(({ state }) => state === "lost");
}

function grown(now: number | undefined, before: number | undefined): number {
  return now === undefined || before === undefined ? 0 : Math.max(0, now - before);
}

function carrierEvent(cutOff: boolean, { carriers }: SelfObserved): EngineEvent {
  const interfaces = carriers.map((carrier) => carrier.interface);
  return cutOff ? newEvent("self.cut-off", { interfaces }) : newEvent("self.reconnected", { interfaces });
}

function strainEvent(name: "self.steal" | "self.pressure", begins: boolean, share: number): EngineEvent {
  const fields = { begins, share: Math.round(share * 100) / 100 };
  return newEvent(name, fields, begins ? "warn" : "info");
}
