// What the constraints between groups demand of a planned change (ownership/planned-change.ts) on this node.
import { holdsData, promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import type { HandoverTerms } from "../ownership/planned-change.js";
import type { World } from "../ownership/world.js";
import { because, type Reason } from "../reason.js";
import { type Colocation, siteValue } from "../rules/colocation.js";
import { isMet, isMust, namesIn, type StartAfter } from "../rules/dependencies.js";
import type { Situation } from "../rules/situation.js";
import { nameOf, type Order } from "./order.js";

export class HandoverOrder implements HandoverTerms {
  readonly claimsComeLater = true;

  constructor(
    private readonly order: Order,
    private readonly groups: readonly GroupClaim[],
    private readonly world: World,
    private readonly situation: Situation,
    /** This node does not use the agreed configuration yet. */
    private readonly isBehind: boolean,
    readonly isCoordinatorBehind: boolean,
  ) {}

  obstacle(group: GroupClaim): string | undefined {
    const { self } = this.world;
    // The coordinator leaves such a group where it is.
    if (group.claim.owner === self && this.order.isMaintained(group, self)) return "it is in maintenance";
    const lost = this.needsOf(group).find((one) => isMust(one) && !this.isMet(group, one));
    if (lost !== undefined) return `it starts after ${lost.after}, which is interrupted`;
    const broken = this.partnersOf(group).find((one) => this.isBrokenHere(one));
    if (broken !== undefined) return `${broken.names[0]}, with which it runs, does not work on ${self}`;
    const rival = this.rivalOf(group);
    return rival === undefined ? undefined : `it changes places with ${rival}, from which it is kept apart`;
  }

  demotion(group: GroupClaim): "pending" | "over" | undefined {
    const beside = this.partnersOf(group).flatMap(({ names, role }) =>
      role === "promoted" ? [names[0]] : [],
    );
    const after = this.needsOf(group).flatMap((one) => (one.role ? [one.after] : []));
    const primaries = [...beside, ...after].filter((name) => this.carriesConnections(name));
    if (primaries.some((name) => this.isBeingDemoted(name) && !this.stopsBetween(group, name)))
      return "pending";
    return primaries.some((name) => beside.includes(name) || this.isBeingDemoted(name)) ? "over" : undefined;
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
      if (!isNeeded || other.claim.owner !== this.world.self) return false;
      // Such a promotion comes after the old node has released this group.
      if (promotes !== undefined && !this.carriesConnections(promotes)) return false;
      const { handover } = other.runner;
      if (handover.isIn("invited", "preparing")) return !handover.isPrepared() && !other.runningHere();
      return this.order.isAboutToStart(other);
    });
  }

  isBound(group: GroupClaim): boolean {
    return familiesOf(this.situation).has(nameOf(group));
  }

  areBound(one: GroupClaim, other: GroupClaim): boolean {
    const families = familiesOf(this.situation);
    const family = families.get(nameOf(one));
    return family !== undefined && one !== other && family === families.get(nameOf(other));
  }

  awaitsFollower(group: GroupClaim): boolean {
    return this.situation
      .dependentsOf(nameOf(group))
      .flatMap((one) => this.order.followersOf(group, one))
      .some((later) => this.endsHere(later) && !later.runner.hasStoppedEverything());
  }

  /** Why the copy of a clone must not stop yet: it may serve the connections of an address that is handed over. */
  holdsCopy(copy: GroupClaim): Reason | undefined {
    if (copy.spec.copyOf === undefined || !this.endsHere(copy) || copy.runner.state() !== "started")
      return undefined;
    const address = this.groups.find((one) => this.areBound(copy, one) && this.willDrain(one));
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
    return this.groups.some(
      (other) => other !== copy && other.spec.copyOf === copy.spec.copyOf && this.order.isDue(other),
    );
  }

  /** The needed group runs without interruption, or is a promotion that moves along with this group. */
  private isMet(group: GroupClaim, one: StartAfter): boolean {
    const running = this.order.neededBy(group, one).filter((other) => {
      const movesAlong = one.role === "promoted" && other.claim.owner === group.claim.owner;
      return movesAlong || this.order.isUp(other) || this.order.keepsServing(other);
    });
    return isMet(one, running);
  }

  /** The group follows a clone whose copy here has failed, so its connections are not worth keeping. */
  private isBrokenHere({ names: [first], role }: Colocation): boolean {
    const copy = this.copyHere(first);
    if (copy === undefined || (role === "promoted" && this.carriesConnections(first))) return false;
    const { runner } = copy;
    if (role === "promoted") return (runner.promotion.score() ?? -1) < 0;
    return runner.recovery.underWay() || runner.startFailure !== undefined;
  }

  /** A group that must be apart from this one, and is still where this one goes, or comes where this one is. */
  private rivalOf(group: GroupClaim): string | undefined {
    const { self, order } = this.world;
    const { owner } = group.claim;
    for (const colocation of this.situation.colocationsOf(nameOf(group))) {
      const site = (node: string): string | undefined => siteValue(node, colocation.by, this.situation);
      const isNear = (node: string | undefined, other: string | undefined): boolean =>
        node !== undefined && other !== undefined && site(node) !== undefined && site(node) === site(other);
      const rival = this.order
        .rivalsOf(group, colocation)
        .find(
          (one) =>
            isNear(one.claim.owner, self) ||
            order.some((node) => isNear(node, owner) && this.order.isStillOn(one, node, true)),
        );
      if (rival !== undefined) return promotedBy(rival.spec.key) ?? nameOf(rival);
    }
    return undefined;
  }

  private carriesConnections(name: string): boolean {
    const copy = this.copyHere(name);
    return copy !== undefined && holdsData(copy.spec);
  }

  private isBeingDemoted(name: string): boolean {
    if (this.copyHere(name)?.runner.stuck() === true) return false;
    return this.order
      .promotionsOf(name)
      .some((one) => this.endsHere(one) && one.runner.state() !== "stopped");
  }

  /** The operator has put another group between the primary and this one, which therefore stops before the demotion. */
  private stopsBetween(group: GroupClaim, primary: string): boolean {
    const later = new Set([primary]);
    for (const name of later) for (const { start } of this.situation.dependentsOf(name)) later.add(start);
    return this.needsOf(group).some(({ after }) => after !== primary && later.has(after));
  }

  private endsHere({ claim }: GroupClaim): boolean {
    return claim.owner !== this.world.self || this.world.leaving;
  }

  private copyHere(name: string): GroupClaim | undefined {
    return this.order
      .claimsOf(name)
      .find(({ spec }) => spec.copyOf === name && spec.home === this.world.self);
  }

  private needsOf(group: GroupClaim): readonly StartAfter[] {
    return this.situation.needsOf(nameOf(group));
  }

  /** The constraints that place the group on the node of another one. */
  private partnersOf(group: GroupClaim): readonly Colocation[] {
    return this.situation
      .colocationsOf(nameOf(group))
      .filter(({ kind, forPromotion }) => kind === "together" && !forPromotion)
      .filter(({ names, by }) => by === undefined && names[1] === nameOf(group));
  }
}

const knownFamilies = new WeakMap<Situation, ReadonlyMap<string, ReadonlySet<string>>>();

/** The connected components of the graph of `together` and `start after`, by the name of each group in them. */
function familiesOf(situation: Situation): ReadonlyMap<string, ReadonlySet<string>> {
  const known = knownFamilies.get(situation);
  if (known !== undefined) return known;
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
  knownFamilies.set(situation, families);
  return families;
}
