// Shows in the views of groups what an operator has forbidden, so that nothing takes a disabled group, or one that needs it, for an outage.
import type { ClusterRecord, GroupView, PlacementRules } from "../../ports/index.js";
import { disabledText } from "../rules/allocation.js";
import { promotionOf } from "../rules/dependencies.js";
import { situationOf } from "../rules/situation.js";

export const NOTHING = { nowMs: 0, quorum: true, nodes: [], running: [], failures: [], wishes: [], promotion: [], maintenance: [] }; // prettier-ignore

export function withOperatorSettings(
  views: readonly GroupView[],
  rules: PlacementRules,
  { disabled, wishes }: ClusterRecord,
): readonly GroupView[] {
  const bans = wishes.filter(({ role }) => role === "promoted");
  if (disabled === undefined && bans.length === 0) return views;
  const disabledBy = disabled && situationOf(rules, { ...NOTHING, disabled }).disabledBy;
  return views.map((view): GroupView => {
    const name = view.copyOf ?? view.key;
    const by = disabledBy?.get(name);
    if (by !== undefined) {
      // The claim on a group that did not run keeps its earlier reason.
      const reason = { why: disabledText(name, by), cause: "operator", about: [by] } as const;
      return { ...view, disabledBy: by, ...(view.state === "stopped" && reason) };
    }
    const { promotable: _, ...neverPromoted } = view;
    if (disabledBy?.has(promotionOf(name)) === true) return neverPromoted;
    if (!bans.some(({ group, node }) => group === view.copyOf && node === view.home)) return view;
    return {
      ...view,
      promotionBanned: true,
      why: `${view.why}, and an operator has banned its promotion there`,
    };
  });
}
