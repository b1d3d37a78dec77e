// Changes single settings in the text of a systole.yaml, and leaves the lines of all other keys as their author wrote them.
import { isSameData } from "@systole/core";
import { isCollection, isMap, isNode, isSeq, parseDocument, type Document } from "yaml";

/** `change` may set and delete keys. Returns `text` itself if its meaning stays. Throws if it is not YAML. */
export function withSettings(text: string, change: (document: Document) => void): string {
  const [before, after] = [parseDocument(text), parseDocument(text)];
  if (before.errors.length > 0) throw new Error("systole.yaml has errors; `systole check` shows them");
  change(after);
  const [was, is] = [before.toJS() ?? {}, after.toJS() ?? {}] as Record<string, unknown>[];
  const changed = Object.keys({ ...was, ...is }).filter((key) => !isSameData(was?.[key], is?.[key]));
  if (changed.length === 0) return text;
  const whole = after.toString({ lineWidth: 0 });
  const spliced = changed.reduce((result, key) => withKeyOf(whole, key, result), text);
  // Anchors, or a top level in braces, tie the keys together.
  const parsed = parseDocument(spliced);
  return parsed.errors.length === 0 && !text.includes("&") && isSameData(parsed.toJS(), is) ? spliced : whole;
}

/** Sets a value, on one line, and makes the mappings above it where they are missing or empty. Entries that stay in a list keep their comments. */
export function setIn(document: Document, path: readonly (string | number)[], value: unknown): void {
  const above = path.slice(0, -1);
  if (above.length > 0 && !isCollection(document.getIn(above)))
    return setIn(document, above, { [String(path.at(-1))]: value });
  const list = document.getIn(path);
  if (isSeq(list) && Array.isArray(value)) {
    const kept = [...list.items];
    list.items = value.map((item: unknown) => {
      const at = kept.findIndex((one) => isNode(one) && isSameData(one.toJS(document), item));
      return at < 0 ? document.createNode(item, { flow: list.flow === true }) : kept.splice(at, 1)[0];
    });
    return;
  }
  document.setIn(path, typeof value === "object" ? document.createNode(value, { flow: true }) : value);
}

function withKeyOf(source: string, key: string, text: string): string {
  const part = source.slice(...(rangeOf(source, key) ?? [0, 0]));
  const range = rangeOf(text, key);
  if (range !== undefined && part === "")
    return text.slice(0, range[0]) + text.slice(range[1]).replace(/^.*\n/, "");
  if (range !== undefined) return `${text.slice(0, range[0])}${part}${text.slice(range[1])}`;
  return `${text}${text === "" || text.endsWith("\n") ? "" : "\n"}${part}\n`;
}

/** From a key of the top level to the end of its value, without the white space after it. */
function rangeOf(text: string, name: string): [number, number] | undefined {
  const { contents } = parseDocument(text);
  const pair = isMap(contents) ? contents.items.find(({ key }) => String(key) === name) : undefined;
  if (!isNode(pair?.key) || !isNode(pair.value)) return undefined;
  return [pair.key.range[0], text.slice(0, pair.value.range[1]).trimEnd().length];
}
