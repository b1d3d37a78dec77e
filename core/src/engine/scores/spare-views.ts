// Completes the views of groups with what decides whether another node could take them over.
import type { AttributesView, GroupView, PlacementRules } from "../../ports/index.js";
import type { PromotionScores } from "../replicas/election.js";
import { isMust } from "../rules/dependencies.js";
import { isForbidden } from "../rules/node-scores.js";
import { type Situation, situationOf } from "../rules/situation.js";
import { NOTHING } from "../settings/operator-views.js";

export function withUnfitCopies(
  views: readonly GroupView[],
  scores: () => PromotionScores,
): readonly GroupView[] {
  const isStandby = ({ promotable, state, role }: GroupView): boolean =>
    promotable === true && state === "started" && role === undefined;
  if (!views.some(isStandby)) return views;
  const known = scores();
  return views.map((view) =>
    isStandby(view) && (known.get(view.home)?.[view.copyOf ?? ""] ?? -1) < 0
      ? { ...view, unfitToPromote: true }
      : view,
  );
}

/** A node that only votes need not have the interfaces and programs of the groups. */
export function withoutNeedlessObstacles(
  views: readonly GroupView[],
  rules: PlacementRules,
  { forever, reboot }: AttributesView,
): readonly GroupView[] {
  if (views.every(({ obstacles }) => obstacles === undefined)) return views;
  const nodes = rules.nodes.map(({ name }) => {
    return { name, standing: "online" as const, attributes: { ...forever[name], ...reboot[name] } };
  });
  const situation = situationOf(rules, { ...NOTHING, nodes });
  return views.map(({ obstacles: all = [], ...view }) => {
    const isMeant = (node: string): boolean =>
      node === view.owner || isPermittedOn(view.copyOf ?? view.key, node, situation);
    const obstacles = view.disabledBy === undefined ? all.filter(({ node }) => isMeant(node)) : [];
    return obstacles.length === 0 ? view : { ...view, obstacles };
  });
}

/** The configuration permits the group on the node, and each group that it must be together with. */
function isPermittedOn(name: string, node: string, situation: Situation): boolean {
  const leaders = situation.colocationsOf(name).flatMap((colocation) => {
    const isBound =
      colocation.kind === "together" &&
      isMust(colocation) &&
      colocation.by === undefined &&
      !colocation.forPromotion;
    return isBound && colocation.names[1] === name ? colocation.names[0] : [];
  });
  return (
    !situation.rulesOf(name).some((group) => isForbidden(group, node, situation)) &&
    leaders.every((leader) => isPermittedOn(leader, node, situation))
  );
}
