// Lists the units that nodes claim: groups, and the copies of groups that run on several nodes. The list is computed without the engine, so that
// the checks do not rely on the code that they check.
import { EMPTY_RECORD, type PlacementGroup } from "@systole/core/ports";
import type { SimulatedCluster } from "../cluster.js";
import type { ClusterPlan } from "../cluster-plan.js";

export interface ClaimedGroup {
  readonly key: string;
  /** The name in the configuration. */
  readonly group: string;
  /** In the order in which they start. */
  readonly resources: readonly string[];
  /** Whether each of them is an address. */
  readonly isAddress: readonly boolean[];
  /** Resources whose failures are ignored (`on-fail ignore`). */
  readonly ignored: readonly string[];
  /** Each of its resources may run on two nodes. Absent for a copy. */
  readonly mayRunTwice?: boolean;
  /** The node on which this copy runs. Absent: the group has no copies, and may run on any node. */
  readonly node?: string;
}

export function claimedGroups({ nodes, groups, placement }: ClusterPlan): readonly ClaimedGroup[] {
  return groups.flatMap(({ key, resources }): readonly ClaimedGroup[] => {
    const names = resources.map(({ name }) => name);
    const ignored = resources.filter(({ rules }) => rules?.onFail === "ignore").map(({ name }) => name);
    const isAddress = resources.map((member) => member.isAddress === true);
    const rule = placement?.groups.find(({ name }) => name === key);
    const mayRunTwice = resources.every(({ canHandOver }) => canHandOver === true);
    if (!hasCopies(rule)) return [{ key, group: key, resources: names, isAddress, ignored, mayRunTwice }];
    return nodes.flatMap(({ name: node }) =>
      suffixes(rule).map((suffix) => ({
        key: `${key}@${node}${suffix}`,
        group: key,
        resources: names.map((name) => `${name}${suffix}`),
        isAddress,
        ignored: ignored.map((name) => `${name}${suffix}`),
        node,
      })),
    );
  });
}

/** Whether a group may run on several nodes at once. */
export function hasCopies(rule: PlacementGroup | undefined): boolean {
  return rule?.clone !== undefined || rule?.promotable !== undefined;
}

export function groupHasCopies({ placement }: ClusterPlan, group: string): boolean {
  return hasCopies(placement?.groups.find(({ name }) => name === group));
}

/** Returns the nodes on which all resources of a group run, with or without a living daemon. */
export function runsOn(cluster: SimulatedCluster, { resources, node }: ClaimedGroup): readonly string[] {
  const [first, ...others] = resources;
  const holders = cluster.holders(first).filter((name) => node === undefined || name === node);
  return holders.filter((name) => others.every((resource) => cluster.nodes.get(name)?.running.has(resource)));
}

/** Returns the nodes on which a group runs and at least one of its resources is promoted. */
export function promotedOn(cluster: SimulatedCluster, group: ClaimedGroup): readonly string[] {
  return runsOn(cluster, group).filter((name) => {
    const promoted = cluster.nodes.get(name)?.promoted;
    return group.resources.some((resource) => promoted?.has(resource));
  });
}

function suffixes(rule: PlacementGroup | undefined): readonly string[] {
  const count = rule?.clone?.perNode ?? 1;
  return Array.from({ length: count }, (_, index) => (index === 0 ? "" : `.${index + 1}`));
}

/** Whether a group on a node is in maintenance, according to that node's copy of the cluster state. `group`: its name in the configuration. */
export function isInMaintenance(cluster: SimulatedCluster, node: string, group: string): boolean {
  const { maintenance, modes } = cluster.view(node).record ?? EMPTY_RECORD;
  return maintenance === "cluster" || maintenance.includes(group) || modes[node] === "maintenance";
}
