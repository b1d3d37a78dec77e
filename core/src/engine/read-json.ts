// Parsers for JSON from a disk or from another node.
import { isRecord } from "../ports/index.js";

/**
 * Parses a value of unknown type. Throws Misshapen, which names the place of the error, because the data comes from a disk or from a node of another
 * version.
 */
export type Read<Value> = (value: unknown, place: string) => Value;

/** Says what is wrong, and where. */
class Misshapen extends Error {
  override readonly name = "Misshapen";
}

const LONGEST_NAME = 255;

export function refuse(place: string, wanted: string): never {
  throw new Misshapen(`${place} is not ${wanted}`);
}

export function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

/** The texts in a list. Anything else is left out. */
export function textsIn(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((one) => typeof one === "string") : [];
}

/** A short text without control characters. */
export const name: Read<string> = (value, place) =>
  typeof value === "string" && value.length <= LONGEST_NAME && /^\P{Cc}+$/u.test(value)
    ? value
    : refuse(place, `a text of 1 to ${LONGEST_NAME} printable characters`);

export const text: Read<string> = (value, place) =>
  typeof value === "string" ? value : refuse(place, "a text");

export const count: Read<number> = (value, place) =>
  isCount(value) ? value : refuse(place, "a whole number, 0 or more");

export const time: Read<number> = (value, place) =>
  typeof value === "number" && Number.isFinite(value) && value >= 0 ? value : refuse(place, "a time");

export function oneOf<Word extends string | number | boolean>(...words: readonly Word[]): Read<Word> {
  return (value, place) =>
    words.find((word) => word === value) ?? refuse(place, `one of ${words.join(", ")}`);
}

export function listOf<Item>(item: Read<Item>): Read<readonly Item[]> {
  return (value, place) =>
    Array.isArray(value)
      ? value.map((one, index) => item(one, `${place}[${index}]`))
      : refuse(place, "a list");
}

/** A list without its invalid items. */
export function validOnes<Item>(item: Read<Item>): Read<readonly Item[]> {
  return (value, place) =>
    listOf((one) => ifValid(item, one))(value, place).filter((one) => one !== undefined);
}

export function mapOf<Item>(item: Read<Item>, readKey = name): Read<Readonly<Record<string, Item>>> {
  return (value, place) =>
    Object.fromEntries(
      Object.entries(object(value, place)).map(([key, one]) => [
        readKey(key, `a name in ${place}`),
        item(one, `${place}.${key}`),
      ]),
    );
}

export const object: Read<Readonly<Record<string, unknown>>> = (value, place) =>
  isRecord(value) ? value : refuse(place, "an object");

export const flag: Read<boolean> = (value) => value === true;

export function maybe<Value>(read: Read<Value>): Read<Value | undefined> {
  return (value, place) => (value === undefined ? undefined : read(value, place));
}

/** The place of the whole value may be empty. */
const within = (place: string, key: string): string => (place === "" ? key : `${place}.${key}`);

type Parts<Shape> = { readonly [Key in keyof Shape]: Read<Shape[Key]> };

/** An object with these fields. Others are dropped, and so are those that are undefined. */
export function fields<Shape>(parts: Parts<Shape>): Read<Shape> {
  return (value, place) => {
    const from = object(value, place);
    const read = Object.entries<Read<unknown>>(parts).map(([key, part]) => [
      key,
      part(from[key], within(place, key)),
    ]);
    return Object.fromEntries(read.filter(([, one]) => one !== undefined)) as Shape;
  };
}

/** An object whose field `kind` says which other fields it has. */
export function variant<Union extends { readonly kind: string }>(kinds: {
  readonly [One in Union as One["kind"]]: Parts<Omit<One, "kind">>;
}): Read<Union> {
  const readKind = oneOf(...Object.keys(kinds));
  return (value, place) => {
    const kind = readKind(object(value, place)["kind"], within(place, "kind"));
    return { kind, ...fields<object>(kinds[kind as never])(value, place) } as Union;
  };
}

/** Undefined: the value is invalid. */
export function ifValid<Value>(read: Read<Value>, value: unknown): Value | undefined {
  const result = value === undefined ? { value } : attempt(() => read(value, "it"));
  return "value" in result ? result.value : undefined;
}

/** The parsed value, or why it is invalid. */
export function attempt<Value>(read: () => Value): { readonly value: Value } | { readonly why: string } {
  try {
    return { value: read() };
  } catch (error) {
    if (error instanceof Misshapen) return { why: error.message };
    throw error;
  }
}

/** JSON in printable ASCII, whose length is its size on each medium. */
export function asciiJson(value: unknown): string {
  return JSON.stringify(value).replaceAll(
    /[\x7f-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
