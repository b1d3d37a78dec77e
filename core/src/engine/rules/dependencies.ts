// How groups and their promotions depend on each other, as far as the constraints alone tell.
import type { PlacementConstraint } from "../../ports/index.js";
import { indexOf } from "../lookups.js";

/** The first name is the group that is started or placed first. */
export function namesIn(one: PlacementConstraint): readonly [first: string, second: string] {
  return one.kind === "start-after" ? [one.after, one.start] : one.names;
}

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
  const suspects = inOrAfterCircles([
    ...all.map(endsOf),
    ...all.map(({ after }) => [after, promotionOf(after)] as const),
  ]);
  for (const one of [...all.filter(isMust), ...all.filter((one) => !isMust(one))]) {
    const [first, second] = endsOf(one);
    if (suspects.has(first) && leadsTo(second, first, next)) continue;
    kept.push(one);
    withLink(next, first, second);
  }
  return kept;
}

export function areAlternatives(one: PlacementConstraint, other: PlacementConstraint): boolean {
  if (one.kind !== "start-after" || other.kind !== "start-after" || one.oneOf === undefined)
    return one === other;
  return one.oneOf === other.oneOf && endsOf(one)[1] === endsOf(other)[1];
}

/** `running`: those of the instances that the constraint refers to that run. */
export function isMet(one: PlacementConstraint, running: readonly unknown[]): boolean {
  return running.length >= ((one.kind === "start-after" ? one.copies : undefined) ?? 1);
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

/** The promotable groups whose roles others depend on, and the groups whose move can restart or displace their copies. */
export function beneathRoles(constraints: readonly PlacementConstraint[]): ReadonlySet<string> {
  const found = new Set(constraints.flatMap((one) => (one.role === undefined ? [] : [namesIn(one)[0]])));
  const binding = constraints.filter(
    (one) => !one.forPromotion && (one.kind !== "start-after" || isMust(one)),
  );
  const bySecond = indexOf(binding, (one) => [namesIn(one)[1]]);
  for (const name of found) for (const one of bySecond(name)) found.add(namesIn(one)[0]);
  return found;
}

/** Says that the first group of a constraint is missing: `db, which is not promoted`. */
export function lackText(one: PlacementConstraint): string {
  const [first] = namesIn(one);
  if (one.kind === "start-after" && (one.copies ?? 1) > 1)
    return `${one.copies} copies of ${first}, and fewer run`;
  return `${first}, which ${one.role === undefined ? "does not run" : `is not ${one.role}`}`;
}

/** What Kahn's topological sort leaves over. Only a link from one of these names can close a circle, so a long chain needs no search. */
export function inOrAfterCircles(
  links: readonly (readonly [from: string, to: string])[],
): ReadonlySet<string> {
  const linksFrom = indexOf(links, ([from]) => [from]);
  const incoming = new Map<string, number>();
  for (const [, to] of links) incoming.set(to, (incoming.get(to) ?? 0) + 1);
  const sorted = new Set(links.map(([from]) => from).filter((from) => !incoming.has(from)));
  for (const name of sorted)
    for (const [, to] of linksFrom(name)) {
      incoming.set(to, (incoming.get(to) ?? 0) - 1);
      if (incoming.get(to) === 0) sorted.add(to);
    }
  return new Set([...incoming.keys()].filter((name) => !sorted.has(name)));
}

/** Finds a circle among constraints before the link is added that would close it. */
export function leadsTo(from: string, to: string, links: ReadonlyMap<string, readonly string[]>): boolean {
  const seen = new Set<string>();
  const open = [from];
  for (let name = open.pop(); name !== undefined; name = open.pop()) {
    if (name === to) return true;
    if (seen.has(name)) continue;
    seen.add(name);
    open.push(...(links.get(name) ?? []));
  }
  return false;
}

export function withLink(links: Map<string, readonly string[]>, from: string, to: string): void {
  links.set(from, [...(links.get(from) ?? []), to]);
}
