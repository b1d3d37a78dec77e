// Makes sure that the best copy is promoted, not the first one to report a score. While a promotion has no suitable holder, the coordinator gives it to
// no copy until these have happened, in this order:
// 1. The former holder is demoted, or its node is known to run nothing, so that the other copies receive nothing more from it.
// 2. The copies that are starting have started, except the former holder and those that keep failing.
// 3. Every running copy has been notified of all this, and monitored anew, so that its score is not older than the loss.
// A planned switchover needs none of this, because its holder is suitable until the promotion is claimed for another node.
import { LIMITS } from "../limits.js";
import { isLive } from "../nodes.js";
import type { Order } from "../order/order.js";
import { holdsData, promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { peerOf, reportOn, type World } from "../ownership/world.js";
import { because, type Reason } from "../reason.js";
import { isMust } from "../rules/dependencies.js";
import { isNeverPromoted } from "../settings/record-applier.js";
import type { Calls } from "./calls.js";
import type { Notifications } from "./notifications.js";

/** What the agents report, by node and group. */
export type PromotionScores = ReadonlyMap<string, Readonly<Record<string, number>>>;

interface Survey {
  /** The holders and running copies for which it was made. */
  readonly of: string;
  /** Undefined: it is over. */
  call: string | undefined;
  readonly untilMs: number;
}

export class Elections {
  /** By group. */
  private readonly surveys = new Map<string, Survey>();
  private readonly waits = new Map<string, Reason>();

  /** The holders when no promotion was missing last. */
  private readonly lastHolders = new Map<string, readonly string[]>();
  /** By group, until it has a successor: the node whose agent has withdrawn its score while its copy was promoted. */
  private readonly failedHolders = new Map<string, string>();

  constructor(
    private readonly calls: Calls,
    private readonly notifications: Notifications,
  ) {}

  /** The scores by which the coordinator may promote now. */
  admitted(scores: PromotionScores, order: Order): PromotionScores {
    const admitted = new Map(scores);
    this.waits.clear();
    // Also one that nothing waits for any more, or its deadline would stay in the past.
    for (const survey of this.surveys.values()) if (order.world.nowMs >= survey.untilMs) this.close(survey);
    for (const group of new Set(order.groups.flatMap(({ spec }) => promotedBy(spec.key) ?? []))) {
      const promotions = order.promotionsOf(group);
      const holders = promotions
        .filter((one) => !isNeverPromoted(one, order.groups, order.world, order.record))
        .flatMap(({ claim: { owner = "" } }) => ((scores.get(owner)?.[group] ?? -1) < 0 ? [] : [owner]));
      if (holders.length === promotions.length) {
        this.endSurvey(group);
        this.lastHolders.set(group, holders);
        this.failedHolders.delete(group);
        for (const node of holders.filter((one) => isOutdone(group, one, scores, order)))
          admitted.set(node, { ...admitted.get(node), [group]: -1 });
        continue;
      }
      for (const one of promotions) {
        const { owner = "" } = one.claim;
        if ((scores.get(owner)?.[group] ?? 0) < 0 && reportOn(one, owner, order.world)?.state === "started")
          this.failedHolders.set(group, owner);
      }
      const waits = this.obstacle(group, holders, order);
      if (waits === undefined) continue;
      this.waits.set(group, waits);
      for (const [node, { [group]: _, ...others }] of admitted)
        if (!holders.includes(node)) admitted.set(node, others);
    }
    return admitted;
  }

  /** Why no further copy of the group is promoted now. Undefined: the scores decide. */
  waitOf(group: string | undefined): Reason | undefined {
    return this.waits.get(group ?? "");
  }

  /** The failure for which another copy of the group is promoted. */
  failureOf(group: string): Reason | undefined {
    const node = this.failedHolders.get(group);
    return node === undefined
      ? undefined
      : because("failed", [node, group], `${node} could not stay the primary of ${group}`);
  }

  areUnderWay(): boolean {
    return this.waits.size > 0;
  }

  /** This node does not decide any more. */
  resign(): void {
    for (const group of this.surveys.keys()) this.endSurvey(group);
    this.waits.clear();
    this.failedHolders.clear();
  }

  deadline(): number {
    const open = [...this.surveys.values()].filter(({ call }) => call !== undefined);
    return Math.min(Infinity, ...open.map(({ untilMs }) => untilMs));
  }

  private obstacle(group: string, holders: readonly string[], order: Order): Reason | undefined {
    const { world } = order;
    const copies = order.claimsOf(group);
    const hasData = copies.some(({ spec }) => holdsData(spec));
    const former = formerHolder(order.promotionsOf(group), holders, world);
    if (former !== undefined && !hasData) return undefined;
    const starting = copies.find(
      (one) => order.isDue(one) && !this.isDoubtful(group, one, world) && !isCutOff(one, order),
    )?.spec.home;
    if (former !== undefined || starting !== undefined) this.endSurvey(group);
    if (former !== undefined)
      return because("placement", [former], `no other replica is promoted while that on ${former} may be`);
    if (starting !== undefined)
      return because(
        "placement",
        [starting],
        `no instance is promoted before that on ${starting} has started`,
      );
    const running = copies.filter((one) => order.isUp(one)).map(({ spec }) => spec.key);
    if (!hasData || running.length === 0) return undefined;
    const of = [...holders, ...running].join();
    const mayAsk = this.surveys.get(group)?.of === of || !this.notifications.isUnsettled(copies, holders);
    if (mayAsk && this.isSurveyed(group, of, world)) return undefined;
    return because("placement", [], "the agents are asked which instance is the best");
  }

  /** The copy is the failed holder, whose agent has withdrawn its score, or it fails again and again. */
  private isDoubtful(group: string, copy: GroupClaim, world: World): boolean {
    const { home } = copy.spec;
    const { reason, failures = [] } = reportOn(copy, home, world) ?? {};
    if (reason === undefined) return false;
    return this.lastHolders.get(group)?.includes(home) === true || failures.some((count) => count > 1);
  }

  private isSurveyed(group: string, of: string, world: World): boolean {
    const { calls } = this;
    const survey = this.surveys.get(group);
    if (survey?.of !== of) {
      calls.end(survey?.call);
      const call = calls.make({ kind: "rate", group }, world.nowMs);
      this.surveys.set(group, { of, call, untilMs: world.nowMs + LIMITS.surveyMs });
      return false;
    }
    if (survey.call !== undefined && !calls.isAnsweredByAll(survey.call, world)) return false;
    this.close(survey);
    return true;
  }

  private close(survey: Survey): void {
    this.calls.end(survey.call);
    survey.call = undefined;
  }

  private endSurvey(group: string): void {
    this.calls.end(this.surveys.get(group)?.call);
    this.surveys.delete(group);
  }
}

/** The node of the copy does not reach that of a group after which it starts, so it will not start. */
function isCutOff(copy: GroupClaim, order: Order): boolean {
  const { misses } = peerOf(order.world, copy.spec.home) ?? {};
  return order.situation
    .needsOf(copy.spec.copyOf ?? "")
    .filter(isMust)
    .some(
      (need) =>
        misses !== undefined &&
        order.neededBy(copy, need).every(({ claim }) => misses.has(claim.owner ?? "")),
    );
}

/** A node that is no suitable holder, and on which a copy may still be promoted. */
function formerHolder(
  promotions: readonly GroupClaim[],
  holders: readonly string[],
  world: World,
): string | undefined {
  return world.order.find((node) => {
    if (holders.includes(node)) return false;
    const peer = peerOf(world, node);
    if (peer !== undefined && !isLive(peer))
      return world.mustBeFenced.has(node) && promotions.some(({ claim }) => claim.owner === node);
    return promotions.some((one) =>
      ["started", "stopping"].includes(reportOn(one, node, world)?.state ?? ""),
    );
  });
}

/**
 * The promotion has failed on its holder, whose agent now rates another copy higher. The holder must give way, although the groups that follow the
 * promotion are claimed for it and would keep it there.
 */
function isOutdone(group: string, node: string, scores: PromotionScores, order: Order): boolean {
  const { world } = order;
  const stateOf = (one: GroupClaim): string | undefined => reportOn(one, node, world)?.state;
  if (order.promotionsOf(group).some((one) => stateOf(one) === "started")) return false;
  const hasFailed = (copy: GroupClaim): boolean =>
    stateOf(copy) === "started" && reportOn(copy, node, world)?.reason !== undefined;
  const own = scores.get(node)?.[group] ?? -1;
  const isFree = (other: string): boolean =>
    order.promotionsOf(group).every(({ claim }) => claim.owner !== other);
  return (
    order.claimsOf(group).some(hasFailed) &&
    [...scores].some(([other, said]) => (said[group] ?? -1) > own && isFree(other))
  );
}
