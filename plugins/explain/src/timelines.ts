// Groups the entries of a journal into timelines: an event without a known cause, and all its consequences for a group or a node. Reads entry by
// entry, and keeps only those that the answer needs.
import { typed } from "@systole/core/events";
import { type Change } from "@systole/core/spans";
import { wallMsOf, type JournalEntry } from "@systole/daemon/internal/host";
import { CAUSES, REACH, RecentCauses, type Placed } from "./causes.js";
import { ReplayedSpans, type Return } from "./replayed-spans.js";

export type Subject =
  | { readonly kind: "group"; readonly key: string }
  | { readonly kind: "node"; readonly name: string };

export interface Step {
  readonly entry: JournalEntry;
  /** Index of the step that caused it. Undefined: it has no known cause, or that step is left out. */
  readonly cause: number | undefined;
}

export interface Timeline {
  /** In the order of time, the first cause first. */
  readonly steps: readonly Step[];
  /** The number of steps left out of the middle of a long timeline. */
  readonly leftOut: number;
  readonly beganMs: number;
  readonly endedMs: number;
  /** How long each group was not served meanwhile. */
  readonly unserved: readonly { readonly group: string; readonly ms: number }[];
  /** The first node that saw the end of `unserved`. */
  readonly seenBy: string | undefined;
}

/** Steps that are kept of one timeline. A longer one keeps its first and last half of them. */
const TIMELINE_STEPS = 1000;
/** Steps of all timelines together. Beyond that, the oldest timelines are left out. */
const ALL_STEPS = 20_000;
/** Within this time other nodes hear what a node has done. */
const ECHO_MS = 2000;
const MOVES = /^group\.(claimed|yielded|seen)/;
/** A new warm standby follows each move, and would hide it. */
const ACTS = /^resource\.(?!warmed)/;

/** Whether an entry is about the group or one of its copies. */
function isOf({ fields }: JournalEntry, key: string): boolean {
  return fields["group"] === key || fields["copyOf"] === key;
}

/** Whether an entry is about the group or node in question. */
function concerns(entry: JournalEntry, subject: Subject): boolean {
  const { node, name, fields } = entry;
  if (subject.kind === "group") return isOf(entry, subject.key);
  if (fields["node"] === subject.name || fields["owner"] === subject.name) return name !== "daemon.starting";
  return node === subject.name && /^(self|isolation|daemon)\./.test(name) && name !== "daemon.starting";
}

/** Whether an entry belongs into the timeline. That of a group leaves out entries about other groups. */
function isPart(entry: JournalEntry, subject: Subject): boolean {
  return subject.kind === "node" || entry.fields["group"] === undefined || isOf(entry, subject.key);
}

/** Whether an entry is shown. `group.seen` mostly repeats the starts and stops of the same node, and is shown only where it adds something. */
function isShown(entry: JournalEntry, cause: JournalEntry | undefined): boolean {
  const { node } = entry;
  const { name, fields } = typed(entry);
  if (name !== "group.seen" || cause === undefined) return true;
  const { owner, state } = fields;
  if (owner === node && (fields.cause === "start-order" || cause.name === "node.changed")) return true;
  if (owner === node || owner === null) return state === "failed";
  return state === "started" || state === "failed";
}

interface KeptStep extends Placed {
  /** `at` of the nearest cause that is shown. */
  readonly causeAt: number | undefined;
}

/** A timeline that may still grow. */
class OpenTimeline {
  steps: KeptStep[] = [];
  leftOut = 0;
  readonly returns: Return[] = [];
  /** `at` of the last entry that belongs to it, shown or not. */
  lastAt = 0;
  concerned = false;
  /** It contains a start or stop of a resource. */
  acts = false;
  /** It contains a move of a group or the loss of a node. */
  moves = false;
  /** It contains what a daemon has found out about the end of the one before it. */
  tellsDeath = false;
  beganMs = Number.POSITIVE_INFINITY;
  endedMs = Number.NEGATIVE_INFINITY;

  add(step: KeptStep): void {
    const { name, fields } = step.entry;
    this.moves ||=
      MOVES.test(name) || ACTS.test(name) || (name === "node.changed" && fields["reason"] === "silent");
    this.acts ||= ACTS.test(name);
    this.tellsDeath ||= name === "daemon.died";
    this.beganMs = Math.min(this.beganMs, step.wallMs);
    this.endedMs = Math.max(this.endedMs, step.wallMs);
    this.steps.push(step);
    // Removing many steps at a time is cheaper than one by one.
    const over = this.steps.length - TIMELINE_STEPS;
    if (over < TIMELINE_STEPS / 2) return;
    this.steps.splice(TIMELINE_STEPS / 2, over);
    this.leftOut += over;
  }

  /** The node of the first cause. */
  get node(): string | undefined {
    return this.steps[0]?.entry.node;
  }

  /** When the fault happened: the death of a node is noticed later. */
  get faultMs(): number {
    return Math.min(
      ...this.steps.map(({ wallMs, entry }) => wallMs - (Number(entry.fields["silentMs"]) || 0)),
    );
  }

  finished(changeOf: (seen: Return) => Change | undefined): Timeline {
    const gaps = [...new Set(this.returns.flatMap((one) => changeOf(one) ?? []))];
    const unserved = gaps.flatMap(({ group, unservedMs: ms }) => (ms > 0 ? [{ group, ms }] : []));
    const seenBy = unserved.length > 0 ? this.returns[0]?.node : undefined;
    const place = new Map(this.steps.map(({ at }, index) => [at, index]));
    const steps = this.steps.map(({ entry, causeAt }) => ({ entry, cause: place.get(causeAt ?? -1) }));
    const { leftOut, beganMs, endedMs } = this;
    return { steps, leftOut, beganMs, endedMs, unserved, seenBy };
  }
}

interface Item extends Placed {
  readonly timeline: OpenTimeline;
  /** `at` of the entry itself if it is shown, else of the nearest cause that is. */
  readonly shownAt: number | undefined;
}

interface FoundTimelines {
  /** In the order in which they ended. */
  readonly timelines: readonly Timeline[];
  /** The number of older timelines that are left out. */
  readonly leftOut: number;
}

export class Timelines {
  private readonly recent = new RecentCauses<Item>();
  private readonly spans = new ReplayedSpans();
  private readonly open = new Set<OpenTimeline>();
  private ended: OpenTimeline[] = [];
  private leftOut = 0;
  private count = 0;

  /** `sinceMs`: return every timeline that ended since then; absent: only the last one. */
  constructor(
    private readonly subject: Subject,
    private readonly sinceMs: number | undefined,
  ) {}

  /** Add the entries of several journals in the order of time. */
  add(entry: JournalEntry): void {
    // The replay makes this entry anew, also from journals that lack it.
    if (typed(entry).name === "group.served") return;
    const at = this.count;
    const wallMs = wallMsOf(entry);
    this.count += 1;
    if (at % REACH === 0) this.forget(at);
    const cause = this.recent.causeOf({ entry, at, wallMs });
    if (this.spans.isCatchingUp(entry)) return void this.spans.add(entry);
    const returns = this.spans
      .add(entry)
      .filter(({ group }) => this.subject.kind === "node" || group === this.subject.key);
    const concerned = concerns(entry, this.subject);
    const mayBeCause = CAUSES.has(entry.name);
    if (cause === undefined && !concerned && !mayBeCause) return;
    const timeline = cause?.timeline ?? new OpenTimeline();
    timeline.lastAt = at;
    timeline.concerned ||= concerned;
    let shownAt = cause?.shownAt;
    if (isPart(entry, this.subject)) {
      if (timeline.returns.length < TIMELINE_STEPS) timeline.returns.push(...returns);
      const isBystander =
        entry.name === "group.seen" &&
        cause !== undefined &&
        entry.fields["owner"] !== entry.node &&
        !timeline.steps.some((step) => step.entry.node === entry.node);
      if (!isBystander && isShown(entry, cause?.entry)) {
        timeline.add({ entry, at, wallMs, causeAt: shownAt });
        shownAt = at;
      }
    }
    if (mayBeCause) this.recent.add({ entry, at, wallMs, timeline, shownAt });
    if (cause === undefined && mayBeCause) this.open.add(timeline);
    else if (cause === undefined) this.end(timeline);
  }

  found(): FoundTimelines {
    for (const timeline of this.open) this.end(timeline);
    this.keepWanted();
    const timelines = this.sinceMs === undefined ? lastOf(this.ended) : this.ended;
    const changeOf = this.spans.finish();
    return { timelines: timelines.map((timeline) => timeline.finished(changeOf)), leftOut: this.leftOut };
  }

  /** Ends timelines whose last entry is too old to cause anything. */
  private forget(at: number): void {
    this.recent.forget(at);
    for (const timeline of this.open) {
      if (timeline.lastAt >= at - REACH) continue;
      this.open.delete(timeline);
      this.end(timeline);
    }
    this.keepWanted();
  }

  private end(timeline: OpenTimeline): void {
    const { sinceMs = Number.NEGATIVE_INFINITY } = this;
    if (timeline.concerned && timeline.steps.length > 0 && timeline.endedMs >= sinceMs)
      this.ended.push(timeline);
  }

  /** Keeps only those ended timelines that the answer may need. */
  private keepWanted(): void {
    this.ended = this.ended.toSorted((one, other) => one.endedMs - other.endedMs);
    if (this.sinceMs === undefined) this.ended = candidates(this.ended);
    let steps = this.ended.reduce((sum, timeline) => sum + timeline.steps.length, 0);
    const first = this.ended.findIndex((timeline) => {
      if (steps <= ALL_STEPS) return true;
      steps -= timeline.steps.length;
      return false;
    });
    if (first <= 0) return;
    this.ended = this.ended.slice(first);
    this.leftOut += first;
  }
}

/** The timelines among which `lastOf` may choose, whatever entries follow. */
function candidates(timelines: readonly OpenTimeline[]): OpenTimeline[] {
  const last = [timelines.findLast(({ moves }) => moves), ...lastActs(timelines), timelines.at(-1)];
  return timelines.filter((timeline) => last.includes(timeline));
}

/** Of each node, the last timeline that began there with starts or stops, or with the death of its daemon. */
function lastActs(timelines: readonly OpenTimeline[]): readonly OpenTimeline[] {
  const telling = timelines.filter(({ acts, tellsDeath }) => acts || tellsDeath);
  return [...new Map(telling.map((timeline) => [timeline.node, timeline])).values()];
}

/** Chooses the last timeline, with what other nodes did meanwhile. One with starts or stops comes before one that only shows how other nodes saw them at the same time. */
function lastOf(timelines: readonly OpenTimeline[]): readonly OpenTimeline[] {
  const last = timelines.findLast(({ moves }) => moves);
  const done = timelines.findLast(({ acts }) => acts);
  const main =
    last !== undefined &&
    done !== undefined &&
    done.endedMs + (done.node === last.node ? 0 : ECHO_MS) >= last.beganMs
      ? done
      : (last ?? timelines.at(-1));
  if (main === undefined) return [];
  const meanwhile = lastActs(timelines).filter(
    ({ node, endedMs }) => node !== main.node && endedMs >= main.faultMs,
  );
  return [...meanwhile, main].toSorted((one, other) => one.beganMs - other.beganMs);
}
