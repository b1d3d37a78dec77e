// The record as a flat list of settings, such as `mode alpha` or `move web`. A setting is the unit in which histories are merged.
import type { ClusterRecord, RecordedWish, RecordStamp } from "../../ports/index.js";
import { readRecord } from "./read-record.js";

export type Named<Item> = Readonly<Record<string, Item>>;

/** An undefined value is the same as none. */
export type Settings = ReadonlyMap<string, unknown>;

/** The parts of the record that have one setting for each entry, by the first word of those settings. */
const MAPS = {
  mode: "modes",
  "cluster-attribute": "clusterAttributes",
  failures: "failures",
  member: "members",
  deleted: "deleted",
  value: "values",
  conflict: "conflicts",
} as const;

const known = new WeakMap<ClusterRecord, Settings>();

export function settingsOf(record: ClusterRecord): Settings {
  return known.getOrInsertComputed(record, collectSettings);
}

function collectSettings(record: ClusterRecord): Settings {
  const { maintenance, disabled = [], wishes, attributes, configuration } = record;
  const settings = new Map<string, unknown>([["configuration", configuration]]);
  for (const [word, part] of Object.entries(MAPS))
    for (const [name, value] of Object.entries(record[part] ?? {})) settings.set(`${word} ${name}`, value);
  if (maintenance === "cluster") settings.set("maintenance", true);
  else for (const group of maintenance) settings.set(`maintenance ${group}`, true);
  for (const group of disabled) settings.set(`disabled ${group}`, true);
  for (const wish of wishes) settings.set(settingOfWish(wish), wish);
  for (const [node, named] of Object.entries(attributes))
    for (const [name, value] of Object.entries(named)) settings.set(`attribute ${node} ${name}`, value);
  return settings;
}

function settingOfWish({ kind, group, node, role }: RecordedWish): string {
  return [kind, group, ...(kind === "ban" ? [node] : []), ...(role ? [role] : [])].join(" ");
}

/** The inverse of `settingsOf`. Throws Misshapen for a value that does not fit its setting. */
export function withSettings({ version, by }: RecordStamp, settings: Settings): ClusterRecord {
  const present = [...settings].filter(([, value]) => value !== undefined);
  const under = (words: string): Named<unknown> =>
    byName(
      present.flatMap(([key, value]) =>
        key.startsWith(`${words} `) ? [[key.slice(words.length + 1), value]] : [],
      ),
    );
  const maps = Object.entries(MAPS).map(([word, part]) => [part, under(word)] as const);
  const parts = [...maps, ["disabled", Object.keys(under("disabled"))] as const];
  const nodes = new Set(Object.keys(under("attribute")).map((key) => key.slice(0, key.indexOf(" "))));
  return readRecord({
    version,
    by,
    modes: {},
    failures: {},
    ...Object.fromEntries(parts.filter(([, part]) => Object.keys(part).length > 0)),
    maintenance: settings.get("maintenance") === true ? "cluster" : Object.keys(under("maintenance")),
    wishes: [...Object.values(under("move")), ...Object.values(under("ban"))],
    attributes: byName([...nodes].map((node) => [node, under(`attribute ${node}`)])),
    configuration: settings.get("configuration"),
  });
}

export function changedSettings(before: Settings, after: Settings): readonly string[] {
  const keys = new Set([...before.keys(), ...after.keys()]);
  return [...keys].filter((key) => !sameData(before.get(key), after.get(key)));
}

/** Further conflicts about one setting are numbered: `mode alpha #2`. */
export function settingOfConflict(name: string): string {
  return name.replace(/ #\d+$/, "");
}

export function wishKey({ kind, group, node, role }: RecordedWish): string {
  return JSON.stringify([kind, group, node, ...(role ? [role] : [])]);
}

/** Sorted, so that equal records have equal text. Works for any name, `__proto__` included. */
export function byName<Item>(entries: readonly (readonly [string, Item])[]): Named<Item> {
  return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)));
}

export function entryOf<Item>(named: Named<Item> | undefined, name: string): Item | undefined {
  return named !== undefined && Object.hasOwn(named, name) ? named[name] : undefined;
}

export function sameData(one: unknown, other: unknown): boolean {
  return one === other || (typeof one === "object" && JSON.stringify(one) === JSON.stringify(other));
}
