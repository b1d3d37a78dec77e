// Events and explanations of all nodes, as the sentences that the web UI shows.
import { resolve } from "node:path";
import { Mutex } from "@systole/core/ports";
import * as v from "valibot";
import {
  clusterJournals,
  inTime,
  type JournalEntry,
  type Machine,
  sanitize,
  unansweredSentences,
} from "@systole/daemon/internal/host";
import { parseMoment, runSystole } from "@systole/daemon/internal";
import { entrySentence } from "@systole/sdk/daemon";
import type { ExplainDocument } from "@systole/explain/port";

const EXPLAIN_MS = 60_000;
const MAX_EXPLANATION_BYTES = 64 * 1024 * 1024;
/** @limit Web server: Events that the web UI shows. It names the command that shows more. */
const MAX_EVENTS = 500;
const MAX_TIMELINES = 50;
/** A step that is this much older than a mark belongs to an earlier one. */
const CAUSE_MS = 15_000;
const ACTS = /^(resource\.|group\.claimed)/;

const Since = v.pipe(v.string(), v.regex(/^\d{1,3}[hd]$/, "write hours or days, such as 1h or 7d"));
/** Milliseconds since 1970. */
const Moment = v.pipe(
  v.string(),
  v.regex(/^\d{1,14}$/, "write milliseconds since 1970"),
  v.transform((ms) => new Date(Number(ms)).toISOString()),
);
export const Period = v.object({ since: Since });
export const TimelineQuestion = v.object({
  name: v.pipe(v.string(), v.minLength(1), v.maxLength(1024)),
  since: v.optional(Since),
  from: v.optional(Moment),
  to: v.optional(Moment),
  /** The end of the mark before the one from `from` to `to`. */
  after: v.optional(Moment),
});

/** An event for people. */
interface Told extends Pick<JournalEntry, "seq" | "time" | "level"> {
  readonly text: string;
}

interface Sources {
  /** Nodes whose journals were read. */
  readonly seenBy: readonly string[];
  /** What is left out and why, as sentences. */
  readonly missing: readonly string[];
}

export interface EventList extends Sources {
  readonly events: readonly Told[];
}

export interface TimelineList extends Sources {
  readonly timelines: readonly {
    readonly beganMs: number;
    readonly unservedMs: number;
    readonly steps: readonly Told[];
    readonly leftOut: number;
  }[];
}

export function shownEventOf(entry: JournalEntry): Told {
  const { seq, time, level } = entry;
  return { seq, time, level, text: sanitize(entrySentence(entry)) };
}

/** Reads the journals of all nodes for one question at a time, because they can be large. */
export class Journals {
  readonly #reads = new Mutex();

  /** `signal` aborts when the server ends. */
  constructor(
    private readonly machine: Machine,
    private readonly runDirectory: string,
    private readonly signal: AbortSignal,
  ) {}

  async events({ since }: v.InferOutput<typeof Period>): Promise<EventList> {
    const sinceMs = parseMoment(since, this.machine.clock.wallMs());
    const found = await this.#reads.run(() => clusterJournals(this.machine, this.runDirectory, { sinceMs }));
    const latest = [...inTime(found.journals.map((journal) => journal.slice(-MAX_EVENTS)))].slice(
      -MAX_EVENTS,
    );
    const leftOut = found.journals.reduce((sum, { length }) => sum + length, 0) - latest.length;
    return {
      seenBy: Object.keys(found.afterSeq),
      missing: gapsOf(found, leftOut),
      events: latest.map(shownEventOf),
    };
  }

  /** Runs `systole explain` as a process, because its search for causes would delay the health checks. */
  async timelines({
    name,
    since,
    from = since,
    to,
    after,
  }: v.InferOutput<typeof TimelineQuestion>): Promise<TimelineList> {
    const period = [
      ...(from === undefined ? [] : [`--since=${from}`]),
      ...(to === undefined ? [] : [`--at=${to}`]),
    ];
    const args = ["explain", "--json", `--run-dir=${resolve(this.runDirectory)}`, ...period, "--", name];
    const limits = { timeoutMs: EXPLAIN_MS, maxOutputBytes: MAX_EXPLANATION_BYTES, signal: this.signal };
    const { exitCode, document, stderr } = await this.#reads.run(() =>
      runSystole(this.machine, args, limits),
    );
    if (exitCode !== 0)
      throw new Error(
        stderr.trim() || "the event logs were not read in time; run `systole explain` in a terminal",
      );
    const found = document as ExplainDocument;
    const wanted =
      to === undefined
        ? found.stories
        : timelinesOfMark(found.stories, Date.parse(from ?? "") || 0, Date.parse(after ?? "") || 0);
    const timelines = wanted.slice(-MAX_TIMELINES).map(({ began, unserved, steps, leftOut = 0 }) => ({
      beganMs: Date.parse(began),
      unservedMs: Math.max(0, ...unserved.map(({ ms }) => ms)),
      steps: steps.map(shownEventOf),
      leftOut,
    }));
    const leftOut = (found.storiesLeftOut ?? 0) + wanted.length - timelines.length;
    return { seenBy: found.seenBy, missing: gapsOf(found, leftOut), timelines };
  }
}

/** In the order in which they began. Those in which nodes only watch are left out, unless the journals have no others. `afterMs`: the end of the previous mark. */
export function timelinesOfMark(
  all: ExplainDocument["stories"],
  fromMs: number,
  afterMs = 0,
): ExplainDocument["stories"] {
  const isOfPrevious = ({ began, steps }: (typeof all)[number]): boolean =>
    Date.parse(began) < afterMs &&
    !steps.some(({ name, time }) => name === "group.claimed" && Date.parse(time) > afterMs);
  const timelines = all
    .filter((timeline) => !isOfPrevious(timeline))
    .map((timeline) => {
      const steps = timeline.steps.filter(
        ({ time }) => Date.parse(time) >= Math.max(afterMs, fromMs - CAUSE_MS),
      );
      return { ...timeline, steps, began: steps[0]?.time ?? timeline.began };
    })
    .toSorted((one, other) => Date.parse(one.began) - Date.parse(other.began));
  const acts = timelines.filter(({ steps }) => steps.some(({ name }) => ACTS.test(name)));
  return acts.length > 0 ? acts : timelines;
}

function gapsOf(
  { unanswered, warnings }: Pick<ExplainDocument, "unanswered" | "warnings">,
  leftOut: number,
): readonly string[] {
  const earlier =
    leftOut > 0 ? [`${leftOut} earlier entries are left out; the command below shows more`] : [];
  return [...unansweredSentences(unanswered), ...warnings, ...earlier];
}
