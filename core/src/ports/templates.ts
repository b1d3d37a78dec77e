// The sentences of events and problems. `{node}` stands for that field. A part in square brackets is left out if a field in it is absent, 0 or empty.
import { advised, splitAtCommands } from "./command-lines.js";

/** The names in the braces of a text. */
export type Placeholders<Text> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | Placeholders<Rest>
  : never;

/** Lists are joined with "and", and fields that end with `Ms` are shown in seconds. In a command, fields are quoted for a shell. */
export function filledIn(
  text: string | ((fields: never, self: string) => string),
  fields: Readonly<Record<string, unknown>>,
  self = "this node",
): string {
  if (typeof text !== "string") return text(fields as never, self);
  const wordsOf = (name: string): readonly string[] => {
    const value = name === "self" ? self : (fields[name] ?? "");
    if (typeof value === "number" && name.endsWith("Ms")) return [`${(value / 1000).toFixed(2)}s`];
    return [value].flat().map(String);
  };
  const shown = (name: string): string => wordsOf(name).join(" and ");
  const isEmpty = (name: string): boolean => fields[name] === 0 || shown(name) === "";
  const namesIn = (part: string): readonly string[] =>
    [...part.matchAll(/\{(\w+)\}/g)].map(([, name = ""]) => name);
  const kept = text.replaceAll(/\[([^[\]]*)\]/g, (_, part: string) =>
    namesIn(part).some(isEmpty) ? "" : part,
  );
  const filled = splitAtCommands(kept).map((part, index) =>
    index % 2 === 0
      ? part.replaceAll(/\{(\w+)\}(\.?)/g, (_, name: string, stop: string) => withStop(shown(name), stop))
      : advised(part.slice(1, -1).split(/\{\w+\}/), ...namesIn(part).map(wordsOf)),
  );
  return filled.join("");
}

/** A value from a program may bring its own full stop. */
const withStop = (value: string, stop: string): string => (value.endsWith(".") ? value : value + stop);
