// Selection of the coordinator. There is no election: every node computes it from what it hears, and all get the same result as soon as they have
// heard the same. Until then claims resolve contradictory decisions of two coordinators.
import { isLive } from "../nodes.js";
import { isReady, type World } from "../ownership/world.js";

/**
 * Of the nodes that can take groups, the one that hears and is heard by most living nodes; then the first in the order of the configuration.
 * Undefined: there is none.
 */
export function coordinatorOf(world: World): string | undefined {
  const hearers = hearersIn(world);
  const living = livingBy(world, hearers);
  let best: string | undefined;
  let fewest = Number.POSITIVE_INFINITY;
  for (const name of world.order) {
    const unheard = hearers.get(name);
    if (unheard === undefined) continue;
    const isHeardBy = (one: string): boolean => hearers.get(one)?.includes(name) !== true;
    const missed = [...living].filter((one) => unheard.includes(one) || !isHeardBy(one)).length;
    if (missed < fewest) [best, fewest] = [name, missed];
  }
  return best;
}

/** The node that may change the cluster state. Undefined: this node knows none. */
export function writerOf(coordinator: string | undefined, { self, standing }: World): string | undefined {
  return coordinator === self && standing.take === "no" ? undefined : coordinator;
}

/** The nodes that can take groups, each with the nodes that it does not reach. */
function hearersIn(world: World): ReadonlyMap<string, readonly string[]> {
  const hearers = new Map<string, readonly string[]>();
  if (world.active && !world.leaving && world.standing.serves) {
    const dead = world.peers.filter((peer) => !isLive(peer)).map(({ name }) => name);
    hearers.set(world.self, [...new Set([...dead, ...world.standing.missing])]);
  }
  for (const peer of world.peers) {
    // A peer that has been silent for long will be dead in a moment.
    const isMissing = world.standing.missing.includes(peer.name);
    if (isReady(peer) && !isMissing) hearers.set(peer.name, peer.report?.unheard ?? []);
  }
  return hearers;
}

/** Nodes that are heard by at least one node that this node hears. */
function livingBy(world: World, hearers: ReadonlyMap<string, readonly string[]>): ReadonlySet<string> {
  const all = [...hearers.values()];
  return new Set(world.order.filter((name) => all.some((unheard) => !unheard.includes(name))));
}
