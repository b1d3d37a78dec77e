// The early takeover: the next node claims a stateless group while its owner is only suspected (suspicion.ts), answers for the addresses, and forwards
// older connections to the owner. If the owner returns, it falls silent and drains (planned-change.ts), so a wrong suspicion costs a switchover.
//
//   the claim       is made when                                                      and then
//   `node-late`     the owner is silent, and this node is next by the placement       the group starts without the owner's confirmation
//   `node-lost`     the owner is dead, and this node may take its groups              the forwarding ends
//   `unheard`       the owner is dead but answers again, and nothing would stop it    this node stops the group
//   `unheard`       the witness of two nodes has chosen the owner                     this node stops the group
//
// Invariants:
// 1. Only the former owner's confirmation is waived. Every other living node must confirm the claim.
// 2. Two nodes answer for an address only until the former owner hears the claim, or one of the two loses its quorum.
// 3. Exclusive groups, and clusters with fencing, are never concerned.
import type { GroupSpec, PolicyInit } from "../../ports/index.js";
import { patienceOf } from "../isolation/isolation.js";
import { LIMITS } from "../limits.js";
import { because } from "../reason.js";
import type { Director } from "./director.js";
import type { GroupClaim, GroupFacts, NewClaim } from "./group-claim.js";
import { peerOf, type World } from "./world.js";

/** What follows from the configuration alone. */
export class EarlyRules {
  /** The length of a round of probes. Two rounds fit between the moment at which a node is missing and deadtime. */
  readonly roundMs: number;
  /** How long addresses may take to fall silent. An urgent stop still ends before deadtime after that. */
  readonly yieldMs: number;
  /** False if the early takeover is off, with fencing, or with a deadtime that is too short to gain anything or to fall silent. */
  private readonly isPossible: boolean;

  constructor({ keepaliveMs, deadMs = 0, quorum = false, fencing, earlyTakeover }: PolicyInit) {
    const missingMs = deadMs - patienceOf(keepaliveMs, deadMs, quorum).silentAfterMs;
    const earliestMs = keepaliveMs + LIMITS.lateMs + LIMITS.silentRounds * LIMITS.probeRoundMs;
    this.yieldMs = missingMs / 2;
    this.roundMs = Math.min(LIMITS.probeRoundMs, missingMs / 2);
    this.isPossible = earlyTakeover === true && !fencing && earliestMs < deadMs / 2;
  }

  /** Whether two nodes may answer for the group's addresses for a moment. A silent address still serves the clients that know its node. */
  allowOverlap({ isStateless, copyOf, resources }: GroupSpec): boolean {
    if (!this.isPossible || isStateless !== true || copyOf !== undefined) return false;
    const addresses = resources.filter(({ isAddress }) => isAddress);
    return addresses.length > 0 && addresses.every(({ canProbe }) => canProbe);
  }
}

interface Advisers {
  readonly director: Director;
  readonly suspicion: { couldTake(group: GroupClaim, nowMs: number): boolean };
}

/** The claim from the table above that this node must make now. Undefined: none. */
export function earlyClaim(
  group: GroupClaim,
  facts: GroupFacts,
  world: World,
  { director, suspicion }: Advisers,
): NewClaim | undefined {
  const { self, suspects, standing } = world;
  const { owner = "" } = group.claim;
  if (
    owner === self &&
    group.takenFrom !== undefined &&
    world.peers.length === 1 &&
    standing.rule === "denied"
  )
    return givenBack(group.takenFrom, "has the quorum", world);
  if (suspects === undefined || !world.active || !standing.serves || standing.take !== "yes")
    return undefined;
  if (owner === self) return group.takenFrom === undefined ? undefined : afterDeath(group.takenFrom, world);
  if (suspects.get(owner)?.isSilent !== true || !suspicion.couldTake(group, world.nowMs)) return undefined;
  // Until its service runs, this node would refuse the clients.
  if (world.leaving || group.runner.standby.isStarting()) return undefined;
  if (director.isNextInLine(facts, world) !== true || director.runBlocker(facts, world) !== undefined)
    return undefined;
  return { owner: self, why: because("node-late", [owner], `${owner} had stopped answering`) };
}

function afterDeath(former: string, world: World): NewClaim | undefined {
  if (peerOf(world, former)?.state !== "dead") return undefined;
  if (world.suspects?.get(former)?.answers !== true)
    return { owner: world.self, why: because("node-lost", [former], `${former} is offline`) };
  return givenBack(former, "answered for it again", world);
}

function givenBack(former: string, does: string, { self }: World): NewClaim {
  return { owner: former, why: because("unheard", [former, self], `it stayed on ${former}, which ${does}`) };
}
