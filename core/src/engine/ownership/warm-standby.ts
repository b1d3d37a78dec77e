// When a node runs the services of a group that another node serves (runner/warm-standby.ts). No claim depends on it.
import type { Director } from "./director.js";
import type { GroupClaim, GroupFacts } from "./group-claim.js";
import type { Peer, World } from "./world.js";

/**
 * The next node stands by from the moment at which the owner's addresses fall silent, or the owner counts as missing, about half of deadtime before it
 * is dead; for a group with `warm`, always. A node that has become the owner goes on until the group starts.
 */
export function standsBy(group: GroupClaim, facts: GroupFacts, world: World, director: Director): boolean {
  const { spec, runner, claim } = group;
  if (claim.owner === undefined || world.leaving || !world.standing.serves) return false;
  if (facts.down !== undefined || facts.failedAtMs !== undefined) return false;
  if (claim.owner === world.self)
    return runner.standby.isOn && director.runBlocker(facts, world) === undefined;
  // A new daemon goes on as the last one did until it has reached its peers.
  if (!world.active || world.peers.some(isUnreported)) return runner.standby.isOn;
  const isQuiet = world.suspects?.get(claim.owner)?.isQuiet === true;
  const isWanted = spec.warm ?? (isQuiet || world.standing.missing.includes(claim.owner));
  return (
    isWanted && mayRunBeside(group, director) && (director.isNextInLine(facts, world) ?? runner.standby.isOn)
  );
}

/** Other groups rely on the reported state of one that they are constrained with, so its services must not run while it counts as stopped. */
function mayRunBeside(group: GroupClaim, director: Director): boolean {
  const { spec, runner } = group;
  if (spec.warm === false || spec.copyOf !== undefined) return false;
  return runner.handover.services().length > 0 && !director.isConstrained(group);
}

function isUnreported({ state, report }: Peer): boolean {
  return state !== "dead" && report === undefined;
}
