// The status of three nodes with a replicated group `db`, whose address is in the group `web`.
import type { ClusterRecord, GroupView, ReplicationView, ReplicaView } from "@systole/core/ports";
import { PROMOTING_AGENT } from "@systole/sim";
import type { ForecastWatch } from "../node/status/forecast-watch.js";
import { ReplicationWatch } from "../node/status/replication-watch.js";
import type { ClusterStatus } from "../node/status/status-document.js";
import { forecastsOf } from "./forecasts.js";
import { sampleStatus } from "./sample-status.js";

const NODES = ["alpha", "bravo", "charlie"] as const;
const FOLLOWS = {
  state: "following",
  lagBytes: 0,
  isSynchronous: true,
  isCurrent: true,
  mayLead: true,
} as const;
const LEADS = { state: "primary", isSynchronous: false, isCurrent: true, mayLead: true } as const;
const RECORD = {
  version: 1,
  by: "alpha",
  modes: {},
  maintenance: [],
  wishes: [],
  attributes: {},
  failures: {},
};

const REPLICATED_MODEL = {
  groups: [
    { key: "db", home: "alpha", resources: [{ name: "sql", agent: "sql" }] },
    { key: "web", home: "alpha", resources: [{ name: "192.0.2.10", agent: "ipaddr" }] },
  ],
  placement: {
    nodes: [],
    groups: [],
    constraints: [{ kind: "together", names: ["sql", "web"], role: "promoted" }],
  },
} as const;

export interface Scene {
  /** Copies that do not follow. They may not lead unless that is said. */
  readonly copies?: Readonly<Record<string, Partial<ReplicaView>>>;
  readonly view?: Partial<Omit<ReplicationView, "primary">>;
  readonly hasPrimary?: boolean;
  readonly record?: Partial<ClusterRecord>;
  /** The nodes that cannot serve the address. */
  readonly obstructed?: readonly string[];
  /** For how long it has been so. */
  readonly forMs?: number;
}

/** The primary is on alpha, and placement believes so even if there is none. */
export function replicatedStatus({
  copies = {},
  view,
  hasPrimary = true,
  record,
  obstructed = [],
  forMs = 0,
}: Scene = {}): ClusterStatus {
  const base = sampleStatus();
  const seen: ReplicationView = {
    resource: "sql",
    term: 3,
    ...(hasPrimary && { primary: "alpha" }),
    hasAutomaticFailover: true,
    isFailoverSafe: hasPrimary,
    copies: NODES.map((node) => ({
      node,
      ...(copies[node] ? { ...LEADS, mayLead: false, ...copies[node] } : node === "alpha" ? LEADS : FOLLOWS),
    })),
    ...view,
  };
  const status: ClusterStatus = {
    ...base,
    self: "alpha",
    nodes: NODES.flatMap((name) => base.nodes.slice(0, 1).map((node) => ({ ...node, name }))),
    policy: {
      stable: true,
      why: "no change is under way",
      groups: groupsOf(seen, obstructed),
      coordinator: "alpha",
      record: { ...RECORD, ...record } as ClusterRecord,
      attributes: {
        reboot: { alpha: { "replica-report.sql": "{}", disk: "ssd" } },
        forever: {},
        cluster: {},
      },
    },
  };
  let nowMs = 0;
  const watch = new ReplicationWatch({ views: () => [seen] }, { nowMs: () => nowMs });
  watch.addedTo(status, REPLICATED_MODEL);
  nowMs = forMs;
  return {
    ...watch.addedTo(status, REPLICATED_MODEL),
    forecasts: forecastsWith(seen, record?.wishes ?? [], obstructed),
  };
}

function forecastsWith(
  { copies }: ReplicationView,
  wishes: ClusterRecord["wishes"],
  obstructed: readonly string[],
): ForecastWatch {
  const [db, web] = REPLICATED_MODEL.groups;
  const order = { kind: "start-after", start: "web", after: "db", role: "promoted" } as const;
  return forecastsOf({
    nodes: NODES,
    groups: [{ ...db, resources: [{ name: "sql", agent: PROMOTING_AGENT, canPromote: true }] }, web],
    placement: {
      sites: {},
      groups: { db: { promotable: { promoted: 1 } } },
      constraints: [...REPLICATED_MODEL.placement.constraints, order],
    },
    changes: wishes.map((wish) => ({ kind: "wish", wish })),
    obstructed,
    copies(_, { nodes }) {
      if (!nodes.includes("alpha")) return { primaries: ["alpha"] };
      const primaries = copies.flatMap(({ node, mayLead }) => (mayLead && !nodes.includes(node) ? node : []));
      return { primaries, why: "no standby follows", mayLose: "the last writes of alpha" };
    },
  });
}

function groupsOf({ primary, copies }: ReplicationView, obstructed: readonly string[]): readonly GroupView[] {
  const group = (key: string, home: string, runs: boolean, name: string, agent: string): GroupView => {
    const state = runs ? "started" : "stopped";
    return {
      key,
      home,
      owner: runs ? home : undefined,
      state,
      epoch: 1,
      why: "placement says so",
      resources: [{ name, agent, state }],
    };
  };
  return [
    ...copies.map(({ node, state }): GroupView => ({
      ...group(`db@${node}`, node, state !== "stopped" && state !== "unknown", "sql", "sql"),
      copyOf: "db",
      promotable: true,
      ...(node === "alpha" ? { role: "promoted" } : { unfitToPromote: true }),
    })),
    {
      ...group("web", "alpha", primary !== undefined, "192.0.2.10", "ipaddr"),
      ...(obstructed.length > 0 && { obstacles: obstructed.map((node) => ({ node, reason: "no link" })) }),
    },
  ];
}
