// Events about the resources of a group. The node that runs the resource reports them.
import { defineEvent as event } from "../ports/events.js";
import {
  ASKS_TO_STOP,
  AT_START,
  GROUP,
  MAY_NOT_SERVE,
  MAY_SERVE,
  REASON,
  requested,
  SAME_GROUP,
  SOON,
  WHY,
} from "./parts.js";

const RESOURCE = { ...GROUP, resource: "text" } as const;
const TROUBLE = { ...RESOURCE, ...REASON } as const;
const FAILURE = { ...TROUBLE, "failures?": "number" } as const;
const DONE = { resource: "text", "tookMs?": "number" } as const;
const WORKS = { ...RESOURCE, "afterMs?": "number" } as const;

const SAME_RESOURCE = { same: { group: "group", resource: "resource" } } as const;
const HERE = { ...SAME_GROUP, having: { owner: "{self}" } } as const;
const ELSEWHERE = { ...SAME_GROUP, lacking: { owner: "{self}" } } as const;
const BEFORE_A_START = {
  "daemon.died": AT_START,
  "daemon.crashed": AT_START,
  "isolation.judged": MAY_SERVE,
  "group.claimed": HERE,
  "group.seen": HERE,
  "group.cleaned-up": SAME_GROUP,
  "group.restarted": SAME_GROUP,
  "group.elsewhere-gone": SAME_GROUP,
  "group.added": SAME_GROUP,
  "group.changed": SAME_GROUP,
  "resource.failed": SAME_GROUP,
  "resource.held-down": SAME_GROUP,
} as const;

const advice =
  "look for the cause in the log of {resource} on {self}; `systole explain {group}` shows what happened";
const times = (failures = 1): string => (failures > 1 ? ` (${failures} times)` : "");

/** Each of these means that a resource has failed, for alerts, history and metrics alike. */
export const RESOURCE_FAILURES = {
  "resource.failed": event(
    "error",
    { ...FAILURE, "onFail?": "text" },
    ({ resource, reason, failures }) => `finds that ${resource} has failed: ${reason}${times(failures)}`,
    { meaning: "Its monitor has found that it does not work.", advice },
  ),
  "resource.start-failed": event(
    "error",
    { ...FAILURE, "kind?": "text" },
    "cannot start {resource}: {reason}",
    { advice, causes: BEFORE_A_START },
  ),
  "resource.stop-failed": event(
    "error",
    { ...TROUBLE, "attempt?": "number", "retryInMs?": "number" },
    "cannot stop {resource}: {reason}; it tries again[, in {retryInMs}]",
    {
      meaning: "It may still run, so no other node takes the group.",
      advice,
      causes: {
        "group.claimed": SAME_GROUP,
        "resource.failed": SAME_GROUP,
        "isolation.judged": MAY_NOT_SERVE,
      },
    },
  ),
  "resource.promote-failed": event(
    "error",
    FAILURE,
    ({ resource, reason, failures }) => `cannot promote ${resource}: ${reason}${times(failures)}`,
    { meaning: "A copy could not be promoted.", advice },
  ),
  "resource.demote-failed": event("error", TROUBLE, "cannot demote {resource}, and stops it: {reason}", {
    advice,
  }),
  "resource.role-changed": event(
    "error",
    FAILURE,
    ({ resource, reason, failures }) =>
      `finds that the role of ${resource} has changed: ${reason}${times(failures)}`,
    { meaning: "A replica has changed its role by itself.", advice },
  ),
};

export const RESOURCE_EVENTS = {
  "resource.started": event("info", DONE, "has started {resource}[ ({tookMs})]", {
    causes: { ...BEFORE_A_START, "resource.stopped": SAME_RESOURCE },
  }),
  "resource.stopped": event("info", DONE, "has stopped {resource}[ ({tookMs})]", {
    causes: {
      // The new owner may stop resources too, before it starts them.
      "group.claimed": [ELSEWHERE, { ...SAME_GROUP, ...SOON }],
      "group.seen": [ELSEWHERE, { ...SAME_GROUP, having: { cause: "start-order" } }],
      "group.yielded": SAME_GROUP,
      "group.restarted": SAME_GROUP,
      "group.changed": SAME_GROUP,
      "group.removed": SAME_GROUP,
      "resource.failed": SAME_GROUP,
      "resource.start-failed": SAME_GROUP,
      "isolation.judged": MAY_NOT_SERVE,
      "operator.requested": requested("stop"),
      "daemon.signal": ASKS_TO_STOP,
    },
  }),
  ...RESOURCE_FAILURES,
  "resource.recovered": event("info", WORKS, "finds {resource} working again[, after {afterMs}]", {
    causes: {
      "resource.failed": SAME_GROUP,
      "resource.start-failed": SAME_GROUP,
      "resource.started": SAME_GROUP,
    },
  }),
  "resource.in-doubt": event(
    "warn",
    TROUBLE,
    "cannot tell whether {resource} works, and leaves it as it is: {reason}",
  ),
  "resource.paused": event("warn", TROUBLE, "leaves {resource} alone: {reason}", {
    meaning: "A package has stopped it and is still at work, or systemd is restarting it.",
  }),
  "resource.confirmed": event("info", WORKS, "finds that {resource} works", {
    causes: { "resource.in-doubt": SAME_RESOURCE, "resource.paused": SAME_RESOURCE },
  }),
  "resource.held-down": event(
    "warn",
    { ...RESOURCE, "failures?": "number", restartInMs: "number" },
    "waits {restartInMs} before it starts {resource}",
    { causes: { "resource.failed": SAME_RESOURCE, "resource.start-failed": SAME_RESOURCE } },
  ),
  "resource.failures-forgotten": event(
    "info",
    RESOURCE,
    "clears the failures of {resource}: they have expired",
  ),
  "resource.not-watched": event("warn", { ...RESOURCE, ...WHY }, "cannot monitor {resource}: {why}"),
  "resource.warmed": event("info", RESOURCE, "runs {resource} without serving, to be ready for a takeover"),
  "resource.warm-failed": event("warn", TROUBLE, "could not prepare {resource} for its start: {reason}"),
  "resource.reloaded": event("info", RESOURCE, "has applied new parameters to {resource} while it runs"),
  "resource.reload-failed": event(
    "warn",
    TROUBLE,
    "cannot apply new parameters to {resource}, and restarts it: {reason}",
  ),
  "resource.notify-failed": event(
    "warn",
    { ...TROUBLE, notification: "text" },
    "could not tell {resource} of {notification}, and goes on: {reason}",
  ),
  "resource.promoted": event("info", RESOURCE, "has promoted {resource}", {
    causes: {
      "group.claimed": { same: { copyOf: "copyOf" }, having: { owner: "{self}" } },
      "resource.role-changed": SAME_RESOURCE,
      "resource.started": SAME_RESOURCE,
    },
  }),
  "resource.demoted": event("info", RESOURCE, "has demoted {resource}", {
    causes: {
      "group.claimed": { same: { copyOf: "copyOf" } },
      "resource.promote-failed": SAME_RESOURCE,
      "replica.ended": { ...SOON, ...SAME_RESOURCE },
      "resource.role-changed": SAME_RESOURCE,
    },
  }),
};
