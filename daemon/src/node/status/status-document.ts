// Builds the document that `systole status --json` prints.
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
} from "@systole/core/ports";
import type { LateBeats } from "../journal/journal-watcher.js";
import { alertsOf, type Situation } from "./alerts.js";
import type { FullDisk } from "./asked-checks.js";
import type { Alert, StatusDocument } from "./status-schema.js";

function nodeDocument(
  node: NodeView,
  { keys, lateBeats, silences, policy }: ClusterStatus,
): StatusDocument["nodes"][number] {
  const frames = keys?.peers.find((peer) => peer.node === node.name)?.sends;
  const [late, silentMs] = [lateBeats?.get(node.name), silences?.get(node.name)];
  const [watchdog] = (policy.watchdogs ?? []).flatMap(({ node: name, ...one }) =>
    name === node.name ? one : [],
  );
  const { name, kind, state, reason, dialect, generation, weight, site, links } = node;
  return {
    name,
    kind,
    state,
    reason,
    dialect,
    generation,
    ...(weight !== undefined && { weight }),
    ...(frames !== undefined && { frames }),
    ...(site !== undefined && { site }),
    links: links.map((link) => ({ name: link.name, state: link.state })),
    ...(watchdog !== undefined && { watchdog }),
    ...(late !== undefined && { late: { ...late } }),
    ...(silentMs !== undefined && { silentMs }),
  };
}

function isolationDocument({
  policy,
  rule,
  serves,
  why,
  quorum,
}: IsolationView): NonNullable<StatusDocument["isolation"]> {
  const answers = quorum.map(({ name, answer }) => {
    const reason =
      answer.kind === "unreachable"
        ? answer.reason
        : answer.kind === "denied" && answer.holder !== undefined
          ? `${answer.holder} holds it`
          : undefined;
    return { name, answer: answer.kind, ...(reason !== undefined && { reason }) };
  });
  return { policy, rule, serves, why, quorum: answers };
}

function healthDocument({ carriers, ...health }: SelfView): NonNullable<StatusDocument["health"]> {
  return { ...health, carriers: carriers.map((carrier) => ({ ...carrier })) };
}

type GroupDocument = StatusDocument["groups"][number];

function groupDocument(
  { owner, copyOf, role, promotable, failures, obstacles, resources, ...group }: GroupView,
  unserved: ClusterStatus["unserved"],
): GroupDocument {
  const { key, home, state, epoch, why, cause, about, disabledBy, unfitToPromote } = group;
  const unservedMs = unserved?.get(copyOf ?? key);
  return {
    key,
    ...(copyOf !== undefined && { copyOf }),
    home,
    owner: owner ?? null,
    state,
    ...(group.servedBy !== undefined && { servedBy: group.servedBy }),
    ...(role !== undefined && { role }),
    epoch,
    why,
    ...(cause !== undefined && { cause }),
    ...(about !== undefined && { about: [...about] }),
    ...(failures !== undefined && { failures: failures.map((one) => ({ ...one })) }),
    ...(obstacles !== undefined && { obstacles: obstacles.map((one) => ({ ...one })) }),
    ...(unservedMs !== undefined && { unservedMs }),
    ...(promotable !== undefined && { promotable }),
    ...(unfitToPromote !== undefined && { unfitToPromote }),
    ...(disabledBy !== undefined && { disabledBy }),
    resources: resources.map((resource) => ({
      name: resource.name,
      agent: resource.agent,
      state: resource.state,
      ...(resource.reason !== undefined && { reason: resource.reason }),
      ...(resource.inDoubt === true && { inDoubt: true }),
      ...(resource.failures !== undefined && { failures: resource.failures }),
    })),
  };
}

/** Absent if no single node decides where groups run; null while none can. */
function coordinatorOf({ coordinator, record, byHome }: PolicyView): Pick<StatusDocument, "coordinator"> {
  return byHome || (coordinator ?? record) === undefined ? {} : { coordinator: coordinator ?? null };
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

/** Returns the document for the present state. */
export function statusDocument(status: ClusterStatus): StatusDocument {
  const { schemaVersion, node, stable, why, ...rest } = situationOf(status);
  const alerts = alertsOf({ schemaVersion, node, stable, why, ...rest }, status.alerts);
  return { schemaVersion, node, stable, why, alerts, ...rest };
}

/** A cluster without a name is called by its nodes, in the same way on each of them. */
export function nameOfCluster({
  cluster,
  nodes,
}: {
  readonly cluster?: string | undefined;
  readonly nodes: readonly Pick<NodeView, "name" | "kind">[];
}): string {
  const names = nodes.flatMap(({ kind, name }) => (kind === "normal" ? name : [])).toSorted();
  return cluster ?? names.slice(0, 3).join("+");
}

function situationOf(status: ClusterStatus): Situation {
  const { framesRefused, framesSent, framesReceived } = status.counters;
  const { fencing, unheardBy, agreement } = status.policy;
  const { operations = [] } = status;
  return {
    schemaVersion: 1,
    node: status.self,
    ...(status.cluster !== undefined && { cluster: status.cluster }),
    stable: status.policy.stable,
    why: status.policy.why,
    nodes: status.nodes.map((node) => nodeDocument(node, status)),
    ...(status.keys !== undefined && status.keys.mode !== "off" && { sealing: status.keys.mode }),
    groups: status.policy.groups.map((group) => groupDocument(group, status.unserved)),
    ...(unheardBy !== undefined && { unheardBy: [...unheardBy] }),
    ...coordinatorOf(status.policy),
    ...(operations.length > 0 && { operations: operations.map((one) => ({ ...one })) }),
    ...(fencing !== undefined && { fencing: fencing.map((one) => ({ ...one })) }),
    ...(status.policy.record !== undefined && { record: recordDocument(status.policy.record) }),
    ...(agreement !== undefined && { agreement: { ...agreement, voters: [...agreement.voters] } }),
    ...(status.policy.isolation !== undefined && { isolation: isolationDocument(status.policy.isolation) }),
    ...(status.quorums !== undefined && { quorums: status.quorums.map((one) => ({ ...one })) }),
    ...(status.disks !== undefined && { disks: status.disks.map((one) => ({ ...one })) }),
    ...(status.health !== undefined && { health: healthDocument(status.health) }),
    ...(status.addressGuard !== undefined && { addressGuard: { ...status.addressGuard } }),
    problems: [...(status.problems ?? []), ...suspendedRequests(status.policy)],
    counters: { framesRefused: { ...framesRefused }, framesSent, framesReceived },
  };
}

/** Readers, the page and reports get this, so it omits what may hold secrets: the configuration, `values`, and the versions in conflicts. */
function recordDocument({ configuration, ...record }: ClusterRecord): NonNullable<StatusDocument["record"]> {
  const { version, by, modes, maintenance, wishes, attributes, failures } = record;
  const conflicts = Object.entries(record.conflicts ?? {}).map(([setting, { kept, other }]) => ({
    setting,
    keptBy: kept.by,
    otherBy: other.by,
  }));
  return {
    version,
    by,
    modes,
    maintenance: maintenance === "cluster" ? maintenance : [...maintenance],
    wishes: wishes.map((wish) => ({ ...wish })),
    ...(record.disabled !== undefined && { disabled: [...record.disabled] }),
    attributes,
    failures,
    agreedConfiguration: configuration !== undefined,
    ...(conflicts.length > 0 && { conflicts }),
  };
}

export interface FrameCounters {
  readonly framesSent: number;
  /** Accepted and refused frames together. */
  readonly framesReceived: number;
  /** By reason, e.g. `mismatch`. */
  readonly framesRefused: Readonly<Record<string, number>>;
}

/** The data from which the status document is made. */
export interface ClusterStatus {
  readonly cluster?: string;
  readonly self: string;
  readonly nodes: readonly NodeView[];
  readonly policy: PolicyView;
  /** Problems among the nodes that an operator has to solve, as sentences. Absent: none. */
  readonly problems?: readonly string[];
  /** What the features of this node report. Absent: nothing. */
  readonly alerts?: readonly Alert[];
  readonly counters: FrameCounters;
  /** Operations of agents on this node, the oldest first. Absent: none. */
  readonly operations?: readonly OperationView[];
  /** By node: status messages that came late. Absent: not counted. */
  readonly lateBeats?: ReadonlyMap<string, LateBeats>;
  /** By living node that has been silent for longer than warntime: for how many milliseconds. */
  readonly silences?: ReadonlyMap<string, number>;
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
