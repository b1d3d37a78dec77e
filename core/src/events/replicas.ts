// Events about the copies of a replicated service. The node of the copy reports them.
import { defineEvent as event } from "../ports/events.js";
import { REASON, SOON } from "./parts.js";

const COPY = { resource: "text" } as const;
const REPLACED = { ...COPY, from: "text", "tookMs?": "number" } as const;
const SAME_COPY = { same: { resource: "resource" } } as const;
const IN_A_RESTART = { "resource.stopped": { ...SOON, ...SAME_COPY } } as const;

export const REPLICA_EVENTS = {
  "replica.ended": event(
    "error",
    { ...COPY, ...REASON },
    "has found that the server of {resource} has ended: {reason}",
    {
      meaning: "It is started again as a standby. If it was the primary, another replica is promoted.",
      causes: IN_A_RESTART,
    },
  ),
  "replica.step-failed": event(
    "warn",
    { ...COPY, step: "text", ...REASON },
    "could not {step} {resource}, and tries again: {reason}",
    { causes: IN_A_RESTART },
  ),
  "replica.elected": event(
    "info",
    { ...COPY, term: "number", position: "number" },
    "has every acknowledged write of {resource}, and begins term {term}",
  ),
  "replica.forced": event(
    "warn",
    { ...COPY, term: "number" },
    "has made its replica of {resource} the only one that counts, because an operator has accepted a loss",
  ),
  "replica.synchronous": event(
    "info",
    { ...COPY, nodes: "list", count: "number" },
    "acknowledges a write to {resource} when it is on {count} of {nodes}",
  ),
  "replica.alone": event("warn", COPY, "acknowledges writes to {resource} without a standby", {
    advice: "bring a standby back: until then these writes are on one disk, and no other node takes over",
  }),
  "replica.settings-replaced": event(
    "warn",
    { ...COPY, names: "list" },
    "has replaced its own change of {names} with the settings of the primary of {resource}",
    { advice: "make the change on the primary, or among this node's own settings" },
  ),
  "replica.rewound": event(
    "warn",
    REPLACED,
    "has rewound its replica of {resource} to follow {from}[ ({tookMs})]",
    {
      meaning: "The copy had writes that were never acknowledged.",
      causes: { "replica.ended": SAME_COPY },
    },
  ),
  "replica.copied": event("info", REPLACED, "has copied {resource} from {from}[ ({tookMs})]"),
};
