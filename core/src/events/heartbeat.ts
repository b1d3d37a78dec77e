// Events of heartbeat's own protocol, which Systole speaks while a heartbeat 3.0.6 is among the nodes.
import { defineEvent as event } from "../ports/events.js";
import { GROUP, NODE, REASON } from "./parts.js";
import { setText } from "./words.js";

const SET = { set: "text" } as const;
const OFFER = { peer: "text", ...SET } as const;
const FAILURE = { ...GROUP, "reason?": "text" } as const;

const FENCED: Readonly<Record<string, string>> = {
  OK: "its fence device reports success",
  bad: "its fence device failed",
  n_stnth: "it has no fence device, and takes over anyway",
  unneeded: "it ran nothing",
};

export const HEARTBEAT_EVENTS = {
  "r1.takeover": event("info", NODE, "takes over the groups of {node}"),
  "r1.takeover-done": event("info", {}, "has taken over"),
  "r1.unclaimed-taken": event("warn", {}, "starts the groups that neither node runs"),
  "r1.own-groups-elsewhere": event("info", {}, "leaves its home groups where they run"),
  "r1.peer-left": event("info", NODE, "learns that {node} has stopped its groups and leaves"),
  "r1.peer-fenced": event(
    "info",
    { peer: "text", ...NODE, result: "text" },
    ({ peer, node, result }) => `learns from ${peer} that ${node} is offline: ${FENCED[result] ?? result}`,
    { meaning: "The peer says how a third node was fenced." },
  ),
  "r1.fenced": event("info", { ...NODE, "reason?": "text" }, "has fenced {node}"),
  "r1.fence-failed": event("error", { ...NODE, "reason?": "text" }, "could not fence {node}[: {reason}]"),
  "r1.fence-missing": event("warn", NODE, "cannot fence {node}: no fence device is configured"),
  "r1.fence-abandoned": event("warn", NODE, "no longer has to fence {node}"),
  "r1.start-failed": event("error", FAILURE, "cannot start {group}[: {reason}]"),
  "r1.stop-failed": event("error", { ...FAILURE, "retryMs?": "number" }, "cannot stop {group}[: {reason}]"),
  "r1.group-failing": event("warn", FAILURE, "finds that {group} does not work[: {reason}]"),
  "r1.failed-group-stays": event("warn", { ...SET, ...REASON }, "keeps a group that does not work: {reason}"),
  "r1.standby-asked": event("info", SET, ({ set }) => `offers ${setText(set)} to its peer`, {
    meaning: "This node offers groups to its peer.",
  }),
  "r1.standby-given": event("info", SET, ({ set }) => `has handed over ${setText(set)}`, {
    meaning: "It has stopped them.",
  }),
  "r1.standby-offered": event(
    "info",
    OFFER,
    ({ peer, set }) => `is offered ${setText(set, peer)} by ${peer}`,
    { meaning: "The peer offers groups to this node." },
  ),
  "r1.standby-taken": event("info", { ...SET, failed: "list" }, ({ set }) => `has taken ${setText(set)}`, {
    meaning: "This node has started them, except for `failed`.",
  }),
  "r1.standby-cancelled": event("warn", { ...SET, was: "text", ...REASON }, "cancels the standby: {reason}"),
  "r1.standby-ignored": event("warn", { ...OFFER, ...REASON }, "does not take what {peer} offers: {reason}"),
  "r1.takeover-ignored": event("warn", { ...OFFER, ...REASON }, "keeps what {peer} asks for: {reason}"),
  "r1.standby-message-ignored": event(
    "info",
    { ...OFFER, info: "text", standby: "text" },
    "ignores a message of {peer} about a standby that is over: {info}",
  ),
  "r1.both-own": event("error", SET, ({ set }) => `finds that both nodes run ${setText(set)}`, {
    meaning: "Both nodes run the same groups.",
  }),
  "r1.both-own-asked": event("warn", SET, ({ set }) => `asks its peer to stop ${setText(set)}`, {
    meaning: "This node asks its peer to stop them.",
  }),
  "r1.both-own-settled": event("warn", { released: "json" }, "stops what both nodes run"),
  "r1.ipfail-postponed": event(
    "warn",
    { ...SET, ...REASON },
    "cannot yet give its groups to the node that reaches more ping nodes: {reason}",
  ),
  "r1.ip-request-refused": event("warn", { peer: "text", ...GROUP }, "does not get {group} back from {peer}"),
  "r1.more-than-two-nodes": event("warn", { nodes: "list" }, "uses a protocol for two nodes with {nodes}"),
  "r1.reported": event("debug", { peer: "text", held: "json", stable: "json" }, "learns what {peer} runs"),
};
