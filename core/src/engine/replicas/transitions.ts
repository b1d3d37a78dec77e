// The lists of nodes that a notified agent gets with each operation. No node plans a transition for all: the copy that acts first derives it from the
// claims, which say where copies should run, and from the roles that the nodes publish. The copies that it foresees use the same lists, so that an
// agent that is promoted still sees which node was demoted for it.
import { NOTIFIED_ACTIONS, type NotifiedAction, type Transition } from "../../ports/index.js";
import { promotedBy } from "../ownership/copy-claims.js";
import type { GroupClaim } from "../ownership/group-claim.js";
import { isReadyNode, type World } from "../ownership/world.js";
import type { Role } from "../runner/promotion.js";
import type { NotifyCall } from "./calls.js";

/** What the agent of a resource in one copy has achieved last. A stopped resource has none. */
export interface CopyRole {
  /** The key of the copy's claim. */
  readonly copy: string;
  /** As it is configured, which is the same in all copies. */
  readonly resource: string;
  readonly role: Role;
}

/** The copies of one resource, as this node sees them. */
export interface Copies {
  readonly group: string;
  readonly claims: readonly GroupClaim[];
  readonly roleOf: (copy: string) => Role | undefined;
  readonly world: World;
  /**
   * A copy on this node that was found failed at the daemon's start, as after a power failure. It is stopped before anything is claimed, but counts as
   * restarted in its role, because some agents can stop a crashed server only after they have recovered it for that.
   */
  readonly crashed: string | undefined;
}

/** What the claims demand of the copies. */
export function plannedTransition({ group, claims, roleOf, world, crashed }: Copies): Transition {
  const copies = claims.filter(({ spec }) => spec.copyOf === group);
  const raised = claims.filter(({ spec }) => promotedBy(spec.key) === group).map(({ claim }) => claim.owner);
  const changes = copies.map(({ spec: { key, home: node }, claim, runner }) => {
    if (key === crashed) {
      const isReplaced =
        raised.some((owner = node) => owner !== node) ||
        copies.some(({ spec }) => spec.key !== key && roleOf(spec.key) === "promoted");
      return { node, from: roleOf(key), to: isReplaced ? "started" : roleOf(key), restarts: true };
    }
    const runs = claim.owner === node && isReadyNode(node, world);
    const to = runs ? (raised.includes(node) ? "promoted" : "started") : undefined;
    return { node, from: roleOf(key), to, restarts: runner.isRestarting() };
  });
  const nodes = (matches: (change: (typeof changes)[number]) => boolean): readonly string[] =>
    changes.filter(matches).map(({ node }) => node);
  return {
    promoted: nodes(({ from }) => from === "promoted"),
    unpromoted: nodes(({ from }) => from === "started"),
    demote: nodes(({ from, to, restarts }) => from === "promoted" && (to !== "promoted" || restarts)),
    stop: nodes(({ from, to, restarts }) => from !== undefined && (to === undefined || restarts)),
    start: nodes(({ from, to, restarts }) => to !== undefined && (from === undefined || restarts)),
    promote: nodes(({ from, to, restarts }) => to === "promoted" && (from !== "promoted" || restarts)),
  };
}

/** `last`: the latest notification about the resource. Its transition goes on if it has foreseen the action, and is not past it. */
export function transitionOf(
  action: NotifiedAction,
  last: NotifyCall | undefined,
  copies: Copies,
): Transition {
  const { self } = copies.world;
  const isAhead =
    last !== undefined && NOTIFIED_ACTIONS.indexOf(last.action) <= NOTIFIED_ACTIONS.indexOf(action);
  if (isAhead && copies.crashed === undefined && last.transition[action].includes(self))
    return last.transition;
  const planned = plannedTransition(copies);
  return planned[action].includes(self) ? planned : { ...planned, [action]: [...planned[action], self] };
}

export function isEmpty(transition: Transition): boolean {
  return NOTIFIED_ACTIONS.every((action) => transition[action].length === 0);
}

/** The copy of a node that was lost counts as demoted and stopped. */
export function transitionAfterLoss(node: string, copies: Copies): Transition {
  const { promoted, unpromoted } = plannedTransition(copies);
  return {
    promoted,
    unpromoted,
    demote: promoted.filter((one) => one === node),
    stop: [node],
    start: [],
    promote: [],
  };
}
