// Changes the resources of a group while it runs. Resources that do not depend on the change keep running; the others are replaced once they have
// stopped.
//
// A new service can fail. The services after it keep running while it is tried, if all of them can be handed over, and are restarted when it has run
// for `LIMITS.trialMs`. Otherwise they stop first: a database must not run while a file system is mounted over its files.
import type { GroupMember } from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import { Member } from "./member.js";

const UNTRIED = { onFail: "restart", migrationThreshold: 0 } as const;

type Named = Pick<GroupMember, "name" | "isAddress">;

/**
 * The names of the resources that keep running when a group changes. A resource depends on the services before it, and on no address: addresses come
 * and go by themselves. `isSame`: the definition of the resource has not changed.
 */
export function undisturbed<Before extends Named, After extends Named>(
  before: readonly Before[],
  after: readonly After[],
  isSame: (one: Before, other: After) => boolean,
): ReadonlySet<string> {
  const kept = new Set<string>();
  const formers = new Map<string, { readonly former: Before; readonly needed: number }>();
  let needed = 0;
  for (const former of before) {
    formers.set(former.name, { former, needed });
    if (former.isAddress !== true) needed += 1;
  }
  let needs = 0;
  for (const member of after) {
    const found = formers.get(member.name);
    if (found?.needed === needs && isSame(found.former, member)) kept.add(member.name);
    if (member.isAddress === true) continue;
    if (!kept.has(member.name)) break;
    needs += 1;
  }
  return kept;
}

export class Replacement {
  /** The group may move because of the same change. Then its old resources are handed over, and the new ones start on the next node. */
  isHeld = false;
  /** All resources of the changed group. Those of `members` that are not among them must stop first. */
  private next: ReadonlySet<Member> | undefined;
  /** Resources that a change has added while the group ran here, and that have not run for `LIMITS.trialMs` yet, by name. */
  private readonly untried = new Map<string, GroupMember>();
  /** For each untried resource that has started: when its trial ends. */
  private readonly passesAtMs = new Map<string, number>();
  /** The untried resources that are new to the group. One leaves this set when a former service starts after it, and so may depend on it. */
  private readonly added = new Set<string>();
  /** The resources that the change takes out of the group. */
  private removed: readonly Member[] = [];
  /** Resources that run on although a change has put a new service before them, or has removed one that never ran. */
  private spared: readonly Member[] = [];
  /** The first service that has begun before a new one that precedes it. */
  private follower: Member | undefined;

  /** `members` belongs to the runner, and is modified in place. */
  constructor(
    private readonly members: Member[],
    private readonly shouldRun: () => boolean,
  ) {}

  /**
   * Plans the change to `resources`. `former`: resources whose definition changed under the same name, and the name that each old one has until it
   * has stopped. Returns whether a resource must stop or start.
   */
  plan(resources: readonly GroupMember[], former: Readonly<Record<string, string>>, nowMs: number): boolean {
    const isSame = (member: Member, spec: GroupMember): boolean =>
      !this.replaces(member) && member.agent === spec.agent && !Object.hasOwn(former, spec.name);
    const kept = new Set(undisturbed(this.members, resources, isSame));
    this.spared = this.toSpare(resources, isSame).filter(({ name }) => !kept.has(name));
    for (const { name } of this.spared) kept.add(name);
    const byName = new Map(this.members.map((member) => [member.name, member]));
    const next = resources.map((spec) => {
      if (this.shouldRun() && !byName.has(spec.name)) this.added.add(spec.name);
      const member = kept.has(spec.name) ? byName.get(spec.name) : undefined;
      if (member !== undefined && !this.isUntried(member)) member.changeRules(spec, nowMs);
      else if (this.shouldRun()) this.untried.set(spec.name, spec);
      // Until a new resource has run once, a failure only leads to another attempt on this node, whatever its rules say.
      return (
        member ?? new Member(this.shouldRun() ? { ...spec, rules: { ...spec.rules, ...UNTRIED } } : spec)
      );
    });
    this.next = new Set(next);
    const replaced = this.members.filter((member) => this.replaces(member));
    this.removed = replaced.filter(({ name }) => !resources.some((spec) => spec.name === name));
    for (const member of replaced) {
      member.name = former[member.name] ?? member.name;
      if ((member.warmed || member.isIdle) && member.state === "stopped") member.state = "stopping";
    }
    if (replaced.length > 0 || kept.size < resources.length) return true;
    this.complete();
    return false;
  }

  isUnderWay(): boolean {
    return this.next !== undefined;
  }

  /** The resource must stop because of a change. */
  replaces(member: Member): boolean {
    return this.next?.has(member) === false;
  }

  /** A change is not over, and resources run. Any others are addresses that it removes or adds, or services on which no other one depends. */
  leavesServicesRunning(): boolean {
    if (!this.isUnderWay() && this.untried.size === 0) return false;
    const changing = this.members.filter((member) => !member.isStarted());
    const isChanged = (member: Member): boolean => this.replaces(member) || this.untried.has(member.name);
    if (changing.length === this.members.length) return false;
    if (changing.length === 0) return this.isUnderWay() || this.isOnTrial();
    return changing.every((member) =>
      member.isAddress ? isChanged(member) : this.isAdded(member) || this.removed.includes(member),
    );
  }

  /** Replaces the resources if the old ones have stopped. Returns whether it did. */
  complete(): boolean {
    const { next } = this;
    if (next === undefined) return false;
    // A group that leaves is handed over as it was.
    const mustStop = (member: Member): boolean =>
      this.replaces(member) || (!this.shouldRun() && this.spared.includes(member));
    if (this.members.some((member) => mustStop(member) && (member.state !== "stopped" || member.isIdle)))
      return false;
    this.members.splice(0, this.members.length, ...next);
    this.next = undefined;
    const gone = [...this.untried.keys()].filter((name) => !this.members.some((one) => one.name === name));
    for (const name of gone) this.forget(name);
    return true;
  }

  /** A resource has started, and has yet to show that it keeps running. */
  isOnTrial(): boolean {
    return this.passesAtMs.size > 0;
  }

  /** The resource is new, and only other new ones can depend on it. */
  isAdded({ name }: Member): boolean {
    return this.added.has(name);
  }

  /** A change has brought the resource, and its trial is not over. */
  isUntried({ name }: Member): boolean {
    return this.untried.has(name);
  }

  /** The group leaves this node. If it comes back, it starts as any other does. */
  endTrials(nowMs: number): void {
    for (const member of this.next ?? this.members) this.endTrial(member, nowMs);
    for (const name of this.untried.keys()) this.forget(name);
    this.follower = undefined;
  }

  /** A start has succeeded. A unit without `Type=notify` starts even if its program ends at once, so that proves little. */
  started(member: Member, nowMs: number): void {
    if (this.isFormerService(member))
      for (const earlier of this.members.slice(0, this.members.indexOf(member)))
        this.establish(earlier, member);
    if (!this.isUntried(member)) return;
    if (member.isAddress || member.monitoring().everyMs === 0) return this.endTrial(member, nowMs);
    this.passesAtMs.set(member.name, nowMs + LIMITS.trialMs);
  }

  /** An operation has ended. The first check after the trial ends that, unless the resource has failed. */
  observed(member: Member, isCheck: boolean, nowMs: number): void {
    const atMs = this.passesAtMs.get(member.name);
    if (atMs === undefined || !member.isStarted()) return;
    if (isCheck && nowMs >= atMs) this.endTrial(member, nowMs);
    else member.monitorBy(atMs);
  }

  /** When all new services run: the first one that was spared, and must be restarted now. */
  takeFollower(): Member | undefined {
    const { follower, members } = this;
    if (
      follower === undefined ||
      this.isUnderWay() ||
      this.isOnTrial() ||
      !members.every((one) => one.isStarted())
    )
      return undefined;
    this.follower = undefined;
    return members.includes(follower) ? follower : undefined;
  }

  /** All that run, if the change leaves them as they are, and adds services only before those that may run on two nodes. Otherwise none. */
  private toSpare(
    resources: readonly GroupMember[],
    isSame: (member: Member, spec: GroupMember) => boolean,
  ): readonly Member[] {
    const specs = new Set(resources.map(({ name }) => name));
    // An address that goes disturbs no service.
    const running = this.members.filter(
      ({ name, isAddress }) => !this.added.has(name) && (specs.has(name) || !isAddress),
    );
    if (!this.shouldRun() || !running.every((member) => member.isStarted())) return [];
    let [found, followsNew] = [0, false];
    for (const spec of resources) {
      const member = running[found];
      if (member?.name !== spec.name) followsNew ||= spec.isAddress !== true;
      else if (isSame(member, spec) && (!followsNew || member.canHandOver || member.isAddress)) found += 1;
      else return [];
    }
    return found === running.length ? running : [];
  }

  /** Notes the first service that has begun before this new one. `except` has just started after it. */
  private establish(member: Member, except?: Member): void {
    if (!this.added.delete(member.name) || member.isAddress) return;
    const later = this.members.slice(this.members.indexOf(member) + 1);
    this.follower ??= later.find((one) => one.isStarted() && one !== except && this.isFormerService(one));
  }

  private isFormerService(member: Member): boolean {
    return !member.isAddress && !this.isAdded(member);
  }

  private forget(name: string): void {
    for (const known of [this.untried, this.passesAtMs, this.added]) known.delete(name);
  }

  /** After its trial a new resource has its own rules, and no failures. */
  private endTrial(member: Member, nowMs: number): void {
    const spec = this.untried.get(member.name);
    if (spec === undefined) return;
    this.establish(member);
    this.forget(member.name);
    member.failures.clear();
    member.changeRules(spec, nowMs);
  }
}
