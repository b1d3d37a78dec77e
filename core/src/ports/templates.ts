// The sentences of events and problems. `{node}` stands for that field. A part in square brackets is left out if a field in it is absent, 0 or empty.

/** The names in the braces of a text. */
export type Placeholders<Text> = Text extends `${string}{${infer Name}}${infer Rest}`
  ? Name | Placeholders<Rest>
  : never;

/** Lists are joined with "and", and fields that end with `Ms` are shown in seconds. */
export function filledIn(
  text: string | ((fields: never, self: string) => string),
  fields: Readonly<Record<string, unknown>>,
  self = "this node",
): string {
  if (typeof text !== "string") return text(fields as never, self);
  const shown = (name: string): string => {
    const value = name === "self" ? self : (fields[name] ?? "");
    if (typeof value === "number" && name.endsWith("Ms")) return `${(value / 1000).toFixed(2)}s`;
    return [value].flat().join(" and ");
  };
  const isEmpty = (name: string): boolean => fields[name] === 0 || shown(name) === "";
  return text
    .replaceAll(/\[([^[\]]*)\]/g, (_, part: string) =>
      [...part.matchAll(/\{(\w+)\}/g)].some(([, name = ""]) => isEmpty(name)) ? "" : part,
    )
    .replaceAll(/\{(\w+)\}/g, (_, name: string) => shown(name));
}
