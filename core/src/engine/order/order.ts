// The order in which groups start and stop. Each node enforces it itself: a group runs only while the groups that it starts after run, and stops only
// when the groups that start after it have stopped.
import { type ClusterRecord, MUST_SCORE, type PlacementGroup } from "../../ports/index.js";
import { type Index, indexOf, isAmong } from "../lookups.js";
import { isLive } from "../nodes.js";
import { promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { isReadyNode, peerOf, reportOn, type World } from "../ownership/world.js";
import { because, type Reason } from "../reason.js";
import { isMaintainedOn } from "../record/maintained.js";
import { siteValue } from "../rules/colocation.js";
import { isMet, isMust, type StartAfter } from "../rules/dependencies.js";
import { alternativesOf, isOnEachNode } from "../rules/needs.js";
import type { Situation } from "../rules/situation.js";
import { type ColocationRule, worthOf } from "../rules/colocation-rules.js";

export class Order {
  /** By the name of a group: the claims on it or its copies, and those on its promotion. */
  readonly claimsOf: Index<GroupClaim>;
  readonly promotionsOf: Index<GroupClaim>;

  constructor(
    readonly groups: readonly GroupClaim[],
    readonly world: World,
    /** The rules of placement; its state of running groups is not used. */
    readonly situation: Situation,
    readonly record: ClusterRecord,
  ) {
    this.claimsOf = indexOf(groups, (group) => [nameOf(group)]);
    this.promotionsOf = indexOf(groups, ({ spec }) => [promotedBy(spec.key) ?? ""]);
  }

  /** Why a group must not run on this node now. Undefined: it may. */
  runBlocker(group: GroupClaim): Reason | undefined {
    const promotes = promotedBy(group.spec.key);
    return (
      (promotes === undefined ? undefined : this.promotable(promotes)) ??
      this.goesAfter(group) ??
      (group.runningHere() ? undefined : (this.apartFrom(group) ?? this.tooMany(group)))
    );
  }

  /** What a group must wait for on any node because it starts after it. Undefined: nothing. */
  goesAfter(group: GroupClaim): Reason | undefined {
    const { needsOf, promotionNeedsOf } = this.situation;
    const promotes = promotedBy(group.spec.key);
    for (const one of promotes === undefined ? needsOf(nameOf(group)) : promotionNeedsOf(promotes)) {
      const waits = this.waitsFor(group, one);
      if (waits !== undefined) return waits;
    }
    return undefined;
  }

  /** Why a group that should stop on this node must keep running for now. Undefined: it can stop. */
  stopBlocker(group: GroupClaim): Reason | undefined {
    // The group also runs on its owner, and the groups that start after it depend on that one.
    if (group.claim.owner !== this.world.self && this.isUp(group)) return undefined;
    for (const one of this.situation.dependentsOf(ruleNameOf(group))) {
      if (!isNeeded(group, one)) continue;
      const others = this.neededBy(group, one).filter((other) => other !== group);
      const isSpare = isMet(
        one,
        others.filter((other) => this.isUp(other)),
      );
      for (const later of this.followersOf(group, one)) {
        // Other copies meet the constraint, but a copy that leaves this node too stops first.
        if (isSpare && !(one.copies !== undefined && this.leavesToo(later))) continue;
        const node = this.world.order.find(
          (at) => this.holdsUp(later, at, one) && !this.isMaintained(later, at),
        );
        if (node === undefined) continue;
        const text = `${one.start}, which starts after it, has not stopped on ${node} yet`;
        return because("stop-order", [one.start, node], text);
      }
    }
    // A copy must be demoted before it stops.
    const name = nameOf(group);
    const raised = this.promotionsOf(name).find((one) => one.runningHere());
    return raised === undefined ? this.demotionElsewhere(name) : this.stopBlocker(raised);
  }

  /** A standby that stopped before its primary is demoted would miss the last writes, and may be promoted later. */
  private demotionElsewhere(name: string): Reason | undefined {
    const { order, self } = this.world;
    const isDemoting = (promotion: GroupClaim, node: string): boolean => {
      const state = reportOn(promotion, node, this.world)?.state;
      return state === "stopping" || (state === "started" && promotion.claim.owner !== node);
    };
    const isStuck = (node: string): boolean =>
      this.claimsOf(name).some((copy) => reportOn(copy, node, this.world)?.state === "failed");
    const node = order.find(
      (at) =>
        at !== self &&
        this.promotionsOf(name).some((one) => isDemoting(one, at) && !this.isMaintained(one, at)) &&
        !isStuck(at),
    );
    // Two primaries that stop together must not wait for each other.
    const isPrimary = this.promotionsOf(name).some((one) => one.runner.state() !== "stopped");
    return node === undefined || isPrimary
      ? undefined
      : because("stop-order", [name, node], `the replica on ${node} has not been demoted yet`);
  }

  /**
   * The follower has not stopped on that node. Resources that it has left running for a handover count too, but do not delay a demotion; nor do the
   * addresses that must outlast one.
   */
  private holdsUp(later: GroupClaim, node: string, one: StartAfter): boolean {
    const { runner } = later;
    const isThere = this.isStillOn(later, node, isMust(one));
    if (node !== this.world.self) return isThere;
    const mayStay = runner.wanted() === "stop" || runner.handover.servesByItself();
    if (mayStay && runner.handover.awaitsDemotion()) return false;
    return isThere || (isMust(one) && one.role === undefined && runner.handover.hasIdle());
  }

  private leavesToo({ spec, claim }: GroupClaim): boolean {
    const { self, leaving } = this.world;
    return spec.copyOf !== undefined && spec.home === self && (leaving || claim.owner !== self);
  }

  private promotable(name: string): Reason | undefined {
    const copy = this.claimsOf(name).find((one) => one.runner.state() === "started");
    // If the copy is to stop, the groups that start after its promotion stop first.
    const { self } = this.world;
    if (copy !== undefined) return this.goesAfter(copy);
    return because("start-order", [name, self], `${name} does not run on ${self} yet`);
  }

  private waitsFor(group: GroupClaim, one: StartAfter): Reason | undefined {
    const needed = this.neededBy(group, one);
    const running = needed.filter(
      (other) => this.isUp(other) || (group.runningHere() && this.keepsServing(other)),
    );
    const { after } = one;
    if (isMust(one) && !isMet(one, running)) {
      const lack = (one.copies ?? 1) > 1 ? "too few copies of which run" : "which does not run";
      return because("start-order", [after], `it starts only after ${after}, ${lack}`);
    }
    const coming = group.runningHere() ? undefined : needed.find((other) => this.isAboutToStart(other));
    return coming === undefined
      ? undefined
      : because("start-order", [after], `it starts after ${after}, which is about to start`);
  }

  /** The groups that `group` can depend on. Between two clones, each copy depends on the one on its own node. */
  neededBy(group: GroupClaim, constraint: StartAfter): readonly GroupClaim[] {
    return alternativesOf(constraint, this.situation).flatMap((one) =>
      this.within(
        group,
        one,
        one.role === "promoted" ? this.promotionsOf(one.after) : this.claimsOf(one.after),
      ),
    );
  }

  followersOf(group: GroupClaim, one: StartAfter): readonly GroupClaim[] {
    if (one.forPromotion !== true) return this.within(group, one, this.claimsOf(one.start));
    // A promotion that has a new owner still needs the group on the node that it leaves.
    const isHere = (later: GroupClaim): boolean => this.isStillOn(later, this.world.self, true);
    return this.promotionsOf(one.start).filter((later) => !this.isOnEachNode(one) || isHere(later));
  }

  private within(group: GroupClaim, one: StartAfter, claims: readonly GroupClaim[]): readonly GroupClaim[] {
    return this.isOnEachNode(one) ? claims.filter((other) => nodeOf(other) === nodeOf(group)) : claims;
  }

  isOnEachNode(one: StartAfter): boolean {
    return isOnEachNode(one, this.situation);
  }

  /** The claims that must not be on one node or site with this one, according to the constraint. */
  rivalsOf(group: GroupClaim, colocation: ColocationRule): readonly GroupClaim[] {
    if (worthOf(colocation) > -MUST_SCORE || colocation.role === "unpromoted") return [];
    const [first, second] = colocation.names;
    const firsts = colocation.role === "promoted" ? this.promotionsOf(first) : this.claimsOf(first);
    const seconds = colocation.forPromotion ? this.promotionsOf(second) : this.claimsOf(second);
    return firsts.includes(group) ? seconds : seconds.includes(group) ? firsts : [];
  }

  ruleOf(name: string): PlacementGroup | undefined {
    return this.situation.rulesOf(name)[0];
  }

  /** The group runs on its owner, and is not about to stop. */
  isUp(group: GroupClaim): boolean {
    const { owner } = group.claim;
    if (owner === undefined || !isReadyNode(owner, this.world)) return false;
    return reportOn(group, owner, this.world)?.state === "started";
  }

  /** The group is not up, but followers that run need not stop: it is handed over without interruption, or its owner has not reported yet. */
  keepsServing(group: GroupClaim): boolean {
    const { runner, spec, claim } = group;
    const owner = peerOf(this.world, claim.owner ?? "");
    if (runner.keepsServing() || (owner?.state === "active" && owner.report === undefined)) return true;
    // A node that does not hand the group over reports it as stopping.
    const isWhole = spec.copyOf === undefined && runner.handover.isWhole();
    if (isWhole && group.state() === "started") return true;
    return this.world.peers.filter(isLive).some(({ report }) => {
      if (report === undefined) return false;
      return (
        isAmong(spec.key, report.serves) || (isWhole && report.groups.get(spec.key)?.state === "started")
      );
    });
  }

  isAboutToStart(group: GroupClaim): boolean {
    return this.isDue(group) && this.runBlocker(group) === undefined;
  }

  /** The group does not run on its owner, which will start it when the order allows. */
  isDue(group: GroupClaim): boolean {
    const { owner = "" } = group.claim;
    if (!this.isToRun(group) || this.isUp(group)) return false;
    const report = reportOn(group, owner, this.world);
    return report?.failed !== true && report?.down !== true && report?.state !== "failed";
  }

  isInStandby(): boolean {
    return this.record.modes[this.world.self] === "standby";
  }

  /** The group is in maintenance on that node, so nothing will stop it there, and waiting for that would never end. */
  isMaintained(group: GroupClaim, node: string): boolean {
    return isMaintainedOn(node, ruleNameOf(group), this.record);
  }

  /** `anyhow`: the group counts while it is in any state but stopped; otherwise only while it is stopping. */
  isStillOn(group: GroupClaim, node: string, anyhow: boolean): boolean {
    const peer = this.world.peers.find(({ name }) => name === node);
    if (peer !== undefined && !isLive(peer)) return false;
    const state = reportOn(group, node, this.world)?.state ?? "stopped";
    return anyhow ? state !== "stopped" : state === "stopping";
  }

  /**
   * A copy must stop before another one starts in its place. Copies that are about to start count as well, because two may have been claimed at the
   * same time.
   */
  private tooMany(group: GroupClaim): Reason | undefined {
    const most = this.ruleOf(nameOf(group))?.clone?.max;
    if (most === undefined) return undefined;
    const others = this.claimsOf(nameOf(group)).filter((one) => one !== group);
    const nodes = others
      .filter((one) => this.isStillOn(one, one.spec.home, true) || this.isToRun(one))
      .map(({ spec }) => spec.home);
    return nodes.length < most
      ? undefined
      : because(
          "placement",
          nodes,
          `no more than ${most} of it may run, and ${nodes.join(", ")} has it already`,
        );
  }

  private isToRun(group: GroupClaim): boolean {
    const { owner } = group.claim;
    return owner !== undefined && isReadyNode(owner, this.world) && !this.isMaintained(group, owner);
  }

  /** A group that must be kept apart from this one may still be running here, about to move. */
  private apartFrom(group: GroupClaim): Reason | undefined {
    const name = ruleNameOf(group);
    for (const colocation of this.situation.colocationsOf(name)) {
      const rivals = this.rivalsOf(group, colocation);
      if (rivals.length === 0) continue;
      const other = colocation.names[0] === name ? colocation.names[1] : colocation.names[0];
      const value = siteValue(this.world.self, colocation.by, this.situation);
      if (value === undefined) continue;
      const near = this.world.order.filter(
        (node) => siteValue(node, colocation.by, this.situation) === value,
      );
      for (const one of rivals) {
        const isIdle = (at: string): boolean => at === this.world.self && one.runner.handover.hasIdle();
        const node = near.find((at) => this.isStillOn(one, at, true) || isIdle(at));
        if (node !== undefined)
          return because("apart", [other, node], `${other}, from which it is kept apart, is on ${node} yet`);
      }
    }
    return undefined;
  }
}

/** Whether the claim is the one that the constraint refers to: that of the group `after`, or of its promotion. */
function isNeeded(group: GroupClaim, { after, role }: StartAfter): boolean {
  return (role === "promoted" ? promotedBy(group.spec.key) : nameOf(group)) === after;
}

/** The node of a copy or of a promotion. */
function nodeOf({ spec, claim }: GroupClaim): string | undefined {
  return spec.copyOf === undefined ? claim.owner : spec.home;
}

/** The name under which the rules know a group, a copy of it, or its promotion. */
function ruleNameOf(group: GroupClaim): string {
  return promotedBy(group.spec.key) ?? nameOf(group);
}

export function nameOf({ spec }: GroupClaim): string {
  return spec.copyOf ?? spec.key;
}
