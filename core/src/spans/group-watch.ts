// Turns the views of a node into events: it notices when a group has moved or changed its state, also on another node, whatever policy places it.
import { newEvent } from "../events/index.js";
import type { EngineEvent, GroupView, PolicyView } from "../ports/index.js";

export class GroupWatch {
  private seen = new Map<string, string>();
  private maintained = "";

  /** `group.seen` for each group whose node, state or role, or an operator's setting for it, has changed since the last call. */
  changes(view: PolicyView): readonly EngineEvent[] {
    const before = this.seen;
    this.seen = new Map(view.groups.map((group) => [group.key, standingOf(group)]));
    const changed = view.groups.filter(({ key }) => before.get(key) !== this.seen.get(key));
    const groups = maintainedIn(view);
    const isSame = this.maintained === groups.join();
    this.maintained = groups.join();
    return [
      ...(isSame ? [] : [newEvent("maintenance.seen", { groups })]),
      // A copy that is no longer promoted comes before its successor, so that the two never seem to be promoted together.
      ...changed.toSorted((one, other) => Number("role" in one) - Number("role" in other)).map(sightingOf),
    ];
  }
}

function standingOf({ state, owner, role, servedBy, disabledBy, promotionBanned }: GroupView): string {
  return [state, owner, role, servedBy, disabledBy, promotionBanned].join(" ");
}

function sightingOf({ key: group, owner, ...view }: GroupView): EngineEvent {
  const { state, role, why, cause, about, disabledBy, promotionBanned, servedBy, copyOf, promotable } = view;
  const more = { cause, about, disabledBy, promotionBanned, servedBy, copyOf, promotable };
  return newEvent("group.seen", { group, owner: owner ?? null, state, role, why, ...more });
}

/** In maintenance nothing is monitored, so the view does not say whether these groups are served. */
function maintainedIn({ groups, record }: PolicyView): readonly string[] {
  if (record === undefined) return [];
  const { maintenance, modes } = record;
  const monitored = new Set(
    groups.flatMap(({ key, copyOf = key, owner = "" }) => (modes[owner] === "maintenance" ? [] : copyOf)),
  );
  return [...new Set(groups.map(({ key, copyOf = key }) => copyOf))].filter(
    (name) => maintenance === "cluster" || maintenance.includes(name) || !monitored.has(name),
  );
}
