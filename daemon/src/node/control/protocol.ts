// The control protocol: requests and answers are JSON objects, one a line. Schemas and limits of the requests.
import * as v from "valibot";
import { Author } from "./author.js";
import { orUndefined } from "../../kit/or-undefined.js";
import { isEntry, type JournalEntry } from "../journal/journal-entry.js";
import type { FailureCode } from "./answer-schema.js";

/** Longest line of a request; and of one from the daemon's user, which may hold a configuration file. */
export const MAX_REQUEST_BYTES = 64 * 1024;
export const MAX_OWNER_REQUEST_BYTES = 32 * 1024 * 1024;
/** @limit Commands: Connections to the control socket. */
export const MAX_CONNECTIONS = 16;
// The other connections stay free for requests.
/** @limit Commands: Commands that follow the events. */
export const MAX_FOLLOWERS = 8;
/** @limit Commands: Events that wait for one of them. It is told how many it has missed. */
export const MAX_EVENTS_WAITING = 500;
/** How long a connection may stay without a complete request. */
export const IDLE_MS = 10_000;
const MAX_PATH = 4096;
export const DEFAULT_TIMEOUT_MS = 180_000;
/** Longest time that a request may ask for. */
export const MAX_TIMEOUT_MS = 3_600_000;
/** Names in one change of the list of nodes, and characters of a site. At least the engine's own limits. */
const MAX_NODES = 100;
const MAX_SITE = 255;
/** Addresses of one node. */
const MAX_ADDRESSES = 8;
/** Longest name of a resource or group to move, restart or clean up. */
const MAX_RESOURCE_NAME = 1024;

/** A string that is not empty. */
function text(maxLength: number) {
  return v.pipe(v.string(), v.minLength(1), v.maxLength(maxLength));
}

const Count = v.pipe(v.number(), v.integer(), v.minValue(0));
/** A name or value whose length is bounded here; the cluster checks the rest. */
const Name = text(255);
const ResourceName = text(MAX_RESOURCE_NAME);
const timeoutMs = v.optional(v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(MAX_TIMEOUT_MS)));
/** How long a move or ban lasts. Absent: until it is cleared. */
const forMs = v.optional(v.pipe(v.number(), v.integer(), v.minValue(1)));

/** Who asks, for the event log and the history. The client says so itself, so it grants no permission. */
const user = v.optional(Name);

/** A request that may say how long its answer may take, and who asks. */
function timed<const Command extends string, const Entries extends v.ObjectEntries>(
  command: Command,
  entries: Entries,
) {
  return v.object({ command: v.literal(command), ...entries, timeoutMs, user });
}

/** `fence-test` operates the fence devices, so only root may request it. */
const FENCE_QUESTIONS = [
  v.object({ command: v.literal("fence-list") }),
  v.object({ command: v.literal("fence-status") }),
  v.object({ command: v.literal("fence-history") }),
  timed("fence-test", { node: Name }),
] as const;
const FenceQuestion = v.variant("command", FENCE_QUESTIONS);
export type FenceQuestion = v.InferOutput<typeof FenceQuestion>;

const FENCE_OPERATIONS = [timed("fence", { node: Name }), timed("fence-confirm", { node: Name })] as const;

/** Longest value of an attribute. */
const attributeValue = v.optional(text(4096));

/** Operations on the cluster state, which all nodes keep. Variants are commands of their own, because an older daemon would ignore a new field. */
const RECORD_OPERATIONS = [
  timed("ban", { group: Name, node: v.optional(Name), forMs }),
  timed("ban-promotion", { group: Name, node: v.optional(Name), forMs }),
  timed("unban", { group: Name, node: Name }),
  timed("unban-promotion", { group: Name, node: Name }),
  timed("disable", { group: Name }),
  timed("enable", { group: Name }),
  timed("clear", { group: v.optional(Name) }),
  timed("maintenance", { on: v.boolean(), group: v.optional(Name) }),
  /** Absent `node`: the node that receives the request. */
  timed("node-mode", {
    mode: v.picklist(["online", "standby", "maintenance"]),
    node: v.optional(Name),
    /** Done when every node has the mode; a node that comes online asks for no groups. */
    recordOnly: v.optional(v.boolean()),
  }),
  timed("node-attribute", { node: Name, name: Name, value: attributeValue }),
  timed("node-attribute-until-reboot", { node: Name, name: Name, value: attributeValue }),
  timed("cluster-attribute", { name: Name, value: attributeValue }),
] as const;
export const RECORD_COMMANDS: readonly string[] = RECORD_OPERATIONS.map((one) => one.entries.command.literal);
const RecordOperation = v.variant("command", RECORD_OPERATIONS);
export type RecordOperation = v.InferOutput<typeof RecordOperation>;

/** A configuration in place of the systole.yaml that the daemon reads. Absent: that file. */
const systoleYaml = v.optional(v.object({ path: text(MAX_PATH), text: v.string() }));
const overwrite = v.optional(v.boolean());
const base = v.optional(v.string());
const PlanQuestion = v.object({ command: v.literal("plan"), systoleYaml, overwrite, base });
export type PlanQuestion = v.InferOutput<typeof PlanQuestion>;

const CHANGE_OPERATIONS = [
  timed("apply", {
    systoleYaml,
    overwrite,
    undo: v.optional(v.boolean()),
    force: v.optional(v.boolean()),
    base,
    local: v.optional(v.boolean()),
    author: v.optional(Author),
  }),
  timed("reload", {}),
] as const;

const GroupSet = v.picklist(["all", "local", "foreign"]);
const Names = v.pipe(v.array(Name), v.minLength(1), v.maxLength(MAX_NODES), v.readonly());
const NodeEdit = v.variant("kind", [
  v.object({ kind: v.literal("add"), nodes: Names }),
  v.object({ kind: v.literal("delete"), nodes: Names }),
  v.object({ kind: v.literal("weight"), node: Name, weight: Count }),
  v.object({ kind: v.literal("site"), node: Name, site: v.pipe(v.string(), v.maxLength(MAX_SITE)) }),
]);

/** Operations that another node may have to perform. Absent `node`: a restart where the group runs, a cleanup on all nodes. */
export const RoutedOperation = v.variant("command", [
  timed("restart", { name: ResourceName, node: v.optional(Name) }),
  timed("cleanup", { name: v.optional(ResourceName), node: v.optional(Name) }),
]);
export type RoutedOperation = v.InferOutput<typeof RoutedOperation>;

/** Calls a service of the daemons. Absent `nodes`: on all nodes. */
const CallQuestion = timed("call", {
  service: text(100),
  input: v.optional(v.unknown()),
  nodes: v.optional(Names),
});
export type CallQuestion = v.InferOutput<typeof CallQuestion>;

export const ControlRequest = v.variant("command", [
  v.object({ command: v.literal("ping") }),
  /** `look`: the answer waits until disks and quorums have been checked. `peers`: it includes the problems that they report. */
  v.object({ command: v.literal("status"), look: v.optional(v.boolean()), peers: v.optional(v.boolean()) }),
  v.object({ command: v.literal("keys") }),
  v.object({ command: v.literal("attributes") }),
  v.object({ command: v.literal("events"), afterSeq: v.optional(Count) }),
  timed("keys-rotate", {}),
  timed("keys-reload", {}),
  timed("standby", { set: GroupSet }),
  timed("takeover", { set: GroupSet }),
  timed("move", { group: ResourceName, to: v.optional(Name), forMs }),
  ...RoutedOperation.options,
  timed("node", {
    edit: NodeEdit,
    addresses: v.optional(v.record(Name, v.pipe(v.array(ResourceName), v.maxLength(MAX_ADDRESSES)))),
    author: v.optional(Author),
    stop: v.optional(v.boolean()),
    force: v.optional(v.boolean()),
  }),
  timed("stop", {}),
  timed("restart-daemon", {}),
  PlanQuestion,
  CallQuestion,
  ...CHANGE_OPERATIONS,
  ...FENCE_QUESTIONS,
  ...FENCE_OPERATIONS,
  ...RECORD_OPERATIONS,
]);
export type ControlRequest = v.InferOutput<typeof ControlRequest>;

const QUESTIONS = ["ping", "status", "keys", "attributes", "events", "call"] as const;
const READING = [...QUESTIONS, "fence-list", "fence-status", "fence-history"] as const;

/** Requests that change something; all others are questions. */
export type Operation = Exclude<
  ControlRequest,
  { command: (typeof READING)[number] | "plan" | "fence-test" }
>;

/**
 * Whether a request changes nothing, so that the readers' socket may answer it. A fence test does not count, because it operates devices, nor a
 * plan, because it loads the plugins that the file names. For a call, its service decides.
 */
export function onlyReads({ command }: ControlRequest): boolean {
  return READING.some((one) => one === command);
}

const ROUTINE = [
  "standby",
  "takeover",
  "move",
  "ban",
  "ban-promotion",
  "unban",
  "unban-promotion",
  "disable",
  "enable",
  "clear",
  "restart",
  "cleanup",
  "maintenance",
  "node-mode",
] as const;
export type RoutineOperation = Extract<Operation, { command: (typeof ROUTINE)[number] }>;

/** Whether a request only decides where and when configured groups run, so that the operators' socket may accept it. */
export function isRoutine(request: ControlRequest): request is RoutineOperation {
  return ROUTINE.some((command) => command === request.command);
}

/** After the answer, the client waits until the daemon has ended. */
export function endsDaemon({ command }: Pick<ControlRequest, "command">): boolean {
  return command === "stop" || command === "restart-daemon";
}

/** The lines that follow the answer to `events`, until the daemon stops. */
export const EventLine = v.union([
  v.object({ entry: v.custom<JournalEntry>(isEntry) }),
  /** The number of entries that were left out at this place. */
  v.object({ missed: v.pipe(v.number(), v.integer(), v.minValue(1)) }),
]);
export type EventLine = v.InferOutput<typeof EventLine>;

type ParsedRequest =
  | { readonly ok: true; readonly request: ControlRequest }
  | { readonly ok: false; readonly code: FailureCode; readonly reason: string };

export function isFenceQuestion(request: { readonly command: string }): request is FenceQuestion {
  return FENCE_QUESTIONS.some(({ entries }) => entries.command.literal === request.command);
}

export function isRecordOperation(operation: { readonly command: string }): operation is RecordOperation {
  return RECORD_COMMANDS.includes(operation.command);
}

const COMMANDS = ControlRequest.options.map(({ entries }) => entries.command.literal);

/** Parses an untrusted line. Never throws. */
export function parseRequest(line: string): ParsedRequest {
  const json = orUndefined((): unknown => JSON.parse(line));
  if (json === undefined) return { ok: false, code: "bad-request", reason: "the request is not valid JSON" };
  const parsed = v.safeParse(ControlRequest, json);
  if (parsed.success) return { ok: true, request: parsed.output };
  const command = typeof json === "object" && json !== null && "command" in json ? json.command : undefined;
  if (typeof command === "string" && !COMMANDS.some((known) => known === command)) {
    const reason = `unknown command; the commands are ${COMMANDS.join(", ")}`;
    return { ok: false, code: "unknown-command", reason };
  }
  const [issue] = parsed.issues;
  return {
    ok: false,
    code: "bad-request",
    reason: `${v.getDotPath(issue) ?? "the request"}: ${issue.message}`,
  };
}
