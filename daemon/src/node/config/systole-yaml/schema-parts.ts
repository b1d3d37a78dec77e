// Building blocks of the schema of systole.yaml. Each refuses a value with advice that says what to write instead.
import { parseDuration, DURATION } from "@systole/core/durations";
import * as v from "valibot";
import { byName, chosen, type SchemaOf } from "../../../kit/schemas.js";
import { writtenDuration } from "../timings.js";

// Features get all their parts from here: see `SchemaParts`.
export { nearestWord } from "@systole/sdk";
export { array, check, maxLength, pipe, union } from "valibot";
export { described, optional } from "../../../kit/schemas.js";

export const LIST = "write a list: `[one, two]`, or one entry a line, each after a `-`";
const MAPPING = "write indented keys with values below it";
export const NAME = "write the name that the plugin's documentation gives";
export const ABSOLUTE = /^\/.*/;

/** Fixed keys. Unlike `v.strictObject`, it refuses a list, reports every unknown key, and gives the advice of a key that is missing. */
export function mapping<const Entries extends v.ObjectEntries>(entries: Entries, advice = MAPPING) {
  const ofMissingKey = ({ path }: v.ObjectIssue): string =>
    v.safeParse(entries[String(path?.[0].key)] ?? v.never(), undefined).issues?.[0].message ?? advice;
  const expected = Object.keys(entries).join();
  const UnknownKey = v.pipe(
    v.unknown(),
    v.rawCheck(({ addIssue }) => addIssue({ expected })),
  );
  return chosen(v.strictObject(entries), (value) => {
    if (typeof value !== "object" || value === null || Array.isArray(value)) return v.never(advice);
    const unknown = Object.keys(value).filter((key) => !Object.hasOwn(entries, key));
    const refused = Object.fromEntries(unknown.map((key) => [key, UnknownKey]));
    return v.object({ ...entries, ...refused }, ofMissingKey);
  });
}

/** The keys that are possible in place of an unknown one. Undefined: the issue is of another kind. */
export function keysInstead({ type, expected }: v.GenericIssue): readonly string[] | undefined {
  return type === "raw_check" ? expected?.split(",") : undefined;
}

/** Keys that the user chooses. */
export function table<Value>(item: SchemaOf<Value>, name?: v.GenericSchema<string>, advice = MAPPING) {
  return byName(item, name, advice);
}

/** Limits the keys of a `table`. */
export function atMost<Table extends Record<string, unknown>>(most: number, what: string) {
  return v.maxEntries<Table, number, string>(most, `at most ${most} ${what}`);
}

/** At most `most` of `what`. With `ifEmpty`, an empty list is refused with this advice. */
export function list<Value>(
  item: SchemaOf<Value>,
  most: number,
  what: string,
  ifEmpty?: string,
): SchemaOf<Value[]> {
  const tooMany = `at most ${most} ${what}`;
  const limited = v.pipe(v.array(item, LIST), v.maxLength(most));
  const whole = ifEmpty === undefined ? limited : v.pipe(limited, v.minLength(1, ifEmpty));
  // The entries of a list that is too long are not checked.
  return chosen(whole, (value) => (Array.isArray(value) && value.length > most ? v.never(tooMany) : whole));
}

/** A list of different names; by default those of providers. */
export function names(most: number, what = "names are possible; remove some", advice = NAME) {
  return v.pipe(
    list(text(advice), most, what),
    v.check((all) => new Set(all).size === all.length, "a name is listed twice; remove one of the two"),
  );
}

/** Text of a form. Without `form`, any text that is not empty. */
export function text(
  advice: v.ErrorMessage<v.GenericIssue> = "write text",
  form?: RegExp | ((written: string) => boolean),
): v.GenericSchema<string> {
  if (form === undefined) return v.pipe(v.string(advice), v.minLength(1, advice));
  return v.pipe(v.string(advice), form instanceof RegExp ? v.regex(form, advice) : v.check(form, advice));
}

export function oneOf<const Word extends string | number>(
  words: readonly Word[],
  advice = `write one of: ${words.join(", ")}`,
): SchemaOf<Word> {
  return v.picklist(words, advice);
}

export const Flag = v.boolean("write true or false");

/** Other numbers count as values of another type, so that no further advice is given for them. */
function numberThat(fits: (value: number) => boolean, advice?: string) {
  const number = v.number(advice);
  return chosen(number, (value) => (typeof value === "number" && !fits(value) ? v.never(advice) : number));
}

export function integer(advice = "write a whole number") {
  return v.pipe(numberThat(Number.isInteger, advice), v.safeInteger(advice));
}

/** A whole number, with one advice for all mistakes. */
export function between(
  least: number,
  most: number,
  advice = `write a whole number from ${least} to ${most}`,
) {
  return v.pipe(integer(advice), v.minValue(least, advice), v.maxValue(most, advice));
}

/** A whole number, with advice that names the limit which it exceeds. */
export function count(least: number, most: number, ifLess = `write ${least} or more`) {
  return v.pipe(integer(), v.minValue(least, ifLess), v.maxValue(most, `write at most ${most}`));
}

/** A timer of Node.js overflows after 24 days. */
const WEEK_MS = 7 * 24 * 3_600_000;

interface DurationBounds {
  readonly leastMs: number;
  /** The meaning of `0s`, which is then allowed although it is below `leastMs`. */
  readonly zero?: string;
  /** As it is written, such as `10m`. Absent: a week. */
  readonly most?: string;
  readonly inWholeSeconds?: boolean;
}

/** A duration with its unit: `500ms`, `2s`, `10m`, `1h`. The parsed value is in whole milliseconds. */
export function duration({
  leastMs,
  zero,
  most = "168h",
  inWholeSeconds = false,
}: DurationBounds): SchemaOf<number> {
  const instead = zero === undefined ? "" : `, or \`0s\` for ${zero}`;
  const isEnough = (ms: number) => ms >= leastMs || (ms === 0 && zero !== undefined);
  const fits = (ms: number) => ms <= parseDuration(most) && (!inWholeSeconds || ms % 1000 === 0);
  const time = v.pipe(
    text("write a time with its unit, such as `500ms`, `2s` or `10m`", DURATION),
    v.transform(parseDuration),
    v.check(isEnough, `write at least \`${writtenDuration(leastMs)}\`${instead}`),
    v.maxValue(WEEK_MS, "write at most `168h`, which is a week"),
    v.check(fits, `write ${inWholeSeconds ? "whole seconds, " : ""}at most \`${most}\``),
  );
  return v.config(time, { abortPipeEarly: true });
}

export const PARAMETER = "write text, a number, true or false";

/** A value that a program gets as text. */
export const Parameter: SchemaOf<string> = v.pipe(
  v.union([v.string(), numberThat(Number.isFinite), v.boolean()], PARAMETER),
  v.transform(String),
);

export const MAX_ARGUMENTS = 32;
