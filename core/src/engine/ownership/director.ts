// What ownership asks of a placement, which decides where groups run.
import type { Followers } from "../runner/restarts.js";
import type { Reason } from "../reason.js";
import { GroupClaim, type GroupFacts, type NextClaim } from "./group-claim.js";
import type { HandoverTerms } from "./planned-change.js";
import type { World } from "./world.js";

/** Answers ownership's questions about each group in every step. */
export interface Director extends Followers {
  /** Called before groups are decided. */
  update(groups: readonly GroupClaim[], world: World): void;
  /** The claim that this node must make for a group, or what must be waited for. Undefined: the group is where it should be. */
  nextClaim(group: GroupFacts, world: World): NextClaim;
  /** Why a group that this node owns must not run now, whether it runs already or not. Undefined: it may. */
  runBlocker(group: GroupFacts, world: World): Reason | undefined;
  /** Why a group that another node owns must keep running here for now. Undefined: it can stop. */
  reasonToKeepRunning(key: string): Reason | undefined;
  /** The group's new owner is another node, which waits for this one to stop it, although this node is in maintenance. */
  newOwnerWaits(group: GroupClaim, self: string): boolean;
  /** Nothing starts or stops the group on its owner. */
  isMaintained(group: GroupClaim): boolean;
  /** This node would get the group if its owner were dead. Undefined: not known yet. */
  isNextInLine(group: GroupFacts, world: World): boolean | undefined;
  /** A constraint names the group. */
  isConstrained(group: GroupClaim): boolean;
  /** What the constraints between groups demand of a planned change. */
  handoverTerms(): HandoverTerms;
}
