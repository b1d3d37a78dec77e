// `systole history`: a strip of characters for each group, and the list of what happened.
import { durationText } from "@systole/core/ports";
import { type Period, type Span } from "@systole/core/spans";
import {
  EXIT_CODES,
  jsonText,
  type Machine,
  momentText,
  type Output,
  sanitize,
  sentenceLines,
  type Terminal,
  unansweredSentences,
  wideTable,
  widthOf,
} from "@systole/daemon/internal/host";
import { clusterHistory, type HistoryDocument } from "./history-document.js";

const DAY_MS = 86_400_000;
const STRIP_COLUMNS = 40;
const MAX_MARKS = 50;
const SIGNS = { unserved: "!", off: "-", unknown: "?", several: "+" } as const;
const MEANINGS = {
  "!": "not served",
  "-": "not expected to serve",
  "?": "no record",
  "+": "several nodes",
};

export interface HistoryOptions {
  readonly runDir: string;
  /** Milliseconds since 1970. */
  readonly since?: number;
  readonly json?: boolean;
}

/** Returns the exit code. Throws as `clusterHistory` does. */
export async function history(
  machine: Machine,
  names: readonly string[],
  options: HistoryOptions,
  terminal: Terminal,
): Promise<number> {
  const whole = await clusterHistory(
    machine,
    options.runDir,
    options.since ?? machine.clock.wallMs() - DAY_MS,
  );
  const known = whole.groups.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    const text = `there is no group ${unknown}; the groups are ${known.join(", ")}`;
    terminal.err.write(`systole history: ${sanitize(text)}\n`);
    return EXIT_CODES.error;
  }
  const isWanted = (name: string): boolean => names.includes(name);
  const groups = whole.groups.filter(({ name }) => isWanted(name));
  const marks = whole.marks.filter((mark) => mark.groups.some(isWanted));
  const document = names.length === 0 ? whole : { ...whole, groups, marks };
  terminal.out.write(options.json === true ? jsonText(document) : historyText(document, terminal.out));
  return EXIT_CODES.ok;
}

export function historyText(document: HistoryDocument, output: Output): string {
  const { cluster, fromMs, toMs, groups, marks, unanswered } = document;
  const letters = lettersOf(groups.flatMap(({ spans }) => spans.flatMap(({ nodes }) => nodes)));
  const rows = groups.map(({ name, spans, servedPercent, unservedMs }) => ({
    cells: [
      name,
      stripOf(spans, document, letters),
      servedPercent === null ? "-" : `${servedPercent} %`,
      unservedMs === 0 ? "-" : durationText(unservedMs),
    ],
  }));
  const legend = [...[...letters].map(([node, letter]) => [letter, node]), ...Object.entries(MEANINGS)]
    .filter(([sign = ""]) => rows.some(({ cells }) => cells[1]?.includes(sign)))
    .map((pair) => pair.join(" "));
  const room = { output, textColumns: widthOf(output) };
  const lines = (text: string, mark = ""): readonly string[] =>
    sentenceLines({ text, indent: "", mark }, room);
  const earlier = marks.length - MAX_MARKS;
  return [
    ...lines(`${cluster} from ${momentText(fromMs)} to ${momentText(toMs)}`),
    "",
    wideTable(["GROUP", "SERVED BY", "SERVED", "UNSERVED"], rows, output),
    ...lines(legend.join(", ")),
    "",
    ...(earlier > 0 ? lines(`${earlier} earlier changes are left out; --json has all`) : []),
    ...(marks.length === 0 ? ["Nothing has happened."] : []),
    ...marks
      .slice(-MAX_MARKS)
      .flatMap((one) => lines(one.text, `${momentText(one.fromMs)}  ${one.kind.padEnd(8)}  `)),
    ...unansweredSentences(unanswered).flatMap((sentence) => [
      "",
      ...lines(`This history is incomplete, because ${sentence}.`),
    ]),
    "",
  ].join("\n");
}

/** By node: the first character of its name after the part that all have in common, or else any that is free. */
function lettersOf(all: readonly string[]): ReadonlyMap<string, string> {
  const nodes = [...new Set(all)].toSorted();
  const [first = "", last = ""] = [nodes[0], nodes.at(-1)];
  const common = Math.max(
    0,
    Array.from(first).findIndex((letter, index) => letter !== last[index]),
  );
  const letters = new Map<string, string>();
  for (const node of nodes) {
    const wanted = `${node.slice(common)}abcdefghijklmnopqrstuvwxyz0123456789`.match(/[a-z\d]/g) ?? [];
    letters.set(node, wanted.find((letter) => ![...letters.values()].includes(letter)) ?? "#");
  }
  return letters;
}

/** A column shows a gap however short it was, and else the span with which it ends. */
function stripOf(
  spans: readonly Span[],
  { fromMs, toMs }: Period,
  letters: ReadonlyMap<string, string>,
): string {
  const columnOf = (ms: number): number =>
    Math.min(STRIP_COLUMNS - 1, Math.floor((STRIP_COLUMNS * (ms - fromMs)) / Math.max(1, toMs - fromMs)));
  const strip = Array<string>(STRIP_COLUMNS).fill(SIGNS.unknown);
  const gaps = spans.filter(({ state }) => state === "unserved");
  for (const { state, nodes, ...span } of [...spans, ...gaps]) {
    const server = nodes.length > 1 ? SIGNS.several : letters.get(nodes[0] ?? "");
    strip.fill(
      state === "served" ? (server ?? "") : SIGNS[state],
      columnOf(span.fromMs),
      columnOf(span.toMs) + 1,
    );
  }
  return strip.join("");
}
