// The tree into which files of keepalived and Pacemaker are parsed. It records what the conversion has read, so that everything else is reported.
import { SystoleError } from "@systole/sdk";
import { shownLine, type SourceFile } from "@systole/sdk/daemon";
import { splitLines } from "./values.js";

export interface Place {
  readonly path: string;
  /** 0: the file as a whole. */
  readonly line: number;
}

export interface Line extends Place {
  readonly text: string;
}

export const MAX_DEPTH = 32;
/** @limit Configuration: Lines that `convert` reads. */
export const MAX_LINES = 50_000;
export const MAX_LINE_CHARACTERS = 65_536;

/** The files cannot be converted. The message says where, why, and what to do. */
export class Unreadable extends SystoleError {
  constructor(at: Place, message: string) {
    super("CONFIG_INVALID", `${placeText(at)}: ${message}`);
  }
}

export function placeText({ path, line }: Place): string {
  return line === 0 ? path : `${path}:${line}`;
}

export interface Advice {
  readonly text: string;
  /** Nothing is lost, and the operator has nothing to do. */
  readonly isNeedless?: boolean;
}

/** Advice for statements that were not read, by the key. The first match counts. */
export type AdviceTable = readonly (readonly [key: RegExp, advice: Advice])[];

export interface Leftover {
  readonly advice: Advice;
  /** The place and the text, without secrets. */
  readonly quote?: string;
}

export const SECRET_NAME = /pass(?!w(or)?d_(script|method|file))|secret|token|community|api_?key/i;
const MAX_QUOTED = 200;

/** A line, a block, an element or an attribute. Methods that return children or words mark them as read. */
export class Statement {
  readonly children: Statement[] = [];
  #isRead = false;
  private wordsRead = 0;
  #advice: Advice | undefined;
  private readonly depth: number;

  constructor(
    readonly key: string,
    readonly words: readonly string[],
    readonly at: Place,
    readonly parent?: Statement,
  ) {
    this.depth = parent === undefined ? 0 : parent.depth + 1;
    if (this.depth > MAX_DEPTH)
      throw new Unreadable(at, `more than ${MAX_DEPTH} levels are nested; check that each block is closed`);
  }

  add(key: string, words: readonly string[] = [], at: Place = this.at): Statement {
    const child = new Statement(key, words, at, this);
    this.children.push(child);
    return child;
  }

  /** Adds a child for each value that is defined. */
  set(values: Readonly<Record<string, string | undefined>>): this {
    for (const [key, value] of Object.entries(values)) if (value !== undefined) this.add(key, [value]);
    return this;
  }

  /** Finds a child without marking it. */
  peek(key: string): Statement | undefined {
    return this.children.findLast((child) => child.key === key);
  }

  /** Marks the key and the first word, which is a name or a value. */
  take(): this {
    this.#isRead = true;
    this.wordsRead = Math.max(1, this.wordsRead);
    return this;
  }

  takeWords(): readonly string[] {
    this.take().wordsRead = this.words.length;
    return this.words;
  }

  /** Marks everything below too. */
  takeWhole(): void {
    this.takeWords();
    for (const child of this.children) child.takeWhole();
  }

  get first(): string {
    return this.words[0] ?? "";
  }

  all(...keys: readonly string[]): readonly Statement[] {
    return this.children.filter(({ key }) => keys.includes(key)).map((child) => child.take());
  }

  /** The unmarked children of all blocks with these keys. */
  inside(...keys: readonly string[]): readonly Statement[] {
    return this.all(...keys).flatMap(({ children }) => children);
  }

  one(key: string): Statement | undefined {
    return this.peek(key)?.take();
  }

  value(key: string): string | undefined {
    return this.one(key)?.first;
  }

  /** The first word as `parse` reads it. A word that it cannot read is reported. */
  as<Value>(parse: (text: string) => Value | undefined): Value | undefined {
    return (
      parse(this.first) ??
      this.report("Systole cannot use this value, so the default applies. Correct it, and convert again.")
    );
  }

  /** Reports the statement as a whole, whether it was read or not. */
  report(text: string, isNeedless = false): undefined {
    this.#advice = { text, isNeedless };
    return undefined;
  }

  /** Everything below this statement that was reported, or was not read to its end. */
  leftovers(adviceFor: (statement: Statement) => Advice): readonly Leftover[] {
    return this.children.flatMap((child) => {
      if (child.#advice !== undefined || !child.#isRead)
        return [{ advice: child.#advice ?? adviceFor(child), quote: child.quote() }];
      const below = child.leftovers(adviceFor);
      if (child.wordsRead >= child.words.length) return below;
      const text = "Only the first value was converted. Write one setting on each line, and convert again.";
      return [{ advice: { text }, quote: child.quote() }, ...below];
    });
  }

  quote(): string {
    const text = this.text();
    const owner = this.#owner();
    const shown = text.length > MAX_QUOTED ? `${text.slice(0, MAX_QUOTED)} …` : text;
    return `${placeText(this.at)}${owner === undefined ? "" : `, in ${owner}`}: ${shownLine(shown)}`;
  }

  #owner(): string | undefined {
    const { parent } = this;
    return parent && (parent.words.length > 0 ? parent.head() : parent.#owner());
  }

  private head(): string {
    const words = [this.key, ...this.words];
    const isSecret = (index: number): boolean =>
      words.slice(Math.max(0, index - 1), index).some((word) => word !== "token" && SECRET_NAME.test(word));
    return words.map((word, index) => (isSecret(index) ? "***" : word)).join(" ");
  }

  private text(): string {
    const body = this.children.map((child) => child.text()).join("; ");
    return body === "" ? this.head() : `${this.head()} { ${body} }`;
  }
}

export function rootOf({ path }: SourceFile): Statement {
  return new Statement("", [], { path, line: 0 });
}

export function linesOf({ path, text }: SourceFile): readonly Line[] {
  const lines = splitLines(text);
  if (lines.length > MAX_LINES)
    throw new Unreadable({ path, line: 0 }, `it has more than ${MAX_LINES} lines; convert it in parts`);
  return lines.map((one, index) => {
    const line = { path, line: index + 1, text: one.trimEnd() };
    if (one.length > MAX_LINE_CHARACTERS)
      throw new Unreadable(line, `the line is longer than ${MAX_LINE_CHARACTERS} characters; split it`);
    return line;
  });
}

interface WordRules {
  /** Characters that begin a comment, outside of quotes. */
  readonly comments?: string;
  /** Characters that are words of their own, outside of quotes. */
  readonly singles?: string;
  /** Default: both kinds. */
  readonly quotes?: string;
}

/** Splits a line at blanks, and removes quotes. */
export function wordsOf(
  line: Line,
  { comments = "", singles = "", quotes = "\"'" }: WordRules = {},
): string[] {
  const { text } = line;
  const words: string[] = [];
  let word: string | undefined;
  let quote: string | undefined;
  for (let at = 0; at < text.length; at += 1) {
    const character = text.charAt(at);
    if (character === quote) quote = undefined;
    else if (quote !== undefined) {
      if (character === "\\" && text[at + 1] === quote) at += 1;
      word += text.charAt(at);
    } else if (comments.includes(character)) break;
    else if ("“”„‘’".includes(character))
      throw new Unreadable(line, `${character} is a typographic quote; type a straight one instead`);
    else if (quotes.includes(character)) [quote, word] = [character, word ?? ""];
    else if (/\s/.test(character) || singles.includes(character)) {
      if (word !== undefined) words.push(word);
      if (singles.includes(character)) words.push(character);
      word = undefined;
    } else word = (word ?? "") + character;
  }
  if (quote !== undefined) throw new Unreadable(line, `a quote is not closed; add the missing ${quote}`);
  return word === undefined ? words : [...words, word];
}

/** The text before and after the first `separator`. */
export function splitAt(text: string, separator: string): readonly [string, string | undefined] {
  const at = text.indexOf(separator);
  return at < 0 ? [text, undefined] : [text.slice(0, at), text.slice(at + separator.length)];
}

/** Returns a parser of decimal numbers within bounds. */
export function numberIn(least: number, most: number): (text: string) => number | undefined {
  return (text) =>
    /^[+-]?\d+(\.\d+)?$/.test(text) && Number(text) >= least && Number(text) <= most
      ? Number(text)
      : undefined;
}

/** Parses blocks in braces with one statement on each line, as keepalived.conf and corosync.conf have them. */
export function parseBlocks(root: Statement, lines: readonly Line[], comments: string): Statement {
  let block = root;
  for (const line of lines) {
    const pending: string[] = [];
    const flush = (): void => {
      const [key, ...words] = pending.splice(0);
      if (key !== undefined) block.add(key, words, line);
    };
    for (const word of wordsOf(line, { comments, singles: "{}" })) {
      if (word !== "{" && word !== "}") {
        pending.push(word);
        continue;
      }
      flush();
      const next = word === "{" ? block.children.at(-1) : block.parent;
      if (next === undefined)
        throw new Unreadable(
          line,
          `this ${word} belongs to no block; remove it. A template must be filled in first`,
        );
      block = next;
    }
    flush();
  }
  if (block !== root)
    throw new Unreadable(block.at, `the block ${block.key} is not closed; add the missing }`);
  return root;
}
