// Decides when an incident gets a message. Pure.
//
//   message  when
//   opened   the cluster has settled after the first fault, or has not within `LONGEST_WAIT_MS`
//   updated  the same after news: another subject has failed, the severity has changed, or a part is over. Pauses grow.
//   closed   every fault has ended, every group is served, and nothing has come back for `calmMs`
//
// Invariant: each message tells the whole incident, so it replaces all earlier ones.
//
// The beginning of an outage is never put off. What bounds the messages about a group that flaps is that the end of its outage waits for `calmMs`.
import { elapsedMs, isLive, isUnserved } from "./correlate.js";
import { incidentFields, severityOf, type Teller } from "./incident-words.js";
import { type Incident, type IncidentFields, isOpen, isPresent } from "./ledger.js";

/** The cluster has settled when nothing has changed for this long. */
const QUIET_MS = 3000;
const LONGEST_WAIT_MS = 30_000;
/** The pause after the first message. It triples with each further one. */
const FIRST_PAUSE_MS = 10_000;
const LONGEST_PAUSE_MS = 3_600_000;

export interface Circumstances extends Teller {
  /** False: groups are moving, a further fault is likely, or other nodes may know better. */
  readonly isSettled: boolean;
  /** An outage has begun, and will be an incident in a few seconds if it stays. */
  readonly isOutageNear: boolean;
}

export interface Announcement {
  readonly name: "incident.opened" | "incident.updated" | "incident.closed";
  readonly fields: IncidentFields;
}

/** Returns the incident as it is afterwards, and the message to send now, if any. */
export function announce(incident: Incident, now: Circumstances): readonly [Incident, Announcement?] {
  if (!isOpen(incident)) return [incident];
  const { nowMs } = now;
  const { told, faults, effects, activeMs, dueMs = nowMs } = incident;
  const isOver = !faults.some((fault) => isLive(fault, incident, nowMs)) && !effects.some(isUnserved);
  if (told !== undefined && isOver) return tell({ ...incident, closedMs: nowMs }, "incident.closed", now);
  if (!hasNews(incident, nowMs)) return [{ ...incident, dueMs: undefined }];
  const isSettled = now.isSettled && elapsedMs(activeMs, nowMs) >= QUIET_MS;
  // An update would be the first message to mention that outage.
  if (now.isOutageNear && told?.fields.severity === "warning") return [{ ...incident, dueMs }];
  if (isPausing(incident, nowMs) || (!isSettled && elapsedMs(dueMs, nowMs) < LONGEST_WAIT_MS))
    return [{ ...incident, dueMs }];
  return tell(incident, told === undefined ? "incident.opened" : "incident.updated", now);
}

function tell(
  before: Incident,
  name: Announcement["name"],
  now: Circumstances,
): readonly [Incident, Announcement] {
  const { calmMs, outageCalmMs = calmMs } = before;
  const incident = severityOf(before) === "critical" ? { ...before, calmMs: outageCalmMs } : before;
  const fields = incidentFields(incident, now);
  const told = { by: now.self, atMs: now.nowMs, marks: marksOf(incident, now.nowMs), fields };
  // Of a closed incident only the subjects are needed.
  const effects = isOpen(incident) ? incident.effects : [];
  return [
    { ...incident, effects, dueMs: undefined, told },
    { name, fields },
  ];
}

function isPausing(incident: Incident, nowMs: number): boolean {
  if (incident.told === undefined) return false;
  const { atMs, fields } = incident.told;
  if (severityOf(incident) === "critical" && fields.severity !== "critical") return false;
  return elapsedMs(atMs, nowMs) < Math.min(FIRST_PAUSE_MS * 3 ** (fields.number - 1), LONGEST_PAUSE_MS);
}

/** What a message tells: each subject that has failed, whether it still does, and whether for the 3rd, 9th, 27th … time. */
function marksOf(incident: Incident, nowMs: number): string[] {
  const marks = incident.faults
    .filter((fault) => isLive(fault, incident, nowMs))
    // The severity tells an outage.
    .filter(({ isOutage }) => !isOutage)
    .flatMap((fault) => [
      ...Array.from(fault.times.toString(3), (_, digit) => `${digit} ${fault.subject}`),
      ...(isPresent(fault) ? [`present ${fault.subject}`] : []),
    ]);
  return [...new Set(marks)];
}

function hasNews(incident: Incident, nowMs: number): boolean {
  const { told, faults, calmMs, activeMs } = incident;
  if (told === undefined) return true;
  const marks = marksOf(incident, nowMs);
  if (marks.some((mark) => !told.marks.includes(mark))) return true;
  const isEnding = !faults.some(isPresent);
  const severity = severityOf(incident);
  // If no fault is left, the last message tells that the outage is over.
  if (severity !== told.fields.severity)
    return severity === "critical" || (!isEnding && elapsedMs(activeMs, nowMs) >= calmMs);
  const isOver = (mark: string): boolean =>
    mark.startsWith("present ") && !marks.includes(mark.replace("present", "0"));
  return !isEnding && told.marks.some(isOver);
}
