// Counts the votes of nodes, for the quorum `majority` and for its simulation.

/** The nodes that have a vote, each with its weight. */
export type Votes = ReadonlyMap<string, number>;

/**
 * Decides if a side has exactly half of the votes. The winner is the side with the first node of the list that has a vote, or with the lowest name.
 */
export type TieBreaker = "lowest" | readonly string[];

/** `tied`: the side has exactly half of the votes, and no tie breaker decides. */
export type Count = "won" | "tied" | "lost";

export function countVotes(votes: Votes, side: Iterable<string>, tieBreaker: TieBreaker): Count {
  const present = new Set(side);
  let all = 0;
  let ours = 0;
  for (const [name, weight] of votes) {
    all += weight;
    if (present.has(name)) ours += weight;
  }
  if (ours === 0 || 2 * ours < all) return "lost";
  if (2 * ours > all) return "won";
  const deciding = decidingNode(votes, tieBreaker);
  if (deciding === undefined) return "tied";
  return present.has(deciding) ? "won" : "lost";
}

/** Returns the deciding node. It does not depend on the nodes that are present, so both sides find the same one. */
function decidingNode(votes: Votes, tieBreaker: TieBreaker): string | undefined {
  const names = [...votes].filter(([, weight]) => weight > 0).map(([name]) => name);
  return tieBreaker === "lowest" ? lowest(names) : tieBreaker.find((name) => names.includes(name));
}

/** Compares by code units, which gives the same result on every machine. */
export function lowest(names: readonly string[]): string | undefined {
  return names.reduce<string | undefined>(
    (least, name) => (least === undefined || name < least ? name : least),
    undefined,
  );
}

/** Returns each of `nodes` with its weight, or with `defaultWeight`. */
export function votesOf(
  nodes: readonly string[],
  weights: Readonly<Record<string, number>>,
  defaultWeight: number,
): Votes {
  return new Map(
    nodes.map((name) => [
      name,
      Object.hasOwn(weights, name) ? (weights[name] ?? defaultWeight) : defaultWeight,
    ]),
  );
}

export function sameVotes(one: Votes, other: Votes): boolean {
  return one.size === other.size && [...one].every(([name, weight]) => other.get(name) === weight);
}
