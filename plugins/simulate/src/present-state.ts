// Brings a simulated cluster into the state that the status of a running one shows. It does so by operators' requests and by faults, so the engines
// reach that state by their own rules.
import type { RecordChange } from "@systole/core/ports";
import type { StatusDocument } from "@systole/daemon/internal";
import type { SimulatedCluster } from "@systole/sim";

type Node = StatusDocument["nodes"][number];

export interface Placement {
  readonly group: string;
  readonly node: string;
}

export function offlineNodes({ nodes }: StatusDocument): readonly Node[] {
  return nodes.filter(({ kind, state }) => kind !== "ping" && (state === "dead" || state === "init"));
}

/** Where each group runs, and where each primary is. Clones are left out, because they do not move. */
export function placementOf({ groups }: StatusDocument): readonly Placement[] {
  return groups.flatMap(({ key, copyOf, owner, state, role }) =>
    owner !== null &&
    state !== "stopped" &&
    state !== "failed" &&
    (copyOf === undefined || role === "promoted")
      ? { group: copyOf ?? key, node: owner }
      : [],
  );
}

/** The losses after which, by the forecast, replication would keep a group from being served. The simulator has no replication of its own. */
export function replicationRisks({
  forecast = [],
}: StatusDocument): readonly (Placement & { readonly why: string })[] {
  return forecast.flatMap(({ group, risks }) =>
    risks.flatMap(({ cause, without: node, why }) => (cause === "copies" ? { group, node, why } : [])),
  );
}

/**
 * Call it before the nodes start. The primary is rated best, and a replica that cannot take over is not rated. `isPlanned`: the primary will hand over
 * cleanly, so the forecast of its loss does not apply.
 */
export function rateReplicas(cluster: SimulatedCluster, status: StatusDocument, isPlanned: boolean): void {
  const { promotionScores } = cluster;
  const risks = isPlanned ? [] : replicationRisks(status);
  for (const { resource, group, primary, copies } of status.replication ?? []) {
    const hasSuccessor = !risks.some((risk) => risk.group === group && risk.node === primary);
    for (const { node, state } of copies) {
      if (state === "primary") promotionScores.set(`${node} ${resource}`, 2);
      else if (state !== "following" || !hasSuccessor) promotionScores.delete(`${node} ${resource}`);
    }
  }
}

/** `settle` runs the cluster until it is stable. `serversOf` returns the nodes that serve a group. */
export function enterState(
  cluster: SimulatedCluster,
  status: StatusDocument,
  settle: () => void,
  serversOf: (group: string) => readonly string[],
): void {
  const record = (changes: readonly RecordChange[]): void => {
    for (const change of changes) cluster.ask(status.node, { kind: "record", change });
    if (changes.length > 0) settle();
  };
  record(settingsOf(status));
  for (const { name, reason } of offlineNodes(status).filter((node) => cluster.nodes.has(node.name))) {
    if (reason === "stopped") cluster.stop(name);
    else cluster.kill(name, true);
    settle();
  }
  // Primaries come first, because other groups follow them.
  for (const isPrimary of [true, false]) {
    const misplaced = placementOf(status).filter(
      ({ group, node }) =>
        status.groups.some(({ copyOf }) => copyOf === group) === isPrimary &&
        !serversOf(group).includes(node),
    );
    for (const { group, node } of misplaced) cluster.move(status.node, group, node);
    if (misplaced.length > 0) settle();
  }
  // Maintenance comes last, because nothing moves in it.
  record(maintenanceOf(status));
}

/** What operators have set, and what keeps a group from running. */
function settingsOf({ record, groups }: StatusDocument): readonly RecordChange[] {
  if (record === undefined) return [];
  const failed = groups.filter(({ copyOf, state }) => copyOf === undefined && state === "failed");
  return [
    ...Object.entries(record.attributes).flatMap(([node, values]) =>
      Object.entries(values).map(([name, value]): RecordChange => ({ kind: "attribute", node, name, value })),
    ),
    ...nodesIn("standby", record),
    ...record.wishes.map(({ kind, group, node, role }): RecordChange => ({
      kind: "wish",
      wish: { kind, group, node, ...(role !== undefined && { role }) },
    })),
    // Simulated agents always work, so a ban stands for an obstacle, and a group that has failed for good is disabled.
    ...groups.flatMap(({ key, copyOf: group = key, obstacles = [] }) =>
      obstacles.map(({ node }): RecordChange => ({ kind: "wish", wish: { kind: "ban", group, node } })),
    ),
    ...[...(record.disabled ?? []), ...failed.map(({ key }) => key)].map((group): RecordChange => ({
      kind: "disable",
      group,
      on: true,
    })),
  ];
}

function maintenanceOf({ record }: StatusDocument): readonly RecordChange[] {
  if (record === undefined) return [];
  const { maintenance } = record;
  const ofGroups: readonly RecordChange[] =
    maintenance === "cluster"
      ? [{ kind: "maintenance", on: true }]
      : maintenance.map((group) => ({ kind: "maintenance", on: true, group }));
  return [...ofGroups, ...nodesIn("maintenance", record)];
}

function nodesIn(
  mode: "standby" | "maintenance",
  { modes }: NonNullable<StatusDocument["record"]>,
): readonly RecordChange[] {
  return Object.keys(modes).flatMap((node) => (modes[node] === mode ? { kind: "mode", node, mode } : []));
}
