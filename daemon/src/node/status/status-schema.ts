// Schema of what `systole status --json` prints; the source of daemon/status.schema.json.
import { z } from "zod";

const Count = z.int().nonnegative();

export const FenceCase = z.object({
  node: z.string(),
  why: z.string().describe("why it must be fenced, as a sentence"),
  phase: z.enum(["delayed", "under-way", "retrying", "given-up", "elsewhere"]),
  waitsFor: z.string().describe("what it waits for, as a sentence"),
  failures: Count.describe("attempts that have failed so far"),
  lastFailure: z.string().optional().describe("why the latest attempt failed"),
  nextInMs: Count.optional().describe("time until the next attempt; absent when none is planned"),
});

const Watchdog = z.object({
  state: z
    .enum(["armed", "not-armed", "unknown", "unused"])
    .describe("as the node has reported it last; `unused`: that node does not fence by watchdog"),
  timeoutMs: Count.optional().describe("the timeout that an armed device really has"),
  driver: z.string().optional().describe("only of the node that answers: the driver of its armed device"),
  provenAt: z
    .string()
    .optional()
    .describe("of the same: when a drill has seen it reset the machine, as ISO 8601; absent: none has"),
  waitMs: Count.describe("how long the node must be silent before it counts as fenced"),
  reason: z.string().optional().describe("why it is not armed, or why the node cannot rely on its mailbox"),
});

const RunState = z.enum(["stopped", "starting", "started", "stopping", "failed", "unknown"]);
const Resource = z.object({
  name: z.string().describe("as written in the configuration"),
  agent: z.string(),
  state: RunState.describe("the state on the owner, as the owner reports it"),
  reason: z.string().optional().describe("why the resource is not in its intended state"),
  inDoubt: z
    .boolean()
    .optional()
    .describe("only on the owner: its checks do not say whether it works, and `reason` says why"),
  failures: Count.optional().describe("recent failures on the owner"),
});

const Group = z.object({
  key: z.string().describe("name of the group; without one, its first resource as written"),
  copyOf: z
    .string()
    .optional()
    .describe(
      "the group of which this is a copy; a copy runs only on `home`; absent: the group has no copies",
    ),
  home: z.string().describe("the node that the configuration prefers"),
  owner: z
    .string()
    .nullable()
    .describe("the node that has the group, as far as this node knows; null: no node"),
  state: RunState,
  servedBy: z
    .string()
    .optional()
    .describe("the node that serves it although it is not `started`, as during a planned move"),
  role: z.literal("promoted").optional().describe("absent: not promoted"),
  epoch: Count.describe("the number of the latest claim; the highest wins"),
  why: z.string().describe("why the group is where it is, as a sentence"),
  cause: z.string().optional().describe("the same as a fixed word for programs, such as `node-lost`"),
  about: z.array(z.string()).optional().describe("names of the nodes and groups in `why`"),
  failures: z
    .array(
      z.object({
        node: z.string(),
        count: Count.describe("failures of all its resources together"),
        reason: z.string().optional().describe("the last failure, if that node was asked and knows it"),
        exhausted: z.boolean().describe("true: it runs on that node only if no other node can run it"),
      }),
    )
    .optional()
    .describe("remembered failures, by node"),
  obstacles: z
    .array(z.object({ node: z.string(), reason: z.string() }))
    .optional()
    .describe("the nodes that cannot serve the group now, for a cause outside it; absent: none"),
  unservedMs: Count.optional().describe(
    "how long the group has not been served, or has had no promoted copy although it needs one, as far as this daemon has seen; absent: it is served",
  ),
  promotable: z
    .literal(true)
    .optional()
    .describe("true: the group needs a promoted copy; absent: it needs none"),
  unfitToPromote: z
    .literal(true)
    .optional()
    .describe("true: the copy runs, but its agent does not permit a promotion; absent: no such copy"),
  disabledBy: z
    .string()
    .optional()
    .describe("the group that an operator has disabled: this one, or one that it needs; absent: none"),
  resources: z.array(Resource).describe("in the order in which they start"),
});

const Node = z.object({
  name: z.string(),
  kind: z.enum(["normal", "ping"]),
  state: z.enum(["init", "up", "active", "dead", "ping"]),
  reason: z.string().describe("why the node is in that state, as a fixed word"),
  dialect: z.enum(["unknown", "heartbeat", "systole"]).describe("the protocol that its daemon uses"),
  generation: Count.describe("restart counter of its daemon; 0 while unknown"),
  weight: Count.optional().describe("as set by `systole node weight`; absent: 100"),
  frames: z
    .enum(["sealed", "signed", "nothing"])
    .optional()
    .describe(
      "how the node protects its frames; absent for this node, and when this node does not seal frames",
    ),
  site: z.string().optional().describe("as set by `systole node site`; absent: none"),
  links: z.array(z.object({ name: z.string(), state: z.enum(["up", "dead"]) })),
  watchdog: Watchdog.optional().describe("absent: no fence ends in the watchdog"),
  late: z
    .object({ times: Count, longestMs: Count })
    .optional()
    .describe("status messages that came later than warntime since this daemon started; absent: none"),
  silentMs: Count.optional().describe(
    "for how long a living node has been silent; absent: less than warntime",
  ),
});

const UnderWay = z.object({
  resource: z.string(),
  action: z.enum([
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
  forMs: Count.describe("time since the operation was requested"),
  timeoutMs: Count.describe("time after which the operation is aborted"),
});

const Isolation = z.object({
  policy: z.enum(["hold", "release", "fence", "freeze"]),
  rule: z.string().describe("name of the rule in the table of docs/engine-rules.md that applies"),
  serves: z.boolean().describe("false: this node stops its groups and takes over none"),
  why: z.string(),
  quorum: z
    .array(
      z.object({
        name: z.string(),
        answer: z.enum(["granted", "denied", "unreachable"]),
        reason: z.string().optional().describe("why the quorum could not be reached, or which node holds it"),
      }),
    )
    .describe("the latest answer of each quorum; empty when none was asked"),
});

const Health = z.object({
  lateMs: z.number().describe("the longest delay of this node's own timers in the last five minutes"),
  lateTimes: Count.describe("number of such delays since the daemon started"),
  suspendedMs: z.number().optional().describe("how long the machine was suspended since the daemon started"),
  stealShare: z
    .number()
    .optional()
    .describe("share of CPU time that the hypervisor gave to other virtual machines, 0 to 1"),
  cpuPressure: z
    .number()
    .optional()
    .describe("share of the last ten seconds in which something waited for a CPU, 0 to 1"),
  cutOff: z.boolean().describe("true when none of its cluster interfaces has a link"),
  carriers: z.array(z.object({ interface: z.string(), state: z.enum(["up", "lost", "unknown"]) })),
});

const AddressGuard = z.object({
  state: z.enum(["starting", "watching", "down"]).describe("`down`: the guard does not run"),
  afterMs: z
    .number()
    .describe("the guard removes the addresses when the daemon has been silent for this time"),
  pid: Count.optional().describe("process id of the guard"),
  restarts: Count.describe("how often the guard ended unexpectedly and was restarted"),
});

const RecordDocument = z.object({
  version: Count.describe("grows with every change; 0: nothing was ever recorded"),
  by: z.string().describe("the node that wrote this version; empty with version 0"),
  modes: z.record(z.string(), z.enum(["standby", "maintenance"])).describe("by node; all others are online"),
  maintenance: z
    .union([z.literal("cluster"), z.array(z.string())])
    .describe("what is in maintenance: the whole cluster, or groups by name"),
  wishes: z.array(
    z.object({
      kind: z
        .enum(["move", "ban"])
        .describe("`move`: the group runs on the node if it can; `ban`: it never runs there"),
      group: z.string(),
      node: z.string(),
      role: z
        .literal("promoted")
        .optional()
        .describe("of a ban: the copy on the node runs, but is not promoted"),
      forMs: Count.optional().describe("how long it lasts; absent: until `systole clear`"),
    }),
  ),
  disabled: z.array(z.string()).optional().describe("groups that an operator has disabled; absent: none"),
  attributes: z
    .record(z.string(), z.record(z.string(), z.string()))
    .describe("by node and name; they override the configuration"),
  failures: z
    .record(z.string(), z.record(z.string(), Count))
    .describe("remembered failures, by node and resource"),
  agreedConfiguration: z
    .boolean()
    .describe("true when the nodes have agreed on a configuration with `systole apply`"),
  conflicts: z
    .array(
      z.object({
        setting: z.string(),
        keptBy: z.string().describe("the node that has recorded the version in force"),
        otherBy: z.string().describe("the node that has recorded the other version"),
      }),
    )
    .optional()
    .describe(
      "settings that two sides have changed differently; `systole record` shows the versions; absent: none",
    ),
});

const Agreement = z.object({
  by: z
    .enum(["consensus", "merge"])
    .describe(
      "`consensus`: a change needs a majority of the voters; `merge`: each side that serves accepts changes, which are merged when the sides meet",
    ),
  why: z.string().optional().describe("why there is no consensus, as a sentence"),
  voters: z.array(z.string()).describe("nodes and witnesses; empty with `merge`"),
  leader: z
    .string()
    .optional()
    .describe("the node that writes the record; absent: the answering node cannot have it changed now"),
  problem: z.string().optional().describe("what an operator must mend, as a sentence"),
  needsThisNode: z
    .boolean()
    .optional()
    .describe("true: the other nodes lose the quorum if the answering node stops"),
});

const QuorumCheck = z.object({
  name: z.string(),
  answers: z.boolean(),
  reason: z.string().optional().describe("why the quorum does not answer"),
});

const FullDisk = z.object({
  holds: z.enum(["state", "journal", "log", "runtime files"]),
  path: z.string(),
  reason: z.string().describe("why the daemon cannot write there"),
});

export const Alert = z.object({
  level: z
    .enum(["outage", "degraded"])
    .describe(
      "`outage`: no node serves the groups in `about`; `degraded`: every group is served, but the next fault may cause an outage",
    ),
  name: z.string().describe("a fixed word for programs, such as `group-unserved`"),
  about: z.array(z.string()).describe("names of groups, nodes or services"),
  node: z.string().optional().describe("the peer that reports it; absent: the answering node"),
  text: z.string().describe("a sentence"),
  advice: z.string().optional().describe("what to do, as a sentence"),
  forMs: Count.optional().describe("how long the problem has lasted, as far as this daemon has seen"),
});
export type Alert = z.infer<typeof Alert>;

export const StatusDocument = z.object({
  schemaVersion: z.literal(1).describe("raised when a field changes its meaning or is removed"),
  node: z.string().describe("the node that answers"),
  cluster: z.string().optional().describe("the name of the cluster; absent: it has none"),
  stable: z.boolean().describe("true when no group is moving or about to move"),
  why: z.string().describe("what the cluster waits for, or why it is stable, as a sentence"),
  alerts: z
    .array(Alert)
    .optional()
    .describe(
      "problems that need an operator, the worst first; absent: the daemon is too old to report them",
    ),
  nodes: z.array(Node).describe("the answering node first, ping nodes last"),
  groups: z.array(Group),
  unanswered: z
    .array(
      z.object({
        node: z.string(),
        code: z.string().describe("a fixed word, such as `dead`"),
        reason: z.string(),
      }),
    )
    .optional()
    .describe("peers whose own problems are missing from `alerts`; absent: no peer was asked"),
  unheardBy: z
    .array(z.string())
    .optional()
    .describe("peers that the answering node hears, and that do not hear it; absent: none"),
  coordinator: z
    .string()
    .nullable()
    .optional()
    .describe(
      "the node that decides where groups run; null: none at the moment; absent: the policy needs no coordinator",
    ),
  operations: z
    .array(UnderWay)
    .optional()
    .describe("operations of agents under way on the answering node, the oldest first; absent: none"),
  fencing: z
    .array(FenceCase)
    .optional()
    .describe("nodes that must be fenced before their groups are taken over; absent: none"),
  sealing: z
    .enum(["receive-only", "permissive", "enforce"])
    .optional()
    .describe("the mode in which this node seals frames; absent: it only signs them"),
  record: RecordDocument.optional().describe(
    "the cluster record: operators' settings and remembered failures; absent: the policy keeps none",
  ),
  agreement: Agreement.optional().describe(
    "how the nodes agree on the record; absent: the policy keeps none",
  ),
  isolation: Isolation.optional().describe(
    "whether this node may serve while it does not hear all its peers",
  ),
  quorums: z
    .array(QuorumCheck)
    .optional()
    .describe("whether each quorum answers, even when no decision needs it; absent: not checked"),
  disks: z
    .array(FullDisk)
    .optional()
    .describe("places where this daemon cannot write its files; absent: not checked"),
  health: Health.optional().describe("the condition of the answering node"),
  addressGuard: AddressGuard.optional().describe(
    "the process that removes this node's addresses when the daemon cannot; absent: none is configured",
  ),
  problems: z
    .array(z.string())
    .optional()
    .describe("problems among the nodes that need an operator, each as a sentence"),
  counters: z.object({
    framesRefused: z
      .record(z.string(), Count)
      .describe("refused frames, by reason; `duplicate` is normal with several media"),
    framesSent: Count,
    framesReceived: Count,
  }),
});

export type StatusDocument = z.infer<typeof StatusDocument>;

/** The JSON Schema of the document. Readers must ignore fields that they do not know. */
export function statusJsonSchema(): Record<string, unknown> {
  return {
    $id: "urn:systole:schema:status:1",
    title: "Status of a Systole node",
    ...z.toJSONSchema(StatusDocument, { io: "input" }),
  };
}
