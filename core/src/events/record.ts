// Events about the cluster state, and about the files that the nodes keep the same.
import { defineEvent as event } from "../ports/events.js";
import { GROUP, REASON, SOON, WHY } from "./parts.js";

export const RECORD_EVENTS = {
  "configuration.agreed": event(
    "info",
    { version: "number" },
    "reads the configuration that the cluster has agreed on",
    { causes: { "record.changed": SOON } },
  ),
  "record.changed": event(
    "info",
    { version: "number", what: "text", "asked?": "text" },
    "records for the whole cluster: {what} (version {version})",
    {
      causes: { "operator.requested": { ...SOON, lacking: { kind: ["stop", "restart", "restart-daemon"] } } },
    },
  ),
  "record.voters": event(
    "info",
    { by: ["consensus", "merge"], voters: "list", "needsThisNode?": "flag" },
    ({ by, voters }) =>
      by === "consensus"
        ? `sees that the voters on the cluster state are ${voters.join(" and ")}`
        : "sees that the cluster state has no voters any more",
    { meaning: "The voters on the cluster state have changed." },
  ),
  "record.recovered": event(
    "error",
    { without: "list", "advice?": "text" },
    "lets the cluster state go on without the votes of {without}",
  ),
  "record.replaced": event(
    "warn",
    { version: "number", by: "text", from: "text", lost: "list", instead: "list", "advice?": "text" },
    "joins two cluster states (version {version})[; not in force: {lost}][; in force: {instead}]",
    { meaning: "Two sides have changed a setting differently." },
  ),
  "record.refused": event("error", { from: "text", ...WHY }, "refuses the cluster state of {from}: {why}"),
  "record.unusable": event(
    "warn",
    { ...WHY, advice: "text" },
    "cannot use the cluster state on its disk: {why}; {advice}",
  ),
};

const CHANGES = { ...GROUP, changes: "text" } as const;

export const FILE_EVENTS = {
  "sync.version-made": event("info", CHANGES, "offers the changed files of {group}: {changes}"),
  "sync.paths-added": event(
    "info",
    { ...GROUP, paths: "text" },
    "adds {paths} to the files of {group}, because its service uses them",
  ),
  "sync.received": event(
    "info",
    { ...CHANGES, from: "text" },
    "receives files of {group} from {from}: {changes}",
  ),
  "sync.restored": event(
    "info",
    { ...GROUP, version: "number" },
    "puts version {version} of the files of {group} back",
  ),
  "sync.failed": event("warn", { ...GROUP, ...REASON }, "cannot copy the files of {group}: {reason}"),
  "sync.recovered": event("info", GROUP, "copies the files of {group} again"),
  "sync.edits-replaced": event(
    "warn",
    { ...GROUP, edits: "text", advice: "text" },
    "replaces its own edits of the files of {group}: {edits}; {advice}",
  ),
  "sync.tested-in-place": event(
    "warn",
    { ...GROUP, ...WHY },
    "can test the files of {group} only when they are in place: {why}",
  ),
  "sync.undone": event(
    "warn",
    CHANGES,
    "puts the former files of {group} back after a failed copy: {changes}",
  ),
};
