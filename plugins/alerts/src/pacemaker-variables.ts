// The environment in which Pacemaker runs its alert agents, made from an event of Systole, so that the same agents work here.
import {
  clockText,
  type ConfiguredCluster,
  entrySentence,
  isResourceFailure,
  type JournalEntry,
  typed,
} from "@systole/sdk/daemon";
import { kindOf, TEST_EVENT } from "./alert-events.js";

/** The version of Pacemaker whose variables these are. Agents test whether this variable is set, and some compare it. */
const PACEMAKER_VERSION = "3.0.0";
/** What Pacemaker's fencer calls the message with the result of a fence. */
const FENCING_TASK = "st_notify_fence";
/** Results of an operation, in numbers of Pacemaker. */
const STATUS = { done: 0, timeout: 2, error: 4 } as const;
/** The monitor interval of a resource without `monitor`. */
const DEFAULT_MONITOR_MS = 10_000;

type Variables = Readonly<Record<string, string | number>>;

/** What the variables need besides the event. */
export type AlertContext = Pick<ConfiguredCluster, "name" | "nodes" | "groups">;

/** The variables of an event. Values of a kind that does not apply are absent, as in Pacemaker. */
export function pacemakerVariables(
  entry: JournalEntry,
  recipient: string | undefined,
  context: AlertContext,
): Readonly<Record<string, string>> {
  const atMs = Date.parse(entry.time);
  const microseconds = String((atMs % 1000) * 1000).padStart(6, "0");
  const variables: Variables = {
    node: entry.node,
    node_sequence: entry.seq,
    recipient: recipient ?? "",
    timestamp: `${clockText(atMs).slice(0, 8)}.${microseconds}`,
    timestamp_epoch: Math.floor(atMs / 1000),
    timestamp_usec: microseconds,
    version: PACEMAKER_VERSION,
    ...ofKind(entry, context),
  };
  return Object.fromEntries(
    Object.entries(variables).map(([name, value]) => [`CRM_alert_${name}`, String(value)]),
  );
}

function ofKind(entry: JournalEntry, context: AlertContext): Variables {
  const { name, fields, node } = entry;
  // A test is sent as a node alert: every agent handles that kind, and its content is true.
  if (name === TEST_EVENT) return nodeVariables(node, true, context);
  const kind = kindOf(entry);
  const sentence = entrySentence(entry);
  switch (kind) {
    case "node":
      return nodeVariables(String(fields["node"]), fields["to"] === "active", context);
    case "fencing": {
      const rc = name === "fence.done" ? 0 : 1;
      return { kind, node: String(fields["node"]), task: FENCING_TASK, desc: sentence, rc };
    }
    case "resource":
      return { kind, ...operationOf(entry, context) };
    default:
      // Every other event is sent as an attribute alert, because agents show its name and value.
      return { kind: "attribute", attribute_name: name, attribute_value: sentence };
  }
}

function nodeVariables(node: string, isMember: boolean, { nodes }: AlertContext): Variables {
  return { kind: "node", node, nodeid: nodes.indexOf(node) + 1, desc: isMember ? "member" : "lost" };
}

/** The operation of Pacemaker that an event of a resource stands for. */
function operationOf(entry: JournalEntry, { groups }: AlertContext): Variables {
  const { name, fields } = entry;
  const { resource, tookMs, reason, kind } = fields;
  const hasFailed = isResourceFailure(typed(entry));
  const task = /\.(start|stop|promote|demote)/.exec(name)?.[1] ?? "monitor";
  const members = groups.flatMap(({ resources }) => resources);
  const { rules } = members.find((member) => member.name === resource) ?? {};
  const failure = kind === "timeout" ? "timeout" : "error";
  const words = failure === "timeout" ? "Timed Out" : String(reason ?? "error");
  return {
    rsc: String(resource),
    task,
    interval: task === "monitor" ? (rules?.monitorEveryMs ?? DEFAULT_MONITOR_MS) : 0,
    target_rc: 0,
    rc: hasFailed ? 1 : 0,
    status: STATUS[hasFailed ? failure : "done"],
    desc: hasFailed ? words : "ok",
    exec_time: typeof tookMs === "number" ? tookMs : 0,
  };
}
