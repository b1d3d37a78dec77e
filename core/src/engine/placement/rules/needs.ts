// What a group needs in order to run, or to be promoted: the groups that it starts after, and those that it must be together with.
import type { PlacementConstraint } from "../../../ports/index.js";
import { indexOf } from "../../lookups.js";
import { because, type Reason } from "../../reason.js";
import type { Allotted, Slot } from "./allocation.js";
import { leadsTo, withLink } from "./circles.js";
import { siteValue } from "./colocation.js";
import { isClone, namesIn, type Situation } from "./situation.js";

/**
 * A constraint about the order of two groups. Rules with circles are refused earlier; if there is one nevertheless, its last constraint is ignored,
 * so that no group waits for itself.
 */
export type StartAfter = Extract<PlacementConstraint, { readonly kind: "start-after" }>;

export function isMust({ score }: PlacementConstraint): boolean {
  return score === undefined;
}

/** A name for the promotion of a group, where it stands beside names of groups. */
export function promotionOf(group: string): string {
  return `${group}\0promoted`;
}

/** What the constraint refers to, and what it restricts: each a group or its promotion. */
function endsOf(one: PlacementConstraint): readonly [first: string, second: string] {
  const [first, second] = namesIn(one);
  return [
    one.role === "promoted" ? promotionOf(first) : first,
    one.forPromotion ? promotionOf(second) : second,
  ];
}

/** Removes circles. Mandatory constraints take precedence over those that only set an order. */
export function startOrder(constraints: readonly PlacementConstraint[]): readonly StartAfter[] {
  const all = constraints.filter((one): one is StartAfter => one.kind === "start-after");
  const kept: StartAfter[] = [];
  const next = new Map<string, readonly string[]>(all.map(({ after }) => [after, [promotionOf(after)]]));
  for (const one of [...all.filter(isMust), ...all.filter((one) => !isMust(one))]) {
    const [first, second] = endsOf(one);
    if (leadsTo(second, first, next)) continue;
    kept.push(one);
    withLink(next, first, second);
  }
  return kept;
}

/** The constraints of which one must be met, among them `one` itself. */
export function alternativesOf(
  one: StartAfter,
  { needsOf, promotionNeedsOf }: Situation,
): readonly StartAfter[] {
  if (one.oneOf === undefined) return [one];
  return (one.forPromotion ? promotionNeedsOf : needsOf)(one.start).filter((other) =>
    areAlternatives(one, other),
  );
}

function areAlternatives(one: PlacementConstraint, other: PlacementConstraint): boolean {
  if (one.kind !== "start-after" || other.kind !== "start-after" || one.oneOf === undefined)
    return one === other;
  return one.oneOf === other.oneOf && endsOf(one)[1] === endsOf(other)[1];
}

/** Between two clones each instance depends on the one on its own node, unless the constraint counts copies. */
export function isOnEachNode({ start, after, copies }: StartAfter, { rulesOf }: Situation): boolean {
  return copies === undefined && isClone(rulesOf(start)[0]) && isClone(rulesOf(after)[0]);
}

/** By the name of a group, or by its `promotionOf`: the disabled group that keeps it from running. */
export function disabledAmong(
  disabled: readonly string[],
  constraints: readonly PlacementConstraint[],
): ReadonlyMap<string, string> {
  const found = new Map(disabled.toSorted().map((name) => [name, name]));
  if (found.size === 0) return found;
  const musts = constraints.filter((one) => one.kind !== "apart" && isMust(one));
  const byFirst = indexOf(musts, (one) => [namesIn(one)[0], promotionOf(namesIn(one)[0])]);
  const bySecond = indexOf(musts, (one) => [endsOf(one)[1]]);
  const isLost = (one: PlacementConstraint): boolean =>
    found.has(namesIn(one)[0]) || found.has(endsOf(one)[0]);
  for (const [name, by] of found)
    for (const one of byFirst(name)) {
      const [, second] = endsOf(one);
      const isMet = bySecond(second).some((other) => areAlternatives(one, other) && !isLost(other));
      if (!isMet && !found.has(second)) found.set(second, by);
    }
  return found;
}

/** The reason for each instance that has a node, but must not run. */
export type Blocked = ReadonlyMap<Slot, Reason>;

/** Blocks the instances, and withdraws the promotions, that lack something that they need. */
export function withNeedsMet(
  allotted: readonly Allotted[],
  situation: Situation,
): { readonly all: readonly Allotted[]; readonly blocked: Blocked } {
  const byName = new Map(allotted.map((one) => [one.group.name, one]));
  const musts = [...situation.starts, ...situation.bonds.filter(({ kind }) => kind === "together")].filter(
    isMust,
  );
  const blocked = new Map<Slot, Reason>();
  for (let changed = true; changed;) {
    changed = false;
    for (const one of musts) {
      const [, name] = namesIn(one);
      for (const slot of byName.get(name)?.slots ?? []) {
        const own = byName.get(name);
        if (own === undefined || slot.leftAlone || blocked.has(slot)) continue;
        if (one.forPromotion && !own.promotion.promoted.has(slot.instance)) continue;
        if (
          isMet(
            one,
            neededSlots(slot, one, byName, situation).filter((other) => !blocked.has(other)),
          )
        )
          continue;
        const reason = reasonOf(one, slot, situation);
        if (one.forPromotion) byName.set(name, withoutPromotion(own, slot, reason));
        else blocked.set(slot, reason);
        changed = true;
      }
    }
  }
  return { all: [...byName.values()], blocked };
}

function withoutPromotion(own: Allotted, { instance }: Slot, { text }: Reason): Allotted {
  const promoted = new Set([...own.promotion.promoted].filter((one) => one !== instance));
  return { ...own, promotion: { promoted, why: text } };
}

/** `running`: those of the instances that the constraint refers to that run. */
export function isMet(one: PlacementConstraint, running: readonly unknown[]): boolean {
  return running.length >= ((one.kind === "start-after" ? one.copies : undefined) ?? 1);
}

/** The instances that this one can depend on to meet the constraint. */
export function neededSlots(
  { node }: Slot,
  constraint: PlacementConstraint,
  byName: ReadonlyMap<string, Allotted>,
  situation: Situation,
): readonly Slot[] {
  const all = constraint.kind === "start-after" ? alternativesOf(constraint, situation) : [constraint];
  return all.flatMap((one) => {
    const needed = byName.get(namesIn(one)[0]);
    const reaches = (other: Slot): boolean => {
      if (one.kind === "start-after") return other.node === node || !isOnEachNode(one, situation);
      const value = siteValue(node, one.by, situation);
      return value !== undefined && siteValue(other.node, one.by, situation) === value;
    };
    return needed === undefined ? [] : slotsInRole(needed, one.role).filter(reaches);
  });
}

export function slotsInRole(
  { slots, promotion }: Allotted,
  role: PlacementConstraint["role"],
): readonly Slot[] {
  if (role === undefined) return slots;
  return slots.filter(({ instance }) => promotion.promoted.has(instance) === (role === "promoted"));
}

/** Says that the first group of a constraint is missing: `db, which is not promoted`. */
export function lackText(one: PlacementConstraint): string {
  const [first] = namesIn(one);
  if (one.kind === "start-after" && (one.copies ?? 1) > 1)
    return `${one.copies} copies of ${first}, and fewer run`;
  return `${first}, which ${one.role === undefined ? "does not run" : `is not ${one.role}`}`;
}

function reasonOf(one: PlacementConstraint, { node }: Slot, situation: Situation): Reason {
  const isOrder = one.kind === "start-after";
  const here = isOrder ? isOnEachNode(one, situation) : one.by === undefined;
  const verb = one.forPromotion ? "is promoted" : isOrder ? "starts" : "runs";
  return because(
    isOrder ? "start-order" : "together",
    [namesIn(one)[0], here ? node : undefined],
    `it ${verb} only ${isOrder ? "after" : "with"} ${lackText(one)}${here ? ` on ${node}` : ""}`,
  );
}
