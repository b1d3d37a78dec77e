// Adds resources to the text of a systole.yaml, and removes them with all that names them. Comments stay. Pure.
import { isSameData } from "@systole/core";
import { shownName } from "../../kit/secret-names.js";
import { looksLikeAddress } from "../../node/config/resolve-resource.js";
import { isMapping, valueAt } from "../../node/config/systole-yaml/plain-settings.js";
import { settingsOf } from "../../node/config/systole-yaml/reader.js";
import { type SettingsDraft, withSettings } from "../../node/reconfigure/edit-settings.js";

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
  return name === text || shownName(name) === text || meaning === meaningOf(text);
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
  const path = ["groups", group, "resources"];
  const listed = withSettings(text, (draft) =>
    draft.setIn(path, [...draft.listIn(path).toSpliced(afterAddresses, 0, ...addresses), ...services]),
  );
  return withEntries(listed, settings);
}

/** Adds the entries of the lists and mappings at the top level of `yaml`, with their comments. Keys that are there keep their values. */
export function withEntries(text: string, yaml: string): string {
  const merge = (draft: SettingsDraft): void => {
    for (const [key, given] of Object.entries(settingsOf(yaml) ?? {})) {
      const present = draft.getIn([key]);
      if (isMapping(present) && isMapping(given)) draft.setIn([key], { ...present, ...given, ...present });
      else draft.setIn([key], Array.isArray(given) ? [...draft.listIn([key]), ...given] : given);
    }
  };
  return withSettings(text, merge, yaml);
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
export function withPaths(
  text: string,
  group: string,
  paths: readonly string[],
  perNode: readonly string[] = [],
): string {
  if (paths.length === 0) return text;
  return withSettings(text, (draft) => {
    const path = ["sync", group, "paths"];
    if (draft.getIn(path) === undefined) draft.setIn(["sync", group], { paths, follow: true });
    else draft.setIn(path, [...draft.listIn(path), ...paths]);
    const own = ["sync", group, "per-node"];
    if (perNode.length > 0) draft.setIn(own, [...new Set([...draft.listIn(own), ...perNode])]);
  });
}

export function withAutoCopy(text: string, group: string): string {
  return withSettings(text, (draft) => draft.setIn(["sync", group, "copy"], "auto"));
}

/** Removes paths from `sync`, and a group's entry with its last path. */
export function withoutPaths(text: string, paths: readonly string[]): string {
  return withSettings(text, (draft) => {
    for (const group of Object.keys(settingsOf(text)?.["sync"] ?? {})) {
      draft.dropIn(["sync", group, "paths"], (path) => paths.includes(String(path)));
      if (draft.getIn(["sync", group, "paths"]) === undefined) draft.dropIn(["sync"], (key) => key === group);
    }
  });
}

/** A group goes with its last resource, and takes its `sync` and its constraints along. */
export function withoutResources(text: string, gone: readonly Omit<Member, "meaning">[]): string {
  const staying = membersIn(text).filter(
    ({ group, name }) => !gone.some((one) => one.group === group && one.name === name),
  );
  const ended = gone.map(({ group }) => group).filter((key) => !staying.some(({ group }) => group === key));
  return withSettings(text, (draft) => {
    const hasEnded = (group: unknown): boolean => ended.includes(String(group));
    for (const { group, name } of gone) {
      draft.dropIn(["groups", group, "resources"], (one) => one === name);
      if (!staying.some((one) => one.name === name)) draft.dropIn(["resources"], (key) => key === name);
    }
    for (const key of ["groups", "sync"]) draft.dropIn([key], hasEnded);
    draft.dropIn(["constraints"], (one) =>
      ["together", "apart", "start", "after"].flatMap((key) => valueAt(one, [key]) ?? []).some(hasEnded),
    );
  });
}

/** Leaves a `warm` that the operator has written. */
export function withWarm(text: string, group: string): string {
  const path = ["groups", group, "warm"];
  return valueAt(settingsOf(text), path) === undefined
    ? withSettings(text, (file) => file.setIn(path, true))
    : text;
}

export function withoutWarm(text: string, group: string): string {
  const path = ["groups", group, "warm"];
  return valueAt(settingsOf(text), path) === true ? withSettings(text, (file) => file.deleteIn(path)) : text;
}
