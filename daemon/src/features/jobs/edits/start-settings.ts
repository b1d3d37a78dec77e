// The settings that a daemon reads only when it starts, such as timings, media and plugins: how two files differ in them, and how a node takes such a
// change into its own file. Pure. Only what an operator has changed travels, so files that differ in other settings keep their meaning.
import { isSameData } from "@systole/core";
import { isRecord } from "@systole/core/ports";
import * as v from "valibot";
import { setIn, withSettings } from "../../../node/reconfigure/edit-settings.js";
import { agreedKeys, quorumIn, settingsOf } from "../../../node/reconfigure/edit-systole-yaml.js";
import { differences, valueAt } from "../../../node/reconfigure/merge-configurations.js";

/** A list is one value. `before` or `after` is absent where the setting is. */
export const SettingChange = v.object({
  path: v.array(v.string()),
  before: v.optional(v.unknown()),
  after: v.optional(v.unknown()),
});
export type SettingChange = v.InferOutput<typeof SettingChange>;

export function changesBetween(before: string, after: string): SettingChange[] {
  const [was = {}, is = {}] = [settingsOf(before), settingsOf(after)];
  const keys = Object.keys({ ...was, ...is }).filter((key) => !agreedKeys().includes(key));
  return differences(was, is, keys).map(({ path, ours, theirs }) => ({
    path: [...path],
    before: ours,
    after: theirs,
  }));
}

/** Changes nothing when it is made a second time. */
export function withChanges(text: string, changes: readonly SettingChange[]): string {
  return withSettings(text, (document) => {
    for (const { path, after } of changes.map((change) => localized(change, text))) {
      if (isSameData(valueAt(document.toJS(), path), after)) continue;
      if (after === undefined) document.deleteIn(path);
      else setIn(document, path, after);
      // A section that has become empty goes too.
      const section = path.slice(0, 1);
      if (after === undefined && isSameData(valueAt(document.toJS(), section), {}))
        document.deleteIn(section);
    }
  });
}

/** The changes that would overwrite a value of this file that is neither their old nor their new one. */
export function conflictsIn(text: string, changes: readonly SettingChange[]): readonly SettingChange[] {
  return changes.filter((change) => {
    const { path, before, after } = localized(change, text);
    const own = valueAt(settingsOf(text), path);
    return !isSameData(own, before) && !isSameData(own, after);
  });
}

/** The same settings, with the values that `text` has. */
export function valuesIn(text: string, changes: readonly SettingChange[]): SettingChange[] {
  const settings = settingsOf(text);
  return changes.map(({ path }) => ({
    path,
    before: valueAt(settings, path),
    after: valueAt(settings, path),
  }));
}

export const namesOf = (changes: readonly SettingChange[]): string =>
  changes.map(({ path }) => path.join(".")).join(", ");

/** A machine keeps its own names of interfaces, which `join` has written into its file. */
function localized(change: SettingChange, text: string): SettingChange {
  if (change.path.join() !== "media") return change;
  const [own = [], before = [], after = []] = [settingsOf(text)?.["media"], change.before, change.after].map(
    interfacesIn,
  );
  const ours = own.filter((name) => !before.includes(name) && !after.includes(name));
  const theirs = before.filter((name) => !own.includes(name));
  const renamed = (key: string, value: unknown): unknown =>
    (key === "interface" ? ours[theirs.indexOf(String(value))] : undefined) ?? value;
  return JSON.parse(JSON.stringify(change), renamed) as SettingChange;
}

export function interfacesIn(value: unknown): readonly string[] {
  if (typeof value !== "object" || value === null) return [];
  const names = Object.entries(value).flatMap(([key, part]) =>
    key === "interface" ? String(part) : interfacesIn(part),
  );
  return [...new Set(names)];
}

/** With these, old and new daemons would not understand each other, or a new one could not adopt the groups. */
const NOT_NODE_BY_NODE = ["policy", "membership", "authenticator", "store", "security.keys"];

/** Why the change is not safe while some nodes have it and others do not. Undefined: it is. */
export function whyUnsafe(before: string, after: string): string | undefined {
  const changes = changesBetween(before, after);
  const whole = changes.filter(({ path }) => NOT_NODE_BY_NODE.includes(path.join(".")));
  if (whole.length > 0)
    return `${namesOf(whole)} cannot change while the groups run; stop all daemons, write it into the file of each node, and start them again`;
  const [was = [], is = []] = [before, after].map((text) => carriersIn(text));
  if (was.length > 0 && !was.some((one) => is.some((other) => isSameData(one, other))))
    return "none of the present media stays, so the nodes would not hear each other meanwhile; add the new one with one `systole apply`, and remove the old one with the next";
  const [old = [], next = []] = [before, after].map(arbitersIn);
  if (old.some((one) => !next.includes(one)) && next.some((one) => !old.includes(one)))
    return "one quorum replaces another, so each side of a cut could get a grant meanwhile; remove the old one with one `systole apply`, and add the new one with the next";
  return undefined;
}

/** Whether a node that misses the change might serve beside the others, or never hear them again. */
export function needsAllNodes(before: string, after: string): boolean {
  const isKept = (medium: unknown): boolean => carriersIn(after).some((one) => isSameData(one, medium));
  const [was, is] = [before, after].map((text) => [quorumIn(text), valueAt(settingsOf(text), ["fencing"])]);
  return !isSameData(was, is) || !carriersIn(before).every(isKept);
}

function carriersIn(text: string): readonly unknown[] {
  return [settingsOf(text)?.["media"] ?? []]
    .flat()
    .filter((medium) => isRecord(medium) && !("ping" in medium));
}

/** All that can grant one side of a cut the right to serve. */
function arbitersIn(text: string): readonly string[] {
  const { quorum = [], plugins } = quorumIn(text);
  const options = [plugins]
    .flat()
    .flatMap((entry) =>
      ["tieBreaker", "weights", "cluster"].flatMap((key) => valueAt(entry, ["with", key]) ?? []),
    );
  const witnesses = [plugins].flat().flatMap((entry) => [valueAt(entry, ["with", "witnesses"]) ?? []].flat());
  return [quorum, options, witnesses.map((one) => valueAt(one, ["url"]))]
    .flat()
    .map((one) => JSON.stringify(one));
}
