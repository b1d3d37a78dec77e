// Parses a cluster record, and changes to it, from a disk or from another node. Invalid data is refused with the place of the error.
import { type ClusterRecord, type RecordChange, type RecordedWish, isRecord } from "../../ports/index.js";
import { PLACEMENT_LIMITS } from "../limits.js";

const maintenance: Read<"cluster" | readonly string[]> = (value, place) =>
  value === "cluster" ? value : listOf(name)(value, place);

const wish: Read<RecordedWish> = (value, place) => {
  const from = object(value, place);
  return {
    kind: oneOf("move", "ban")(from["kind"], `${place}.kind`),
    group: name(from["group"], `${place}.group`),
    node: name(from["node"], `${place}.node`),
    ...optional("role", oneOf("promoted"), from),
    ...optional("forMs", duration, from),
  };
};

const duration: Read<number> = (value, place) => {
  const wholeMs = count(value, place);
  return wholeMs > 0 ? wholeMs : refuse(place, "a time of 1 ms or more");
};

/** Reads schema 1. Throws Misshapen. */
export function readRecord(value: unknown): ClusterRecord {
  const from = object(value, "the record");
  return {
    version: count(from["version"], "version"),
    by: from["version"] === 0 ? "" : name(from["by"], "by"),
    modes: mapOf(oneOf("standby", "maintenance"))(from["modes"], "modes"),
    maintenance: maintenance(from["maintenance"], "maintenance"),
    wishes: listOf(wish)(from["wishes"], "wishes"),
    attributes: mapOf(mapOf(text))(from["attributes"], "attributes"),
    ...optional("clusterAttributes", mapOf(text), from),
    ...optional("disabled", listOf(name), from),
    failures: mapOf(mapOf(count))(from["failures"], "failures"),
    ...optional("configuration", text, from),
  };
}

export function readChange(value: unknown): RecordChange {
  const from = object(value, "the change");
  const node = (): string => name(from["node"], "node");
  const kind = oneOf(
    "mode",
    "maintenance",
    "wish",
    "clear",
    "revoke",
    "disable",
    "attribute",
    "cluster-attribute",
    "failures",
    "configuration",
  )(from["kind"], "the kind of change");
  switch (kind) {
    case "mode":
      return { kind, node: node(), mode: oneOf("online", "standby", "maintenance")(from["mode"], "mode") };
    case "maintenance":
      return { kind, on: from["on"] === true, ...optional("group", name, from) };
    case "wish":
    case "revoke":
      return { kind, wish: wish(from["wish"], "wish") };
    case "clear":
      return { kind, ...optional("group", name, from) };
    case "disable":
      return { kind, group: name(from["group"], "group"), on: from["on"] === true };
    case "attribute":
      return { kind, node: node(), ...readAttribute(from) };
    case "cluster-attribute":
      return { kind, ...readAttribute(from) };
    case "failures":
      return { kind, node: node(), counts: mapOf(count)(from["counts"], "counts") };
    case "configuration":
      return { kind, text: text(from["text"], "the configuration") };
  }
}

export function readAttribute(from: Readonly<Record<string, unknown>>): { name: string; value?: string } {
  return { name: name(from["name"], "name"), ...optional("value", attributeValue, from) };
}

const attributeValue: Read<string> = (value, place) =>
  typeof value === "string" && value.length <= PLACEMENT_LIMITS.attributeCharacters
    ? value
    : refuse(place, `a text of at most ${PLACEMENT_LIMITS.attributeCharacters} characters`);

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

function refuse(place: string, wanted: string): never {
  throw new Misshapen(`${place} is not ${wanted}`);
}

export function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

/** A short text without control characters. */
export const name: Read<string> = (value, place) =>
  typeof value === "string" && value.length <= LONGEST_NAME && /^\P{Cc}+$/u.test(value)
    ? value
    : refuse(place, `a text of 1 to ${LONGEST_NAME} printable characters`);

export const text: Read<string> = (value, place) =>
  typeof value === "string" ? value : refuse(place, "a text");

export const count: Read<number> = (value, place) =>
  typeof value === "number" && Number.isSafeInteger(value) && value >= 0
    ? value
    : refuse(place, "a whole number, 0 or more");

export function oneOf<Word extends string>(...words: readonly Word[]): Read<Word> {
  return (value, place) =>
    words.find((word) => word === value) ?? refuse(place, `one of ${words.join(", ")}`);
}

export function listOf<Item>(item: Read<Item>): Read<readonly Item[]> {
  return (value, place) =>
    Array.isArray(value)
      ? value.map((one, index) => item(one, `${place}[${index}]`))
      : refuse(place, "a list");
}

export function mapOf<Item>(item: Read<Item>): Read<Readonly<Record<string, Item>>> {
  return (value, place) =>
    Object.fromEntries(
      Object.entries(object(value, place)).map(([key, one]) => [
        name(key, `a name in ${place}`),
        item(one, `${place}.${key}`),
      ]),
    );
}

export const object: Read<Readonly<Record<string, unknown>>> = (value, place) =>
  isRecord(value) ? value : refuse(place, "an object");

/** As properties to spread: none when the value is absent. */
function optional<Key extends string, Value>(
  key: Key,
  read: Read<Value>,
  from: Readonly<Record<string, unknown>>,
): { readonly [name in Key]?: Value } {
  return from[key] === undefined
    ? {}
    : ({ [key]: read(from[key], key) } as { readonly [name in Key]: Value });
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

/** JSON in printable ASCII, because fields of messages are byte strings, and some media carry them as lines. */
export function asciiJson(value: unknown): string {
  return JSON.stringify(value).replaceAll(
    /[\x7f-\uffff]/g,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
