// Events about the nodes of the cluster, and about the machine that reports.
import { defineEvent as event, type EventFields } from "../ports/events.js";
import { AT_START, NODE, REASON, SAME_NODE, SOON, WHY } from "./parts.js";
import { secondsText } from "./words.js";

const STATES = ["init", "up", "active", "dead", "ping"] as const;
const NODE_CHANGE = { ...NODE, "from?": STATES, to: STATES, ...REASON, "silentMs?": "number" } as const;
const DIES = { when: { to: "dead" } } as const;
const OWN_START = { ...AT_START, when: { node: "{self}" } } as const;

export const NODE_EVENTS = {
  "node.changed": event(["info", "warn"], NODE_CHANGE, nodeChanged, {
    meaning: "A node is in another state. It is a warning if the node was lost.",
    advice: "`systole explain {node}` shows what happened",
    causes: {
      "daemon.died": OWN_START,
      "daemon.crashed": OWN_START,
      "link.changed": { ...DIES, ...SAME_NODE, having: { to: "dead" } },
      "link.hinted": { ...DIES, ...SAME_NODE },
      "self.cut-off": { ...DIES, ...AT_START },
      "self.reconnected": { unless: { to: "dead" }, ...AT_START },
    },
  }),
  "link.changed": event(
    ["info", "warn"],
    { ...NODE, link: "text", to: ["up", "dead"] },
    ({ node, link, to }) => `${to === "dead" ? "no longer reaches" : "reaches"} ${node} on ${link}`,
    {
      meaning: "A node is reachable on a link again, or no longer.",
      causes: {
        "self.cut-off": { ...DIES, ...AT_START },
        "medium.failed": { ...DIES, ...AT_START },
        "node.unanswering": { ...DIES, ...SAME_NODE, withinMs: 30_000 },
      },
    },
  ),
  "node.unanswering": event(
    "warn",
    { ...NODE, silentMs: "number" },
    "has had no heartbeat from {node} for {silentMs}, and gets no answer from its addresses",
    { meaning: "Its stateless groups are taken over early." },
  ),
  "node.answering": event("warn", { ...NODE, ...WHY }, "takes no group from {node}: {why}", {
    meaning:
      "A node counts as offline, but still serves. A firewall or a broken link may block only the heartbeats.",
    advice: "check that UDP port 694 is open on both nodes",
    causes: { "node.changed": { ...SAME_NODE, having: { to: "dead" } } },
  }),
  "node.report-incomplete": event(
    "warn",
    { ...NODE, advice: "text" },
    "reaches {node}, but does not get its whole report",
  ),
  "node.unsupported": event("warn", { ...NODE, problem: "text" }, "cannot work with {node}: {problem}"),
  "isolation.judged": event(
    ["info", "warn"],
    { rule: "text", policy: "text", serves: "flag", take: "text", missing: "list", ...WHY },
    ({ serves, take, why }) =>
      `${!serves ? "must not serve" : take === "yes" ? "may serve" : "keeps its groups and takes no others"}: ${why}`,
    {
      meaning: "Whether this node may serve while it does not reach others.",
      state: ["serves", "take"],
      causes: { "node.changed": SOON, "link.changed": SOON, "self.cut-off": SOON, "self.reconnected": SOON },
    },
  ),
  "coordinator.changed": event(
    "info",
    { "coordinator?": "text" },
    ({ coordinator = "no node" }, self) =>
      `${coordinator === self ? "now decides" : `lets ${coordinator} decide`} where groups run`,
    { meaning: "Another node decides where groups run." },
  ),
  "protocol.chosen": event(
    "info",
    { protocol: ["r1", "claims"], ...WHY },
    ({ protocol, why }) => `uses ${protocol === "r1" ? "heartbeat's" : "Systole's own"} protocol: ${why}`,
    { meaning: "The nodes speak heartbeat's protocol now, or Systole's." },
  ),
};

const STRAIN = { begins: "flag", share: "number" } as const;
const MEDIUM = { medium: "text" } as const;

export const MACHINE_EVENTS = {
  "obstacle.found": event("warn", { resources: "list", ...REASON }, "cannot serve {resources}: {reason}"),
  "obstacle.gone": event("info", { resources: "list", "reason?": "text" }, "can serve {resources} again"),
  "obstacle.unknown": event(
    "warn",
    { resource: "text", ...REASON },
    "cannot find out whether it could serve {resource}, and keeps the last answer: {reason}",
  ),
  "self.cut-off": event("warn", { interfaces: "list" }, "is cut off: there is no link on {interfaces}"),
  "self.reconnected": event("info", { interfaces: "list" }, "has a link again"),
  "self.suspended": event("warn", { suspendedMs: "number" }, "was suspended for {suspendedMs}"),
  "self.steal": event(
    ["warn", "info"],
    STRAIN,
    ({ begins }) => `${begins ? "loses" : "no longer loses"} processor time to its hypervisor`,
    { meaning: "The hypervisor takes processor time away, or no longer." },
  ),
  "self.pressure": event(
    ["warn", "info"],
    STRAIN,
    ({ begins }) => (begins ? "is busy: programs wait for a processor" : "is no longer busy"),
    { meaning: "Programs wait for a processor, or no longer." },
  ),
  "medium.failed": event("warn", { ...MEDIUM, ...REASON }, "cannot use {medium}: {reason}"),
  "medium.recovered": event("info", MEDIUM, "can use {medium} again"),
  "medium.send-failed": event("warn", { ...MEDIUM, ...REASON }, "could not send on {medium}: {reason}"),
  "node.unreadable": event(
    "warn",
    { node: "text", ...REASON },
    "gets packets from {node} that it cannot open: {reason}",
    {
      meaning:
        "The two nodes differ in their keys or in `security`. This node takes no group that the other may run, unless it has a majority or has fenced it.",
    },
  ),
  "frame.refused": event(
    "warn",
    {
      ...REASON,
      "medium?": "text",
      "from?": "text",
      "bytes?": "number",
      "times?": "number",
      "advice?": "text",
    },
    "refuses a packet[ from {from}][ on {medium}]: {reason}[; {advice}]",
    {
      meaning:
        "It is damaged, or not from this cluster. Each sender is reported once, and then once an hour with `times`. `log_badpack off` hides it.",
    },
  ),
};

function nodeChanged(change: EventFields<typeof NODE_CHANGE>, self: string): string {
  const { node, to, reason, silentMs } = change;
  if (node === self) return `is ${to}`;
  if (to === "ping") return `reaches ${node}`;
  if (to === "active")
    return `reaches ${node}, which is active${reason === "partition-healed" ? " as before" : ""}`;
  if (to === "up") return `reaches ${node}, which is starting`;
  if (reason === "stopped" || reason === "restarted") return `learns that ${node} has ${reason}`;
  const silence = silentMs === undefined ? "" : ` (${secondsText(silentMs)})`;
  return `declares ${node} offline: ${reason === "silent" ? "it sent no heartbeat for deadtime" : reason}${silence}`;
}
