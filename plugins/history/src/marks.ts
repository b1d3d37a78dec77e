// Finds what happened in a period: one mark for each update, each drill, and each failure or move, however many groups it has changed.
import { firstOnes } from "@systole/core";
import { durationText } from "@systole/core/ports";
import {
  ALL_IN_STANDBY,
  type Change,
  NO_DAEMON,
  offlineFault,
  type Period,
  SEAM_MS,
} from "@systole/core/spans";
import { groupBy } from "@systole/daemon/internal/host";
import type { Action, Job } from "./node-history.js";

/** A change belongs to the mark before it if it begins at most `afterMs` after that has ended, and `withinMs` after it has begun. */
const TOGETHER = { afterMs: 2000, withinMs: 120_000 } as const;

export interface Mark extends Period {
  /** `outage`: a failure after which no group has moved. `move`: a switchover, or a planned restart. */
  readonly kind: "failover" | "outage" | "move" | "update" | "drill";
  /** Of an update or a drill; see `Job`. */
  readonly result?: string;
  /** Of a `move`, or an outage because of a standby: who has asked for it. Absent: no operator has, or the user is not known. */
  readonly user?: string;
  readonly text: string;
  /** The groups that it has changed, and that of a drill. */
  readonly groups: readonly string[];
  readonly changes: readonly Change[];
}

/** In the order of time. `jobs`: each once. */
export function marksOf(
  changes: readonly Change[],
  jobs: readonly Job[],
  actions: readonly Action[],
  period: Period,
): readonly Mark[] {
  const ofJobs = new Map(jobs.map((job): [Job, Change[]] => [job, []]));
  const others: Mark[] = [];
  // That clients cannot reach a group is an outage of its own, also right after a switchover.
  const kinds = [...groupBy(changes, ({ ranOn }) => ranOn === undefined)];
  for (const together of kinds.flatMap(([, those]) => simultaneous(those))) {
    const mark = markOf(together, period);
    // A failure is part of a drill, but not of an update.
    const job = jobs.find(
      (one) => isDuring(mark, one, period) && (one.kind === "drill" || mark.kind === "move"),
    );
    if (job === undefined) others.push(withUser(mark, actions));
    else ofJobs.get(job)?.push(...together);
  }
  return [...others, ...[...ofJobs].map(([job, own]) => jobMark(job, own, period))]
    .filter(({ toMs }) => toMs >= period.fromMs)
    .toSorted((one, other) => one.fromMs - other.fromMs);
}

function simultaneous(changes: readonly Change[]): readonly (readonly Change[])[] {
  const sets: Change[][] = [];
  let [lastMs, latestMs] = [Number.NEGATIVE_INFINITY, 0];
  for (const change of changes.toSorted((one, other) => one.fromMs - other.fromMs)) {
    if (change.fromMs > Math.min(lastMs, latestMs) || isAnotherFault(change, sets.at(-1) ?? [])) {
      sets.push([]);
      [lastMs, latestMs] = [0, change.fromMs + TOGETHER.withinMs];
    }
    sets.at(-1)?.push(change);
    lastMs = Math.max(lastMs, change.toMs + TOGETHER.afterMs);
  }
  return sets;
}

/** Whether it has a cause of its own, and only happens while those changes last. */
function isAnotherFault({ group, fault, fromMs }: Change, earlier: readonly Change[]): boolean {
  const isRelated = (one: Change): boolean =>
    one.group === group || one.fault === fault || fromMs - one.fromMs <= TOGETHER.afterMs;
  return fault !== undefined && !earlier.some(isRelated);
}

function endOf({ result, atMs }: Job, period: Period): number {
  return result === "running" ? period.toMs : atMs;
}

function isDuring({ fromMs }: Mark, job: Job, period: Period): boolean {
  return fromMs >= job.fromMs && fromMs <= endOf(job, period);
}

/** Names the user whose command was under way when a planned change began. */
function withUser(mark: Mark, actions: readonly Action[]): Mark {
  const action = actions
    .filter(({ fromMs, toMs = fromMs }) => fromMs - SEAM_MS <= mark.fromMs && mark.fromMs <= toMs + SEAM_MS)
    .toSorted((one, other) => Math.abs(one.fromMs - mark.fromMs) - Math.abs(other.fromMs - mark.fromMs))[0];
  const isAsked = mark.kind === "move" || mark.changes.some(({ fault }) => fault === ALL_IN_STANDBY);
  if (!isAsked || action === undefined) return mark;
  return { ...mark, user: action.user, text: `${mark.text}; requested by ${action.user}` };
}

function markOf(changes: readonly Change[], period: Period): Mark {
  const fault = changes.some(({ twiceMs }) => twiceMs > 0) ? "network partition" : faultsIn(changes);
  const isFailure =
    fault !== undefined || changes.some(({ from, to }) => from.length === 0 || to.length === 0);
  const isOngoing = changes.some(
    ({ to, toMs, unservedMs }) => to.length === 0 && unservedMs > 0 && toMs === period.toMs,
  );
  const outcomes = outcomesOf(changes);
  const hasMoved = changes.some(({ from, to }) => from.length > 0 && to.some((node) => !from.includes(node)));
  return {
    kind: !isFailure
      ? "move"
      : hasMoved && fault !== NO_DAEMON && fault !== ALL_IN_STANDBY
        ? "failover"
        : "outage",
    fromMs: changes[0]?.fromMs ?? 0,
    toMs: changes.reduce((last, { toMs }) => Math.max(last, toMs), 0),
    text: `${fault === undefined ? "" : `${fault}: `}${outcomes}; ${isOngoing ? "the outage is not over" : costOf(changes)}`,
    groups: groupsIn(changes),
    changes,
  };
}

export function jobMark(job: Job, changes: readonly Change[], period: Period): Mark {
  const { kind, result, fromMs, group, fault, gapMs } = job;
  const what = kind === "update" ? "an update" : `a drill of ${group ?? "a group"} (${fault})`;
  const how = {
    running: "is under way",
    done: "is done",
    refused: "was refused",
    abandoned: "was abandoned",
  };
  const measured =
    gapMs === 0 ? "its client saw no gap" : `its client saw a gap of ${durationText(gapMs ?? 0)}`;
  const cost = gapMs === undefined ? costOf(changes) : measured;
  const moves = kind === "update" ? `${changes.length} ${changes.length === 1 ? "move" : "moves"}, ` : "";
  const said = `${what} ${Reflect.get(how, result) ?? `has ${result}`}`;
  return {
    kind,
    result,
    fromMs,
    toMs: endOf(job, period),
    text: changes.length === 0 && gapMs === undefined ? said : `${said}; ${moves}${cost}`,
    groups: [...new Set([...groupsIn(changes), ...(group === undefined ? [] : [group])])],
    changes,
  };
}

/** The first fault, and each node that went offline afterwards. */
function faultsIn(changes: readonly Change[]): string | undefined {
  const first = changes.find(({ fault }) => fault !== undefined);
  const later = new Set(
    changes.flatMap(({ offlineNode: node }) => (node === first?.offlineNode ? [] : (node ?? []))),
  );
  return first && [first, ...[...later].map(offlineFault)].map(({ fault }) => fault).join("; then ");
}

function groupsIn(changes: readonly Change[]): readonly string[] {
  return [...new Set(changes.map(({ group }) => group))];
}

/** The greatest sum of one group. */
function greatest(changes: readonly Change[], key: "unservedMs" | "twiceMs"): number {
  const sums = new Map<string, number>();
  for (const change of changes) sums.set(change.group, (sums.get(change.group) ?? 0) + change[key]);
  return Math.max(0, ...sums.values());
}

/** `web, db moved to bravo, 12 groups restarted on alpha`. */
function outcomesOf(changes: readonly Change[]): string {
  const byGroup = new Map<string, Change>();
  for (const change of changes) {
    const { from, twiceMs } = byGroup.get(change.group) ?? change;
    byGroup.set(change.group, { ...change, from, twiceMs: Math.max(twiceMs, change.twiceMs) });
  }
  const said = [...groupBy(byGroup.values(), outcomeOf)].map(
    ([outcome, those]) =>
      `${those.length > 2 ? `${those.length} groups` : groupsIn(those).join(" and ")} ${outcome}`,
  );
  return firstOnes(said).join(", ");
}

function outcomeOf({ from, to, twiceMs, ranOn }: Change): string {
  if (ranOn !== undefined && [...from, ...to].every((node) => ranOn.includes(node)))
    return `kept running on ${ranOn.join(" and ")}`;
  if (to.length === 0 && ranOn !== undefined) return `moved to ${ranOn.join(" and ")}`;
  if (to.length === 0) return twiceMs > 0 ? "ran twice" : "stopped";
  if (from.length === 0) return `started on ${to.join(" and ")}`;
  if (to.some((node) => !from.includes(node))) return `moved to ${to.join(" and ")}`;
  return `${twiceMs > 0 ? "stayed" : "restarted"} on ${to.join(" and ")}`;
}

function costOf(changes: readonly Change[]): string {
  const [unservedMs, twiceMs] = [greatest(changes, "unservedMs"), greatest(changes, "twiceMs")];
  const upTo = groupsIn(changes).length > 1 ? "up to " : "";
  const costs = [
    ...(unservedMs > 0 ? [`not served for ${upTo}${durationText(unservedMs)}`] : []),
    ...(twiceMs > 0 ? [`split brain for ${upTo}${durationText(twiceMs)}`] : []),
  ];
  return costs.join(", ") || "no gap";
}
