// The state of the cluster under the names of ha_cluster_exporter, which reads it from Pacemaker and corosync. Grafana boards and alert rules that were
// made for these names go on working.
import type { ClusterModel } from "@systole/core";
import { writtenName } from "@systole/core/ports";
import type { StatusDocument } from "@systole/daemon/internal";
import { flag, type Family, type Sample } from "./exposition.js";
import type { Settings } from "./ui-questions.js";

type Group = StatusDocument["groups"][number];
type Resource = Group["resources"][number];

/** The roles of Pacemaker for the states of a resource. */
const ROLES: Readonly<Record<Exclude<Resource["state"], "started">, string>> = {
  stopped: "stopped",
  starting: "starting",
  stopping: "stopping",
  failed: "stopped",
  unknown: "stopped",
};

/** By resource: what Pacemaker calls its agent. It has no name for Systole's own agents and those of plugins. */
export function pacemakerAgents({
  groups,
  resources,
}: Pick<ClusterModel, "groups" | "resources">): NonNullable<Settings["agents"]> {
  const agents = new Map(groups.flatMap((group) => group.resources.map(({ name, agent }) => [name, agent])));
  return Object.fromEntries(resources.map(({ name, args }) => [name, agentName(agents.get(name), args)]));
}

function agentName(agent: string | undefined, [first, second]: readonly string[]): string | undefined {
  if (agent === "ocf") return `ocf::${first}:${second}`;
  if (agent === "systemd") return `systemd:${first?.replace(/\.service$/, "")}`;
  return agent === "lsb" || agent === "heartbeat" ? `${agent}:${first}` : undefined;
}

export function pacemakerMetrics(
  status: StatusDocument,
  fencing: boolean | undefined,
  settings?: Settings,
): readonly Family[] {
  const { isolation, record } = status;
  const members = status.nodes.filter(({ kind }) => kind === "normal");
  return [
    gauge("pacemaker_nodes", "The nodes of the cluster; one line for each status", nodeSamples(status)),
    gauge(
      "pacemaker_resources",
      "The resources of the cluster; one line for each status",
      status.groups.flatMap((group) => resourceSamples(group, status, settings)),
    ),
    gauge("pacemaker_fail_count", "Remembered failures, by node and resource", failCounts(status)),
    gauge(
      "pacemaker_migration_threshold",
      "Failures after which a resource leaves a node",
      Object.entries(settings?.migrationThresholds ?? {}).flatMap(([resource, count]) =>
        members.map(({ name: node }) => ({
          labels: { node, resource },
          value: count || Number.POSITIVE_INFINITY,
        })),
      ),
    ),
    gauge(
      "pacemaker_location_constraints",
      "Groups that `systole move` and `systole ban` keep on a node or off it",
      wishes(status),
    ),
    ...(fencing === undefined
      ? []
      : [gauge("pacemaker_stonith_enabled", "1 if there are fence devices", [{ value: flag(fencing) }])]),
    gauge("pacemaker_maintenance_mode_enabled", "1 if the whole cluster is in maintenance", [
      { value: flag(record?.maintenance === "cluster") },
    ]),
    gauge(
      "pacemaker_node_attributes",
      "What operators have set with `systole node attribute`; always 1",
      attributes(status),
    ),
    gauge("corosync_quorate", "1 if this node may run groups", [
      { value: flag(isolation?.serves !== false) },
    ]),
    gauge("corosync_quorum_votes", "Votes in the cluster; one line for each kind", votes(status)),
    gauge("corosync_member_votes", "The votes of each active node", memberVotes(status)),
    gauge("corosync_ring_errors", "Links over which an online node is unreachable", [
      { value: ringErrors(status) },
    ]),
  ];
}

function gauge(name: string, help: string, samples: readonly Sample[]): Family {
  return { name: `ha_cluster_${name}`, type: "gauge", help, samples };
}

function nodeSamples(status: StatusDocument): readonly Sample[] {
  const { nodes, record, fencing = [] } = status;
  const decides = deciderOf(status);
  return nodes.flatMap(({ name, kind, state }) => {
    const isThere = state === "active" || state === "ping";
    const statuses = {
      online: isThere,
      standby: record?.modes[name] === "standby",
      standby_onfail: false,
      maintenance: record?.modes[name] === "maintenance",
      pending: state === "init" || state === "up",
      unclean: fencing.some(({ node }) => node === name),
      shutdown: false,
      expected_up: isThere,
      dc: name === decides,
    };
    const type = kind === "ping" ? "ping" : "member";
    return Object.entries(statuses).map(([one, holds]) => ({
      labels: { node: name, type, status: one },
      value: flag(holds),
    }));
  });
}

/** Boards find their data by the one node that is the "dc". Without a coordinator it is the living node whose name comes first. */
function deciderOf({ coordinator, nodes }: StatusDocument): string | undefined {
  const living = nodes.filter(({ kind, state }) => kind === "normal" && state === "active");
  return coordinator ?? living.map(({ name }) => name).toSorted()[0];
}

function resourceSamples(group: Group, { record }: StatusDocument, settings?: Settings): readonly Sample[] {
  const { key, copyOf, owner, role, promotable, resources } = group;
  const startedRole = role === "promoted" ? "master" : promotable ? "slave" : "started";
  const kept = record?.maintenance ?? [];
  const isKept = kept === "cluster" || kept.includes(copyOf ?? key);
  return resources.flatMap(({ name, agent, state }) => {
    const labels = {
      node: state === "stopped" ? "" : (owner ?? ""),
      resource: name,
      agent: settings?.agents?.[writtenName(name)] ?? agent,
      group: copyOf ?? key,
      clone: copyOf,
      role: state === "started" ? startedRole : ROLES[state],
      managed: String(!isKept),
    };
    const statuses = {
      active: state === "started",
      orphaned: false,
      blocked: state === "unknown",
      failed: state === "failed",
      failure_ignored: false,
    };
    return Object.entries(statuses).map(([one, holds]) => ({
      labels: { ...labels, status: one },
      value: flag(holds),
    }));
  });
}

/** The record has the failures of all nodes; without one, groups have those of their owner. */
function failCounts({ record, groups }: StatusDocument): readonly Sample[] {
  if (record !== undefined)
    return Object.entries(record.failures).flatMap(([node, failures]) =>
      Object.entries(failures).map(([resource, value]) => ({ labels: { node, resource }, value })),
    );
  return groups.flatMap(({ owner, resources }) =>
    resources.flatMap(({ name, failures = 0 }) =>
      owner === null ? [] : [{ labels: { node: owner, resource: name }, value: failures }],
    ),
  );
}

function wishes({ record }: StatusDocument): readonly Sample[] {
  return (record?.wishes ?? []).map(({ kind, group, node, role }) => ({
    labels: {
      constraint: kind === "ban" ? `cli-ban-${group}-on-${node}` : `cli-prefer-${group}`,
      node,
      resource: group,
      role: role === "promoted" ? "master" : "started",
    },
    value: kind === "ban" ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY,
  }));
}

function attributes({ record }: StatusDocument): readonly Sample[] {
  return Object.entries(record?.attributes ?? {}).flatMap(([node, values]) =>
    Object.entries(values).map(([name, value]) => ({ labels: { node, name, value }, value: 1 })),
  );
}

function votes({ nodes }: StatusDocument): readonly Sample[] {
  const members = nodes.filter(({ kind }) => kind === "normal");
  const weightOf = (counted: typeof members): number =>
    counted.reduce((sum, { weight = 100 }) => sum + weight, 0) / 100;
  const expected = weightOf(members);
  const total = weightOf(members.filter(({ state }) => state === "active" || state === "up"));
  return [
    { labels: { type: "expected_votes" }, value: expected },
    { labels: { type: "highest_expected" }, value: expected },
    { labels: { type: "total_votes" }, value: total },
    { labels: { type: "quorum" }, value: Math.floor(expected / 2) + 1 },
  ];
}

/** Systole has no numbers for nodes, so they are counted in the order of their names. */
function memberVotes({ node: self, nodes }: StatusDocument): readonly Sample[] {
  const members = nodes.filter(({ kind }) => kind === "normal");
  const names = members.map(({ name }) => name).toSorted();
  return members
    .filter(({ state }) => state === "active")
    .map(({ name, weight = 100 }) => ({
      labels: { node_id: String(names.indexOf(name) + 1), node: name, local: String(name === self) },
      value: weight / 100,
    }));
}

function ringErrors({ node, nodes }: StatusDocument): number {
  return nodes
    .filter(({ name, kind, state }) => name !== node && kind === "normal" && state !== "dead")
    .reduce((sum, { links }) => sum + links.filter(({ state }) => state === "dead").length, 0);
}
