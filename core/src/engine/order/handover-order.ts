// What the constraints between groups demand of a planned change (ownership/planned-change.ts) on this node.
import { holdsData, promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { because, type Reason } from "../reason.js";
import { siteValue } from "../rules/colocation.js";
import { isMet, isMust, namesIn, type StartAfter } from "../rules/dependencies.js";
import type { Situation } from "../rules/situation.js";
import { nameOf, type Order } from "./order.js";
import type { ColocationRule } from "../rules/colocation-rules.js";
import type { HandoverTerms } from "../ownership/director.js";

export class HandoverOrder implements HandoverTerms {
  readonly claimsComeLater = true;

  constructor(
    protected readonly order: Order,
    /** This node does not use the agreed configuration yet. */
    private readonly isBehind = false,
    readonly isCoordinatorBehind = false,
  ) {}

  obstacle(group: GroupClaim): string | undefined {
    const from = this.oldNodeOf(group);
    // The coordinator leaves such a group where it is.
    if (this.ownerOf(group) === from && this.order.isMaintained(group, from)) return "it is in maintenance";
    const lost = this.lostNeedOf(group);
    if (lost !== undefined) return `it starts after ${lost.after}, which is interrupted`;
    const broken = this.partnersOf(group).find((one) => this.isBroken(one, from));
    if (broken !== undefined) return `${broken.names[0]}, with which it runs, does not work on ${from}`;
    const rival = this.rivalOf(group);
    return rival === undefined ? undefined : `it changes places with ${rival}, from which it is kept apart`;
  }

  demotion(group: GroupClaim): "pending" | "over" | undefined {
    const beside = this.partnersOf(group).flatMap(({ names, role }) =>
      role === "promoted" ? [names[0]] : [],
    );
    const after = this.needsOf(group).flatMap((one) => (one.role ? [one.after] : []));
    const primaries = [...beside, ...after].filter((name) => this.carriesConnections(name));
    const demoted = primaries.filter((name) => this.isBeingDemoted(name, this.oldNodeOf(group)));
    if (demoted.some((name) => !this.stopsBetween(group, name))) return "pending";
    return demoted.length > 0 || primaries.some((name) => beside.includes(name)) ? "over" : undefined;
  }

  mayPrepare(group: GroupClaim): boolean {
    if (this.isBehind) return false;
    const needs = this.needsOf(group).map(({ after }) => after);
    const partners = this.partnersOf(group).map(({ names: [first] }) => first);
    const named = [...needs, ...partners].flatMap((name) => [
      ...this.order.claimsOf(name),
      ...this.order.promotionsOf(name),
    ]);
    return !named.some((other) => {
      const promotes = promotedBy(other.spec.key);
      const name = promotes ?? nameOf(other);
      // A partner that moves too is waited for only by the order, which has no circles.
      const isNeeded = needs.includes(name) || (name !== other.spec.key && partners.includes(name));
      if (!isNeeded || other.claim.owner !== this.order.world.self) return false;
      // Such a promotion comes after the old node has released this group.
      if (promotes !== undefined && !this.carriesConnections(promotes)) return false;
      const { handover } = other.runner;
      if (handover.isIn("invited", "preparing")) return !handover.isPrepared() && !other.runningHere();
      return this.order.isAboutToStart(other);
    });
  }

  isBound(group: GroupClaim): boolean {
    return knownFamilies.getOrInsertComputed(this.order.situation, familiesOf).has(nameOf(group));
  }

  areBound(one: GroupClaim, other: GroupClaim): boolean {
    const families = knownFamilies.getOrInsertComputed(this.order.situation, familiesOf);
    const family = families.get(nameOf(one));
    return family !== undefined && one !== other && family === families.get(nameOf(other));
  }

  awaitsFollower(group: GroupClaim): boolean {
    return this.order.situation
      .dependentsOf(nameOf(group))
      .flatMap((one) => this.order.followersOf(group, one))
      .some((later) => this.endsHere(later) && !later.runner.hasStoppedEverything());
  }

  /** Why the copy of a clone must not stop yet: it may serve the connections of an address that is handed over. */
  holdsCopy(copy: GroupClaim): Reason | undefined {
    if (copy.spec.copyOf === undefined || !this.endsHere(copy) || copy.runner.state() !== "started")
      return undefined;
    const address = this.order.groups.find((one) => this.areBound(copy, one) && this.willDrain(one));
    if (address === undefined || this.isAwaited(copy)) return undefined;
    const { key } = address.spec;
    return because("stop-order", [key], `it serves the connections of ${key} until they have ended`);
  }

  /** Includes a group whose new claim has yet to come. */
  private willDrain(group: GroupClaim): boolean {
    const { runner } = group;
    if (runner.handover.hasConnections()) return true;
    if (!runner.handover.isIn("none", "demoting") || !runner.handover.hasAddress()) return false;
    if (group.spec.copyOf !== undefined || !group.runningHere() || runner.isMaintained()) return false;
    return this.endsHere(group) || this.order.isInStandby();
  }

  /** Something else cannot move before this copy has stopped, which matters more than old connections. */
  private isAwaited(copy: GroupClaim): boolean {
    const needs = this.needsOf(copy).filter((one) => isMust(one) && !this.order.isOnEachNode(one));
    if (needs.some((one) => !this.isMet(copy, one))) return true;
    if (this.order.ruleOf(nameOf(copy))?.clone?.max === undefined) return false;
    return this.order.groups.some(
      (other) => other !== copy && other.spec.copyOf === copy.spec.copyOf && this.order.isDue(other),
    );
  }

  protected lostNeedOf(group: GroupClaim): StartAfter | undefined {
    return this.needsOf(group).find((one) => isMust(one) && !this.isMet(group, one));
  }

  /** The needed group runs without interruption, or is a promotion that moves along with this group. */
  private isMet(group: GroupClaim, one: StartAfter): boolean {
    const movesAlong = (other: GroupClaim): boolean =>
      one.role === "promoted" && this.ownerOf(other) === this.ownerOf(group);
    return isMet(
      one,
      this.order.neededBy(group, one).filter((other) => movesAlong(other) || this.goesOn(other)),
    );
  }

  /** The group follows a clone whose copy on that node has failed, so its connections are not worth keeping. */
  private isBroken({ names: [first], role }: ColocationRule, node: string): boolean {
    const copy = this.copyOn(first, node);
    if (copy === undefined) return false;
    return role === "promoted"
      ? !this.carriesConnections(first) && this.scoreOf(copy) < 0
      : this.isFailing(copy);
  }

  /** A group that must be apart from this one, and is still where this one goes, or comes where this one is. */
  private rivalOf(group: GroupClaim): string | undefined {
    const [from, to] = [this.oldNodeOf(group), this.ownerOf(group)];
    for (const colocation of this.order.situation.colocationsOf(nameOf(group))) {
      const site = (node: string): string | undefined => siteValue(node, colocation.by, this.order.situation);
      const isNear = (node: string | undefined, other: string | undefined): boolean =>
        node !== undefined && other !== undefined && site(node) !== undefined && site(node) === site(other);
      const rival = this.order
        .rivalsOf(group, colocation)
        .find(
          (one) =>
            isNear(this.ownerOf(one), from) ||
            this.order.world.order.some((node) => isNear(node, to) && this.order.isStillOn(one, node, true)),
        );
      if (rival !== undefined) return promotedBy(rival.spec.key) ?? nameOf(rival);
    }
    return undefined;
  }

  private carriesConnections(name: string): boolean {
    const copy = this.copyOn(name, this.order.world.self);
    return copy !== undefined && holdsData(copy.spec);
  }

  /** The operator has put another group between the primary and this one, which therefore stops before the demotion. */
  private stopsBetween(group: GroupClaim, primary: string): boolean {
    const later = new Set([primary]);
    for (const name of later)
      for (const { start } of this.order.situation.dependentsOf(name)) later.add(start);
    return this.needsOf(group).some(({ after }) => after !== primary && later.has(after));
  }

  private endsHere({ claim }: GroupClaim): boolean {
    return claim.owner !== this.order.world.self || this.order.world.leaving;
  }

  protected copyOn(name: string, node: string): GroupClaim | undefined {
    return this.order.claimsOf(name).find(({ spec }) => spec.copyOf === name && spec.home === node);
  }

  private needsOf(group: GroupClaim): readonly StartAfter[] {
    return this.order.situation.needsOf(nameOf(group));
  }

  /** The constraints that place the group on the node of another one. */
  private partnersOf(group: GroupClaim): readonly ColocationRule[] {
    return this.order.situation
      .colocationsOf(nameOf(group))
      .filter(({ kind, forPromotion }) => kind === "together" && !forPromotion)
      .filter(({ names, by }) => by === undefined && names[1] === nameOf(group));
  }

  // The facts that `obstacle` and `demotion` rest on. A plan replaces them with what it foresees (foreseen-handovers.ts).

  protected oldNodeOf(_group: GroupClaim): string {
    return this.order.world.self;
  }

  protected ownerOf({ claim }: GroupClaim): string | undefined {
    return claim.owner;
  }

  /** The group runs without interruption. */
  protected goesOn(group: GroupClaim): boolean {
    return this.order.isUp(group) || this.order.keepsServing(group);
  }

  protected isFailing({ runner }: GroupClaim): boolean {
    return runner.recovery.underWay() || runner.startFailure !== undefined;
  }

  protected scoreOf({ runner }: GroupClaim): number {
    return runner.promotion.score() ?? -1;
  }

  protected isBeingDemoted(name: string, node: string): boolean {
    if (this.copyOn(name, node)?.runner.stuck() === true) return false;
    return this.order
      .promotionsOf(name)
      .some((one) => this.endsHere(one) && one.runner.state() !== "stopped");
  }
}

const knownFamilies = new WeakMap<Situation, ReadonlyMap<string, ReadonlySet<string>>>();

/** The connected components of the graph of `together` and `start after`, by the name of each group in them. */
function familiesOf(situation: Situation): ReadonlyMap<string, ReadonlySet<string>> {
  const families = new Map<string, Set<string>>();
  for (const one of [
    ...situation.starts,
    ...situation.colocations.filter(({ kind }) => kind === "together"),
  ]) {
    const [first, second] = namesIn(one);
    const family = families.get(first) ?? new Set([first]);
    families.set(first, family);
    for (const name of families.get(second) ?? [second]) families.set(name, family.add(name));
  }
  return families;
}
