// Pieces of YAML, for files that are written line by line.
import { stringify } from "yaml";

/** The value as YAML on one line. */
export function inline(value: unknown): string {
  return stringify(value, { collectionStyle: "flow", lineWidth: 0 }).trimEnd();
}

/** A key of a mapping, in quotes where it needs them. */
export function keyText(name: string): string {
  return stringify({ [name]: 1 }, { lineWidth: 0 })
    .trimEnd()
    .slice(0, -": 1".length);
}
