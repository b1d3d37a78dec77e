// The constraints `together` and `apart`, ordered by their weight, and turned so that they form no circle.
import { MUST_SCORE, type PlacementConstraint } from "../../ports/index.js";
import { inOrAfterCircles, leadsTo, withLink } from "./dependencies.js";

/**
 * A constraint that places its second group depending on where the first one is. If it would close a circle with more important constraints it is
 * reversed: `apart` means the same in both directions, and a preference for `together` almost the same.
 */
export type ColocationRule = Exclude<PlacementConstraint, { readonly kind: "start-after" }>;

/** Negative for `apart`. */
export function worthOf({ kind, score = MUST_SCORE }: ColocationRule): number {
  return kind === "together" ? score : -score;
}

/** The groups themselves must never share a node or site, in whatever role. */
export function isStrictlyApart(colocation: ColocationRule): boolean {
  return (
    worthOf(colocation) <= -MUST_SCORE && colocation.role === undefined && colocation.forPromotion !== true
  );
}

/** Removes circles. Mandatory `together` constraints take precedence, then mandatory `apart` constraints. */
export function colocationsIn(constraints: readonly PlacementConstraint[]): readonly ColocationRule[] {
  const all = constraints.filter((one): one is ColocationRule => one.kind !== "start-after");
  const next = new Map<string, readonly string[]>();
  const suspects = inOrAfterCircles(all.map(({ names }) => names));
  return all
    .toSorted((a, b) => rankOf(a) - rankOf(b))
    .map((one) => {
      const [first, second] = one.names;
      const colocation: ColocationRule =
        suspects.has(first) && leadsTo(second, first, next) ? turned(one) : one;
      withLink(next, colocation.names[0], colocation.names[1]);
      return colocation;
    });
}

function rankOf(colocation: ColocationRule): number {
  if (colocation.score !== undefined) return 2;
  return colocation.kind === "together" ? 0 : 1;
}

function turned({ names: [first, second], role, forPromotion, ...rest }: ColocationRule): ColocationRule {
  // A preference for the promoted instance that closes a circle counts for any copy.
  const keepsRole = role === "promoted" && (rest.kind === "apart" || forPromotion === true);
  return {
    ...rest,
    names: [second, first],
    ...(forPromotion && { role: "promoted" }),
    ...(keepsRole && { forPromotion: true }),
  };
}
