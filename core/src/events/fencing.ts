// Events about fencing and the watchdog.
import { defineEvent as event } from "../ports/events.js";
import { GROUP, NODE, REASON, requested, SAME_GROUP, SAME_NODE, WHY } from "./parts.js";

const ANSWER = { ...NODE, device: "text", action: "text", "tookMs?": "number", "reason?": "text" } as const;
const OF_A_CASE = {
  "fence.needed": SAME_NODE,
  "fence.failed": SAME_NODE,
  "operator.requested": { ...requested("fence", "fence-confirm"), ...SAME_NODE },
} as const;

export const FENCE_EVENTS = {
  "fence.needed": event(
    "warn",
    { ...NODE, ...WHY, "delayMs?": "number" },
    "must fence {node}: {why}[; it waits {delayMs} first]",
    { causes: { "node.changed": SAME_NODE, "operator.requested": { ...requested("fence"), ...SAME_NODE } } },
  ),
  "fence.device-done": event("info", ANSWER, "has fenced {node} with {device}[ ({tookMs})]", {
    causes: OF_A_CASE,
  }),
  "fence.device-failed": event(
    ["warn", "error"],
    ANSWER,
    "could not fence {node} with {device}[: {reason}]",
    {
      causes: OF_A_CASE,
    },
  ),
  "fence.not-verified": event(
    "warn",
    ANSWER,
    "learns from {device} that {node} is fenced, but it may still be on[: {reason}]",
    { causes: OF_A_CASE },
  ),
  "fence.hook-failed": event(
    "warn",
    { ...NODE, when: "text", program: "text", required: "flag", ...REASON },
    "finds that {program} has failed {when} fencing {node}: {reason}",
  ),
  "fence.done": event(
    "warn",
    { ...NODE, by: "text", how: "text", "why?": "text", "tookMs?": "number" },
    "counts {node} as fenced: {how}[ ({tookMs})]",
    { causes: { ...OF_A_CASE, "fence.device-done": SAME_NODE, "fence.not-verified": SAME_NODE } },
  ),
  "fence.failed": event(
    "error",
    { ...NODE, ...REASON, "attempt?": "number", "retryInMs?": "number" },
    "could not fence {node}: {reason}[; it tries again, in {retryInMs}]",
    { causes: { ...OF_A_CASE, "fence.device-failed": SAME_NODE } },
  ),
  "fence.given-up": event(
    "error",
    { ...NODE, attempts: "number" },
    "gives up fencing {node}: an operator must switch it off",
    { advice: "switch {node} off, then run `systole fence confirm {node}`", causes: OF_A_CASE },
  ),
  "fence.abandoned": event("info", { ...NODE, ...WHY }, "no longer has to fence {node}: {why}", {
    causes: { ...OF_A_CASE, "node.changed": SAME_NODE },
  }),
  "fence.node-back": event(
    "info",
    { ...NODE, ...WHY },
    "reaches {node} again, which was fenced and has restarted",
    { causes: { "fence.done": SAME_NODE } },
  ),
  "fence.lied": event(
    "error",
    { ...NODE, risk: "text" },
    "finds that {node} was not fenced, although its fence device reported success",
    { advice: "check the device with `systole fence test {node}`", causes: { "fence.done": SAME_NODE } },
  ),
  "fence.asked": event(
    "error",
    { ...NODE, ...GROUP, ...WHY },
    "asks to be fenced, because of {group}: {why}",
    {
      causes: { "resource.failed": SAME_GROUP, "resource.stop-failed": SAME_GROUP },
    },
  ),
  "fence.not-configured": event(
    ["warn", "error"],
    { ...NODE, "risk?": "text", "group?": "text", "why?": "text" },
    "cannot fence {node}: no fence device is configured",
  ),
  "watchdog.starved": event(
    "error",
    { "reason?": "text", "timeoutSeconds?": "number" },
    "no longer feeds its watchdog[, which resets it within {timeoutSeconds}s][: {reason}]",
  ),
  "watchdog.fed-again": event("info", {}, "feeds its watchdog again", {
    meaning: "It has stopped its groups in time, or may serve again.",
  }),
  "watchdog.reset": event("error", { action: "text", ...REASON }, "resets itself at once: {reason}"),
};
