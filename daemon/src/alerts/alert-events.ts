// The events that can be chosen for alerts: by name, or by the kinds of Pacemaker's alerts.
import type { JournalEntry } from "../journal/journal-entry.js";

/** In Pacemaker's order. Without a choice, alerts are sent for the first three, as in Pacemaker. */
export const ALERT_KINDS = ["node", "fencing", "resource", "attribute"] as const;
export type AlertKind = (typeof ALERT_KINDS)[number];
export const DEFAULT_KINDS: readonly AlertKind[] = ["node", "fencing", "resource"];

/** The event of `systole alerts test`. It cannot be chosen. */
export const TEST_EVENT = "alert.test";

const RESOURCE: ReadonlySet<string> = new Set([
  "resource.started",
  "resource.stopped",
  "resource.promoted",
  "resource.demoted",
  "resource.start-failed",
  "resource.stop-failed",
  "resource.promote-failed",
  "resource.demote-failed",
  "resource.role-changed",
  "resource.failed",
  "resource.recovered",
]);

/** Returns the kind of an event. Undefined: Pacemaker has no such alert, so the event can only be chosen by its name. */
export function kindOf({ name, fields }: Pick<JournalEntry, "name" | "fields">): AlertKind | undefined {
  if (name === "node.changed")
    return fields["to"] === "active" || fields["to"] === "dead" ? "node" : undefined;
  if (name === "fence.done" || name === "fence.failed") return "fencing";
  if (name === "record.changed") return "attribute";
  return RESOURCE.has(name) ? "resource" : undefined;
}

/** Whether `on` chooses the event, by its name or its kind. */
export function isChosen(entry: Pick<JournalEntry, "name" | "fields">, on: readonly string[]): boolean {
  return on.includes(entry.name) || on.some((word) => word === kindOf(entry));
}

/** The events of docs/events.md, without those that are only logged for debugging. */
export const EVENT_NAMES: readonly string[] = [
  "node.changed",
  "node.late",
  "node.suspected",
  "node.name-taken",
  "node.uuid-copied",
  "node.expelled",
  "nodes.added",
  "nodes.deleted",
  "nodes.differ",
  "nodes.edit-refused",
  "link.changed",
  "link.hinted",
  "partition.healed",
  "isolation.judged",
  "coordinator.changed",
  "protocol.chosen",
  "status.unknown",
  "self.cut-off",
  "self.reconnected",
  "self.late",
  "self.suspended",
  "self.steal",
  "self.pressure",
  "self.suspected",
  "self.doubts",
  "medium.failed",
  "medium.recovered",
  "medium.send-failed",
  "update.started",
  "update.ended",
  "update.stopped",
  "drill.started",
  "drill.passed",
  "drill.failed",
  "group.claimed",
  "group.yielded",
  "group.moved-after-failures",
  "group.start-failed",
  "group.elsewhere",
  "group.elsewhere-gone",
  "group.restarted",
  "group.cleaned-up",
  "group.added",
  "group.changed",
  "group.removed",
  "resource.started",
  "resource.stopped",
  "resource.start-failed",
  "resource.stop-failed",
  "resource.failed",
  "resource.recovered",
  "resource.held-down",
  "resource.failures-forgotten",
  "resource.not-watched",
  "resource.warm-failed",
  "resource.promoted",
  "resource.demoted",
  "resource.promote-failed",
  "resource.demote-failed",
  "resource.role-changed",
  "fence.needed",
  "fence.device-done",
  "fence.device-failed",
  "fence.not-verified",
  "fence.hook-failed",
  "fence.done",
  "fence.failed",
  "fence.given-up",
  "fence.abandoned",
  "fence.node-back",
  "fence.lied",
  "fence.asked",
  "fence.not-configured",
  "configuration.agreed",
  "record.changed",
  "record.replaced",
  "record.refused",
  "record.unusable",
  "frame.refused",
  "message.foreign",
  "message.incomplete",
  "message.replayed",
  "message.too-large",
  "messages.lost",
  "message.irretrievable",
  "r1.takeover",
  "r1.takeover-done",
  "r1.unclaimed-taken",
  "r1.peer-left",
  "r1.peer-fenced",
  "r1.fenced",
  "r1.fence-failed",
  "r1.fence-missing",
  "r1.fence-abandoned",
  "r1.start-failed",
  "r1.stop-failed",
  "r1.group-failing",
  "r1.failed-group-stays",
  "r1.standby-asked",
  "r1.standby-offered",
  "r1.standby-given",
  "r1.standby-taken",
  "r1.standby-cancelled",
  "r1.standby-ignored",
  "r1.standby-message-ignored",
  "r1.takeover-ignored",
  "r1.own-groups-elsewhere",
  "r1.both-own",
  "r1.both-own-asked",
  "r1.both-own-settled",
  "r1.ipfail-postponed",
  "r1.ip-request-refused",
  "r1.more-than-two-nodes",
];
