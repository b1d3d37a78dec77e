// Adds resources to the text of a systole.yaml, and removes them with all that names them. Comments stay. Pure.
import { isSameData } from "@systole/core";
import { type Document, isMap, isNode, isScalar, isSeq, parseDocument, type YAMLSeq } from "yaml";
import { looksLikeAddress } from "../../node/config/resolve-resource.js";
import { setIn, withSettings } from "../../node/reconfigure/edit-settings.js";
import { settingsOf } from "../../node/reconfigure/edit-systole-yaml.js";

interface WrittenGroup {
  readonly resources: readonly string[];
  readonly rules?: readonly { readonly never?: string }[];
}

/** The parts of a valid systole.yaml that name resources and groups. */
interface Written {
  readonly groups?: Readonly<Record<string, WrittenGroup>>;
  readonly resources?: Readonly<Record<string, { readonly agent?: string; readonly arguments?: unknown[] }>>;
  readonly constraints?: readonly Readonly<Record<string, unknown>>[];
}

export interface Member {
  readonly group: string;
  /** As the group has it. */
  readonly name: string;
  /** The bare address, or the agent. */
  readonly meaning: string;
}

/** Gives one spelling to `192.0.2.10/24` and `IPaddr::192.0.2.10`, or `systemd:shop` and `systemd:shop.service`. */
export function meaningOf(text: string): string {
  const bare = text.replace(/^native:/, "").replace(/^(ipaddr|IPaddr2?|IPv6addr)::/, "");
  return looksLikeAddress(bare) ? bare.replace(/\/.*/, "").toLowerCase() : bare.replace(/\.service$/, "");
}

/** All resources. One that is in no group is a group of its own. */
export function membersIn(text: string): readonly Member[] {
  const { groups = {}, resources = {} } = (settingsOf(text) ?? {}) as Written;
  const member = (group: string, name: string): Member => {
    const { agent = name, arguments: args = [] } = resources[name] ?? {};
    return { group, name, meaning: meaningOf(looksLikeAddress(name) ? name : [agent, ...args].join("::")) };
  };
  const grouped = Object.entries(groups).flatMap(([key, one]) =>
    one.resources.map((name) => member(key, name)),
  );
  const alone = Object.keys(resources).filter((key) => !grouped.some(({ name }) => name === key));
  return [...grouped, ...alone.map((name) => member(name, name))];
}

export function isCalled({ name, meaning }: Member, text: string): boolean {
  return name === text || meaning === meaningOf(text);
}

export interface Addition {
  readonly group: string;
  readonly addresses: readonly string[];
  readonly services: readonly string[];
  /** YAML with the key `resources`. Resources that have settings keep theirs. */
  readonly settings: string;
}

/** Addresses follow those of the group, or come first. Services come last. */
export function withResources(text: string, { group, addresses, services, settings }: Addition): string {
  const members = membersIn(text).filter((one) => one.group === group);
  const afterAddresses = members.findLastIndex(({ meaning }) => looksLikeAddress(meaning)) + 1;
  return withSettings(text, (document) => {
    const list = document.getIn(["groups", group, "resources"]);
    if (isSeq(list)) {
      list.items.splice(afterAddresses, 0, ...addresses);
      list.items.push(...services);
    } else setIn(document, ["groups", group], { resources: [...addresses, ...services] });
    merge(document, settings);
  });
}

/** Adds the entries of the lists and mappings at the top level of `yaml`, with their comments. Keys that are there keep their values. */
export function withEntries(text: string, yaml: string): string {
  return withSettings(text, (document) => merge(document, yaml));
}

function merge(document: Document, yaml: string): void {
  const { contents } = parseDocument(yaml);
  for (const { key, value: given } of isMap(contents) ? contents.items : []) {
    const present = document.get(String(key));
    if (isMap(present) && isMap(given))
      present.items.push(...given.items.filter((one) => !present.has(one.key)));
    else if (isSeq(present) && isSeq(given)) present.items.push(...given.items);
    else document.set(String(key), given);
  }
}

/** The groups that have only addresses, and that follow the primary or a standby of a replicated resource. */
export function addressGroupsOf(text: string, { group, name }: Omit<Member, "meaning">): readonly string[] {
  const { groups = {}, constraints = [] } = (settingsOf(text) ?? {}) as Written;
  const members = membersIn(text);
  const follows = (key: string): boolean =>
    constraints.some(({ together }) => isSameData(together, [group, key])) ||
    groups[key]?.rules?.some(({ never = "" }) => never.split(/\s+/).includes(`replica.${name}`)) === true;
  return Object.keys(groups).filter(
    (key) => follows(key) && members.every((one) => one.group !== key || looksLikeAddress(one.meaning)),
  );
}

/** Adds paths to `sync` of a group. */
export function withPaths(text: string, group: string, paths: readonly string[]): string {
  if (paths.length === 0) return text;
  return withSettings(text, (document) => {
    const list = document.getIn(["sync", group, "paths"]);
    if (isSeq(list)) return void list.items.push(...paths);
    if (!document.has("sync")) document.set("sync", document.createNode({}));
    setIn(document, ["sync", group], { paths, follow: true });
  });
}

export function withAutoCopy(text: string, group: string): string {
  return withSettings(text, (document) => setIn(document, ["sync", group, "copy"], "auto"));
}

/** Removes paths from `sync`, and a group's entry with its last path. */
export function withoutPaths(text: string, paths: readonly string[]): string {
  return withoutEntries(text, (document) => {
    for (const group of Object.keys(settingsOf(text)?.["sync"] ?? {})) {
      const list = document.getIn(["sync", group, "paths"]);
      if (isSeq(list) && drop(list, paths) === 0) document.deleteIn(["sync", group]);
    }
  });
}

/** A group goes with its last resource, and takes its `sync` and its constraints along. */
export function withoutResources(text: string, gone: readonly Omit<Member, "meaning">[]): string {
  const { constraints = [] } = (settingsOf(text) ?? {}) as Written;
  const staying = membersIn(text).filter(
    ({ group, name }) => !gone.some((one) => one.group === group && one.name === name),
  );
  const ended = gone.map(({ group }) => group).filter((key) => !staying.some(({ group }) => group === key));
  return withoutEntries(text, (document) => {
    const remove = (...path: readonly unknown[]): boolean => document.hasIn(path) && document.deleteIn(path);
    for (const { group, name } of gone) {
      const list = document.getIn(["groups", group, "resources"]);
      if (isSeq(list)) drop(list, [name]);
      if (!staying.some((one) => one.name === name)) remove("resources", name);
    }
    for (const group of ended) for (const key of ["groups", "sync"]) remove(key, group);
    for (const [index, { together, apart, start, after }] of [...constraints.entries()].toReversed())
      if (ended.some((group) => [together, apart, start, after].flat().includes(group)))
        remove("constraints", index);
  });
}

/** Returns how many items are left. */
function drop(list: YAMLSeq, values: readonly unknown[]): number {
  list.items = list.items.filter((item) => !(isScalar(item) && values.includes(item.value)));
  return list.items.length;
}

/** As `withSettings`, and deletes each key of the top level that `change` has left empty. */
function withoutEntries(text: string, change: (document: Document) => void): string {
  const edited = withSettings(text, change);
  const { contents } = parseDocument(edited);
  const before = settingsOf(text) ?? {};
  if (!isMap(contents) || contents.flow === true) return edited;
  return contents.items.reduceRight((result, { key, value }) => {
    const isEmptied =
      (isMap(value) || isSeq(value)) &&
      value.items.length === 0 &&
      Object.keys(before[String(key)] ?? {}).length > 0;
    return isEmptied && isNode(key) ? result.slice(0, key.range[0]) + result.slice(value.range[2]) : result;
  }, edited);
}
