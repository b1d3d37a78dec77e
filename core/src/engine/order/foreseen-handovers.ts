// Which moves of a plan are handovers. The rule is the one that the old node will apply (handover-order.ts, ownership/planned-change.ts), asked with
// the claims and the state that the plan leads to.
import { promotedBy } from "../ownership/copy-claims.js";
import { GroupClaim } from "../ownership/group-claim.js";
import { isLossless } from "../ownership/planned-change.js";
import { reportOn } from "../ownership/world.js";
import type { Reason } from "../reason.js";
import { HandoverOrder } from "./handover-order.js";
import { nameOf, Order } from "./order.js";

/** What a placement would lead to. */
interface Outcome {
  /** By the key of each claim. */
  readonly claims: ReadonlyMap<string, { readonly owner: string | undefined; readonly why: Reason }>;
  /** By the name of a group that runs once: the node on which it stops. */
  readonly stops: ReadonlyMap<string, string>;
}

export class ForeseenHandovers extends HandoverOrder {
  private readonly goingOn = new Map<GroupClaim, boolean>();

  /** `order` has the rules, and the state of the cluster, for which the plan is made. */
  constructor(
    order: Order,
    private readonly outcome: Outcome,
  ) {
    super(order);
  }

  /** The names of the groups that move without interruption. */
  names(): ReadonlySet<string> {
    return new Set(this.order.groups.filter((group) => this.moves(group) && this.goesOn(group)).map(nameOf));
  }

  protected override oldNodeOf({ spec, claim }: GroupClaim): string {
    return this.outcome.stops.get(spec.key) ?? claim.owner ?? "";
  }

  protected override ownerOf({ spec }: GroupClaim): string | undefined {
    return this.outcome.claims.get(spec.key)?.owner;
  }

  protected override goesOn(group: GroupClaim): boolean {
    const known = this.goingOn.get(group);
    if (known !== undefined) return known;
    // Ends a circle of constraints.
    this.goingOn.set(group, false);
    const goesOn = this.moves(group) ? this.isHandedOver(group) : this.staysUp(group);
    this.goingOn.set(group, goesOn);
    return goesOn;
  }

  protected override isFailing(copy: GroupClaim): boolean {
    return reportOn(copy, copy.spec.home, this.order.world)?.failed === true;
  }

  protected override scoreOf({ spec: { copyOf, home } }: GroupClaim): number {
    return (
      this.order.situation.state.promotion.find(({ group, node }) => group === copyOf && node === home)
        ?.score ?? -1
    );
  }

  protected override isBeingDemoted(name: string, node: string): boolean {
    return this.order.promotionsOf(name).some((one) => one.claim.owner === node && this.moves(one));
  }

  private moves(group: GroupClaim): boolean {
    return this.ownerOf(group) !== this.oldNodeOf(group);
  }

  /** A promotion ends with its copy. */
  private staysUp(group: GroupClaim): boolean {
    const copy = this.copyOn(promotedBy(group.spec.key) ?? "", this.oldNodeOf(group));
    return this.order.isUp(group) && this.lostNeedOf(copy ?? group) === undefined;
  }

  private isHandedOver(group: GroupClaim): boolean {
    const { key, resources } = group.spec;
    const claim = this.outcome.claims.get(key);
    // Nothing is known yet about a resource that other rules add.
    const isKnown = this.order
      .ruleOf(key)
      ?.resources.every(({ name }) => resources.some((one) => one.name === name));
    if (claim?.owner === undefined || isKnown !== true) return false;
    return isLossless(
      group,
      { from: this.oldNodeOf(group), to: claim.owner, why: claim.why },
      this.order.world,
      this,
    );
  }
}
