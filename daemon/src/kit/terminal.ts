// Text for terminals: colours, wrapped sentences, tables and times. Tests replace the terminal and read its output.
import { splitAtCommands } from "@systole/core/command-lines";
import { type Output, paint, sanitize, type Style, type Terminal } from "@systole/core/text";

export * from "@systole/core/text";

function outputOf(stream: NodeJS.WriteStream): Output {
  // A reader that has closed the pipe (`systole status | head`) is not an error.
  stream.on("error", () => undefined);
  return {
    write: (text) => void stream.write(text),
    hasColours: stream.isTTY && !process.env["NO_COLOR"] && process.env["TERM"] !== "dumb",
    isLive: stream.isTTY === true && process.env["TERM"] !== "dumb",
    columns: () => (stream.isTTY ? stream.columns : undefined),
    rows: () => (stream.isTTY ? stream.rows : undefined),
  };
}

const MIN_COLUMNS = 40;
const USUAL_COLUMNS = 80;

/** The width for text, in columns: that of the terminal, but at least 40. */
export function widthOf(output: Output): number {
  return Math.max(MIN_COLUMNS, output.columns?.() ?? USUAL_COLUMNS);
}

/** stdout and stderr of this process. */
export function processTerminal(): Terminal {
  return { out: outputOf(process.stdout), err: outputOf(process.stderr) };
}

// Wrapped text.

/** Columns at which `wrappedText` wraps. */
export const WIDTH = 80;

/** Wraps at blanks outside of commands. The first line begins with `first`, the others with `indent`. A word wider than the line gets a line of its own. */
export function wrapped(text: string, first: string, indent: string, width: number): readonly string[] {
  const lines: string[] = [];
  let begin = first;
  let line = first;
  for (const word of wordsOf(text)) {
    if (line !== begin && columnsOf(line) + 1 + columnsOf(word) > width) {
      lines.push(line);
      begin = indent;
      line = indent;
    }
    line += line === begin ? word : ` ${word}`;
  }
  return [...lines, line];
}

/** A command counts as one word, because a line break would end it in a shell. */
function wordsOf(text: string): readonly string[] {
  const words: string[] = [];
  for (const [index, part] of splitAtCommands(text).entries()) {
    const [first = "", ...others] = index % 2 === 0 ? part.split(" ") : [part];
    words.push((words.pop() ?? "") + first, ...others);
  }
  return words;
}

/** Wraps each line of `text` and replaces its control characters. Every resulting line begins with `indent` and ends with a newline. */
export function wrappedText(text: string, indent: string): string {
  const lines = text.split("\n").flatMap((paragraph) => wrapped(sanitize(paragraph), indent, indent, WIDTH));
  return lines.map((line) => `${line.trimEnd()}\n`).join("");
}

// Tables.

export interface Row {
  readonly cells: readonly string[];
  /** Applies to the cell with that index; without an index, to the whole row. */
  readonly style?: { readonly style: Style; readonly cell?: number };
}

export interface Sentence {
  readonly text: string;
  readonly indent: string;
  /** Text before the first line, e.g. `! `. The following lines are indented by its width. */
  readonly mark?: string;
  readonly style?: Style;
}

export interface Room {
  readonly output: Output;
  /** Columns of the terminal. Infinity in a file or pipe, so that no name is cut. */
  readonly columns: number;
  /** Where sentences are wrapped. */
  readonly textColumns: number;
  /** Between two columns. Absent: one blank. */
  readonly gap?: string;
}

/** Formats rows and sentences as complete lines. `least` is the minimum width of each column, unless the terminal is too narrow. */
export function tableText(lines: readonly (Row | Sentence)[], least: readonly number[], room: Room): string {
  const rows = lines.flatMap((line) => ("cells" in line ? [line.cells.map(sanitize)] : []));
  const widths = widthsOf(rows, least, room.columns);
  return lines
    .flatMap((line) => ("cells" in line ? rowText(line, widths, room) : sentenceLines(line, room)))
    .map((line) => `${line}\n`)
    .join("");
}

/** A table in which nothing is cut. Empty without rows. */
export function wideTable(heading: readonly string[], rows: readonly Row[], output: Output): string {
  const head: readonly Row[] =
    heading.length > 0 && rows.length > 0 ? [{ cells: heading, style: { style: "bold" } }] : [];
  const room = { output, columns: Infinity, textColumns: Infinity, gap: "  " };
  return tableText([...head, ...rows], rows[0]?.cells.map(() => 0) ?? [], room);
}

/** What `--json` prints. */
export function jsonText(document: unknown): string {
  return `${JSON.stringify(document, undefined, 2)}\n`;
}

/** Wraps a sentence into lines without newlines. A line that is still wider than `most` is cut. */
export function sentenceLines(
  { text, indent, mark = "", style }: Sentence,
  { output, textColumns }: Pick<Room, "output" | "textColumns">,
  most: number = Number.POSITIVE_INFINITY,
): readonly string[] {
  const further = indent + " ".repeat(mark.length);
  const lines = wrapped(sanitize(text), indent + mark, further, textColumns).map((line) =>
    columnsOf(line) > most ? fitted(line, most) : line,
  );
  return style === undefined ? lines : lines.map((line) => paint(output, style, line));
}

function widthsOf(
  rows: readonly (readonly string[])[],
  least: readonly number[],
  columns: number,
): readonly number[] {
  const widths = least.map((width, at) =>
    Math.max(width, ...rows.map((cells) => columnsOf(cells[at] ?? ""))),
  );
  const room = columns - (widths.length - 1);
  // The widest column is shortened.
  for (let over = widths.reduce((sum, width) => sum + width, 0) - room; over > 0; over -= 1) {
    const widest = widths.indexOf(Math.max(...widths));
    widths[widest] = (widths[widest] ?? 1) - 1;
  }
  return widths;
}

function rowText({ cells, style }: Row, widths: readonly number[], { output, gap = " " }: Room): string {
  const shown = cells.map((text, at) => {
    const cell = fitted(text, widths[at] ?? 0);
    const padded = at === cells.length - 1 ? cell.trimEnd() : cell;
    return style?.cell === at ? paint(output, style.style, padded) : padded;
  });
  const line = shown.join(gap);
  return style !== undefined && style.cell === undefined ? paint(output, style.style, line) : line;
}

/** Pads or shortens the text to exactly `width` columns. */
export function fitted(text: string, width: number): string {
  let shown = sanitize(text);
  if (columnsOf(shown) > width) {
    let left = width - 1;
    shown = `${[...shown].filter((one) => (left -= columnsOf(one)) >= 0).join("")}…`;
  }
  return shown + " ".repeat(Math.max(0, width - columnsOf(shown)));
}

/** The main blocks of wide characters in Unicode's East Asian Width, and emoji. */
const WIDE =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\uff01-\uff60\u{1f300}-\u{1faff}\u{20000}-\u{3fffd}]/gu;

function columnsOf(text: string): number {
  return /^[ -~]*$/.test(text)
    ? text.length
    : [...text.replaceAll(/\p{Mn}/gu, "").replaceAll(WIDE, "  ")].length;
}
