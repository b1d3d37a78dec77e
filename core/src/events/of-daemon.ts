// Events that only a daemon reports: those of its features, and its own life.
import { defineEvent as event } from "../ports/events.js";
import { GROUP_SEEN } from "./groups.js";
import { ASKS_TO_STOP, GROUP, REASON, requested } from "./parts.js";

const PROBLEM = { problem: "text", about: "list", text: "text" } as const;
const INCIDENT = {
  incident: "text",
  cluster: "text",
  number: "number",
  severity: "text",
  severities: "list",
  began: "text",
  title: "text",
  text: "text",
  "merged?": "list",
} as const;

export const PROBLEM_EVENTS = {
  "problem.found": event(["warn", "error"], { ...PROBLEM, "advice?": "text" }, "finds a problem: {text}", {
    meaning: "A [problem of the status](problems.md) has lasted for 10 s.",
  }),
  "problem.gone": event("info", PROBLEM, "sees that this problem is over: {text}"),
  "incident.opened": event(["warn", "error"], INCIDENT, "reports an incident: {title}"),
  "incident.updated": event(["warn", "error"], INCIDENT, "reports on an incident: {title}", {
    meaning: "`merged` lists incidents of the other side of a partition, which get no last message.",
  }),
  "incident.closed": event("info", INCIDENT, "closes an incident: {title}"),
};

const JOB = { "job?": "text" } as const;
const DRILL = { "group?": "text", fault: "text", ...JOB } as const;

export const JOB_EVENTS = {
  "update.started": event(
    "info",
    { by: "text", "program?": "text", "node?": "text", ...JOB },
    "sees an update[ with {program}], started on {by}, begin[ at {node}]",
  ),
  "update.stopped": event(
    "warn",
    { "node?": "text", "reason?": "text", "result?": "text", ...JOB },
    "sees the update stop[ at {node}][: {reason}]",
  ),
  "update.ended": event("info", { result: "text", ...JOB }, "sees the update end: {result}"),
  "drill.started": event(
    "info",
    { by: "text", ...DRILL },
    "sees a drill[ of {group}] ({fault}), started on {by}",
  ),
  "drill.passed": event(
    "info",
    { ...DRILL, "gapMs?": "number" },
    ({ group = "a group", gapMs }) =>
      `sees the drill of ${group} pass${gapMs === undefined ? "" : ` with a gap of ${gapMs} ms`}`,
    { meaning: "A drill has passed." },
  ),
  "drill.failed": event(
    "warn",
    { ...DRILL, result: "text", "reason?": "text" },
    "sees a drill end as {result}[: {reason}]",
    { advice: "`systole drill --list` shows the reports" },
  ),
};

const CONFIGURATION = { nodes: "list", groups: "json" } as const;
const REQUEST = {
  kind: "text",
  "from?": "text",
  "group?": "text",
  "node?": "text",
  "name?": "text",
  "user?": "text",
} as const;
const ANSWERED = { causes: { "operator.requested": { same: { kind: "kind" } } } } as const;
const DELIVERY = { event: "text", receiver: "text" } as const;

/** These are only in the journal or the log. They cannot be chosen for alerts, and plugins do not receive them. */
export const JOURNAL_EVENTS = {
  "daemon.starting": event(
    "info",
    { version: "text", "node?": "text", "pid?": "number", "haDir?": "text", "runDir?": "text" },
    "is starting, version {version}",
  ),
  "daemon.configured": event("info", CONFIGURATION, "loads its configuration"),
  "daemon.groups": event("info", CONFIGURATION, "changes its configuration"),
  "daemon.signal": event("info", { signal: "text" }, "receives {signal}"),
  "daemon.replaced": event("info", {}, "has replaced its daemon, and its groups kept running"),
  "daemon.stopped": event("info", { ...REASON, "exitCode?": "number" }, "was stopped: {reason}", {
    causes: { "operator.requested": requested("stop"), "daemon.signal": ASKS_TO_STOP },
  }),
  "daemon.failed": event("error", REASON, "could not start or continue: {reason}"),
  "daemon.crashed": event("error", REASON, "has crashed: {reason}"),
  "daemon.died": event(
    "warn",
    { cause: ["machine", "process"], lastSignAt: "text" },
    ({ cause, lastSignAt }) =>
      cause === "machine"
        ? `had died: its machine lost power or was rebooted after ${lastSignAt}, without stopping the daemon`
        : `had died: its daemon was killed or crashed after ${lastSignAt}`,
    {
      meaning: "The last daemon did not stop in order.",
      advice: "`systole explain {self}` shows what happened",
    },
  ),
  "daemon.reconfigured": event(
    "info",
    { changes: "list", "starting?": "list" },
    "applies a new configuration[: {changes}]",
  ),
  "daemon.configuration.unusable": event(
    "error",
    { reason: "text", advice: "text" },
    "cannot use the cluster's configuration: {reason}; {advice}",
  ),
  "daemon.keys.renewed": event(
    "info",
    { sign: "number", accepted: "json" },
    "has read authkeys again: it signs with key {sign}, and accepts {accepted}",
  ),
  "daemon.keys.kept": event(
    "error",
    { reason: "text", advice: "text" },
    "cannot use authkeys: {reason}; {advice}",
  ),
  "daemon.keys.crc-believed": event("warn", { advice: "text" }, "accepts crc: {advice}"),
  "daemon.left-open": event(
    "warn",
    { resources: "json", outsidePlugins: "list" },
    ({ resources, outsidePlugins }) =>
      `ends with open handles: ${JSON.stringify({ resources, outsidePlugins })}`,
    { meaning: "Something keeps the process alive after the stop." },
  ),
  "join.failed": event(
    ["warn", "error"],
    { "node?": "text", "from?": "text", reason: "text" },
    "sees a join[ of {node}][ from {from}] fail: {reason}",
  ),
  "join.token-refused": event(
    "warn",
    { from: "text", times: "number" },
    "refuses {from}, which has no valid token ({times} times)",
  ),
  "plugin.failed": event(
    "error",
    {
      plugin: "text",
      "packageName?": "text",
      "version?": "text",
      reason: "text",
      failures: "number",
      "stack?": "text",
    },
    "sees the plugin {plugin} fail: {reason}",
  ),
  "function.failed": event(
    "error",
    { "plugin?": "text", "cluster?": "text", reason: "text" },
    "fails as a function: {reason}",
  ),

  "operator.requested": event(
    "info",
    REQUEST,
    ({ from, user, ...request }) =>
      `receives an operator's command${from === undefined ? "" : ` from ${from}`}${user === undefined ? "" : ` (${user})`}: ${wordsIn(request)}`,
    { meaning: "A command has arrived. Its arguments are further fields." },
  ),
  "operator.done": event("info", { ...REQUEST, ...REASON }, "has finished {kind}: {reason}", ANSWERED),
  "operator.refused": event(
    "warn",
    { ...REQUEST, code: "text", ...REASON },
    "did not finish {kind}: {reason}",
    ANSWERED,
  ),
  "group.seen": GROUP_SEEN,
  "group.served": event(
    "info",
    { ...GROUP, nodes: "list", from: "list", unservedMs: "number", "cause?": "text", "fault?": "text" },
    "sees {group} served by {nodes}[, after {unservedMs} without service]",
  ),
  "maintenance.seen": event("info", { groups: "list" }, "monitors all groups[ except for {groups}]"),
  "group.sent-back": event(
    "warn",
    { ...GROUP, from: "text", to: "text", reason: "text" },
    "moves {group} back to {to}, because clients may not reach it on {from}: {reason}",
  ),
  "group.unreachable": event(
    "warn",
    { ...GROUP, forMs: "number", reason: "text" },
    "runs {group}, but clients have not reached it for {forMs}: {reason}",
  ),
  "group.unreachable-ended": event("info", GROUP, "no longer finds {group} unreachable", {
    meaning: "Clients reach the group again, or it no longer runs on this node.",
  }),
  "unit.taken": event("info", { unit: "text", ...GROUP }, "takes {unit} of {group} over from systemd", {
    meaning: "A unit that is new in the configuration was disabled, or stopped because another node runs it.",
  }),
  "alert.test": event("info", {}, "tests its alerts: nothing has happened"),
  "alert.failed": event(
    "warn",
    { ...DELIVERY, ...REASON },
    "could not send an alert about {event} ({receiver}): {reason}",
  ),
  "alert.sent-late": event(
    "info",
    { ...DELIVERY, attempts: "number" },
    "has sent an alert about {event} ({receiver}) after {attempts} attempts",
  ),
  "alert.dropped": event(
    "warn",
    { ...DELIVERY, ...REASON },
    "gives up an alert about {event} ({receiver}): {reason}",
  ),
  "journal.dropped": event(
    "warn",
    { entries: "number" },
    "could not write {entries} entries to its event log",
  ),
  "log.suppressed": event(
    ["info", "warn", "error"],
    { event: "text", times: "number" },
    "left out {event} {times} times",
  ),
};

function wordsIn(fields: object): string {
  return Object.values(fields)
    .map((value) => (typeof value === "string" ? value : JSON.stringify(value ?? null)))
    .join(" ");
}
