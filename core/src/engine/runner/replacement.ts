// Changes the resources of a group while it runs. Resources that do not depend on the change keep running; the others are replaced once they have
// stopped.
//
// A new service can fail. The services after it keep running while it is tried, if all of them can be handed over, and are restarted when it has
// passed its trial. Otherwise they stop first: a database must not run while a file system is mounted over its files.
import type { GroupMember } from "../../ports/index.js";
import { Member } from "./member.js";
import type { Trials } from "./trials.js";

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
  /** The resources that the change takes out of the group. */
  private removed: readonly Member[] = [];
  /** Resources that run on although a change has put a new service before them, or has removed one that never ran. */
  private spared: readonly Member[] = [];

  /** `members` belongs to the runner, and is modified in place. */
  constructor(
    private readonly members: Member[],
    private readonly shouldRun: () => boolean,
    private readonly trials: Trials,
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
      const member = kept.has(spec.name) ? byName.get(spec.name) : undefined;
      if (member !== undefined && !this.trials.has(member)) member.changeRules(spec, nowMs);
      else if (this.shouldRun()) return this.trials.begin(spec, member);
      return member ?? new Member(spec);
    });
    this.next = new Set(next);
    const replaced = this.members.filter((member) => this.replaces(member));
    this.removed = replaced.filter(({ name }) => !resources.some((spec) => spec.name === name));
    for (const member of replaced) member.name = former[member.name] ?? member.name;
    this.stopUnserving();
    if (replaced.length > 0 || kept.size < resources.length) return true;
    this.complete();
    return false;
  }

  /** A replaced resource must stop also if it runs without serving the group. */
  stopUnserving(): void {
    for (const member of this.members) {
      const mayRun = member.warmed || member.isIdle || member.beside !== undefined;
      if (mayRun && member.state === "stopped" && this.replaces(member)) member.state = "stopping";
    }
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
    if (!this.isUnderWay() && this.trials.isEmpty()) return false;
    const changing = this.members.filter((member) => !member.isStarted());
    const isChanged = (member: Member): boolean => this.replaces(member) || this.trials.has(member);
    if (changing.length === this.members.length) return false;
    if (changing.length === 0) return this.isUnderWay() || this.trials.isUnderWay();
    return changing.every((member) =>
      member.isAddress ? isChanged(member) : this.trials.isAdded(member) || this.removed.includes(member),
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
    this.trials.prune();
    return true;
  }

  /** The group leaves this node. */
  endTrials(nowMs: number): void {
    this.trials.endAll(this.next ?? this.members, nowMs);
  }

  /** All that run or drain, if the change leaves them as they are, and adds services only before those that may run on two nodes. Otherwise none. */
  private toSpare(
    resources: readonly GroupMember[],
    isSame: (member: Member, spec: GroupMember) => boolean,
  ): readonly Member[] {
    const specs = new Set(resources.map(({ name }) => name));
    // An address that goes disturbs no service.
    const running = this.members.filter(
      (one) => !this.trials.isAdded(one) && (specs.has(one.name) || !one.isAddress),
    );
    const serves = (member: Member): boolean =>
      this.shouldRun() ? member.isStarted() : member.isIdle && !member.prepared;
    if (!running.every(serves)) return [];
    let [found, followsNew] = [0, false];
    for (const spec of resources) {
      const member = running[found];
      if (member?.name !== spec.name) followsNew ||= spec.isAddress !== true;
      else if (isSame(member, spec) && (!followsNew || member.canHandOver || member.isAddress)) found += 1;
      else return [];
    }
    return found === running.length ? running : [];
  }
}
