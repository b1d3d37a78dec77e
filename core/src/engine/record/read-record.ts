// Parses a cluster record, and changes to it, from a disk or from another node. Invalid data is refused with the place of the error.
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
  name,
  object,
  oneOf,
  optional,
  type Read,
  refuse,
  text,
} from "../read-json.js";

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

const member: Read<RecordedMember> = (value, place) => optional("keys", listOf(text), object(value, place));

const versioned = fields({ value: text, version: count });

const side: Read<RecordConflict["kept"]> = (value, place) => {
  const from = object(value, place);
  return { by: text(from["by"], `${place}.by`), ...optional("value", (any) => any, from) };
};

const conflict: Read<RecordConflict> = (value, place) => ({
  ...fields({ kept: side, other: side })(value, place),
  ...optional("base", text, object(value, place)),
});

const memberChange: Read<MemberChange> = (value, place) => {
  const from = object(value, place);
  return {
    ...optional("add", listOf(name), from),
    ...optional("join", fields({ node: name, key: text }), from),
    ...optional("keys", mapOf(listOf(text)), from),
    ...optional("delete", listOf(name), from),
    ...optional("force", flag, from),
  };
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
    ...optional("members", mapOf(member), from),
    ...optional("deleted", mapOf(member), from),
    ...optional("values", mapOf(versioned), from),
    ...optional("conflicts", mapOf(conflict, text), from),
  };
}

const kindOfChange = oneOf(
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
  "members",
  "choose",
  "value",
  "barrier",
);

export function readChange(value: unknown): RecordChange {
  const from = object(value, "the change");
  const node = (): string => name(from["node"], "node");
  const kind = kindOfChange(from["kind"], "the kind of change");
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
      return {
        kind,
        text: text(from["text"], "the configuration"),
        ...optional("base", text, from),
        ...optional("members", memberChange, from),
      };
    case "members":
      return { kind, members: memberChange(from["members"], "members") };
    case "choose":
      return {
        kind,
        setting: text(from["setting"], "setting"),
        side: oneOf("kept", "other")(from["side"], "side"),
      };
    case "value":
      return {
        kind,
        key: name(from["key"], "the key"),
        version: count(from["version"], "version"),
        ...optional("value", attributeValue, from),
      };
    case "barrier":
      return { kind };
  }
}

export function readAttribute(from: Readonly<Record<string, unknown>>): { name: string; value?: string } {
  return { name: name(from["name"], "name"), ...optional("value", attributeValue, from) };
}

const attributeValue: Read<string> = (value, place) =>
  typeof value === "string" && value.length <= PLACEMENT_LIMITS.attributeCharacters
    ? value
    : refuse(place, `a text of at most ${PLACEMENT_LIMITS.attributeCharacters} characters`);
