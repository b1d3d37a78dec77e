// The events that this plugin writes to the log.
import { defineEvent as event, eventReporter, type Logger } from "@systole/sdk";

export const EVENTS = {
  "address.rules-lost": event("error", { error: "text" }, "cannot restore the rules of a move: {error}"),
  "address.rules-restored": event(
    "warn",
    { addresses: "text", why: "text" },
    "restores the deleted rules of a move",
  ),
  "address.rules-unprotected": event("warn", { why: "text" }, "cannot protect the rules of a move"),
  "guard.failing": event(
    "error",
    { "pid?": "number", code: "json", signal: "json", againAfterMs: "number" },
    "sees its VIP guard exit repeatedly",
  ),
  "guard.removed": event(
    "warn",
    { addresses: "text", silentMs: "number" },
    "was late, so its guard has removed {addresses}",
  ),
};

export const reportTo = (log: Logger) => eventReporter(EVENTS, log, { logOnly: true });
