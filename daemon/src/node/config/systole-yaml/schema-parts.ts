// Building blocks of the schema of systole.yaml: mappings, lists of names, and durations. Each has a message that says what to write.
import { parseDuration, DURATION } from "@systole/core/durations";
import { z } from "zod";
import { writtenDuration } from "../timings.js";

export { nearestWord } from "@systole/sdk";

export const LIST = "write a list: `[one, two]`, or one entry a line, each after a `-`";
export const MAPPING = "write indented keys with values below it";
export const NAME = "write the name that the plugin's documentation gives";

/** An object that refuses unknown keys. */
export function mapping<Shape extends z.core.$ZodLooseShape>(shape: Shape) {
  return z.strictObject(shape, MAPPING);
}

/** A list of at most `most` different names of providers. */
export function names(most: number) {
  return z
    .array(z.string(NAME).min(1, NAME), LIST)
    .max(most, `at most ${most} names are possible; remove some`)
    .refine((list) => new Set(list).size === list.length, "a name is listed twice; remove one of the two");
}

/** A week. A timer of Node.js overflows after 24 days. */
const MAX_MS = 7 * 24 * 3_600_000;
const ADVICE = "write a time with its unit, such as `500ms`, `2s` or `10m`";

interface DurationBounds {
  readonly leastMs: number;
  /** The meaning of `0s`, which is then allowed although it is below `leastMs`. */
  readonly zero?: string;
}

/** A duration with its unit: `500ms`, `2s`, `10m`, `1h`. The parsed value is in whole milliseconds. */
export function duration({ leastMs, zero }: DurationBounds) {
  const least = writtenDuration(leastMs);
  const instead = zero === undefined ? "" : `, or \`0s\` for ${zero}`;
  const isEnough = (ms: number) => ms >= leastMs || (ms === 0 && zero !== undefined);
  return z
    .string(ADVICE)
    .regex(DURATION, { error: ADVICE, abort: true })
    .refine((text) => isEnough(parseDuration(text)), `write at least \`${least}\`${instead}`)
    .refine((text) => parseDuration(text) <= MAX_MS, "write at most `168h`, which is a week")
    .transform(parseDuration);
}

export const PARAMETER = "write text, a number, true or false";

export const Parameter = z.union([z.string(), z.number(), z.boolean()], PARAMETER).transform(String);

export const MAX_ARGUMENTS = 32;
