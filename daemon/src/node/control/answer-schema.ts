// Schemas of the control socket's answers about keys, fencing and plans, which `--json` prints. The status has its own file, status-schema.ts.
import { z } from "zod";
import { FenceCase, StatusDocument } from "../status/status-schema.js";
import { CALL_FAILURES } from "./call-answers.js";

const Count = z.int().nonnegative();

const FencingOfNode = z.object({
  node: z.string(),
  levels: z
    .array(z.array(z.string()))
    .describe("levels, tried in this order; all devices of a level must succeed"),
  delayMs: Count.describe("how long its peers wait before they fence it"),
});

const FenceStep = z.object({
  device: z.string(),
  action: z.enum(["off", "on", "reset"]),
  ok: z.boolean(),
  verified: z.boolean().describe("true when the device's status confirmed it"),
  reason: z.string().optional(),
  tookMs: Count,
});

const schemaVersion = z.literal(1);

/** `systole fence … --json` */
export const FenceDocument = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("list"),
    schemaVersion,
    action: z.enum(["off", "reset"]).describe("what fencing does to a node"),
    devices: z.array(
      z.object({
        name: z.string(),
        nodes: z.array(z.string()).describe("nodes that the device reports it can fence"),
        problem: z.string().optional().describe("why the device could not list its nodes"),
      }),
    ),
    nodes: z.array(FencingOfNode).describe("the peers of this node"),
  }),
  z.object({
    kind: z.literal("status"),
    schemaVersion,
    cases: z.array(FenceCase).describe("nodes that still have to be fenced"),
    questions: z.array(z.string()).describe("nodes whose power-off an operator must confirm"),
    nodes: z.array(FencingOfNode),
  }),
  z.object({
    kind: z.literal("test"),
    schemaVersion,
    node: z.string(),
    ok: z.boolean().describe("true when all devices of at least one level know the node and answer"),
    devices: z.array(
      z.object({
        device: z.string(),
        level: Count,
        lists: z.boolean(),
        status: z.enum(["on", "off", "unknown"]),
        problem: z.string().optional(),
      }),
    ),
  }),
  z.object({
    kind: z.literal("history"),
    schemaVersion,
    records: z
      .array(
        z.object({
          atWallMs: z.number().describe("milliseconds since 1970 UTC"),
          node: z.string(),
          by: z.string().describe("the node that fenced it, or `operator`"),
          ok: z.boolean(),
          how: z.string().describe("how it was fenced, or why that failed"),
          why: z.string().describe("the reason for fencing it"),
          tookMs: z.number(),
          steps: z.array(FenceStep).describe("the requests to each device"),
        }),
      )
      .describe("the latest last"),
  }),
]);
export type FenceDocument = z.infer<typeof FenceDocument>;

const Problem = z.object({
  severity: z.enum(["error", "warning"]),
  code: z.string(),
  file: z.string(),
  line: z.int().nonnegative().describe("from 1; 0 for the whole file"),
  column: z.int().nonnegative(),
  message: z.string(),
});

const Step = z.object({
  kind: z.enum(["start", "stop", "restart", "promote", "demote", "fence"]),
  group: z.string().optional().describe("absent with `fence`"),
  node: z.string(),
  stops: z
    .array(z.string())
    .optional()
    .describe("with `restart`: resources, in the order in which they stop"),
  starts: z
    .array(z.string())
    .optional()
    .describe("with `restart`: resources, in the order in which they start again"),
  handover: z
    .literal(true)
    .optional()
    .describe("with `stop` and `start`: both are one planned move, in which connections are kept"),
  why: z.string(),
});

/** `systole plan --json` */
export const PlanDocument = z.object({
  schemaVersion: z.literal(1).describe("raised when a field changes its meaning or is removed"),
  file: z.string().describe("the file that was read"),
  policy: z.string().optional().describe("the policy that places the groups; absent when there are errors"),
  problems: z.array(Problem).describe("when one is an error, the other fields are empty"),
  needsRestart: z
    .array(Problem)
    .describe("changes that need a restart of the daemons; while there are any, the file cannot be applied"),
  steps: z.array(Step).describe("actions on running groups, each after those that it waits for"),
  quiet: z
    .array(
      z.object({
        group: z.string().optional().describe("absent when it concerns all groups"),
        why: z.string(),
      }),
    )
    .describe("changes that by themselves start and stop nothing"),
});
export type PlanDocument = z.infer<typeof PlanDocument>;
export type PlanStep = z.infer<typeof Step>;

const Mode = z.enum(["off", "receive-only", "permissive", "enforce"]);

const Peer = z.object({
  node: z.string(),
  keys: z.array(z.string()).describe("short names of the keys, the newest last"),
  sends: z
    .enum(["sealed", "signed", "nothing"])
    .describe("how its latest messages, of the last seconds, were protected"),
  mode: Mode.optional().describe("the mode that the node reports"),
  trusts: z.array(z.string()).describe("nodes whose keys this node has revoked and the peer still trusts"),
});

const AttributeValues = z.record(z.string(), z.string());

/** `systole attributes --json` */
const AttributesDocument = z.object({
  cluster: AttributeValues,
  forever: z.record(z.string(), AttributeValues).describe("by node; includes those of the configuration"),
  reboot: z.record(z.string(), AttributeValues).describe("by node; they take precedence"),
});

/** `systole keys status --json` */
export const KeyDocument = z.object({
  schemaVersion: z.literal(1),
  mode: Mode,
  own: z.object({
    node: z.string(),
    keys: z.array(z.string()).describe("the sealing key first"),
    step: z.enum(["steady", "add", "activate"]),
    waitsFor: z.array(z.string()).describe("nodes that do not have the new key yet"),
  }),
  peers: z.array(Peer),
  revoked: z.array(z.object({ node: z.string(), key: z.string() })),
});
export type KeyDocument = z.infer<typeof KeyDocument>;

/** The reason for a refusal. */
const FailureCode = z.enum([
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
export type FailureCode = z.infer<typeof FailureCode>;

const NodeAnswer = z.union([
  z.object({ node: z.string(), ok: z.literal(true), value: z.unknown() }),
  z.object({
    node: z.string(),
    ok: z.literal(false),
    code: z.enum(CALL_FAILURES).catch("failed"),
    reason: z.string(),
  }),
]);

/** Answers are checked against this schema only when the daemon and the command have different versions. */
export const ControlResponse = z.union([
  z.object({
    ok: z.literal(true),
    pid: z.int(),
    version: z.string(),
    build: z.object({ runtime: z.string(), files: z.record(z.string(), z.string()) }).optional(),
    reason: z.string().optional(),
    changed: z.boolean().optional().describe("false: everything was as requested already"),
    resultFollows: z.literal(true).optional().describe("the result is sent when the daemon has stopped"),
    status: StatusDocument.optional(),
    fence: FenceDocument.optional(),
    keys: KeyDocument.optional(),
    attributes: AttributesDocument.optional(),
    plan: PlanDocument.optional(),
    answers: z.array(NodeAnswer).readonly().optional(),
  }),
  z.object({ ok: z.literal(false), code: FailureCode, reason: z.string() }),
]);
export type ControlResponse = z.infer<typeof ControlResponse>;
