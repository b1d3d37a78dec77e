// The ledger: the open and recent incidents of a cluster. One node writes it, and all keep a copy, so that any of them can continue. Nodes that do not reach
// each other write it at the same time. A version vector detects that, and one of the two ledgers prevails. It is not in the cluster state, because a side
// without a quorum must report too.
import * as v from "valibot";

const Severity = v.picklist(["warning", "critical"]);

/** The fields of the events `incident.*`. */
export const IncidentFields = v.object({
  incident: v.string(),
  cluster: v.string(),
  /** Of the message, from 1. */
  number: v.number(),
  severity: Severity,
  /** Of all its messages so far. */
  severities: v.array(Severity),
  began: v.string(),
  title: v.string(),
  text: v.string(),
  /** Incidents that the other side of a partition has reported for the same fault. They get no further message. */
  merged: v.array(v.string()),
});
export type IncidentFields = v.InferOutput<typeof IncidentFields>;

const described = {
  id: v.string(),
  /** What has failed, such as `node alpha`. Faults with one subject are one piece of news. */
  subject: v.string(),
  /** The only node that can see it. Absent: all can. */
  node: v.optional(v.string()),
  isOutage: v.boolean(),
  /** What is wrong. Absent: `text` says no more. */
  title: v.optional(v.string()),
  text: v.string(),
  advice: v.optional(v.string()),
  /** The time of the last event that has shown it. */
  eventMs: v.optional(v.number()),
};

/**
 * What a node sees wrong.
 *
 * | state      | meaning                                           | begins a fault | keeps a fault |
 * |------------|---------------------------------------------------|----------------|---------------|
 * | `expected` | a planned change may cause it, for a while        | no             | yes           |
 * | `young`    | it will be `lasting` in a few seconds, if it stays | no             | yes           |
 * | `lasting`  | a problem of the status                           | yes            | yes           |
 * | `past`     | an event                                          | yes            | no            |
 */
export const Finding = v.object({
  ...described,
  state: v.picklist(["expected", "young", "lasting", "past"]),
});
export type Finding = v.InferOutput<typeof Finding>;

const Fault = v.object({ ...described, times: v.number(), endedMs: v.optional(v.number()) });
export type Fault = v.InferOutput<typeof Fault>;

/** The request of an operator that keeps a group from being started. */
export const Held = v.picklist(["maintenance", "disabled"]);

/** What an incident has done to a group. */
const Effect = v.object({
  group: v.string(),
  /** The nodes that have served it, the latest last. */
  path: v.array(v.string()),
  /** The longest time without service that has ended. */
  waitedMs: v.number(),
  /** Absent: it is served, or disabled. */
  unservedSinceMs: v.optional(v.number()),
  held: v.optional(Held),
});
export type Effect = v.InferOutput<typeof Effect>;

/** Times are those of the wall clock. */
const Incident = v.object({
  id: v.string(),
  beganMs: v.number(),
  /** When it got its latest fault. */
  grownMs: v.number(),
  /** When a fault last began or ended, or a group moved. */
  activeMs: v.number(),
  /** How long a fault must have ended before it is over. */
  calmMs: v.number(),
  /** Replaces `calmMs` when a message tells of an outage. Absent: a version before 2.0 has written it. */
  outageCalmMs: v.optional(v.number()),
  faults: v.array(Fault),
  effects: v.array(Effect),
  merged: v.array(v.string()),
  /** Since when it has news that no message has told. */
  dueMs: v.optional(v.number()),
  /** The last message, and the news that it has covered. */
  told: v.optional(
    v.object({ by: v.string(), atMs: v.number(), marks: v.array(v.string()), fields: IncidentFields }),
  ),
  closedMs: v.optional(v.number()),
});
export type Incident = v.InferOutput<typeof Incident>;

export const Ledger = v.object({
  /** By node: how often it has written. */
  versions: v.record(v.string(), v.number()),
  /** The last writer, its wall time, and whether it was cut off or not allowed to serve. */
  by: v.string(),
  atMs: v.number(),
  isApart: v.boolean(),
  incidents: v.array(Incident),
});
export type Ledger = v.InferOutput<typeof Ledger>;

export const EMPTY_LEDGER: Ledger = { versions: {}, by: "", atMs: 0, isApart: false, incidents: [] };

export const subjectOfNode = (name: string): string => `node ${name}`;
export const isLossOfNode = ({ id }: Pick<Fault, "id">): boolean => id.startsWith("node-silent ");
export const isOpen = ({ closedMs }: Incident): boolean => closedMs === undefined;
export const isPresent = ({ endedMs }: Fault): boolean => endedMs === undefined;

/** Both nodes of an exchange get the same result. A side that has served prevails, and else the later write. */
export function mergeLedgers(own: Ledger, other: Ledger): Ledger {
  if (includes(own, other)) return own;
  if (includes(other, own)) return other;
  const order = Number(own.isApart) - Number(other.isApart) || other.atMs - own.atMs;
  const isOwnBetter = order === 0 ? own.by <= other.by : order < 0;
  const [winner, loser] = isOwnBetter ? [own, other] : [other, own];
  const versions = { ...loser.versions };
  for (const [node, count] of Object.entries(winner.versions))
    versions[node] = Math.max(count, versions[node] ?? 0);
  // Each side has an incident about the loss of the other. That of the winner tells both.
  const partition = winner.incidents.findLast((one) => isOpen(one) && isAboutNodes(one));
  const unknown = loser.incidents.filter(({ id }) => !winner.incidents.some((one) => one.id === id));
  const rivals = partition === undefined ? [] : unknown.filter((one) => isOpen(one) && isAboutNodes(one));
  const merged = rivals.flatMap((one) => [...one.merged, ...(one.told === undefined ? [] : [one.id])]);
  const incidents = [
    ...unknown.filter((one) => !rivals.includes(one)),
    ...winner.incidents.map((one) =>
      one === partition ? { ...one, merged: [...new Set([...one.merged, ...merged])] } : one,
    ),
  ];
  return { ...winner, versions, incidents };
}

/** Whether `ledger` has seen every write of `other`. */
function includes(ledger: Ledger, other: Ledger): boolean {
  return Object.entries(other.versions).every(([node, count]) => (ledger.versions[node] ?? 0) >= count);
}

function isAboutNodes({ faults }: Incident): boolean {
  return faults.some(({ subject }) => subject.startsWith(subjectOfNode("")));
}
