// The events that a membership protocol reports, with `eventMaker(MEMBERSHIP_EVENTS)`.
import { defineEvent as event } from "./events.js";

const NODE = { node: "text" } as const;
const EDIT = { nodes: "list", by: "text" } as const;
/** The runtime reports these once for each sender, and then once an hour with `times`. */
const UNWELCOME = { "times?": "number", "advice?": "text" } as const;
const STRAY = { link: "text", "source?": "text", "type?": "text", ...UNWELCOME } as const;

export const MEMBERSHIP_EVENTS = {
  "node.late": event(
    "warn",
    { ...NODE, silentMs: "number", warnMs: "number" },
    "gets a heartbeat from {node} after {silentMs}, which is later than warntime",
  ),
  "node.suspected": event("info", NODE, "gets no answer from {node}, and asks other nodes to try"),
  "node.name-taken": event(
    "error",
    { ...NODE, "link?": "text", ...UNWELCOME },
    "hears another node with its own name",
  ),
  "node.uuid-copied": event(
    "error",
    { ...NODE, uuidOf: "text" },
    "finds that {node} has the same identity as {uuidOf}",
    { meaning: "A machine was copied." },
  ),
  "node.expelled": event("error", { by: "text" }, "learns from {by} that it was deleted while it was away"),
  "nodes.added": event("info", EDIT, "adds {nodes} to the cluster, as {by} has asked"),
  "nodes.deleted": event("info", EDIT, "deletes {nodes} from the cluster, as {by} has asked"),
  "nodes.differ": event(
    "warn",
    { peer: "text", missingThere: "list", unknownHere: "list" },
    "finds that {peer} has another list of nodes[; it lacks {missingThere}][; it also has {unknownHere}]",
  ),
  "nodes.edit-refused": event(
    "warn",
    { by: "text", type: "text", "reason?": "text" },
    "refuses to change the nodes as {by} asks[: {reason}]",
  ),
  "link.hinted": event("info", { ...NODE, link: "text" }, "learns from {link} that {node} has gone"),
  "partition.healed": event(
    "warn",
    { ...NODE, silentMs: "number" },
    "reaches {node} again[, after {silentMs}], which was running all the time",
  ),
  "status.unknown": event(
    "warn",
    { ...NODE, "status?": "text" },
    "learns that {node} is in an unknown state[ {status}]",
  ),
  "self.late": event("warn", { lateMs: "number" }, "could not work for {lateMs}", {
    meaning: "It does not judge other nodes until it has listened again.",
  }),
  "self.suspected": event("info", { by: "text" }, "tells {by}, which does not reach it, that it is alive"),
  "self.doubts": event(
    "info",
    { unanswered: "number" },
    "gets no answer to {unanswered} questions, so the fault is probably its own",
  ),
  "message.foreign": event(
    "warn",
    STRAY,
    "ignores a message on {link} from an unknown node[, {source}][; {advice}]",
  ),
  "message.incomplete": event(
    "warn",
    STRAY,
    "ignores an incomplete message on {link}[ from {source}][; {advice}]",
  ),
  "message.replayed": event(
    "warn",
    { ...NODE, generation: "number", known: "number", ...UNWELCOME },
    "ignores a message of {node} that is older than the last start of that node[; {advice}]",
  ),
  "message.too-large": event(
    "error",
    { "type?": "text", "to?": "text", "advice?": "text" },
    "does not send a message[ of the type {type}][ to {to}], because it is too large[; {advice}]",
  ),
  "messages.lost": event("warn", { ...NODE, lost: "number" }, "has lost {lost} of the messages of {node}"),
  "message.irretrievable": event(
    "warn",
    { ...NODE, sequence: "number" },
    "cannot repeat message {sequence} for {node}, because it is too old",
  ),
  "message.duplicate": event(
    "debug",
    { ...NODE, link: "text", sequence: "number" },
    "ignores a repeated message of {node}",
  ),
  "message.stale": event(
    "debug",
    { ...NODE, generation: "number" },
    "ignores a message from before the restart of {node}",
  ),
  "messages.missing": event("debug", { ...NODE, missing: "number" }, "asks {node} to repeat messages"),
};
