// The one reader of systole.yaml: text in, plain data out. Pure, linear in the length of the text, and never throws.
import { errorText } from "@systole/core/errors";
import {
  type Alias,
  isAlias,
  isCollection,
  isMap,
  isPair,
  isScalar,
  isSeq,
  type ParsedNode,
  parseDocument,
  type Scalar,
  visit,
  type YAMLMap,
} from "yaml";
import { normalized } from "../../../kit/line-ends.js";
import type { Position } from "../problem.js";
import { maskedSetting, secretsOfSetting } from "../secret-settings.js";
import { type Path, type Settings, isMapping } from "./plain-settings.js";

/** @limit Configuration: Text that the aliases of systole.yaml stand for, in all. */
const MAX_ALIASED_BYTES = 4 * 1024 * 1024;
/** One change compares about this many texts. */
const MEMO = { texts: 8, characters: 1_000_000 };
/** The values that a program gets as text, so that `0750` is not 750. The schema has `Parameter` there. */
const TEXT_KEYS: ReadonlyMap<unknown, readonly unknown[]> = new Map([
  ["resources", ["parameters", "arguments"]],
  ["alerts", ["with"]],
  ["sync", ["test", "reload"]],
]);
const REFUSED_KEYS: ReadonlyMap<string, string> = new Map([
  [
    "<<",
    "merge keys (`<<`) are not supported; write the keys here, or give each an alias, as in `monitor: *usual`",
  ],
  ["__proto__", '"__proto__" cannot be a name; choose another'],
]);

/** The least recently used comes first. */
const memo = new Map<string, YamlText>();

export function readYaml(written: string): YamlText {
  const text = normalized(written);
  const read = memo.get(text) ?? new YamlText(text);
  memo.delete(text);
  let characters = [...memo.keys()].reduce((sum, { length }) => sum + length, text.length);
  for (const oldest of memo.keys()) {
    if (memo.size < MEMO.texts && characters <= MEMO.characters) break;
    memo.delete(oldest);
    characters -= oldest.length;
  }
  memo.set(text, read);
  return read;
}

/** Undefined: the text is no valid mapping, as while it is being written. */
export function settingsOf(text: string): Settings | undefined {
  const { value } = readYaml(text);
  return isMapping(value) ? value : undefined;
}

export function hasNewSecret(before: string, after: string): boolean {
  const known = readYaml(before).secrets;
  return [...readYaml(after).secrets].some((secret) => !known.has(secret));
}

export class YamlText {
  /** Frozen, because all callers share it. Null: the text is empty. Undefined: it cannot be read, and `errors` say why. */
  readonly value: unknown;
  readonly root: ParsedNode | null = null;
  readonly errors: { readonly at: Position; readonly message: string }[] = [];
  /** The secrets that the text spells out. */
  readonly secrets = new Set<string>();
  /** The library searches the whole document for each alias, and a whole mapping for each key. */
  private readonly targets = new Map<Alias, ParsedNode | undefined>();
  private readonly pairs = new Map<unknown, ReadonlyMap<string, YAMLMap.Parsed["items"][number]>>();
  /** From the first secret of a scalar to its end. */
  private readonly masked = new Map<number, number>();
  private readonly lineStarts: readonly number[];
  private readonly aliased = new Map<unknown, number>();

  /** `text` is normalized. */
  constructor(readonly text: string) {
    this.lineStarts = [0, ...[...text.matchAll(/\n/g)].map(({ index }) => index + 1)];
    try {
      // The library's check for duplicate keys takes quadratic time.
      const document = parseDocument(text, { prettyErrors: false, stringKeys: true, uniqueKeys: false });
      for (const { message, pos } of [...document.errors, ...document.warnings])
        this.refuse(pos[0], sentence(message));
      if (document.errors.length > 0) return;
      this.root = document.contents;
      this.index(document.directives.yaml.version === "1.1");
      if (this.aliasedBytes(this.root) > MAX_ALIASED_BYTES)
        throw new Error(
          `the aliases stand for more than ${MAX_ALIASED_BYTES / 2 ** 20} MiB of text, which is the limit`,
        );
      if (this.errors.length === document.warnings.length) this.value = this.dataOf(this.root, []);
    } catch (error) {
      this.refuse(0, `${errorText(error)}; write the file without such aliases or nesting`);
    }
  }

  /** The position of the value at `path`, or of its nearest ancestor if it is missing. */
  placeOfValue(path: Path): Position {
    const node = this.nodeAt(path);
    return node || path.length === 0 ? this.at(node?.range[0] ?? 0) : this.placeOfValue(path.slice(0, -1));
  }

  /** The position of the last key of `path`. */
  placeOfKey(path: Path): Position {
    const key = this.pairs.get(this.nodeAt(path.slice(0, -1)))?.get(String(path.at(-1)))?.key;
    return key ? this.at(key.range[0]) : this.placeOfValue(path);
  }

  /** Follows no alias. */
  nodeAt(path: Path): ParsedNode | null | undefined {
    return path.reduce<ParsedNode | null | undefined>(
      (node, step) =>
        isSeq(node) ? node.items[Number(step)] : this.pairs.get(node)?.get(String(step))?.value,
      this.root,
    );
  }

  /** The text with stars for all that may be secret. Lines and columns stay. */
  maskedText(): string {
    const characters = this.text.split("");
    for (const [from, to] of this.masked)
      for (let at = from; at < to; at += 1) if (characters[at] !== "\n") characters[at] = "*";
    return characters.join("");
  }

  /** `hasMergeKeys`: the text declares `%YAML 1.1`, with which every release merges. */
  private index(hasMergeKeys: boolean): void {
    const anchors = new Map<string, ParsedNode>();
    visit(this.root, {
      Alias: (_, alias) => {
        this.targets.set(alias, anchors.get(alias.source));
        if (!anchors.has(alias.source))
          this.refuse(
            alias.range?.[0] ?? 0,
            "this alias has no anchor above it; write `&NAME` there, or put a text that begins with `*` in quotes",
          );
      },
      Value: (_, node) => {
        if (node.anchor !== undefined) anchors.set(node.anchor, node as ParsedNode);
        if (!isMap(node)) return;
        const pairs = new Map<string, YAMLMap.Parsed["items"][number]>();
        for (const pair of (node as YAMLMap.Parsed).items) {
          const name = String(pair.key);
          const first = pairs.get(name);
          const why = first
            ? `this is not valid YAML: line ${this.at(first.key.range[0]).line} has this key already; merge the two`
            : REFUSED_KEYS.get(name);
          if (why === undefined || (hasMergeKeys && name === "<<")) pairs.set(name, pair);
          else this.refuse(pair.key.range[0], why);
        }
        this.pairs.set(node, pairs);
      },
    });
  }

  /** The text that the aliases in `node` stand for. A cycle overflows the stack. */
  private aliasedBytes(node: unknown): number {
    if (isPair(node)) return this.aliasedBytes(node.value);
    if (isCollection(node)) return node.items.reduce<number>((sum, item) => sum + this.aliasedBytes(item), 0);
    const target = isAlias(node) ? this.targets.get(node) : undefined;
    if (target === undefined) return 0;
    const bytes = this.aliased.get(target) ?? target.range[1] - target.range[0] + this.aliasedBytes(target);
    this.aliased.set(target, bytes);
    return bytes;
  }

  private dataOf(node: ParsedNode | null | undefined, path: Path): unknown {
    if (isScalar(node)) return this.scalarOf(node, path);
    if (isSeq(node)) return Object.freeze(node.items.map((item, at) => this.dataOf(item, [...path, at])));
    if (isAlias(node)) return this.dataOf(this.targets.get(node), path);
    if (!isMap(node)) return null;
    const data: Record<string, unknown> = {};
    for (const { key, value } of node.items) {
      const name = String(key);
      if (name !== "<<") data[name] = this.dataOf(value, [...path, name]);
      else
        for (const one of isSeq(value) ? value.items : [value])
          Object.assign(data, this.dataOf(one, path), { ...data });
      if (isScalar(key)) this.noteSecrets(key, []);
    }
    return Object.freeze(data);
  }

  private scalarOf(node: Scalar.Parsed, path: Path): unknown {
    const { value, source } = node;
    this.noteSecrets(node, path);
    const isText = path.length === 4 && TEXT_KEYS.get(path[0])?.includes(path[2]) === true;
    const isConverted = typeof value === "boolean" || (typeof value === "number" && /\d/.test(source));
    return isText && isConverted && source !== String(value) ? source : value;
  }

  private noteSecrets({ value, range, type }: Scalar.Parsed, path: Path): void {
    for (const secret of secretsOfSetting(path, value)) this.secrets.add(secret);
    const shown = maskedSetting(path, value);
    const quote = type?.startsWith("QUOTE") === true ? 1 : 0;
    if (typeof shown === "string" && shown !== value)
      this.masked.set(range[0] + quote + shown.indexOf("***"), range[1] - quote);
  }

  private refuse(offset: number, message: string): void {
    this.errors.push({ at: this.at(offset), message });
  }

  private at(offset: number): Position {
    let [before, behind] = [0, this.lineStarts.length];
    while (behind - before > 1) {
      const middle = (before + behind) >> 1;
      if ((this.lineStarts[middle] ?? 0) <= offset) before = middle;
      else behind = middle;
    }
    return { line: before + 1, column: Math.max(0, offset - (this.lineStarts[before] ?? 0)) + 1 };
  }
}

/** Rewrites a message of the YAML library in the style of Systole's own. */
function sentence(message: string): string {
  return `this is not valid YAML: ${message.charAt(0).toLowerCase()}${message.slice(1)}; correct the line, and indent it with spaces, not tabs`;
}
