// Builds the document that `systole status --json` prints. A field of a view gets there when status-schema.ts declares it.
import type { OperationView } from "@systole/core";
import type {
  ClusterRecord,
  GroupView,
  IsolationView,
  NodeView,
  PolicyView,
  SelfView,
  AddressGuardView,
  KeyReport,
  QuorumCheck,
  WatchdogView,
} from "@systole/core/ports";
import { clusterName } from "../../kit/cluster-name.js";
import { declared } from "../../kit/schemas.js";
import type { LateBeats } from "../journal/journal-watcher.js";
import { alertsOf } from "./alerts.js";
import type { FullDisk } from "./asked-checks.js";
import { type JointForecast, withForecast } from "./forecast.js";
import type { ForecastWatch } from "./forecast-watch.js";
import { whyUnsettled, withRealRoles } from "./replication.js";
import type { Replication } from "./replication-schema.js";
import { type Alert, StatusDocument } from "./status-schema.js";
import { summaryOf } from "./summary.js";

/** Returns the document for the present state. */
export function statusDocument(status: ClusterStatus, joint?: JointForecast): StatusDocument {
  const { policy, keys, operations } = status;
  const unsettled = policy.stable ? whyUnsettled(status) : undefined;
  const seen = declared(StatusDocument, {
    schemaVersion: 1,
    node: status.self,
    cluster: status.cluster,
    stable: policy.stable && unsettled === undefined,
    why: unsettled ?? policy.why,
    nodes: status.nodes.map((node) => nodeFields(node, status)),
    groups: policy.groups.map((group) => groupFields(group, status)),
    replication: status.replication,
    unheardBy: policy.unheardBy,
    coordinator: coordinatorOf(policy),
    operations: operations?.length === 0 ? undefined : operations,
    fencing: policy.fencing,
    sealing: keys?.mode === "off" ? undefined : keys?.mode,
    record: policy.record && recordFields(policy.record),
    agreement: policy.agreement,
    isolation: policy.isolation && isolationFields(policy.isolation),
    quorums: status.quorums,
    disks: status.disks,
    health: status.health,
    addressGuard: status.addressGuard,
    problems: [...(status.problems ?? []), ...twinsIn(keys), ...suspendedRequests(policy)],
    counters: status.counters,
  });
  const situation = withForecast(
    { ...seen, groups: withRealRoles(seen) },
    joint ?? { forecast: status.forecasts?.latest() },
  );
  const { schemaVersion, node, stable, why, ...rest } = situation;
  const alerts = alertsOf(situation, status.alerts);
  return { schemaVersion, node, summary: summaryOf({ ...situation, alerts }), stable, why, alerts, ...rest };
}

// `Omit` names the fields of a view that the document leaves out.

function nodeFields(
  node: Omit<NodeView, "heardAtMs" | "uuid" | "older" | "onlyLatin1">,
  { keys, lateBeats, silences, sendsFrom, policy }: ClusterStatus,
) {
  const watchdog: Omit<WatchdogView, "node"> | undefined = policy.watchdogs?.find(
    (one) => one.node === node.name,
  );
  const frames = keys?.peers.find((peer) => peer.node === node.name)?.sends;
  const [late, silentMs] = [lateBeats?.get(node.name), silences?.get(node.name)];
  return { ...node, frames, watchdog, late, silentMs, sendsFrom: sendsFrom?.get(node.name) };
}

function groupFields(group: Omit<GroupView, "promotionBanned" | "runsAs">, { unserved }: ClusterStatus) {
  return { ...group, owner: group.owner ?? null, unservedMs: unserved?.get(group.copyOf ?? group.key) };
}

function isolationFields(isolation: IsolationView) {
  const quorum = isolation.quorum.map(({ name, answer }) => {
    const holder = answer.kind === "denied" ? answer.holder : undefined;
    const held = holder === undefined ? undefined : `${holder} holds it`;
    return { name, answer: answer.kind, reason: answer.kind === "unreachable" ? answer.reason : held };
  });
  return { ...isolation, quorum };
}

/** Readers, the page and reports get this, so it omits what may hold secrets: the configuration, `values`, and the versions in conflicts. */
function recordFields(record: ClusterRecord) {
  const { version, by, modes, maintenance, wishes, disabled, attributes, failures } = record;
  const conflicts = Object.entries(record.conflicts ?? {}).map(([setting, { kept, other }]) => ({
    setting,
    keptBy: kept.by,
    otherBy: other.by,
  }));
  const shown = { version, by, modes, maintenance, wishes, disabled, attributes, failures };
  const agreedConfiguration = record.configuration !== undefined;
  return { ...shown, agreedConfiguration, conflicts: conflicts.length > 0 ? conflicts : undefined };
}

/** Absent if no single node decides where groups run; null while none can. */
function coordinatorOf({ coordinator, record, byHome }: PolicyView): StatusDocument["coordinator"] {
  return byHome || (coordinator ?? record) === undefined ? undefined : (coordinator ?? null);
}

function twinsIn(keys: KeyReport | undefined): readonly string[] {
  return (keys?.peers ?? [])
    .filter(({ hasTwin }) => hasTwin === true)
    .map(
      ({ node }) =>
        `two machines send with the key of ${node}, as after cloning a machine; switch the copy off, or let it join as a new node`,
    );
}

/** Requests that will count again without anybody repeating them. */
function suspendedRequests({ suspended }: PolicyView): readonly string[] {
  if (suspended === undefined) return [];
  const { modes, maintenance, wishes, disabled = [] } = suspended.record;
  const said = [
    ...Object.entries(modes).map(([node, mode]) => `${mode} of ${node}`),
    ...(maintenance === "cluster" ? ["the cluster"] : maintenance).map((name) => `maintenance of ${name}`),
    ...wishes.map(({ kind, group }) => `${kind} of ${group}`),
    ...disabled.map((group) => `disabling of ${group}`),
  ];
  return said.length === 0 ? [] : [`${suspended.why}; suspended while that node lives: ${said.join(", ")}`];
}

export function nameOfCluster({
  cluster,
  nodes,
}: {
  readonly cluster?: string | undefined;
  readonly nodes: readonly Pick<NodeView, "name" | "kind">[];
}): string {
  return clusterName(
    cluster,
    nodes.flatMap(({ kind, name }) => (kind === "normal" ? name : [])),
  );
}

export type FrameCounters = Readonly<StatusDocument["counters"]>;

/** The data from which the status document is made. */
export interface ClusterStatus {
  readonly cluster?: string;
  readonly self: string;
  readonly nodes: readonly NodeView[];
  readonly policy: PolicyView;
  /** Absent: no resource replicates. */
  readonly replication?: readonly Replication[];
  /** Asked only for a document, because most readers of the status need no forecast. */
  readonly forecasts?: ForecastWatch;
  /** Problems among the nodes that an operator has to solve, as sentences. Absent: none. */
  readonly problems?: readonly string[];
  /** What the features of this node report. Absent: nothing. */
  readonly alerts?: readonly Alert[];
  readonly counters: FrameCounters;
  /** Operations of agents on this node, the oldest first. Absent: none. */
  readonly operations?: readonly OperationView[];
  /** By node: heartbeats that came late. Absent: not counted. */
  readonly lateBeats?: ReadonlyMap<string, LateBeats>;
  /** By living node that has been silent for longer than warntime: for how many milliseconds. */
  readonly silences?: ReadonlyMap<string, number>;
  /** By peer that does not reach this node: the address from which it sends, if frames for it go to another one. */
  readonly sendsFrom?: ReadonlyMap<string, string>;
  /** By group: for how many milliseconds no node has served it. Absent: not measured. */
  readonly unserved?: ReadonlyMap<string, number>;
  /** Results of `look`: disks that cannot be written to, and whether each quorum answers. */
  readonly disks?: readonly FullDisk[];
  readonly quorums?: readonly QuorumCheck[];
  /** The keys that seal frames. Absent: frames are only signed. */
  readonly keys?: KeyReport;
  /** The address guard. Absent: none runs. */
  readonly addressGuard?: AddressGuardView;
  /** The load of this node; absent: not measured. */
  readonly health?: SelfView;
}
