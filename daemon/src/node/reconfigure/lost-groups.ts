// Whether a change has cost a group its service. Pure.
import { type ClusterModel, firstOnes, isSameData } from "@systole/core";
import type { GroupView } from "@systole/core/ports";
import type { Change } from "./configuration-change.js";
import type { Candidate } from "./revision.js";

/** What must be known of the groups before a change. */
export type Baseline = Pick<Candidate, "served" | "failures">;

/** A group may depend on another by a rule, or on a resource that stops without any rule saying so. One that is removed is meant to stop. */
export function baselineOf(groups: readonly GroupView[], before: ClusterModel, change: Change): Baseline {
  const { placement, groups: staying } = change.next.model;
  const hasRules =
    (placement?.constraints.length ?? 0) > 0 || !isSameData(before.placement?.nodes, placement?.nodes);
  const atRisk = new Set(
    hasRules || change.groups.some(({ stops }) => stops.length > 0)
      ? staying.map(({ key }) => key)
      : change.groups.map(({ group }) => group),
  );
  // A group that moves, or whose service a package restarts, is about to be served.
  const starting = groups.filter((one) => one.state === "starting" && !one.promotable && !isFailing(one));
  const served = servedAmong(groups).union(new Set(starting.map(nameOf)));
  const owners = groups.flatMap((one) =>
    atRisk.has(nameOf(one)) && one.owner ? [[`${one.key} ${one.owner}`, 0]] : [],
  );
  const counts = groups.flatMap(({ key, failures = [] }) =>
    failures.map(({ node, count }) => [`${key} ${node}`, count]),
  );
  return { served: [...served.intersection(atRisk)], failures: Object.fromEntries([...owners, ...counts]) };
}

export function lostAmong(groups: readonly GroupView[], baseline: Baseline): readonly GroupView[] {
  const lost = new Set(baseline.served).difference(servedAmong(groups));
  return groups.filter((one) => lost.has(nameOf(one)) && one.disabledBy === undefined);
}

/** A change has failed if a group that was served is not, and either a resource has failed since, or the cluster has come to rest like that. */
export function whyUnserved(
  baseline: Baseline,
  groups: readonly GroupView[],
  isAtRest: boolean,
): string | undefined {
  const lost = lostAmong(groups, baseline);
  const failing = groups.filter(isFailing);
  // A returning node reports its old failures, so only failures on a node that has run the group count.
  const hasNewFailure = failing.some(({ key, owner, failures = [] }) =>
    failures.some(
      ({ node, count }) =>
        count > (baseline.failures[`${key} ${node}`] ?? (node === (owner ?? node) ? 0 : Infinity)),
    ),
  );
  if (lost.length === 0 || !(isAtRest || hasNewFailure)) return undefined;
  const told = [...new Set([...lost, ...failing])];
  return firstOnes(told.map(({ key, why }) => `${key} did not start with it (${why})`)).join(", ");
}

const nameOf = ({ key, copyOf = key }: GroupView): string => copyOf;

const isFailing = ({ state, failures = [] }: GroupView): boolean =>
  state !== "started" && failures.length > 0;

/** One running copy is enough; of a promotable group it must be a promoted one. */
function servedAmong(groups: readonly GroupView[]): ReadonlySet<string> {
  const serving = groups.filter(
    ({ state, promotable, role }) => state === "started" && (!promotable || role),
  );
  return new Set(serving.map(nameOf));
}
