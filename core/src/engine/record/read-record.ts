// Parses a cluster state, and changes to it, from a disk or from another node. Invalid data is refused with the place of the error.
import type {
  ClusterRecord,
  MemberChange,
  RecordChange,
  RecordConflict,
  RecordedMember,
  RecordedWish,
} from "../../ports/index.js";
import { PLACEMENT_LIMITS } from "../limits.js";
import {
  count,
  fields,
  flag,
  listOf,
  mapOf,
  maybe,
  name,
  object,
  oneOf,
  type Read,
  refuse,
  text,
  variant,
} from "../read-json.js";

const maintenance: Read<"cluster" | readonly string[]> = (value, place) =>
  value === "cluster" ? value : listOf(name)(value, place);

const duration: Read<number> = (value, place) =>
  count(value, place) || refuse(place, "a time of 1 ms or more");

const textOf =
  (most: number): Read<string> =>
  (value, place) =>
    typeof value === "string" && value.length <= most
      ? value
      : refuse(place, `a text of at most ${most} characters`);
const attributeValue = textOf(PLACEMENT_LIMITS.attributeCharacters);
export const ATTRIBUTE = { name, value: maybe(attributeValue) };

const wish = fields<RecordedWish>({
  kind: oneOf("move", "ban"),
  group: name,
  node: name,
  role: maybe(oneOf("promoted")),
  forMs: maybe(duration),
});
const member = fields<RecordedMember>({ keys: maybe(listOf(text)) });
const side = fields<RecordConflict["kept"]>({ by: text, value: (any) => any });

const record = fields<ClusterRecord>({
  version: count,
  by: text,
  modes: mapOf(oneOf("standby", "maintenance")),
  maintenance,
  wishes: listOf(wish),
  attributes: mapOf(mapOf(text)),
  clusterAttributes: maybe(mapOf(text)),
  disabled: maybe(listOf(name)),
  failures: mapOf(mapOf(count)),
  configuration: maybe(text),
  members: maybe(mapOf(member)),
  deleted: maybe(mapOf(member)),
  values: maybe(mapOf(fields({ value: text, version: count }))),
  conflicts: maybe(mapOf(fields<RecordConflict>({ kept: side, other: side, base: maybe(text) }), text)),
});

/** Reads schema 1. Throws Misshapen. */
export function readRecord(value: unknown): ClusterRecord {
  const read = record(object(value, "the record"), "");
  return { ...read, by: read.version === 0 ? "" : name(read.by, "by") };
}

const members = fields<MemberChange>({
  add: maybe(listOf(name)),
  join: maybe(fields({ node: name, key: text })),
  keys: maybe(mapOf(listOf(text))),
  delete: maybe(listOf(name)),
  force: maybe(flag),
});

const change = variant<RecordChange>({
  mode: { node: name, mode: oneOf("online", "standby", "maintenance") },
  maintenance: { on: flag, group: maybe(name) },
  wish: { wish },
  clear: { group: maybe(name) },
  revoke: { wish },
  disable: { group: name, on: flag },
  attribute: { node: name, ...ATTRIBUTE },
  "cluster-attribute": ATTRIBUTE,
  failures: { node: name, counts: mapOf(count) },
  configuration: { text, base: maybe(text), members: maybe(members) },
  members: { members },
  choose: { setting: text, side: oneOf("kept", "other") },
  value: { key: name, version: count, value: maybe(textOf(PLACEMENT_LIMITS.valueCharacters)) },
  barrier: {},
});

export const readChange = (value: unknown): RecordChange => change(object(value, "the change"), "");
