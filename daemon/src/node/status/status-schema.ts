// Schema of what `systole status --json` prints; the source of daemon/status.schema.json.
import * as v from "valibot";
import { byName, Count, described, optional } from "../../kit/schemas.js";
import { Replication } from "./replication-schema.js";

export const FenceCase = v.object({
  node: v.string(),
  why: described(v.string(), "why it must be fenced, as a sentence"),
  phase: v.picklist(["delayed", "under-way", "retrying", "given-up", "elsewhere"]),
  waitsFor: described(v.string(), "what it waits for, as a sentence"),
  failures: described(Count, "attempts that have failed so far"),
  lastFailure: optional(v.string(), "why the latest attempt failed"),
  nextInMs: optional(Count, "time until the next attempt; absent when none is planned"),
});

const Watchdog = v.object({
  state: described(
    v.picklist(["armed", "not-armed", "unknown", "unused"]),
    "as the node has reported it last; `unused`: that node does not fence by watchdog",
  ),
  timeoutMs: optional(Count, "the timeout that an armed device really has"),
  driver: optional(v.string(), "only of the node that answers: the driver of its armed device"),
  provenAt: optional(
    v.string(),
    "of the same: when a drill has seen it reset the machine, as ISO 8601; absent: none has",
  ),
  waitMs: described(Count, "how long the node must be silent before it counts as fenced"),
  reason: optional(v.string(), "why it is not armed, or why the node cannot rely on its mailbox"),
});

const RunState = v.picklist(["stopped", "starting", "started", "stopping", "failed", "unknown"]);
const Resource = v.object({
  name: described(v.string(), "as written in the configuration"),
  agent: v.string(),
  state: described(RunState, "the state on the owner, as the owner reports it"),
  reason: optional(v.string(), "why the resource is not in its intended state"),
  inDoubt: optional(
    v.boolean(),
    "only on the owner: its checks do not say whether it works, and `reason` says why",
  ),
  failures: optional(Count, "recent failures on the owner"),
});

const Group = v.object({
  key: described(v.string(), "name of the group; without one, its first resource as written"),
  copyOf: optional(
    v.string(),
    "the group of which this is a copy; a copy runs only on `home`; absent: the group has no copies",
  ),
  home: described(v.string(), "the node that the configuration prefers"),
  owner: described(
    v.nullable(v.string()),
    "the node that has the group, as far as this node knows; null: no node",
  ),
  state: RunState,
  paused: optional(v.boolean(), "true: it waits for a service that a package manager or systemd has stopped"),
  servedBy: optional(
    v.string(),
    "the node that serves it although it is not `started`, as during a switchover",
  ),
  role: optional(v.literal("promoted"), "absent: not promoted"),
  epoch: described(Count, "the number of the latest claim; the highest wins"),
  why: described(v.string(), "why the group is where it is, as a sentence"),
  cause: optional(v.string(), "the same as a fixed word for programs, such as `node-lost`"),
  about: optional(v.array(v.string()), "names of the nodes and groups in `why`"),
  failures: optional(
    v.array(
      v.object({
        node: v.string(),
        count: described(Count, "failures of all its resources together"),
        reason: optional(v.string(), "the last failure, if that node was asked and knows it"),
        exhausted: described(v.boolean(), "true: it runs on that node only if no other node can run it"),
      }),
    ),
    "remembered failures, by node",
  ),
  obstacles: optional(
    v.array(v.object({ node: v.string(), reason: v.string() })),
    "the nodes that cannot serve the group now, for a cause outside it; absent: none",
  ),
  warmStandby: optional(
    v.object({
      node: v.string(),
      state: v.picklist(["started", "failed"]),
      reason: optional(v.string(), "why they have failed"),
    }),
    "the node on which the services of a group with `warm: true` wait for a takeover; absent: none",
  ),
  unservedMs: optional(
    Count,
    "how long the group has not been served, or has had no promoted copy although it needs one, as far as this daemon has seen; absent: it is served",
  ),
  promotable: optional(v.literal(true), "true: the group needs a promoted copy; absent: it needs none"),
  unfitToPromote: optional(
    v.literal(true),
    "true: the copy runs, but its agent does not permit a promotion; absent: no such copy",
  ),
  disabledBy: optional(
    v.string(),
    "the group that an operator has disabled: this one, or one that it needs; absent: none",
  ),
  resources: described(v.array(Resource), "in the order in which they start"),
});

const Node = v.object({
  name: v.string(),
  kind: v.picklist(["normal", "ping", "arbiter"]),
  state: v.picklist(["init", "up", "active", "dead", "ping"]),
  reason: described(v.string(), "why the node is in that state, as a fixed word"),
  dialect: described(v.picklist(["unknown", "heartbeat", "systole"]), "the protocol that its daemon uses"),
  generation: described(Count, "restart counter of its daemon; 0 while unknown"),
  weight: optional(Count, "as set by `systole node weight`; absent: 100"),
  frames: optional(
    v.picklist(["sealed", "signed", "nothing"]),
    "how the node protects its packets; absent for this node, and when this node does not encrypt packets",
  ),
  site: optional(v.string(), "as set by `systole node site`; absent: none"),
  links: v.array(v.object({ name: v.string(), state: v.picklist(["up", "dead"]) })),
  watchdog: optional(Watchdog, "absent: no fence ends in the watchdog"),
  late: optional(
    v.object({ times: Count, longestMs: Count }),
    "heartbeats that came later than warntime since this daemon started; absent: none",
  ),
  sendsFrom: optional(
    v.string(),
    "the address from which it sends; only if it does not reach the answering node, which sends to another one",
  ),
  silentMs: optional(Count, "for how long a living node has been silent; absent: less than warntime"),
});

const UnderWay = v.object({
  resource: v.string(),
  action: v.picklist([
    "start",
    "stop",
    "status",
    "announce",
    "warm",
    "elsewhere",
    "promote",
    "demote",
    "drain",
    "adopt",
    "notify",
    "reload",
  ]),
  forMs: described(Count, "time since the operation was requested"),
  timeoutMs: described(Count, "time after which the operation is aborted"),
});

const Isolation = v.object({
  policy: v.picklist(["hold", "release", "fence", "freeze"]),
  rule: described(v.string(), "name of the rule in the table of docs/internals/engine-rules.md that applies"),
  serves: described(v.boolean(), "false: this node stops its groups and takes over none"),
  why: v.string(),
  quorum: described(
    v.array(
      v.object({
        name: v.string(),
        answer: v.picklist(["granted", "denied", "unreachable"]),
        reason: optional(v.string(), "why the quorum could not be reached, or which node holds it"),
      }),
    ),
    "the latest answer of each quorum; empty when none was asked",
  ),
});

const Health = v.object({
  lateMs: described(v.number(), "the longest delay of this node's own timers in the last five minutes"),
  lateTimes: described(Count, "number of such delays since the daemon started"),
  suspendedMs: optional(v.number(), "how long the machine was suspended since the daemon started"),
  stealShare: optional(
    v.number(),
    "share of CPU time that the hypervisor gave to other virtual machines, 0 to 1",
  ),
  cpuPressure: optional(
    v.number(),
    "share of the last ten seconds in which something waited for a CPU, 0 to 1",
  ),
  cutOff: described(v.boolean(), "true when none of its cluster interfaces has a link"),
  carriers: v.array(v.object({ interface: v.string(), state: v.picklist(["up", "lost", "unknown"]) })),
});

const AddressGuard = v.object({
  state: described(v.picklist(["starting", "watching", "down"]), "`down`: the guard does not run"),
  afterMs: described(
    v.number(),
    "the guard removes the addresses when the daemon has been silent for this time",
  ),
  pid: optional(Count, "process id of the guard"),
  restarts: described(Count, "how often the guard ended unexpectedly and was restarted"),
});

const RecordDocument = v.object({
  version: described(Count, "grows with every change; 0: nothing was ever recorded"),
  by: described(v.string(), "the node that wrote this version; empty with version 0"),
  modes: described(byName(v.picklist(["standby", "maintenance"])), "by node; all others are online"),
  maintenance: described(
    v.union([v.literal("cluster"), v.array(v.string())]),
    "what is in maintenance: the whole cluster, or groups by name",
  ),
  wishes: v.array(
    v.object({
      kind: described(
        v.picklist(["move", "ban"]),
        "`move`: the group runs on the node if it can; `ban`: it never runs there",
      ),
      group: v.string(),
      node: v.string(),
      role: optional(v.literal("promoted"), "of a ban: the replica on the node runs, but is not promoted"),
      forMs: optional(Count, "how long it lasts; absent: until `systole clear`"),
    }),
  ),
  disabled: optional(v.array(v.string()), "groups that an operator has disabled; absent: none"),
  attributes: described(byName(byName(v.string())), "by node and name; they override the configuration"),
  failures: described(byName(byName(Count)), "remembered failures, by node and resource"),
  agreedConfiguration: described(
    v.boolean(),
    "true when the nodes have agreed on a configuration with `systole apply`",
  ),
  conflicts: optional(
    v.array(
      v.object({
        setting: v.string(),
        keptBy: described(v.string(), "the node that has recorded the version in force"),
        otherBy: described(v.string(), "the node that has recorded the other version"),
      }),
    ),
    "settings that two sides have changed differently; `systole record` shows the versions; absent: none",
  ),
});

const Agreement = v.object({
  by: described(
    v.picklist(["consensus", "merge"]),
    "`consensus`: a change needs a majority of the voters; `merge`: each side that serves accepts changes, which are merged when the sides meet",
  ),
  why: optional(v.string(), "why there is no consensus, as a sentence"),
  voters: described(v.array(v.string()), "nodes and witnesses; empty with `merge`"),
  era: optional(Count, "grows when consensus begins, and when it goes on without a majority of its voters"),
  leader: optional(
    v.string(),
    "the node that writes the record; absent: the answering node cannot have it changed now",
  ),
  problem: optional(v.string(), "what an operator must mend, as a sentence"),
  needsThisNode: optional(v.boolean(), "true: the other nodes lose the quorum if the answering node stops"),
});

const QuorumCheck = v.object({
  name: v.string(),
  answers: v.boolean(),
  reason: optional(v.string(), "why the quorum does not answer"),
});

const FullDisk = v.object({
  holds: v.picklist(["state", "journal", "log", "runtime files"]),
  path: v.string(),
  reason: described(v.string(), "why the daemon cannot write there"),
});

export const Alert = v.object({
  level: described(
    v.picklist(["outage", "degraded"]),
    "`outage`: clients of the groups in `about` get no answer; `degraded`: the next fault may cause an outage",
  ),
  name: described(v.string(), "a fixed word for programs, such as `group-unserved`"),
  about: described(v.array(v.string()), "names of groups, nodes or services"),
  node: optional(v.string(), "the peer that reports it; absent: the answering node"),
  on: optional(v.string(), "the node that has the problem, if `about` names groups"),
  title: optional(v.string(), "what is wrong, as one sentence; absent: `text` says no more"),
  text: described(v.string(), "what is wrong and why, as sentences"),
  advice: optional(v.string(), "what to do, as a sentence"),
  forMs: optional(Count, "how long the problem has lasted, as far as this daemon has seen"),
});
export type Alert = v.InferOutput<typeof Alert>;

export const Summary = v.object({
  state: described(
    v.picklist(["served", "degraded", "not-monitored", "unknown", "outage"]),
    "the worst that applies; `unknown`: a node that this one cannot reach may serve a group",
  ),
  text: described(v.string(), "which groups are served, as sentences"),
  down: described(v.array(v.string()), "the groups whose clients get no answer"),
  unmonitored: described(v.array(v.string()), "the groups that are not checked, as in maintenance"),
});
export type Summary = v.InferOutput<typeof Summary>;

const Risk = v.object({
  without: described(v.string(), "the node or witness after whose loss no node would serve the group"),
  cause: described(
    v.string(),
    "a fixed word: `placement`, `obstacle`, `failed`, `quorum`, `fencing`, `copies` or `uncertain`",
  ),
  why: described(v.string(), "a sentence"),
  mayLose: optional(v.string(), "the commits that only that node may have"),
});

export const Forecast = v.object({
  group: v.string(),
  isSafe: described(
    v.boolean(),
    "true: it would be served, with every commit, if any one node or witness were lost now",
  ),
  risks: v.array(Risk),
  isEarly: optional(
    v.boolean(),
    "true: if its machine were lost now, the next node would take it over early; absent: at `deadtime`",
  ),
});

const Status = v.object({
  schemaVersion: described(v.literal(1), "raised when a field changes its meaning or is removed"),
  node: described(v.string(), "the node that answers"),
  cluster: optional(v.string(), "the name of the cluster; absent: it has none"),
  stable: described(v.boolean(), "true when no group is moving or about to move, and no standby catches up"),
  why: described(v.string(), "what the cluster waits for, or why it is stable, as a sentence"),
  summary: optional(Summary, "whether clients are served; absent: the daemon is older than 2.0"),
  alerts: optional(
    v.array(Alert),
    "problems that need an operator, the worst first; absent: the daemon is too old to report them",
  ),
  nodes: described(v.array(Node), "the answering node first, ping nodes last"),
  groups: v.array(Group),
  replication: optional(
    v.array(Replication),
    "the resources that replicate, such as databases; absent: none",
  ),
  forecast: optional(
    v.array(Forecast),
    "for each group that is served; absent: the daemon cannot tell, as beside heartbeat, or has not finished",
  ),
  unanswered: optional(
    v.array(
      v.object({
        node: v.string(),
        code: described(v.string(), "a fixed word, such as `dead`"),
        reason: v.string(),
      }),
    ),
    "peers whose own problems are missing from `alerts`; absent: no peer was asked",
  ),
  unheardBy: optional(
    v.array(v.string()),
    "peers that the answering node reaches, and that do not reach it; absent: none",
  ),
  coordinator: optional(
    v.nullable(v.string()),
    "the node that decides where groups run; null: none at the moment; absent: the policy needs no coordinator",
  ),
  operations: optional(
    v.array(UnderWay),
    "operations of agents under way on the answering node, the oldest first; absent: none",
  ),
  fencing: optional(
    v.array(FenceCase),
    "nodes that must be fenced before their groups are taken over; absent: none",
  ),
  sealing: optional(
    v.picklist(["receive-only", "permissive", "enforce"]),
    "the mode in which this node encrypts packets; absent: it only signs them",
  ),
  record: optional(
    RecordDocument,
    "the cluster state: operators' settings and remembered failures; absent: the policy keeps none",
  ),
  agreement: optional(Agreement, "how the nodes agree on the record; absent: the policy keeps none"),
  isolation: optional(Isolation, "whether this node may serve while it does not reach all its peers"),
  quorums: optional(
    v.array(QuorumCheck),
    "whether each quorum answers, even when no decision needs it; absent: not checked",
  ),
  disks: optional(v.array(FullDisk), "places where this daemon cannot write its files; absent: not checked"),
  health: optional(Health, "the condition of the answering node"),
  addressGuard: optional(
    AddressGuard,
    "the process that removes this node's addresses when the daemon cannot; absent: none is configured",
  ),
  problems: optional(
    v.array(v.string()),
    "problems among the nodes that need an operator, each as a sentence",
  ),
  counters: v.object({
    framesRefused: described(
      byName(Count),
      "refused packets, by reason; `duplicate` is normal with several media",
    ),
    framesSent: Count,
    framesReceived: Count,
  }),
});

export type StatusDocument = v.InferOutput<typeof Status>;

type Parsed =
  | { readonly success: true; readonly data: StatusDocument; readonly error?: undefined }
  | { readonly success: false; readonly data?: undefined; readonly error: StatusError };

/** Each issue has the keys that lead to the field. */
type StatusError = Error & { readonly issues: readonly { path: unknown[]; message: string }[] };

function safeParse(value: unknown): Parsed {
  const parsed = v.safeParse(Status, value);
  if (parsed.success) return { success: true, data: parsed.output };
  const issues = parsed.issues.map(({ path, message }) => ({
    path: path?.map(({ key }) => key) ?? [],
    message,
  }));
  return { success: false, error: Object.assign(new Error(v.summarize(parsed.issues)), { issues }) };
}

function parse(value: unknown): StatusDocument {
  const { success, data, error } = safeParse(value);
  if (success) return data;
  throw error;
}

/** The schema, with two methods for programs that use no schema library. */
export const StatusDocument = { ...Status, parse, safeParse };
