// Schemas of the control socket's answers about keys, fencing and plans, which `--json` prints. The status has its own file, status-schema.ts.
import * as v from "valibot";
import { byName, Count, described, optional } from "../../kit/schemas.js";
import { FenceCase, StatusDocument } from "../status/status-schema.js";
import { CALL_FAILURES } from "./call-answers.js";

const FencingOfNode = v.object({
  node: v.string(),
  levels: described(
    v.array(v.array(v.string())),
    "levels, tried in this order; all devices of a level must succeed",
  ),
  delayMs: described(Count, "how long its peers wait before they fence it"),
});

const FenceStep = v.object({
  device: v.string(),
  action: v.picklist(["off", "on", "reset"]),
  ok: v.boolean(),
  verified: described(v.boolean(), "true when the device's status confirmed it"),
  reason: v.optional(v.string()),
  tookMs: Count,
});

const schemaVersion = v.literal(1);

/** `systole fence … --json`, by subcommand. */
export const FENCE_DOCUMENTS = {
  list: v.object({
    kind: v.literal("list"),
    schemaVersion,
    action: described(v.picklist(["off", "reset"]), "what fencing does to a node"),
    devices: v.array(
      v.object({
        name: v.string(),
        nodes: described(v.array(v.string()), "nodes that the device reports it can fence"),
        problem: optional(v.string(), "why the device could not list its nodes"),
      }),
    ),
    nodes: described(v.array(FencingOfNode), "the peers of this node"),
  }),
  status: v.object({
    kind: v.literal("status"),
    schemaVersion,
    cases: described(v.array(FenceCase), "nodes that still have to be fenced"),
    questions: described(v.array(v.string()), "nodes whose power-off an operator must confirm"),
    nodes: v.array(FencingOfNode),
  }),
  test: v.object({
    kind: v.literal("test"),
    schemaVersion,
    node: v.string(),
    ok: described(v.boolean(), "true when all devices of at least one level know the node and answer"),
    devices: v.array(
      v.object({
        device: v.string(),
        level: Count,
        lists: v.boolean(),
        status: v.picklist(["on", "off", "unknown"]),
        problem: v.optional(v.string()),
      }),
    ),
  }),
  history: v.object({
    kind: v.literal("history"),
    schemaVersion,
    records: described(
      v.array(
        v.object({
          atWallMs: described(v.number(), "milliseconds since 1970 UTC"),
          node: v.string(),
          by: described(v.string(), "the node that fenced it, or `operator`"),
          ok: v.boolean(),
          how: described(v.string(), "how it was fenced, or why that failed"),
          why: described(v.string(), "the reason for fencing it"),
          tookMs: v.number(),
          steps: described(v.array(FenceStep), "the requests to each device"),
        }),
      ),
      "the latest last",
    ),
  }),
};
export const FenceDocument = v.variant("kind", Object.values(FENCE_DOCUMENTS));
export type FenceDocument = v.InferOutput<typeof FenceDocument>;

const Problem = v.object({
  severity: v.picklist(["error", "warning"]),
  code: v.string(),
  file: v.string(),
  line: described(Count, "from 1; 0 for the whole file"),
  column: Count,
  message: v.string(),
  plugin: optional(v.string(), "of `plugin.code-changed`: the plugin"),
});

const Step = v.object({
  kind: v.picklist(["start", "stop", "restart", "promote", "demote", "fence"]),
  group: optional(v.string(), "absent with `fence`"),
  node: v.string(),
  stops: optional(v.array(v.string()), "with `restart`: resources, in the order in which they stop"),
  starts: optional(v.array(v.string()), "with `restart`: resources, in the order in which they start again"),
  handover: optional(
    v.literal(true),
    "with `stop` and `start`: both are one switchover, in which connections are kept",
  ),
  why: v.string(),
});

/** `systole plan --json` */
export const PlanDocument = v.object({
  schemaVersion: described(v.literal(1), "raised when a field changes its meaning or is removed"),
  file: described(v.string(), "the file that was read"),
  policy: optional(v.string(), "the policy that places the groups; absent when there are errors"),
  problems: described(v.array(Problem), "when one is an error, the other fields are empty"),
  needsRestart: described(
    v.array(Problem),
    "changes that need a restart of the daemons; while there are any, the file cannot be applied",
  ),
  steps: described(v.array(Step), "actions on running groups, each after those that it waits for"),
  quiet: described(
    v.array(
      v.object({
        group: optional(v.string(), "absent when it concerns all groups"),
        why: v.string(),
      }),
    ),
    "changes that by themselves start and stop nothing",
  ),
  differences: optional(
    v.array(
      v.object({
        path: v.array(v.string()),
        before: optional(v.unknown(), "absent when the setting is new"),
        after: optional(v.unknown(), "absent when it is removed"),
        cost: described(v.string(), "what it means for clients"),
      }),
    ),
    "every setting of systole.yaml that differs; secrets are `***`",
  ),
});
export type PlanDocument = v.InferOutput<typeof PlanDocument>;
export type PlanStep = v.InferOutput<typeof Step>;

const Mode = v.picklist(["off", "receive-only", "permissive", "enforce"]);

const Peer = v.object({
  node: v.string(),
  keys: described(v.array(v.string()), "short names of the keys, the newest last"),
  sends: described(
    v.picklist(["sealed", "signed", "nothing"]),
    "how its latest messages, of the last seconds, were protected",
  ),
  mode: optional(Mode, "the mode that the node reports"),
  trusts: described(v.array(v.string()), "nodes whose keys this node has revoked and the peer still trusts"),
  hasTwin: optional(v.boolean(), "true: two machines send with its key"),
});

const AttributeValues = byName(v.string());

/** `systole attributes --json` */
const AttributesDocument = v.object({
  cluster: AttributeValues,
  forever: described(byName(AttributeValues), "by node; includes those of the configuration"),
  reboot: described(byName(AttributeValues), "by node; they take precedence"),
});

/** `systole keys status --json` */
export const KeyDocument = v.object({
  schemaVersion: v.literal(1),
  mode: Mode,
  own: v.object({
    node: v.string(),
    keys: described(v.array(v.string()), "the encryption key first"),
    step: v.picklist(["steady", "add", "activate"]),
    waitsFor: described(v.array(v.string()), "nodes that do not have the new key yet"),
  }),
  peers: v.array(Peer),
  revoked: v.array(v.object({ node: v.string(), key: v.string() })),
});
export type KeyDocument = v.InferOutput<typeof KeyDocument>;

/** The reason for a refusal. */
const FailureCode = v.picklist([
  "bad-request",
  "busy",
  "internal",
  "not-permitted",
  "refused",
  "starting",
  "stopping",
  "timeout",
  "too-long",
  "unknown-command",
]);
export type FailureCode = v.InferOutput<typeof FailureCode>;

const NodeAnswer = v.union([
  v.object({ node: v.string(), ok: v.literal(true), value: v.unknown() }),
  v.object({
    node: v.string(),
    ok: v.literal(false),
    code: v.fallback(v.picklist(CALL_FAILURES), "failed"),
    reason: v.string(),
  }),
]);

/** Answers are checked against this schema only when the daemon and the command have different versions. */
export const ControlResponse = v.union([
  v.object({
    ok: v.literal(true),
    pid: v.pipe(v.number(), v.safeInteger()),
    version: v.string(),
    build: v.optional(v.object({ runtime: v.string(), files: byName(v.string()) })),
    reason: v.optional(v.string()),
    changed: optional(v.boolean(), "false: everything was as requested already"),
    ticket: optional(v.unknown(), "of an `apply` that continues while the daemon restarts"),
    resultFollows: optional(v.literal(true), "the result is sent when the daemon has stopped"),
    status: v.optional(StatusDocument),
    fence: v.optional(FenceDocument),
    keys: v.optional(KeyDocument),
    attributes: v.optional(AttributesDocument),
    plan: v.optional(PlanDocument),
    answers: v.optional(v.pipe(v.array(NodeAnswer), v.readonly())),
  }),
  v.object({
    ok: v.literal(false),
    code: FailureCode,
    reason: v.string(),
    isCollision: optional(v.literal(true), "another change of the configuration was in the way"),
  }),
]);
export type ControlResponse = v.InferOutput<typeof ControlResponse>;
