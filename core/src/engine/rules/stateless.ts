// Says which kind each group is. Every rule that treats the kinds differently reads `GroupSpec.isStateless`.
//
//              stateless                                  exclusive
//   is         addresses, and services that may run twice  anything else: disks, databases, other units
//   the worst  clients get no answer                       it runs twice
//   in doubt   start it elsewhere                          wait for deadtime, the quorum and the fence
//
// A mandatory constraint makes both of its groups exclusive, because they must move in step. The exception is a group that follows a clone which runs on
// every node anyway, as with `everywhere`.
import type { GroupSpec, PlacementConstraint, PlacementRules } from "../../ports/index.js";
import { isMust, namesIn } from "./dependencies.js";
import { groupNames, isClone } from "./situation.js";

export function withKinds(groups: readonly GroupSpec[], rules?: PlacementRules): readonly GroupSpec[] {
  const bound = rules === undefined ? new Set<string>() : boundGroups(rules);
  return groups.map((group) => {
    if (bound.has(group.key)) return { ...group, isBound: true };
    const mayRunTwice = group.resources.every(({ canHandOver }) => canHandOver === true);
    return mayRunTwice ? { ...group, isStateless: true } : group;
  });
}

/** The groups that the rules make exclusive. */
function boundGroups({ groups, constraints }: PlacementRules): ReadonlySet<string> {
  const names = groupNames(groups);
  const byName = new Map(groups.map((group) => [group.name, group]));
  const limited = groups.filter(({ clone, promotable }) => (promotable ?? clone?.max) !== undefined);
  const endsOf = (one: PlacementConstraint): string[] => namesIn(one).map((name) => names.get(name) ?? name);
  const followsClone = (one: PlacementConstraint): boolean => {
    const [first, second] = endsOf(one).map((name) => byName.get(name));
    const isEverywhere = first !== undefined && isClone(first) && !limited.includes(first);
    return one.kind !== "apart" && isEverywhere && !isClone(second);
  };
  const binding = constraints.filter((one) => isMust(one) && !followsClone(one));
  return new Set([...limited.map(({ name }) => name), ...binding.flatMap(endsOf)]);
}
