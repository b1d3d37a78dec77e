// The metrics of a node, from its status. Each node exports only its own view, so a dead node exports nothing.
import { nameOfCluster, summaryOf } from "@systole/daemon/internal/host";
import type { StatusDocument } from "@systole/daemon/internal";
import type { Seen } from "./cluster-watch.js";
import { flag, gauge, type Family, type Sample } from "./exposition.js";
import type { Settings } from "./ui-questions.js";
import { replicationMetrics } from "./replication-metrics.js";

type Node = StatusDocument["nodes"][number];
type Group = StatusDocument["groups"][number];

/** The node on which this group, or this copy, answers its users. */
function serverOf({ state, owner, servedBy, promotable, role }: Group): string | undefined {
  if (promotable !== undefined && role !== "promoted") return undefined;
  return state === "started" ? (owner ?? undefined) : servedBy;
}

/** Names of groups, each once: copies have the name of their group. */
export function groupNames({ groups }: StatusDocument): readonly string[] {
  return [...new Set(groups.map(({ key, copyOf = key }) => copyOf))];
}

/** Whether this node serves the group. Undefined: there is no such group. */
export function servesHere({ node, groups }: StatusDocument, name: string): boolean | undefined {
  const meant = groups.filter(({ key, copyOf }) => key === name || copyOf === name);
  if (meant.length === 0) return undefined;
  return meant.some((group) => serverOf(group) === node);
}

/** The states of a node as labels: what its peers see, and what an operator has asked of it. */
const NODE_STATES = ["init", "up", "active", "dead", "standby", "maintenance"] as const;

export function nodeMetrics({ status, version, pid }: Seen, settings?: Settings): readonly Family[] {
  const { node, health, isolation, quorums = [] } = status;
  return [
    gauge("systole_build_info", "The version of the daemon; always 1.", [
      { labels: { node, version }, value: 1 },
    ]),
    // Not `cluster`: many scrape configurations attach that label, and Prometheus would rename this one.
    gauge("systole_cluster_info", "The name of the cluster; always 1.", [
      { labels: { systole_cluster: nameOfCluster(status) }, value: 1 },
    ]),
    gauge(
      "systole_config_info",
      "A digest of the nodes, groups, rules and times, which all nodes should share; always 1.",
      settings === undefined ? [] : [{ labels: { digest: settings.digest }, value: 1 }],
    ),
    gauge("systole_daemon_pid", "The process id of the daemon.", [{ value: pid }]),
    ...groupMetrics(status),
    ...replicationMetrics(status.replication),
    ...peerMetrics(status),
    gauge("systole_quorate", "1 if this node may run groups.", [
      { value: flag(isolation?.serves !== false) },
    ]),
    gauge(
      "systole_witness_up",
      "1 if the quorum answers, also while no decision needs it.",
      quorums.map(({ name, answers }) => ({ labels: { quorum: name }, value: flag(answers) })),
    ),
    gauge(
      "systole_attention",
      "Problems that need an operator, as `systole status` shows them.",
      attention(status.alerts),
    ),
    gauge(
      "systole_engine_lag_seconds",
      "The longest delay of the daemon's own timers in the last five minutes.",
      health === undefined ? [] : [{ value: health.lateMs / 1000 }],
    ),
  ];
}

/** A disabled group has no sample of `systole_group_serving` and `systole_group_served`, so that no rule for outages fires. */
function groupMetrics(status: StatusDocument): readonly Family[] {
  const disabled = new Set(
    status.groups.flatMap(({ key, copyOf = key, disabledBy }) => (disabledBy === undefined ? [] : [copyOf])),
  );
  const enabled = groupNames(status).filter((group) => !disabled.has(group));
  const { down, unmonitored } = status.summary ?? summaryOf(status);
  const living = new Set<unknown>(status.nodes.flatMap(({ name, state }) => (state === "dead" ? [] : name)));
  const running = new Set(
    status.groups.filter((group) => living.has(serverOf(group))).map(({ key, copyOf = key }) => copyOf),
  );
  // A node that cannot see a group must not hide the outage that its peers report.
  const isKnown = (group: string): boolean =>
    down.includes(group) || (running.has(group) && !unmonitored.includes(group));
  return [
    gauge(
      "systole_group_serving",
      "1 if this node serves the group. The sum over all nodes should be 1, or more for a clone.",
      enabled.map((group) => ({
        labels: { group, copies: status.groups.some(({ copyOf }) => copyOf === group) ? "yes" : undefined },
        value: flag(servesHere(status, group) === true),
      })),
    ),
    gauge(
      "systole_group_served",
      "0 if the group is in an outage, as `systole status` reports it. Absent while that is not known, as in maintenance.",
      enabled.flatMap((group) =>
        isKnown(group) ? { labels: { group }, value: flag(!down.includes(group)) } : [],
      ),
    ),
    gauge(
      "systole_group_failover_safe",
      "1 if the group would be served, with every commit, if any one node or witness were lost now.",
      (status.forecast ?? []).map(({ group, isSafe }) => ({ labels: { group }, value: flag(isSafe) })),
    ),
    gauge(
      "systole_group_disabled",
      "1 if an operator has disabled the group, or one that it needs.",
      groupNames(status).map((group) => ({ labels: { group }, value: flag(disabled.has(group)) })),
    ),
  ];
}

function peerMetrics(status: StatusDocument): readonly Family[] {
  const members = status.nodes.filter(({ kind }) => kind === "normal");
  const peers = members.filter(({ name }) => name !== status.node);
  const heard = status.nodes.filter(({ name }) => name !== status.node);
  return [
    gauge(
      "systole_node_state",
      "1 for the states in which a node is.",
      members.flatMap((member) => stateSamples(member, status)),
    ),
    gauge(
      "systole_link_up",
      "1 if this node reaches the other one over the link.",
      heard.flatMap(({ name, links }) =>
        links.map((link) => ({
          labels: { node: name, medium: link.name },
          value: flag(link.state === "up"),
        })),
      ),
    ),
    {
      name: "systole_heartbeats_late_total",
      type: "counter",
      help: "Heartbeats that came later than warntime, since the daemon started.",
      samples: peers.map(({ name, late }) => ({ labels: { node: name }, value: late?.times ?? 0 })),
    },
    gauge(
      "systole_heartbeat_silence_seconds",
      "The longest silence of a node beyond warntime, since the daemon started. Compare it with deadtime.",
      peers.map(({ name, late }) => ({ labels: { node: name }, value: (late?.longestMs ?? 0) / 1000 })),
    ),
  ];
}

function stateSamples({ name, state }: Node, { record }: StatusDocument): readonly Sample[] {
  const mode = record?.modes[name];
  return NODE_STATES.map((one) => ({
    labels: { node: name, state: one },
    value: flag(one === state || one === mode),
  }));
}

/** Several alerts can have the same name. */
function attention(alerts: Seen["status"]["alerts"]): readonly Sample[] {
  const levels = new Map(alerts.toReversed().map(({ name, level }) => [name, level]));
  return [...levels].map(([code, level]) => ({ labels: { code, level }, value: 1 }));
}
