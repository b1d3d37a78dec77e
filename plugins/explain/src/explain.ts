// `systole explain`: shows from the journals why a group is where it is, or what happened to a node.
import { typed } from "@systole/core/events";
import type { Clock } from "@systole/core/ports";
import { secondsText } from "@systole/core/words";
import {
  clockText,
  type ClusterJournals,
  controlSocketPath,
  dayText,
  EXIT_CODES,
  isEmptyJournal,
  journalDirectory,
  type JournalOptions,
  journalsFor,
  jsonText,
  lastEntries,
  lastSignOf,
  type Machine,
  NAMING,
  type Output,
  paint,
  probeSocket,
  readJournal,
  sanitize,
  shownName,
  type Terminal,
  unansweredSentences,
  wallMsOf,
  widthOf,
  wrapped,
} from "@systole/daemon/internal/host";
import { entrySentence } from "@systole/sdk/daemon";
import { WITHIN_MS } from "./causes.js";
import { explain as explanationOf, knownNames, type Explanation, type Question } from "./explanation.js";
import type { Step, Timeline } from "./timelines.js";

export { entryText } from "./events.js";
export { explain as explanationIn } from "./explanation.js";

export interface ExplainOptions extends JournalOptions {
  /** Copies of other nodes' journal directories. */
  readonly journal?: readonly string[];
  /** Milliseconds since 1970. */
  readonly at?: number;
  readonly since?: number;
  readonly json?: boolean;
}

/** Returns the exit code. Throws `STORE_FAILED` when a journal may not be read. */
export async function explain(
  machine: Machine,
  name: string,
  options: ExplainOptions,
  terminal: Terminal,
): Promise<number> {
  const question = { name: shownName(name), atMs: options.at, sinceMs: options.since };
  const cluster = await enoughFor(machine.clock, question, (part) => journalsFor(machine, options, part));
  const own = journalDirectory(options.stateDir);
  const directories = [...(cluster === undefined ? [own] : []), ...(options.journal ?? [])];
  const copied = new Set(directories.map((directory) => lastEntries(machine, directory).at(-1)?.node));
  const journals = [
    ...(cluster?.journals.filter(([first]) => !copied.has(first?.node)) ?? []),
    ...directories.map((directory) => ({
      [Symbol.iterator]: () => readJournal(machine, directory),
      naming: () => readJournal(machine, directory, NAMING),
    })),
  ];
  const empty = directories.filter((directory) => isEmptyJournal(machine, directory));
  if (empty.length > 0) {
    const advice =
      "a daemon creates it when it starts; if its state is in another directory, give that with --state-dir";
    terminal.err.write(`systole explain: there is no event log in ${empty.join(", ")}: ${advice}\n`);
    return EXIT_CODES.error;
  }
  const explanation = explanationOf(journals, question);
  if (explanation === undefined) {
    const known = knownNames(journals).join(", ");
    terminal.err.write(
      `systole explain: there is no group, resource or node ${sanitize(name)}; known names: ${sanitize(known)}\n`,
    );
    return EXIT_CODES.error;
  }
  const mayHaveEnded = cluster === undefined && options.at === undefined;
  const ended = mayHaveEnded ? await endedDaemon(machine, own, explanation.runDirectories) : undefined;
  terminal.out.write(
    options.json === true
      ? jsonText(documentOf(explanation, ended, cluster))
      : `${endText(ended, terminal.out)}${explanationText(explanation, terminal.out, widthOf(terminal.out), cluster)}`,
  );
  return EXIT_CODES.ok;
}

export type ExplainDocument = ReturnType<typeof documentOf>;

const END_CHARACTERS = 256 * 1024;

/** Most questions are about the last move, so whole journals are fetched only if their ends do not show it with all its causes. */
async function enoughFor<Found extends ClusterJournals | undefined>(
  clock: Clock,
  question: Question,
  fetch: (part: { readonly characters?: number }) => Promise<Found>,
): Promise<Found> {
  const ends = await fetch({ characters: END_CHARACTERS });
  if (ends === undefined || ends.wholeSinceMs === 0) return ends;
  const { timelines = [], stands } = explanationOf(ends.journals, question) ?? {};
  const hasMove = timelines.some(({ steps }) =>
    steps.some(({ entry }) => entry.name.startsWith("resource.") && entry.fields["copyOf"] === undefined),
  );
  const neededMs =
    Math.min(question.sinceMs ?? clock.wallMs(), ...timelines.map(({ beganMs }) => beganMs)) - WITHIN_MS;
  return stands !== undefined && hasMove && neededMs > ends.wholeSinceMs ? ends : fetch({});
}

/** What is missing from the journals that were fetched. */
type Gaps = Pick<ClusterJournals, "unanswered" | "warnings">;

function endText(ended: EndedDaemon | undefined, output: Output): string {
  if (ended === undefined) return "";
  const lines = wrapped(sanitize(ended.says), "", "  ", widthOf(output));
  return `${lines.map((line) => `${paint(output, "red", line)}\n`).join("")}\n`;
}

/** The document for `--json`. `cause` is the index of a step of the same timeline. */
function documentOf(
  { timelines, timelinesLeftOut, runDirectories: _internal, ...rest }: Explanation,
  ended: EndedDaemon | undefined,
  gaps: Gaps | undefined,
) {
  return {
    ...(ended !== undefined && { endedDaemon: ended }),
    ...rest,
    unanswered: gaps?.unanswered ?? [],
    warnings: gaps?.warnings ?? [],
    ...(timelinesLeftOut > 0 && { storiesLeftOut: timelinesLeftOut }),
    stories: timelines.map(({ steps, leftOut, beganMs, endedMs, unserved }) => ({
      began: new Date(beganMs).toISOString(),
      ended: new Date(endedMs).toISOString(),
      unserved,
      ...(leftOut > 0 && { leftOut }),
      steps: steps.map(({ entry, cause }) => ({
        ...entry,
        says: entrySentence(entry).slice(entry.node.length + 1),
        cause: cause ?? null,
      })),
    })),
  };
}

interface EndedDaemon {
  readonly node: string;
  /** The journal has no regular end: the daemon was killed or crashed, or its machine lost power. */
  readonly died: boolean;
  /** The time of its last entry. */
  readonly lastSignAt: string;
  /** A sentence for people. */
  readonly says: string;
}

/**
 * Returns how the daemon that wrote the journal ended. `runDirectories`: by node. Undefined: it runs, or its journal does not name its run
 * directory.
 */
async function endedDaemon(
  machine: Machine,
  journalDirectory: string,
  runDirectories: ReadonlyMap<string, string>,
): Promise<EndedDaemon | undefined> {
  const entries = lastEntries(machine, journalDirectory);
  const last = lastSignOf(entries) ?? entries.at(-1);
  const runDirectory = runDirectories.get(last?.node ?? "");
  if (last === undefined || runDirectory === undefined) return undefined;
  if ((await probeSocket(machine, controlSocketPath(runDirectory))).kind === "alive") return undefined;
  const { node, time } = last;
  const died = lastSignOf(entries) !== undefined;
  const atMs = wallMsOf(last);
  const when = `${dayText(atMs)} ${clockText(atMs)}`;
  const how = died
    ? `it was killed or crashed, or its machine lost power, after ${when}`
    : `at ${when} it ${entrySentence(last).slice(last.node.length + 1)}`;
  return { node, died, lastSignAt: time, says: `the daemon of ${node} is not running: ${how}` };
}

/** Steps that are shown of one timeline. A longer one shows its beginning and its end. */
const MAX_STEPS = 60;
const CLOCK_WIDTH = "10:02:11.412  ".length;

/** The text for people, with local times, wrapped at `width` columns. */
export function explanationText(
  explanation: Explanation,
  output: Output,
  width: number,
  gaps?: Gaps,
): string {
  const { subject, stands, timelines, timelinesLeftOut } = explanation;
  const name = subject.kind === "group" ? subject.key : subject.name;
  const lines = wrapped(
    sanitize(stands ?? `the event log does not show the state of ${name}`),
    "",
    "  ",
    width,
  );
  const head = lines.map((line) => paint(output, "bold", line));
  if (timelines.length === 0) head.push("  the event log has no events about it in that time");
  if (timelinesLeftOut > 0)
    head.push(
      `  ${timelinesLeftOut} earlier timelines are left out; --at shows the last one before a given time`,
    );
  return [
    ...head,
    ...timelines.flatMap((timeline) => timelineLines(timeline, output, width)),
    ...remarks(explanation, gaps).flatMap((text) => ["", ...wrapped(sanitize(text), "", "", width)]),
  ]
    .map((line) => `${line}\n`)
    .join("");
}

function timelineLines(timeline: Timeline, output: Output, width: number): readonly string[] {
  const { steps, leftOut, beganMs, unserved, seenBy } = timeline;
  const lines = ["", paint(output, "bold", dayText(beganMs))];
  const left = steps.length - MAX_STEPS;
  const shown = steps.flatMap((step, at) => {
    if (left <= 0 || at < MAX_STEPS / 2 || at >= MAX_STEPS / 2 + left) return linesOf(step, beganMs, width);
    const gap = { ms: wallMsOf(step.entry), lines: [`${" ".repeat(CLOCK_WIDTH)}… ${left + leftOut} more …`] };
    return at === MAX_STEPS / 2 ? [gap] : [];
  });
  // Events that are noticed only later, such as the last status message of a node, are sorted by their own time.
  lines.push(...shown.toSorted((one, other) => one.ms - other.ms).flatMap((line) => line.lines));
  for (const { group, ms } of unserved) {
    const outage = `${sanitize(group)} was not served for ${secondsText(ms)}, as seen by ${seenBy}`;
    lines.push(...wrapped(outage, `${" ".repeat(CLOCK_WIDTH)}= `, " ".repeat(CLOCK_WIDTH + 2), width));
  }
  return lines;
}

interface TimedLines {
  readonly ms: number;
  readonly lines: readonly string[];
}

function linesOf({ entry, cause }: Step, beganMs: number, width: number): readonly TimedLines[] {
  const ms = wallMsOf(entry);
  const { name, fields } = typed(entry);
  const { node: lost = "", silentMs } = name === "node.changed" ? fields : {};
  const lastMs = typeof silentMs === "number" ? ms - silentMs : undefined;
  const isFirst = cause === undefined && lastMs === undefined;
  const last = `${lost} sends its last heartbeat`;
  return [
    ...(lastMs === undefined ? [] : [linesAt(lastMs, lastMs <= beganMs, last, width)]),
    linesAt(ms, isFirst, entrySentence(entry), width),
  ];
}

function linesAt(ms: number, isFirst: boolean, text: string, width: number): TimedLines {
  const mark = isFirst ? "" : "→ ";
  const indent = " ".repeat(CLOCK_WIDTH + mark.length);
  return { ms, lines: wrapped(sanitize(text), `${clockText(ms)}  ${mark}`, indent, width) };
}

function remarks({ seenBy, notAsked }: Explanation, gaps: Gaps | undefined): readonly string[] {
  const { unanswered = [], warnings = [] } = gaps ?? {};
  if (notAsked.length === 0) return warnings;
  const seen = `This shows only what ${seenBy.join(", ")} saw`;
  const reasons = unansweredSentences(unanswered.filter(({ node }) => notAsked.includes(node)));
  if (gaps !== undefined) return [`${[seen, ...reasons].join("; ")}.`, ...warnings];
  const journals = notAsked.length === 1 ? "the event log" : "the event logs";
  return [`${seen}. To see more, add ${journals} of ${notAsked.join(", ")} with --journal.`];
}
