// Applies changes to a record. Pure functions: the same record and change give the same result on every node.
import {
  advised,
  type ClusterRecord,
  type MemberChange,
  type RecordChange,
  type RecordedMember,
  type RecordedWish,
} from "../../ports/index.js";
import { LIMITS } from "../limits.js";
import {
  byName,
  entryOf,
  type Named,
  sameData,
  settingOfConflict,
  settingsOf,
  wishKey,
  withSettings,
} from "./settings.js";

/** Why a change cannot be made, regardless of the rules of placement. Undefined: it can. */
export function obstacle(record: ClusterRecord, change: RecordChange): string | undefined {
  switch (change.kind) {
    case "maintenance":
      if (change.on || change.group === undefined || record.maintenance !== "cluster") return undefined;
      return `the whole cluster is in maintenance, and ${change.group} with it; end that for the whole cluster`;
    case "configuration": {
      const { configuration = "" } = record;
      const { base = configuration, text, members = {} } = change;
      if (configuration === base || configuration === text) return obstacleToMembers(record, members);
      return "another configuration was applied meanwhile; run the command again";
    }
    case "members":
      return obstacleToMembers(record, change.members);
    case "choose":
      if (entryOf(record.conflicts, change.setting) !== undefined) return undefined;
      return `there is no conflict about ${change.setting}; \`systole record\` lists the conflicts`;
    case "value": {
      const { version = 0 } = entryOf(record.values, change.key) ?? {};
      return version === change.version
        ? undefined
        : `${change.key} has version ${version}, not ${change.version}; read it again`;
    }
    default:
      return undefined;
  }
}

function obstacleToMembers(record: ClusterRecord, change: MemberChange): string | undefined {
  const { join, add, delete: gone, force = false } = change;
  // The new configuration would end the conflict, although no operator has chosen.
  if (record.conflicts?.["configuration"] !== undefined && (join ?? add ?? gone) !== undefined && !force)
    return "the configuration has a conflict; end it first, as `systole record` shows";
  const { keys = [] } = (join && entryOf(record.members, join.node)) ?? {};
  if (join !== undefined && keys.length > 0 && !keys.includes(join.key))
    return `the cluster has a node ${join.node} already; if this machine takes its place, run ${advised`systole node replace ${join.node}`} on a node`;
  const { length } = Object.keys(withMembers(record, change).members ?? {});
  if (length === 0 && record.members !== undefined) return "the last node cannot be deleted";
  return length > LIMITS.nodes ? `there can be at most ${LIMITS.nodes} nodes` : undefined;
}

export function membersIn(change: RecordChange): MemberChange | undefined {
  return change.kind === "members" || change.kind === "configuration" ? change.members : undefined;
}

/** Makes exactly these nodes the members. They keep their keys. */
export function withMemberNames(record: ClusterRecord, names: readonly string[]): ClusterRecord {
  return withPart(
    record,
    "members",
    filled(byName(names.map((name) => [name, entryOf(record.members, name) ?? {}]))),
  );
}

function withMembers(
  record: ClusterRecord,
  { add = [], join, keys = {}, delete: gone = [] }: MemberChange,
): ClusterRecord {
  const members = new Map<string, RecordedMember>(Object.entries(record.members ?? {}));
  const deleted = new Map<string, RecordedMember>(Object.entries(record.deleted ?? {}));
  for (const name of add) members.set(name, members.get(name) ?? {});
  if (join !== undefined) members.set(join.node, { keys: [join.key] });
  for (const [name, own] of Object.entries(keys)) if (members.has(name)) members.set(name, { keys: own });
  for (const [name, member] of members) {
    deleted.delete(name);
    if (gone.includes(name) && members.delete(name)) deleted.set(name, member);
  }
  const listed = withPart(record, "members", filled(byName([...members])));
  const next = withPart(
    listed,
    "deleted",
    filled(Object.fromEntries([...deleted].slice(-LIMITS.deletedNodes))),
  );
  const standby = join === undefined ? [] : [{ kind: "mode", node: join.node, mode: "standby" } as const];
  return [...standby, ...gone.flatMap((name) => removalsOf(name, record))].reduce(changedRecord, next);
}

/** The changes that remove all about a node, where it would apply to the next node of the same name. */
export function removalsOf(
  node: string,
  { wishes, modes, attributes, failures }: ClusterRecord,
): readonly RecordChange[] {
  return [
    ...wishes.filter((wish) => wish.node === node).map((wish) => ({ kind: "revoke", wish }) as const),
    ...(node in modes ? [{ kind: "mode", node, mode: "online" } as const] : []),
    ...Object.keys(attributes[node] ?? {}).map((name) => ({ kind: "attribute", node, name }) as const),
    ...(node in failures ? [{ kind: "failures", node, counts: {} } as const] : []),
  ];
}

function withChoice(record: ClusterRecord, name: string, side: "kept" | "other"): ClusterRecord {
  const conflict = entryOf(record.conflicts, name);
  if (conflict === undefined) return record;
  const settings = new Map(settingsOf(record)).set(settingOfConflict(name), conflict[side].value);
  return withSettings(record, settings.set(`conflict ${name}`, undefined));
}

/** Returns the same object when nothing changes. */
export function changedRecord(record: ClusterRecord, change: RecordChange): ClusterRecord {
  switch (change.kind) {
    case "mode": {
      const mode = change.mode === "online" ? undefined : change.mode;
      return withPart(record, "modes", withEntry(record.modes, change.node, mode));
    }
    case "maintenance":
      return withPart(record, "maintenance", maintained(record.maintenance, change.on, change.group));
    case "wish":
      return withPart(record, "wishes", wished(record.wishes, change.wish));
    case "clear": {
      // A ban on promotion may be all that keeps outdated data from being served.
      const left = record.wishes.filter(
        ({ group, role }) => role !== undefined || group !== (change.group ?? group),
      );
      return left.length === record.wishes.length ? record : { ...record, wishes: left };
    }
    case "revoke": {
      const left = record.wishes.filter((wish) => wishKey(wish) !== wishKey(change.wish));
      return withPart(record, "wishes", left);
    }
    case "disable": {
      const others = (record.disabled ?? []).filter((group) => group !== change.group);
      const disabled = change.on ? [...others, change.group].toSorted() : others;
      return withPart(record, "disabled", disabled.length === 0 ? undefined : disabled);
    }
    case "cluster-attribute": {
      const named = withEntry(record.clusterAttributes ?? {}, change.name, change.value);
      return withPart(record, "clusterAttributes", filled(named));
    }
    case "attribute": {
      const { node, name, value } = change;
      const named = withEntry(record.attributes[node] ?? {}, name, value);
      return withPart(record, "attributes", withEntry(record.attributes, node, filled(named)));
    }
    case "failures": {
      const counts = byName(Object.entries(change.counts).filter(([, times]) => times > 0));
      return withPart(record, "failures", withEntry(record.failures, change.node, filled(counts)));
    }
    case "configuration":
      return withMembers(withPart(record, "configuration", change.text), change.members ?? {});
    case "members":
      return withMembers(record, change.members);
    case "choose":
      return withChoice(record, change.setting, change.side);
    case "value": {
      const entry =
        change.value === undefined ? undefined : { value: change.value, version: record.version + 1 };
      return withPart(record, "values", filled(withEntry(record.values ?? {}, change.key, entry)));
    }
    case "barrier":
      return record;
  }
}

/** Repeating a move or ban with a time limit starts its time again. */
function wished(wishes: readonly RecordedWish[], wish: RecordedWish): readonly RecordedWish[] {
  const isThere = wish.forMs === undefined && wishes.some((other) => sameData(other, wish));
  return isThere ? wishes : [...wishes.filter((other) => !contradicts(wish, other)), wish];
}

/** A group can be moved to one node only, but banned from several. A ban on promotion protects data, so only another one replaces it. */
function contradicts(wish: RecordedWish, before: RecordedWish): boolean {
  if (wish.group !== before.group) return false;
  if (wish.role !== before.role) return false;
  return wish.node === before.node || (wish.kind === "move" && before.kind === "move");
}

/**
 * Without `group`: maintenance of the whole cluster begins, or all maintenance ends. A single group cannot be excluded while the whole cluster is in
 * maintenance.
 */
function maintained(
  before: ClusterRecord["maintenance"],
  on: boolean,
  group: string | undefined,
): ClusterRecord["maintenance"] {
  if (group === undefined) return on ? "cluster" : [];
  if (before === "cluster") return before;
  const others = before.filter((other) => other !== group);
  return on ? [...others, group].toSorted() : others;
}

function withPart<Part extends keyof ClusterRecord>(
  record: ClusterRecord,
  part: Part,
  value: ClusterRecord[Part],
): ClusterRecord {
  if (sameData(record[part], value)) return record;
  const next = { ...record, [part]: value };
  if (value === undefined) delete next[part];
  return next;
}

export function withEntry<Item>(before: Named<Item>, name: string, value: Item | undefined): Named<Item> {
  const others = Object.entries(before).filter(([other]) => other !== name);
  const entries = value === undefined ? others : [...others, [name, value] as const];
  return byName(entries);
}

function filled<Item>(entries: Named<Item>): Named<Item> | undefined {
  return Object.keys(entries).length === 0 ? undefined : entries;
}
