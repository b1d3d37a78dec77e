// Assigns nodes to every group, one group after the other: first the groups that others are bound to, otherwise in the order of their names.
import { MUST_SCORE, type PlacementGroup } from "../../ports/index.js";
import { type Index, indexOf } from "../lookups.js";
import { because, type Reason } from "../reason.js";
import { boundTo, isUsable } from "./colocation.js";
import { beneathRoles, isMust } from "./dependencies.js";
import { Followers } from "./followers.js";
import { slotsInRole } from "./needs.js";
import {
  compareScores,
  exhaustedOn,
  favouringMusts,
  keptDown,
  type LastResort,
  type Location,
  locationOf,
  NO_SCORE,
  type NodeScore,
  promotionScoreOf,
  type Scores,
} from "./node-scores.js";
import { STANDINGS } from "./outcome.js";
import { beyondReach, compareNames, isClone, type RunningInstance, type Situation } from "./situation.js";
import { type ColocationRule, isStrictlyApart, worthOf } from "./colocation-rules.js";
import type { Allotted, Slot, PromotionChoice } from "./allotted.js";

/** A computation that can be interrupted. Each time it yields the number of groups that it has looked at since the last time. */
export type Work<Result> = Generator<number, Result, undefined>;

export const NO_PROMOTION: PromotionChoice = { promoted: new Set(), why: undefined };

export class Allocation {
  againAtMs = Number.POSITIVE_INFINITY;
  private readonly done = new Map<string, Allotted>();
  private readonly load = new Map<string, number>();
  private readonly locations = new Map<string, Location>();
  private readonly followers: Followers;
  /** Constraints by the name of their second group. */
  private readonly colocationsTo: Index<ColocationRule>;
  private readonly groups: ReadonlyMap<string, PlacementGroup>;
  private readonly beneathRoles: ReadonlySet<string>;

  constructor(private readonly situation: Situation) {
    this.colocationsTo = indexOf(situation.colocations, ({ names }) => [names[1]]);
    this.groups = new Map(situation.groups.map((group) => [group.name, group]));
    this.beneathRoles = beneathRoles([...situation.colocations, ...situation.starts]);
    this.followers = new Followers({
      situation,
      ownScores: ({ names: [, name], forPromotion = false }) => {
        const group = this.groupNamed(name);
        const location = this.locationOf(group);
        const own = forPromotion ? promotionWishes(group, location, situation) : location.scores;
        // A group that must be with several others draws the later ones to those that are placed.
        const musts = this.colocationsTo(name).filter(
          (colocation) => colocation.kind === "together" && isMust(colocation),
        );
        if (musts.length < 2) return own;
        // It also keeps the earlier ones from the nodes on which a later one cannot run.
        const later = musts
          .filter((one) => one.by === undefined && (one.forPromotion === true) === forPromotion)
          .map(({ names }) => this.groupNamed(names[0]))
          .filter((one) => !this.done.has(one.name) && heldBack(one, situation) === undefined);
        return later.reduce(
          (scores, one) => excluding(scores, this.locationOf(one).scores),
          excluding(own, this.bound(own, musts, forPromotion)),
        );
      },
      isHeld: (name) => heldBack(this.groupNamed(name), situation) !== undefined,
    });
  }

  /** The result is in the order of names. */
  *allotAll(): Work<readonly Allotted[]> {
    // Otherwise the first group of a chain would compute them all at once.
    for (const group of this.situation.groups) {
      this.locationOf(group);
      yield 1;
    }
    for (const group of this.inOrder()) {
      this.allot(group);
      yield 1;
    }
    return this.situation.groups.map(({ name }) => this.done.get(name)).filter((one) => one !== undefined);
  }

  private inOrder(): readonly PlacementGroup[] {
    const [seen, order] = [new Set<PlacementGroup>(), [] as PlacementGroup[]];
    const visit = (group: PlacementGroup): void => {
      if (seen.has(group)) return;
      seen.add(group);
      for (const { names } of this.colocationsTo(group.name)) visit(this.groupNamed(names[0]));
      order.push(group);
    };
    this.situation.groups.forEach(visit);
    return order;
  }

  private allot(group: PlacementGroup): void {
    const allotted = this.place(group, this.colocationsTo(group.name));
    this.done.set(group.name, allotted);
    this.followers.placed(group.name);
    for (const { node } of allotted.slots) this.addLoad(node, group.resources.length);
  }

  private place(group: PlacementGroup, colocations: readonly ColocationRule[]): Allotted {
    const { situation } = this;
    const running = situation.runningOf(group.name);
    const kept = running.filter((one) => isLeftAlone(one, situation));
    const held = heldBack(group, situation);
    const location = this.locationOf(group);
    const room = roomOf(group, situation);
    const hasChoice = !isClone(group) || (group.clone?.max ?? Infinity) < situation.nodes.length;
    let scores = this.scoresOf(group, location, colocations, hasChoice);
    const count = held === undefined ? Math.min(room.count, frozenCount(group, situation)) - kept.length : 0;
    const wanted = {
      count,
      perNode: room.perNode,
      taken: countBy(kept.map(({ node }) => node)),
      current: new Set(running.map(({ node }) => node)),
      load: this.load,
      weight: group.resources.length,
      staysDespiteLoad: this.beneathRoles.has(group.name),
    };
    let nodes = chooseNodes({ ...wanted, scores }, situation);
    for (const ignored of ["failures", "obstacles"] as const) {
      if (nodes.length > 0 || count <= 0 || !this.isBarredBy(ignored, group)) continue;
      scores = this.scoresOf(group, locationOf(group, situation, ignored), colocations, hasChoice);
      nodes = chooseNodes({ ...wanted, scores }, situation);
    }
    if (isClone(group) && nodes.length < count && (hasChoice || !colocations.every(isMust))) {
      // Followers, and constraints with a score, decide where copies run, but not how many.
      const taken = countBy([...kept.map(({ node }) => node), ...nodes]);
      const rest = {
        count: count - nodes.length,
        taken,
        scores: this.scoresOf(group, location, colocations.filter(isMust), false),
      };
      nodes = [...nodes, ...chooseNodes({ ...wanted, ...rest }, situation)];
    }
    const slots = slotsFor(kept, nodes, running, beyondReach(group.name, situation));
    const promotion =
      group.promotable === undefined || held !== undefined
        ? { ...NO_PROMOTION, promoted: promotedAndLeftAlone(slots) }
        : promotedAmong(group, slots, situation, (own) => {
            const isBound = colocations.some(({ forPromotion }) => forPromotion);
            const bound = isBound ? this.bound(favouringMusts(own), colocations, true) : own;
            const wished = this.followers.addedTo(bound, group.name, ({ role }) => role !== undefined);
            return { bound, wished };
          });
    return { group, slots, promotion, scores, held, room: room.count };
  }

  /** Applies the constraints that place the group, or those that place its promotion. */
  private bound(scores: Scores, colocations: readonly ColocationRule[], forPromotion: boolean): Scores {
    let sum = scores;
    for (const colocation of colocations) {
      const first = this.done.get(colocation.names[0]);
      if (first === undefined || (colocation.forPromotion === true) !== forPromotion) continue;
      const places = new Set(slotsInRole(first, colocation.role).map(({ node }) => node));
      sum = boundTo(sum, colocation, [...places], this.situation);
    }
    return sum;
  }

  /** A clone that has no choice of nodes gives up a copy only for a follower that must be apart from it. */
  private scoresOf(
    group: PlacementGroup,
    { scores }: Location,
    colocations: readonly ColocationRule[],
    hasChoice: boolean,
  ): Scores {
    let sum = this.bound(scores, colocations, false);
    // A group that is left alone cannot make way.
    for (const colocation of this.followers.of(group.name)) {
      const [first, second] = colocation.names;
      if (!isStrictlyApart(colocation)) continue;
      const kept = this.situation.runningOf(second).filter((one) => isLeftAlone(one, this.situation));
      const nodes = kept.map(({ node }) => node);
      sum = boundTo(sum, { ...colocation, names: [second, first] }, nodes, this.situation);
    }
    if (!isClone(group) && isForced(sum, this.situation)) return sum;
    const isHeeded = (colocation: ColocationRule): boolean =>
      colocation.role === undefined && (hasChoice || worthOf(colocation) <= -MUST_SCORE);
    return this.followers.addedTo(sum, group.name, isHeeded);
  }

  private locationOf(group: PlacementGroup): Location {
    let location = this.locations.get(group.name);
    if (location === undefined) {
      location = locationOf(group, this.situation);
      this.locations.set(group.name, location);
      this.againAtMs = Math.min(this.againAtMs, location.againAtMs);
    }
    return location;
  }

  private isBarredBy(cause: LastResort, group: PlacementGroup): boolean {
    const { nodes, failures, obstaclesOf } = this.situation;
    if (cause === "obstacles") return obstaclesOf(group.name).length > 0;
    return nodes.some(({ name }) => exhaustedOn(group, name, failures) !== undefined);
  }

  private groupNamed(name: string): PlacementGroup {
    const group = this.groups.get(name);
    if (group === undefined) throw new Error(`constraint with a group that is not there: ${name}`);
    return group;
  }

  private addLoad(node: string, resources: number): void {
    this.load.set(node, (this.load.get(node) ?? 0) + resources);
  }
}

/** The scores, without the nodes that are barred in `other`. */
function excluding(scores: Scores, other: Scores): Scores {
  const barredOr = (score: NodeScore, found = score): NodeScore =>
    found.score <= -MUST_SCORE ? found : score;
  return new Map([...scores].map(([node, score]) => [node, barredOr(score, other.get(node))]));
}

/** One node can run the group and all others are barred. Its followers cannot change that, and in a chain it would take long to ask them. */
function isForced(scores: Scores, situation: Situation): boolean {
  const open = [...scores].filter(([, { barred }]) => barred === undefined);
  return open.length === 1 && open.every(([node, { score }]) => score >= 0 && isUsable(node, situation));
}

/** Why the group is not placed by scores: it is left alone, or must not run anywhere. */
function heldBack(group: PlacementGroup, situation: Situation): Reason | undefined {
  const { name } = group;
  const { state, rules } = situation;
  if (situation.inMaintenance.has(name))
    return because("node-mode", [], "it is in maintenance, and is left as it is");
  const left = situation.runningOf(name).find((one) => isLeftAlone(one, situation));
  if (!isClone(group) && left !== undefined)
    return left.condition === "stuck"
      ? because("failed", [left.node], `it cannot be stopped on ${left.node}, so no other node may start it`)
      : because(
          "node-mode",
          [left.node],
          `${left.node} ${STANDINGS[situation.standingOf(left.node)]}, so it is left as it is there`,
        );
  const by = situation.disabledBy.get(name);
  if (by !== undefined) return because("operator", [by], disabledText(name, by));
  if (!state.quorum && (rules.noQuorum ?? "stop") === "stop")
    return because("isolation", [], "there is no quorum, so everything is stopped");
  const down = keptDown(group, situation.failures);
  return down === undefined ? undefined : because("failed", [], down);
}

export function disabledText(group: string, by: string): string {
  return by === group ? "an operator has disabled it" : `it needs ${by}, which an operator has disabled`;
}

export function isLeftAlone({ group, node, condition }: RunningInstance, situation: Situation): boolean {
  const standing = situation.standingOf(node);
  if (standing === "unclean") return false;
  const isOutOfHand = standing === "maintenance" || standing === "unreachable";
  return condition === "stuck" || isOutOfHand || situation.inMaintenance.has(group);
}

/** Without quorum and with `noQuorum: freeze`, the group gets no more instances than run already. */
function frozenCount({ name }: PlacementGroup, situation: Situation): number {
  const { state, rules } = situation;
  if (state.quorum || rules.noQuorum !== "freeze") return Number.POSITIVE_INFINITY;
  return situation.runningOf(name).filter(({ node }) => situation.standingOf(node) !== "unclean").length;
}

function roomOf(
  { clone, promotable }: PlacementGroup,
  { nodes }: Situation,
): { readonly count: number; readonly perNode: number } {
  if (clone === undefined && promotable === undefined) return { count: 1, perNode: 1 };
  const perNode = clone?.perNode ?? 1;
  return { count: Math.min(clone?.max ?? nodes.length, nodes.length * perNode), perNode };
}

function countBy(nodes: readonly string[]): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const node of nodes) counts.set(node, (counts.get(node) ?? 0) + 1);
  return counts;
}

/**
 * What decides which nodes get the instances of one group: the best score, then the fewest resources on the node, then where the group runs already,
 * then the name.
 */
interface Wanted {
  readonly count: number;
  readonly perNode: number;
  /** Instances that stay, by node. They use up room. */
  readonly taken: ReadonlyMap<string, number>;
  /** Nodes on which the group runs now. */
  readonly current: ReadonlySet<string>;
  readonly scores: Scores;
  /** Number of resources already placed on each node. */
  readonly load: ReadonlyMap<string, number>;
  /** Number of resources of one instance. */
  readonly weight: number;
  /** Its move would end a promotion, which changes the load again, so it could move for ever. */
  readonly staysDespiteLoad: boolean;
}

/** At most `count` nodes, fewer if there is no room. */
function chooseNodes(wanted: Wanted, situation: Situation): readonly string[] {
  const taken = new Map(wanted.taken);
  const load = new Map(wanted.load);
  const chosen: string[] = [];
  const usable = [...wanted.scores.keys()].filter(
    (node) => isUsable(node, situation) && (wanted.scores.get(node)?.score ?? -1) >= 0,
  );
  while (chosen.length < wanted.count) {
    const open = usable.filter((node) => (taken.get(node) ?? 0) < wanted.perNode);
    // A node gets a second instance only when every usable node has one.
    const fewest = Math.min(...open.map((node) => taken.get(node) ?? 0));
    const best = open
      .filter((node) => (taken.get(node) ?? 0) === fewest)
      .toSorted((a, b) => compareNodes(a, b, wanted, load))[0];
    if (best === undefined) break;
    chosen.push(best);
    taken.set(best, (taken.get(best) ?? 0) + 1);
    load.set(best, (load.get(best) ?? 0) + wanted.weight);
  }
  return chosen;
}

function compareNodes(
  one: string,
  other: string,
  { scores, current, staysDespiteLoad }: Wanted,
  load: ReadonlyMap<string, number>,
): number {
  const score = compareScores(scoreOf(scores, one), scoreOf(scores, other));
  const free = (load.get(one) ?? 0) - (load.get(other) ?? 0);
  const stays = Number(current.has(other)) - Number(current.has(one));
  return score || (staysDespiteLoad ? stays || free : free || stays) || compareNames(one, other);
}

function scoreOf(scores: Scores, node: string): NodeScore {
  return scores.get(node) ?? NO_SCORE;
}

/**
 * Returns the slots in the order of their instances. `kept` are left alone; `nodes` are the chosen nodes for the others, one per instance. Numbers in
 * `beyond` are not used, because those instances may run on a node that cannot be reached.
 */
export function slotsFor(
  kept: readonly RunningInstance[],
  nodes: readonly string[],
  running: readonly RunningInstance[],
  beyond: ReadonlySet<number> = new Set(),
): readonly Slot[] {
  const slots: Slot[] = [];
  const numbers = new Set(beyond);
  const take = (runs: RunningInstance, leftAlone: boolean): boolean => {
    if (numbers.has(runs.instance)) return false;
    numbers.add(runs.instance);
    slots.push({ node: runs.node, instance: runs.instance, runs, leftAlone });
    return true;
  };
  for (const one of kept) take(one, true);
  const open: string[] = [];
  const spare = running.filter((one) => !kept.includes(one));
  for (const node of nodes) {
    const index = spare.findIndex((one) => one.node === node);
    const [runs] = index < 0 ? [] : spare.splice(index, 1);
    if (runs === undefined || !take(runs, false)) open.push(node);
  }
  let next = 0;
  for (const node of open) {
    while (numbers.has(next)) next += 1;
    numbers.add(next);
    slots.push({ node, instance: next, runs: undefined, leftAlone: false });
  }
  return slots.toSorted((a, b) => a.instance - b.instance);
}

/**
 * `withConstraints` adds the scores of the groups that the promotion is bound to, and then the wishes of those that follow it. Wishes decide which
 * instances are promoted, but not how many.
 */
function promotedAmong(
  group: PlacementGroup,
  slots: readonly Slot[],
  situation: Situation,
  withConstraints: (own: Scores) => { readonly bound: Scores; readonly wished: Scores },
): PromotionChoice {
  const { promoted: wanted = 0, perNode = 1 } = group.promotable ?? {};
  const promoted = promotedAndLeftAlone(slots);
  const fit = slots.filter(
    ({ node, leftAlone }) => !leftAlone && fitness(group, node, situation) !== undefined,
  );
  const { bound, wished } = withConstraints(
    new Map(fit.map(({ node }) => [node, ownScore(group, node, situation)] as const)),
  );
  const worth = ({ node }: Slot): NodeScore => scoreOf(wished, node);
  const line = fit
    .filter((slot) => scoreOf(bound, slot.node).score >= 0 && isAllowed(slot, situation))
    .toSorted(
      (a, b) =>
        compareScores(worth(a), worth(b)) ||
        Number(b.runs?.role === "promoted") - Number(a.runs?.role === "promoted") ||
        compareNames(a.node, b.node) ||
        a.instance - b.instance,
    );
  for (const { node, instance } of line) {
    const here = slots.filter((slot) => slot.node === node && promoted.has(slot.instance));
    if (promoted.size < wanted && here.length < perNode) promoted.add(instance);
  }
  const barred = new Set(fit.flatMap(({ node }) => scoreOf(bound, node).barred?.text ?? []));
  const why = barred.size > 0 ? [...barred].join("; ") : tooFew(group, slots, fit);
  return { promoted, why: promoted.size < wanted ? why : undefined };
}

function promotedAndLeftAlone(slots: readonly Slot[]): Set<number> {
  const kept = slots.filter(({ leftAlone, runs }) => leftAlone && runs?.role === "promoted");
  return new Set(kept.map(({ instance }) => instance));
}

/** Without quorum and with `noQuorum: freeze`, no further instance is promoted. */
function isAllowed({ runs }: Slot, { state, rules }: Situation): boolean {
  return state.quorum || rules.noQuorum !== "freeze" || runs?.role === "promoted";
}

function ownScore(group: PlacementGroup, node: string, situation: Situation): NodeScore {
  return promotionScoreOf(group, node, situation, fitness(group, node, situation));
}

/**
 * Where a promotion that follows another group can be. The agent's ratings do not count: they are lost when the move of that group restarts or
 * displaces the copies, so it would move again, and for ever.
 */
function promotionWishes(group: PlacementGroup, { scores }: Location, situation: Situation): Scores {
  const wishes = situation.nodes.map(({ name }) => [name, promotionScoreOf(group, name, situation)] as const);
  return excluding(new Map(wishes), scores);
}

/** The promotion score that the agent reports for a node. Undefined: there is none, or the node is not suitable. */
function fitness({ name }: PlacementGroup, node: string, { state }: Situation): number | undefined {
  const said = state.promotion.find((one) => one.group === name && one.node === node)?.score;
  return said === undefined || said < 0 ? undefined : said;
}

function tooFew({ name }: PlacementGroup, slots: readonly Slot[], fit: readonly Slot[]): string {
  if (slots.length === 0) return `no instance of ${name} runs that could be promoted`;
  if (fit.length === 0) return `no agent of ${name} has said yet that its node may be promoted`;
  return `only ${fit.map(({ node }) => node).join(", ")} may be promoted`;
}
