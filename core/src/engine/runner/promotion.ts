// Decides which resources of a group are promoted and demoted on this node. Resources are promoted in order after all of them have started, and demoted in
// the reverse order before any of them stops. A promotion that fails is undone and repeated without a restart, because the resource still works.
import { type GroupSpec, MUST_SCORE, type OperationResult } from "../../ports/index.js";
import type { Member } from "./member.js";
import type { Operation } from "./operation.js";
import type { MemberEvent, Recovery } from "./recovery.js";

export type Role = "started" | "promoted";

/** `unsure`: a promotion has begun and has not succeeded. `stuck`: the resource could not be demoted, so it must be stopped. */
type Progress = Role | "unsure" | "stuck";

export interface PromotionInit {
  readonly recovery: Recovery;
  readonly event: MemberEvent;
  /** Whether the group should run. */
  readonly shouldRun: () => boolean;
  /** The value of an attribute of this node. */
  readonly attribute: (name: string) => string | undefined;
}

export class Promotion {
  private wished: Role = "started";
  /** Names of the resources that can be promoted. */
  private readonly able = new Set<string>();
  /** By name of the resource. */
  private readonly standings = new Map<string, Progress>();
  private readonly scores = new Map<string, number>();
  /** The attributes that hold the scores of resources, by name of the resource. */
  private readonly attributes = new Map<string, string>();
  /** The resources have run since the group was told to. */
  private hasRun = false;
  private members: readonly Member[] = [];
  /** A failed promotion is not retried before `untilMs`. */
  private held: { readonly text: string; readonly untilMs: number } | undefined;

  constructor(private readonly init: PromotionInit) {}

  /** Lets the group be promoted as far as its agents support it. Call `follow` after this. */
  enable({ resources }: GroupSpec): void {
    for (const { name, canPromote } of resources) if (canPromote === true) this.able.add(name);
  }

  /** Resources that are being replaced have another name until they have stopped. */
  rename(former: Readonly<Record<string, string>>): void {
    for (const [name, other] of Object.entries(former)) {
      if (this.able.has(name)) this.able.add(other);
      const standing = this.standings.get(name);
      if (standing === undefined) continue;
      this.forget(name);
      this.standings.set(other, standing);
    }
  }

  /** Sets the resources of the group. */
  follow(members: readonly Member[]): void {
    this.members = members.filter(({ name }) => this.able.has(name));
    const names = this.members.map(({ name }) => name);
    for (const name of names) if (!this.standings.has(name)) this.standings.set(name, "started");
    for (const name of this.standings.keys()) if (!names.includes(name)) this.forget(name);
  }

  isPossible(): boolean {
    return this.able.size > 0;
  }

  /** Sets the role that the group should have while it runs. Returns false if that is its role already. */
  wish(role: Role): boolean {
    if (role === this.wished) return false;
    this.wished = role;
    this.held = undefined;
    return true;
  }

  /** An earlier daemon of this node has left the group promoted. That counts until a status says otherwise. */
  adopt(): void {
    this.wished = "promoted";
    for (const { name } of this.members) this.standings.set(name, "promoted");
  }

  /** The group should stop, which ends the request for a role. */
  forgetWish(): void {
    this.hasRun = false;
    this.wished = "started";
    this.held = undefined;
  }

  /** `promoted` only when every resource that can be promoted is. */
  role(): Role {
    const standings = [...this.standings.values()];
    const promoted = standings.length > 0 && standings.every((standing) => standing === "promoted");
    return promoted ? "promoted" : "started";
  }

  /** No resource is or may be promoted here, so another node may promote its copy. */
  isDemoted(): boolean {
    return this.members.every(
      ({ name, state }) => state !== "unknown" && this.standings.get(name) === "started",
    );
  }

  /** How suitable this node is for promoting the group: the lowest score that an agent reports. Undefined: none reports a score. */
  score(): number | undefined {
    // An adopted primary must not lose its place before its agents were asked.
    if (this.role() === "promoted" && this.members.some(({ state }) => state === "unknown"))
      return MUST_SCORE - 1;
    // An agent that keeps its score during a restart says that its copy is still the best.
    const counts = this.hasRun && this.init.shouldRun() && this.init.recovery.reasonToMove() === undefined;
    const written = [...this.attributes.values()].map((name) =>
      counts ? promotionScoreIn(this.init.attribute(name)) : -1,
    );
    const scores = [...this.scores.values(), ...written];
    return scores.length === 0 ? undefined : Math.min(...scores);
  }

  isUnderWay(): boolean {
    return this.isPossible() && (this.nextToDemote() ?? this.nextToPromote()) !== undefined;
  }

  /** The status has the role and the score that are known. */
  isConfirmedBy({ name }: Member, result: OperationResult): boolean {
    const standing = this.standings.get(name);
    if (standing === undefined) return true;
    if (!result.ok || (result.role ?? "started") !== standing) return false;
    return this.attributes.has(name) || result.promotionScore === this.scores.get(name);
  }

  /** Why the group is not promoted yet, as a sentence. */
  note(): string | undefined {
    return this.held?.text;
  }

  /** When a failed promotion is retried. Undefined: it need not wait. */
  heldUntilMs(): number | undefined {
    return this.held?.untilMs;
  }

  /** Ends the pause after a failed promotion, because an operator has removed the cause. Returns whether there was one. */
  endPause(): boolean {
    const wasHeld = this.held !== undefined;
    this.held = undefined;
    return wasHeld;
  }

  /** The last resource that must be demoted while the group keeps running. */
  nextToDemote(): Member | undefined {
    return this.members.findLast(({ name, confirmed }) => {
      const standing = this.standings.get(name);
      return standing === "unsure" || (standing === "promoted" && (this.wished === "started" || !confirmed));
    });
  }

  /** The resource must be demoted before it, or a resource before it, is stopped. */
  mayBePromoted({ name }: Member): boolean {
    const standing = this.standings.get(name);
    return standing === "promoted" || standing === "unsure";
  }

  /** The first resource that must be promoted once all are started. */
  nextToPromote(): Member | undefined {
    if (this.wished === "started") return undefined;
    return this.members.find(({ name }) => this.standings.get(name) === "started");
  }

  begins({ name }: Member): void {
    this.standings.set(name, "unsure");
  }

  /** Processes the result of an operation. Returns what the runner must process as well; undefined: nothing. */
  handleResult(operation: Operation, result: OperationResult, nowMs: number): OperationResult | undefined {
    const { member } = operation;
    if (!this.standings.has(member.name)) return result;
    this.learnScore(member, result);
    const left = this.changeStanding(operation, result, nowMs);
    member.setPromoted(this.standings.get(member.name) === "promoted", nowMs);
    return left;
  }

  private changeStanding(
    operation: Operation,
    result: OperationResult,
    nowMs: number,
  ): OperationResult | undefined {
    const { member, step, cancelled } = operation;
    switch (step) {
      case "promote":
        this.promoted(operation, result, nowMs);
        return undefined;
      case "demote":
        this.demoted(member, result, nowMs);
        return undefined;
      case "adopt":
      case "reload":
        return result;
      case "monitor":
        return cancelled ? undefined : this.monitored(member, result, nowMs);
      default:
        if (result.ok)
          this.standings.set(member.name, (result.state !== "stopped" && result.role) || "started");
        else if (step === "look" && result.kind !== "not-here") this.standings.set(member.name, "unsure");
        return result;
    }
  }

  private forget(name: string): void {
    this.standings.delete(name);
    this.scores.delete(name);
    this.attributes.delete(name);
  }

  /** A score in a result is valid while the resource runs. */
  private learnScore({ name }: Member, result: OperationResult): void {
    if (!result.ok) return;
    if (result.promotionAttribute !== undefined) this.attributes.set(name, result.promotionAttribute);
    this.hasRun ||= result.state === "running" && this.init.shouldRun();
    if (result.state === "stopped" || this.attributes.has(name)) this.scores.delete(name);
    else if (result.promotionScore !== undefined) this.scores.set(name, result.promotionScore);
  }

  private promoted({ member, cancelled }: Operation, result: OperationResult, nowMs: number): void {
    if (result.ok && result.role === "promoted") {
      this.standings.set(member.name, "promoted");
      this.held = undefined;
      return this.init.event("resource.promoted", member, {});
    }
    // The promotion may have succeeded in part, so the resource is demoted next.
    if (cancelled) return;
    const reason = result.ok ? "its agent says that it is not promoted now" : result.reason;
    const failures = member.failures.note(nowMs);
    this.hold(member, `${member.name} cannot be promoted (${reason})`, nowMs);
    this.init.event("resource.promote-failed", member, { reason, failures });
  }

  private demoted(member: Member, result: OperationResult, nowMs: number): void {
    if (result.ok && result.state === "running" && result.role === undefined) {
      this.standings.set(member.name, "started");
      return this.init.event("resource.demoted", member, {});
    }
    const wasPromoted = this.standings.get(member.name) === "promoted";
    this.standings.set(member.name, "stuck");
    const reason = result.ok ? `after that it is ${result.role ?? result.state}` : result.reason;
    this.init.event("resource.demote-failed", member, { reason });
    // A resource that has failed already, or is to stop, is stopped next.
    if (member.state !== "started") return;
    member.state = "failed";
    member.reason = reason;
    if (!this.init.shouldRun()) return;
    if (wasPromoted) member.failures.note(nowMs);
    this.init.recovery.restart(member.name);
  }

  /** A promoted resource that is found demoted, or the reverse, has failed. Its role is corrected. */
  private monitored(member: Member, result: OperationResult, nowMs: number): OperationResult {
    const { name, failures, rules } = member;
    const found = result.ok && result.state !== "failed" ? (result.role ?? "started") : undefined;
    if (result.ok && result.state === "stopped") this.standings.set(name, "started");
    if (found === undefined || found === this.standings.get(name)) return result;
    const reason = found === "promoted" ? "it was promoted outside Systole" : "it is not promoted any more";
    // The resource is demoted even if the agent reports that it already is, because another node may promote its copy next.
    if (rules.onFail !== "ignore") this.standings.set(name, found === "promoted" ? found : "unsure");
    if (rules.onFail !== "restart") return { ok: true, state: "failed", reason };
    const count = failures.note(nowMs);
    if (found === "started") this.hold(member, `${name} is not promoted any more`, nowMs);
    this.init.event("resource.role-changed", member, { reason, failures: count });
    return result;
  }

  private hold({ failures }: Member, trouble: string, nowMs: number): void {
    const holdDownMs = failures.holdDownMs();
    const next = holdDownMs === 0 ? "at once" : `after ${holdDownMs / 1000} s`;
    this.held = { text: `${trouble}, and the next attempt comes ${next}`, untilMs: nowMs + holdDownMs };
  }
}

/** A missing or invalid score forbids a promotion. */
function promotionScoreIn(text = ""): number {
  const [, sign = "", digits] = /^([+-]?)(?:(\d+)|infinity)$/i.exec(text.trim()) ?? [undefined, "-", "1"];
  return (sign === "-" ? -1 : 1) * Math.min(Number(digits ?? MUST_SCORE), MUST_SCORE);
}
