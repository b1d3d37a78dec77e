// Changes the resources of a group while it runs. Resources that do not depend on the change keep running; the others are replaced once they have
// stopped.
import type { GroupMember } from "../../ports/index.js";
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
  /** Resources that a change has added while the group ran here, and that have not run yet, by name. */
  private readonly untried = new Map<string, GroupMember>();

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
    const kept = undisturbed(
      this.members,
      resources,
      (member, spec) =>
        !this.replaces(member) && member.agent === spec.agent && !Object.hasOwn(former, spec.name),
    );
    const byName = new Map(this.members.map((member) => [member.name, member]));
    const next = resources.map((spec) => {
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

  /** Some resources run, and the others are addresses that a change removes or adds. */
  changesOnlyAddresses(): boolean {
    if (!this.isUnderWay() && this.untried.size === 0) return false;
    const changing = this.members.filter((member) => !member.isStarted());
    const isChanged = (member: Member): boolean => this.replaces(member) || this.untried.has(member.name);
    if (changing.length === 0 || changing.length === this.members.length) return false;
    return changing.every((member) => member.isAddress && isChanged(member));
  }

  /** Replaces the resources if the old ones have stopped. Returns whether it did. */
  complete(): boolean {
    const { next } = this;
    if (next === undefined) return false;
    if (this.members.some((member) => this.replaces(member) && (member.state !== "stopped" || member.isIdle)))
      return false;
    this.members.splice(0, this.members.length, ...next);
    this.next = undefined;
    return true;
  }

  /** A change has added the resource, and it has never run. */
  isUntried({ name }: Member): boolean {
    return this.untried.has(name);
  }

  /** The group leaves this node. If it comes back, it starts as any other does. */
  endTrials(nowMs: number): void {
    for (const member of this.next ?? this.members) this.endTrial(member, nowMs);
    this.untried.clear();
  }

  /** From its first start on, a new resource has its own rules, and no failures. */
  endTrial(member: Member, nowMs: number): void {
    const spec = this.untried.get(member.name);
    if (spec === undefined) return;
    this.untried.delete(member.name);
    member.failures.clear();
    member.changeRules(spec, nowMs);
  }
}
