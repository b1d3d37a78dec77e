// The events that this plugin writes to the log.
import { defineEvent as event, eventReporter, type Logger } from "@systole/sdk";

export const EVENTS = {
  "address.assigned": event(
    "info",
    { address: "text", from: "text", tookMs: "number" },
    "has the cloud deliver {address} here",
  ),
  "address.cloud-failed": event(
    "warn",
    { address: "text", error: "text" },
    "asks the cloud again for {address}: {error}",
  ),
  "address.contested": event(
    "warn",
    { address: "text", interface: "text", mac: "text", claims: "number", answers: "number" },
    "reaches {mac} claim {address}",
  ),
  "address.drain-expired": event(
    "warn",
    { address: "text", tookMs: "number", ended: "number", cut: "number", advice: "text" },
    "drops {cut} connections to {address} at the end of a drain",
  ),
  "address.forfeited": event(
    "error",
    { address: "text", interface: "text", silentMs: "number" },
    "was so late that another node may have {address}",
  ),
  "address.given-up": event(
    "error",
    { address: "text", interface: "text", putBacks: "number" },
    "gives up {address}, which something else keeps removing",
  ),
  "address.lapsed": event(
    "warn",
    { address: "text", interface: "text", renewedAfterMs: "number" },
    "was late, so {address} was removed for a moment",
  ),
  "address.lease-extended": event(
    "warn",
    { leaseMs: "number", addresses: "number", why: "text" },
    "extends the lease of its virtual IPs to {leaseMs}",
  ),
  "address.not-handed-over": event(
    "warn",
    { address: "text", interface: "text", error: "text" },
    "drops connections to {address} in a switchover: {error}",
  ),
  "address.not-tickled": event(
    "warn",
    { address: "text", error: "text" },
    "cannot tell the clients of {address} about a failover: {error}",
  ),
  "address.put-back": event(
    "warn",
    { address: "text", interface: "text", times: "number" },
    "puts back {address}, which something else has removed",
  ),
  "address.tickled": event(
    "info",
    { address: "text", connections: "number" },
    "tells {connections} clients of {address} that their connections are gone",
  ),
};

export const reportTo = (log: Logger) => eventReporter(EVENTS, log, { logOnly: true });
