// One resource of a group on this node: its state, its failures, and when it is monitored next.
import type {
  GroupMember,
  OperationOptions,
  OperationResult,
  RecoveryRules,
  ResourceView,
  RunState,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import type { Doubt } from "./diagnosis.js";

export type Failure = Extract<OperationResult, { readonly ok: false }>;

/** Why the last start of the group failed. */
export interface StartFailure {
  readonly resource: string;
  readonly kind: Failure["kind"];
  readonly reason: string;
}

export const UNMONITORED = "it was started, and is not monitored until its status has reported it as running";

export class Member {
  name: string;
  readonly agent: string;
  readonly rules: RecoveryRules;
  readonly failures: FailureCount;
  readonly canWarm: boolean;
  readonly isAddress: boolean;
  canHandOver: boolean;
  state: RunState = "unknown";
  reason: string | undefined;
  /** The runner has started it since the group was last told to run. A resource that was only found running has not announced its address. */
  confirmed = false;
  /** Its agent was asked to prepare a quick start since the last stop. */
  warmed = false;
  /** Its agent has answered that it keeps the resource running for that. */
  isKeptWarm = false;
  /** It runs beside its stopped group (`WarmStandby`). `unsure`: it may run in part, or as if it served. */
  beside: "ready" | "unsure" | undefined;
  /** Its agent was asked to prepare it for a switchover to this node. */
  prepared = false;
  /** It runs without serving the group, before or after a switchover, and must be stopped if the group does not start here. */
  isIdle = false;
  /** Its agent cannot leave it running without serving, so it must be stopped before the group starts on another node. */
  mustStop = false;
  /** It has failed, and its rules say that failures are ignored. */
  ignored = false;
  /** Its last check has not said whether it works. */
  doubt: Doubt | undefined;
  /** How its last start has failed, until a stop has ended. */
  failedStart: Failure["kind"] | undefined;
  /** The time limit of its last start on this node, if its agent has asked for more than the default. */
  longStartMs: number | undefined;
  /** A status has reported that it runs. */
  private seenRunning = false;
  /** A start has succeeded. */
  private wasStarted = false;
  /** Old init scripts may never report "running". Their "stopped" counts only after they have reported "running" once. */
  private readonly silentStatus: boolean;
  private monitorAtMs = Number.POSITIVE_INFINITY;
  /** Its definition has changed, and its agent can apply that while it runs. */
  mustReload = false;
  /** A monitor must begin now, even if the resource is not monitored otherwise. */
  mustMonitor = false;
  private isPromoted = false;

  constructor(spec: GroupMember) {
    this.name = spec.name;
    this.agent = spec.agent;
    this.rules = rulesOf(spec);
    this.failures = new FailureCount(this.rules);
    this.canWarm = spec.canWarm === true;
    this.isAddress = spec.isAddress === true;
    this.canHandOver = spec.canHandOver === true;
    this.silentStatus = spec.silentStatus === true;
  }

  /** The pause between monitors in the present role, and that role. */
  monitoring(): NonNullable<OperationOptions["monitor"]> {
    const { monitorEveryMs, promotedMonitorEveryMs = monitorEveryMs } = this.rules;
    return this.isPromoted
      ? { everyMs: promotedMonitorEveryMs, role: "promoted" }
      : { everyMs: monitorEveryMs };
  }

  /** The next monitor comes a whole pause after a change of the role. */
  setPromoted(isPromoted: boolean, nowMs: number): void {
    if (isPromoted === this.isPromoted) return;
    this.isPromoted = isPromoted;
    this.scheduleMonitor(nowMs);
  }

  /** The first monitor is due at once. Addresses are monitored at multiples of their interval, so that those of a node share one turn. */
  scheduleMonitor(nowMs: number, first = false): void {
    const spread = this.isAddress ? 0 : jitter(this.name);
    const everyMs = (this.monitoring().everyMs || Infinity) * (1 + spread);
    if (first && Number.isFinite(everyMs) && !this.seenRunning) this.monitorAtMs = nowMs;
    else this.monitorAtMs = this.isAddress ? (Math.floor(nowMs / everyMs) + 1) * everyMs : nowMs + everyMs;
  }

  /** The next monitor is due at this time at the latest. */
  monitorBy(atMs: number): void {
    this.monitorAtMs = Math.min(this.monitorAtMs, atMs);
  }

  /** Replaces the time of the next monitor. */
  doubtUntil(doubt: Doubt, checkAtMs: number): void {
    this.doubt = doubt;
    this.monitorAtMs = checkAtMs;
  }

  /**
   * Processes a failed stop, and returns whether it counts. A fence can only protect what may run, and a resource with a mistake in its definition
   * often fails to stop for the same reason for which it has failed to start.
   */
  mayRunAfter(stop: Failure): boolean {
    const { failedStart } = this;
    this.failedStart = undefined;
    // Its agent was missing at the start, and still is.
    if (failedStart === "not-here" && stop.kind === "not-here") this.settle("stopped");
    // It has never run here, so its status decides. If that does not say "stopped", the next stop counts.
    else if (failedStart !== undefined && stop.kind === "error" && !this.wasStarted && !this.seenRunning)
      this.state = "unknown";
    else return true;
    return false;
  }

  /** Processes a status. Returns true when it does not report "running" and never has, so that it must be ignored. */
  noteStatus(result: OperationResult): boolean {
    if (!result.ok) return false;
    if (this.beside !== undefined) {
      this.beside = "unsure";
      return false;
    }
    // Most agents of services do not know that theirs is idle, and report it as running.
    this.isIdle = result.idle === true || (this.isIdle && !this.isAddress && result.state !== "stopped");
    if (result.state === "running") this.seenRunning = true;
    return this.silentStatus && !this.seenRunning;
  }

  /** Whether a status that `noteStatus` has processed means that the resource does not serve its group. */
  isFoundStopped(result: OperationResult): boolean {
    return result.ok && (result.state === "stopped" || this.isIdle || this.beside !== undefined);
  }

  /** The status says that it runs, as the last one did. */
  isConfirmedBy(result: OperationResult): boolean {
    const runs = result.ok && result.state === "running" && result.idle !== true;
    return runs && this.reason === undefined && this.doubt === undefined && !this.isIdle;
  }

  isStarted(): boolean {
    return this.state === "started" && this.confirmed;
  }

  /** Somebody else has stopped it on purpose. It counts as started, so that it is left alone, but it serves nobody. */
  isPaused(): boolean {
    return this.doubt?.kind === "paused";
  }

  /** A start or a stop has succeeded. */
  settle(state: "started" | "stopped"): void {
    this.state = state;
    this.confirmed = state === "started";
    this.wasStarted ||= state === "started";
    this.reason = undefined;
    this.doubt = undefined;
    this.failedStart = undefined;
    this.ignored = false;
    this.warmed = false;
    this.isKeptWarm = false;
    this.beside = undefined;
    this.isIdle = false;
    this.prepared = false;
    this.mustStop = false;
  }

  /** Infinity while the resource is not monitored. */
  nextMonitorMs(): number {
    if (!this.isStarted()) return Number.POSITIVE_INFINITY;
    return this.mustMonitor ? 0 : this.monitorAtMs;
  }

  /** Applies changed rules to a resource that keeps running. Its failures stay counted. */
  changeRules(spec: GroupMember, nowMs: number): void {
    const { everyMs } = this.monitoring();
    this.canHandOver = spec.canHandOver === true;
    Object.assign(this.rules, { promotedMonitorEveryMs: undefined, graceMs: undefined }, rulesOf(spec));
    if (everyMs !== this.monitoring().everyMs) this.scheduleMonitor(nowMs);
  }

  view(): ResourceView {
    const { name, agent, doubt } = this;
    const state = this.isPaused() ? "stopped" : this.state;
    const reason = doubt?.reason ?? this.reason;
    const failures = this.failures.count();
    return {
      name,
      agent,
      state,
      ...(reason === undefined ? {} : { reason }),
      ...(doubt !== undefined && !this.isPaused() && { inDoubt: true }),
      ...(failures === 0 ? {} : { failures }),
    };
  }
}

/** Up to a tenth, and always the same for a name, so that the services of a node are not all monitored at the same time. */
function jitter(name: string): number {
  let hash = 2_166_136_261;
  for (const character of name) hash = Math.imul(hash ^ (character.codePointAt(0) ?? 0), 16_777_619);
  return (hash >>> 0) / 2 ** 32 / 10;
}

/**
 * Failures of a resource on this node. They decide when its group moves to another node, and how long the resource is held down before the next
 * restart. As in Pacemaker all failures expire together, `failureTimeoutMs` after the last one.
 */
class FailureCount {
  private failures = 0;
  private lastAtMs = 0;

  constructor(private readonly rules: RecoveryRules) {}

  /** Adds failures and returns the new count. */
  note(nowMs: number, more = 1): number {
    this.failures += more;
    this.lastAtMs = nowMs;
    return this.failures;
  }

  count(): number {
    return this.failures;
  }

  /** The group should run here only when no other node can run it. */
  exhausted(): boolean {
    const { migrationThreshold } = this.rules;
    return migrationThreshold > 0 && this.failures >= migrationThreshold;
  }

  /** The first restart is immediate. After that the pause doubles with each failure, up to `LIMITS.longestHoldDownMs`. */
  holdDownMs(): number {
    if (this.failures < 2) return 0;
    return Math.min(LIMITS.holdDownMs * 2 ** (this.failures - 2), LIMITS.longestHoldDownMs);
  }

  /** When the failures expire; Infinity when there are none. */
  expiresAtMs(): number {
    if (this.failures === 0 || this.rules.failureTimeoutMs === 0) return Number.POSITIVE_INFINITY;
    return this.lastAtMs + this.rules.failureTimeoutMs;
  }

  /** Returns whether there were failures. */
  clear(): boolean {
    const had = this.failures > 0;
    this.failures = 0;
    return had;
  }
}

/** Rules of a resource for which nothing is configured. heartbeat monitors nothing; Systole monitors every resource. */
export const RECOVERY_DEFAULTS: RecoveryRules = {
  monitorEveryMs: 10_000,
  onFail: "restart",
  migrationThreshold: 3,
  failureTimeoutMs: 600_000,
  operationTimeoutMs: {},
};

function rulesOf(member: GroupMember): RecoveryRules {
  return { ...RECOVERY_DEFAULTS, ...member.rules };
}
