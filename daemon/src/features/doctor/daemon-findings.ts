// Turns the alerts of the daemon's status into findings about the next failover.
import type { Finding as Found } from "@systole/core/ports";
import { declarationOf } from "../../node/problems/problems.js";
import type { Alert } from "../../node/status/status-schema.js";

/** An alert with what it means for a failover. */
export type Finding = Alert & Pick<Found, "matters" | "advice">;

/** The defaults are for the alerts of a daemon of another version. */
export function findingOf(alert: Alert): Finding {
  const { matters = "The next fault may cause an outage." } = declarationOf(alert);
  return { ...alert, matters, advice: alert.advice ?? "Run `systole status` for details." };
}
