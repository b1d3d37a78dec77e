// The one editor of systole.yaml: makes a text mean other data, and changes only the entries that differ. Pure.
import { isSameData } from "@systole/core";
import { isAlias, isMap, isPair, isSeq, type ParsedNode, type YAMLMap, type YAMLSeq } from "yaml";
import { withLineEndsOf } from "../../../kit/line-ends.js";
import { inline } from "../../../kit/yaml-text.js";
import { isMapping, type Path, type Settings, valueAt } from "./plain-settings.js";
import { readYaml, type YamlText } from "./reader.js";

/** A longer new entry is written on several lines. */
const MAX_LINE = 120;

/** A new entry that `source` has too is copied from there, with its comments. Returns `text` itself if it means `wanted`. Throws if it is not YAML. */
export function rewritten(text: string, wanted: Settings, source = ""): string {
  const own = readYaml(/(?:^|[\r\n])$/.test(text) ? text : `${text}\n`);
  if (own.value === undefined) throw new Error("systole.yaml has errors; `systole check` shows them");
  if (source === "" && isSameData(own.value ?? {}, wanted)) return text;
  // A copied entry may need an anchor that this text lacks.
  for (const sources of [[readYaml(source), own], []]) {
    const result = new Edit(own, sources).result(wanted);
    if (isSameData(readYaml(result).value ?? {}, wanted))
      return result === own.text ? text : withLineEndsOf(text, result);
  }
  // For forms that few files have, such as the merge keys of YAML 1.1.
  return withLineEndsOf(text, new Edit(readYaml(""), []).result(wanted));
}

type Collection = YAMLMap.Parsed | YAMLSeq.Parsed;
/** A key or an index, and its value. */
type Item = readonly [key: string | number, value: unknown];

/** An entry of a mapping or a list, from its key or dash to the end of its value. */
interface Entry {
  readonly key: string | number;
  readonly node: ParsedNode | null;
  readonly start: number;
  readonly end: number;
}

/** Visits the entries in the order of the text, so that each anchor is known before its aliases. */
class Edit {
  private readonly text: string;
  private readonly splices: (readonly [from: number, to: number, text: string])[] = [];
  /** The anchors that the result has so far, with their values. */
  private readonly anchors = new Map<string, unknown>();
  /** One level of indentation, as the text has it. */
  private readonly step: string;

  constructor(
    private readonly own: YamlText,
    private readonly sources: readonly YamlText[],
  ) {
    this.text = own.text;
    this.step = /^ +(?=[^\s#])/m.exec(own.text)?.[0] ?? "  ";
  }

  result(wanted: Settings): string {
    const { root, value } = this.own;
    if (!isMap(root)) return this.text + this.lines(itemsOf(wanted), [], "");
    this.collection(root, value, wanted, []);
    let [result, at] = ["", 0];
    for (const [from, to, text] of this.splices.toSorted(
      (one, other) => one[0] - other[0] || one[1] - other[1],
    )) {
      result += this.text.slice(at, from) + text;
      at = Math.max(at, to);
    }
    return result + this.text.slice(at);
  }

  private collection(node: Collection, was: unknown, is: unknown, path: Path): void {
    const [entries, items, isFlow] = [entriesOf(this.text, node), itemsOf(is), node.flow === true];
    const origins = originsOf(was, items);
    // By the key of an entry that stays: its item, and the new ones that follow it.
    const kept = new Map<unknown, Item[]>();
    const leading: Item[] = [];
    let run = leading;
    for (const [at, item] of items.entries())
      if (origins[at] === undefined) run.push(item);
      else kept.set(origins[at], (run = [item]));
    const [first, last] = [entries[0], entries.findLast(({ key }) => kept.has(key))];
    if (isFlow && last === undefined) {
      if (!isSameData(was, is)) this.splices.push([node.range[0], node.range[1], flowText(is)]);
      return;
    }
    if (first !== undefined && leading.length > 0) this.prepend(first, leading, path, isFlow);
    for (const entry of entries) {
      const [item, ...added] = kept.get(entry.key) ?? [];
      if (item === undefined) this.remove(entry, isFlow, entry.start > (last?.start ?? 0));
      else this.update(entry, valueAt(was, [entry.key]), item, path, isFlow);
      if (added.length > 0) this.append(entry, added, path, isFlow);
    }
  }

  private update(entry: Entry, was: unknown, item: Item, above: Path, isFlow: boolean): void {
    const [{ node, end }, [key, is]] = [entry, item];
    const path = [...above, key];
    if (isAlias(node)) {
      if (isSameData(this.anchors.get(node.source), is)) return;
      // The first alias inherits an anchor that was removed.
      const inherits = !this.anchors.has(node.source);
      if (inherits) this.anchors.set(node.source, is);
      return void this.splices.push([
        node.range[0],
        end,
        (inherits ? `&${node.source} ` : "") + flowText(is),
      ]);
    }
    const isAlike = isMap(node)
      ? isMapping(is) && !this.isReordered(was, is, path)
      : isSeq(node) && Array.isArray(is);
    if (isAlike && itemsOf(is).length > 0 && itemsOf(was).length > 0)
      this.collection(node as Collection, was, is, path);
    else if (itemsOf(was).length > 0 || !isSameData(was, is)) {
      if (node === null || was === null || node.tag !== undefined || isBlock(node) || isMapping(is))
        return this.replace(entry, item, above, isFlow);
      this.splices.push([node.range[0], end, flowText(is)]);
    }
    if (node?.anchor !== undefined) this.anchors.set(node.anchor, is);
  }

  /** The comment on the first line stays, unless the new entry brings one. */
  private replace({ start, end }: Entry, item: Item, path: Path, isFlow: boolean): void {
    if (isFlow) return void this.splices.push([start, end, flowEntry(item)]);
    const text = this.lines([item], path, indentAt(this.text, start), false).trim();
    const first = this.text.slice(start, lineEnd(this.text, start));
    const comment = first.slice(end - start) || (/^[^"'#]*?(?<! )( {1,200}#.*)/.exec(first)?.[1] ?? "");
    this.splices.push([
      start,
      lineEnd(this.text, end),
      text.replace(/^[^#\n]*(?=\n|$)/, (line) => line + comment),
    ]);
  }

  /** Whether the source has these keys in another order. The first node is the usual home of groups, so all files need the same order. */
  private isReordered(was: unknown, is: Settings, path: Path): boolean {
    const common = (one: unknown, other: unknown): readonly string[] =>
      Object.keys(one ?? {}).filter((key) => valueAt(other, [key]) !== undefined);
    return (
      valueAt(this.sources[0]?.value, path) !== undefined && !isSameData(common(was, is), common(is, was))
    );
  }

  /** Comments on lines of their own above the entry stay. `isAtEnd`: no later entry stays. */
  private remove({ start, end }: Entry, isFlow: boolean, isAtEnd: boolean): void {
    const [from, to] = [lineStart(this.text, start), lineEnd(this.text, end)];
    if (this.hasOwnLines({ start, end })) return void this.splices.push([from, to + 1, ""]);
    if (!isFlow) return void this.splices.push([start, to, ""]);
    const before = this.text.slice(from, start).trimEnd();
    if (isAtEnd && before.endsWith(",")) this.splices.push([from + before.length - 1, end, ""]);
    else this.splices.push([start, skip(/\s*,(?: +(?![ #]))?/y, this.text, end), ""]);
  }

  private prepend({ start }: Entry, items: readonly Item[], path: Path, isFlow: boolean): void {
    const [from, indent] = [lineStart(this.text, start), indentAt(this.text, start)];
    const lines = isFlow ? `${indent}${items.map(flowEntry).join(", ")},\n` : this.lines(items, path, indent);
    if (this.text.startsWith(indent, from)) this.splices.push([from, from, lines]);
    else this.splices.push([start, start, lines.trim() + (isFlow ? " " : `\n${indent}`)]);
  }

  private append({ start, end }: Entry, items: readonly Item[], path: Path, isFlow: boolean): void {
    const indent = indentAt(this.text, start);
    const next = lineEnd(this.text, end) + 1;
    if (!isFlow) {
      const isLast = path.length === 0 && skip(BETWEEN_ENTRIES, this.text, end) === this.text.length;
      const at = isLast ? this.text.length : next;
      this.splices.push([at, at, this.lines(items, path, indent)]);
    } else if (this.hasOwnLines({ start, end })) {
      const hasComma = skip(/ *,/y, this.text, end) > end;
      const lines = items.map((item) => indent + flowEntry(item)).join(",\n");
      this.splices.push([end, end, hasComma ? "" : ","], [next, next, `${lines}${hasComma ? "," : ""}\n`]);
    } else this.splices.push([end, end, `, ${items.map(flowEntry).join(", ")}`]);
  }

  private hasOwnLines({ start, end }: Pick<Entry, "start" | "end">): boolean {
    const isFirst = this.text.slice(lineStart(this.text, start), start).trim() === "";
    return isFirst && skip(/[ \t,]*(?:#[^\n]*)?/y, this.text, end) === lineEnd(this.text, end);
  }

  /** Entries of a block, each with its line end. `isNew`: with the comments above them in the source. */
  private lines(items: readonly Item[], path: Path, indent: string, isNew = true): string {
    const made = ([key, value]: Item): string => {
      const [head, parts] = [typeof key === "number" ? "-" : `${flowText(key)}:`, itemsOf(value)];
      const line = `${indent}${head} ${flowText(value)}\n`;
      const isNested = parts.some(([, part]) => typeof part === "object");
      if (!isNested || (path.length > 0 && line.length <= MAX_LINE)) return line;
      return head === "-"
        ? `${indent}- ${this.lines(parts, [...path, key], `${indent}  `).trimStart()}`
        : `${indent}${head}\n${this.lines(parts, [...path, key], indent + this.step)}`;
    };
    return items
      .map((item) => this.copied(item, path, isNew)?.replaceAll(/^(?=.)/gm, indent) ?? made(item))
      .join("");
  }

  /** The lines of the item in a source, without their indentation. */
  private copied([key, value]: Item, path: Path, isNew: boolean): string | undefined {
    for (const source of this.sources.slice(0, isNew ? undefined : 1)) {
      const [{ text }, node, values] = [source, source.nodeAt(path), valueAt(source.value, path)];
      const entry = (isBlock(node) ? entriesOf(text, node as Collection) : []).find(
        (one) =>
          (one.key === key || (isSeq(node) && typeof key === "number")) &&
          isSameData(valueAt(values, [one.key]), value),
      );
      if (entry === undefined) continue;
      const [indent, first] = [indentAt(text, entry.start), lineStart(text, entry.start)];
      let from = first;
      if (isNew && source !== this.own)
        while (from > 0 && text.startsWith(`${indent}#`, lineStart(text, from - 1)))
          from = lineStart(text, from - 1);
      const lines = `${text.slice(from, first)}${text.slice(entry.start, lineEnd(text, entry.end))}\n`;
      return lines.replaceAll(/^ +/gm, (blanks) => blanks.slice(indent.length));
    }
    return undefined;
  }
}

/** For each item, the key of the entry that becomes it. In a list that is the next equal entry, or one that resembles it and would be removed. */
function originsOf(was: unknown, items: readonly Item[]): readonly (Item[0] | undefined)[] {
  if (!Array.isArray(was)) return items.map(([key]) => (valueAt(was, [key]) === undefined ? undefined : key));
  const isGone = (old: unknown): boolean => !items.some(([, value]) => isSameData(old, value));
  let next = 0;
  return items.map(([, value]) => {
    let at = next;
    while (at < was.length && !isSameData(was[at], value)) at += 1;
    if (at === was.length)
      at = was.findIndex((old, index) => index >= next && resembles(old, value) && isGone(old));
    if (at < 0) return undefined;
    next = at + 1;
    return at;
  });
}

function resembles(one: unknown, other: unknown): boolean {
  return itemsOf(one).some(([key, value], _, { length }) =>
    length === 1 ? valueAt(other, [key]) !== undefined : isSameData(valueAt(other, [key]), value),
  );
}

function itemsOf(value: unknown): readonly Item[] {
  if (Array.isArray(value)) return [...value.entries()];
  return isMapping(value) ? Object.entries(value).filter(([, part]) => part !== undefined) : [];
}

function flowText(value: unknown): string {
  if (typeof value !== "object" || value === null)
    return String(value).includes("\n") ? JSON.stringify(value) : inline([value]).slice(1, -1).trim();
  const inner = itemsOf(value).map(flowEntry).join(", ");
  return (Array.isArray(value) ? ["[", "]"] : ["{", "}"]).join(inner && ` ${inner} `);
}

function flowEntry([key, value]: Item): string {
  return (typeof key === "number" ? "" : `${flowText(key)}: `) + flowText(value);
}

// Places in a text.

const BETWEEN_ENTRIES = /(?:[\s,]+|#[^\n]*)*/y;
const knownEntries = new WeakMap<Collection, readonly Entry[]>();

function entriesOf(text: string, collection: Collection): readonly Entry[] {
  let end = collection.flow === true ? skip(/[[{]/y, text, collection.range[0]) : collection.range[0];
  const entries =
    knownEntries.get(collection) ??
    collection.items.map((item, index): Entry => {
      const [key, node, last] = isPair(item)
        ? [String(item.key), item.value, item.value ?? item.key]
        : [index, item, item];
      const start = skip(BETWEEN_ENTRIES, text, end);
      // The range of a block includes the comments below it.
      end = (isBlock(last) ? entriesOf(text, last as Collection).at(-1)?.end : undefined) ?? last.range[1];
      while (/[ \t\n]/.test(text.charAt(end - 1))) end -= 1;
      return { key, node, start, end };
    });
  knownEntries.set(collection, entries);
  return entries;
}

const isBlock = (node: unknown): boolean => (isMap(node) || isSeq(node)) && node.flow !== true;
const lineStart = (text: string, at: number): number => (at === 0 ? 0 : text.lastIndexOf("\n", at - 1) + 1);
const lineEnd = (text: string, at: number): number => skip(/[^\n]*/y, text, at);
const indentAt = (text: string, at: number): string => " ".repeat(at - lineStart(text, at));

/** The offset behind a match of the sticky `pattern` at `at`. */
function skip(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : at;
}
