// Tries the resources that a change brings into a running group. A unit without `Type=notify` starts even if its program ends at once, so a start
// proves little: a service passes with its first check after it has run for `LIMITS.trialMs`.
import type { GroupMember } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { Member } from "./member.js";

/** Until a resource has passed, a failure only leads to another attempt on this node, whatever its own rules say. */
const TRIAL_RULES = { onFail: "restart", migrationThreshold: 0 } as const;

interface Trial {
  /** The resource with its own rules. */
  spec: GroupMember;
  /** The resource is new to the group, and no former service has started after it. So only other new ones can depend on it. */
  isAdded: boolean;
  /** When the trial ends. Undefined until the resource has started. */
  passesAtMs?: number;
}

export class Trials {
  private readonly byName = new Map<string, Trial>();
  /** The first service that has begun before a new one that precedes it. */
  private follower: Member | undefined;

  /** `members` belongs to the runner. */
  constructor(private readonly members: readonly Member[]) {}

  /** Puts a resource on trial, or gives one that is on trial its new definition. Returns `member`, or else a new one. */
  begin(spec: GroupMember, member: Member | undefined): Member {
    const trial = this.byName.get(spec.name);
    const isAdded = trial?.isAdded === true || !this.members.some(({ name }) => name === spec.name);
    this.byName.set(spec.name, { ...trial, spec, isAdded });
    return member ?? new Member({ ...spec, rules: { ...spec.rules, ...TRIAL_RULES } });
  }

  isEmpty(): boolean {
    return this.byName.size === 0;
  }

  /** A change has brought the resource, and its trial is not over. */
  has({ name }: Member): boolean {
    return this.byName.has(name);
  }

  /** See `Trial.isAdded`. */
  isAdded({ name }: Member): boolean {
    return this.byName.get(name)?.isAdded === true;
  }

  /** A resource has started, and has yet to show that it keeps running. */
  isUnderWay(): boolean {
    for (const { passesAtMs } of this.byName.values()) if (passesAtMs !== undefined) return true;
    return false;
  }

  /** A start has succeeded. */
  started(member: Member, nowMs: number): void {
    if (this.isEmpty()) return;
    if (this.isFormerService(member))
      for (const earlier of this.members.slice(0, this.members.indexOf(member)))
        this.establish(earlier, member);
    const trial = this.byName.get(member.name);
    if (trial === undefined) return;
    if (member.isAddress || member.monitoring().everyMs === 0) return this.end(member, nowMs);
    trial.passesAtMs = nowMs + LIMITS.trialMs;
  }

  /** An operation has ended. The first check after the trial ends that, unless the resource has failed. */
  observed(member: Member, isCheck: boolean, nowMs: number): void {
    const atMs = this.byName.get(member.name)?.passesAtMs;
    if (atMs === undefined || !member.isStarted()) return;
    if (isCheck && nowMs >= atMs) this.end(member, nowMs);
    else member.monitorBy(atMs);
  }

  /** When all new services run: the first one that has run on meanwhile, and must be restarted now. */
  takeFollower(): Member | undefined {
    const { follower, members } = this;
    if (follower === undefined || this.isUnderWay() || !members.every((one) => one.isStarted()))
      return undefined;
    this.follower = undefined;
    return members.includes(follower) ? follower : undefined;
  }

  /** Forgets the resources that are no longer in the group. */
  prune(): void {
    for (const name of this.byName.keys())
      if (!this.members.some((one) => one.name === name)) this.byName.delete(name);
  }

  /** The group leaves this node. If it comes back with `members`, it starts as any other does. */
  endAll(members: Iterable<Member>, nowMs: number): void {
    for (const member of members) this.end(member, nowMs);
    this.byName.clear();
    this.follower = undefined;
  }

  /** After its trial a resource has its own rules, and no failures. */
  private end(member: Member, nowMs: number): void {
    const trial = this.byName.get(member.name);
    if (trial === undefined) return;
    this.establish(member);
    this.byName.delete(member.name);
    member.failures.clear();
    member.changeRules(trial.spec, nowMs);
  }

  /** Former services may depend on this resource from now on. Notes the first one that has begun before it. `except` has just started after it. */
  private establish(member: Member, except?: Member): void {
    const trial = this.byName.get(member.name);
    if (trial?.isAdded !== true) return;
    trial.isAdded = false;
    if (member.isAddress) return;
    const later = this.members.slice(this.members.indexOf(member) + 1);
    const first = later.find((one) => one.isStarted() && one !== except && this.isFormerService(one));
    this.follower = this.members.find((one) => one === first || one === this.follower);
  }

  private isFormerService(member: Member): boolean {
    return !member.isAddress && !this.isAdded(member);
  }
}
