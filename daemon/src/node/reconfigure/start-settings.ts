// The two kinds of settings in systole.yaml. A running daemon takes over nodes, groups and the settings of features. It reads all others, such as
// timings, media and plugins, only when it starts. Pure.
import { isAbsolute } from "node:path";
import { type ClusterModel, isSameData } from "@systole/core";
import { normalized } from "../../kit/line-ends.js";
import type { Installation } from "../../kit/machine.js";
import { keysOfPlugins } from "../config/feature-settings.js";
import { filesNamedIn } from "../config/named-files.js";
import type { GoodConfig } from "../config/read-config.js";
import { settingsFor } from "../config/systole-yaml/own-settings.js";
import { isMapping, valueAt, type Settings } from "../config/systole-yaml/plain-settings.js";
import { settingsOf } from "../config/systole-yaml/reader.js";
import { isPath } from "../plugins/locate-plugin.js";
import type { SettingChange } from "./change-log.js";
import type { StartSettings } from "./configuration-change.js";
import { withSettings } from "./edit-settings.js";
import { type Revision, digestOf } from "./revision.js";
import { type Digests, changedFiles, secretName, startFilesOf } from "./secret-files.js";

/** `systole keys` changes these node by node, in steps of its own. So each node keeps its values, whatever a revision has. */
const OF_KEYS = [["authentication"], ["security", "mode"]];
/** A longer text is not parsed in the daemon, which would delay its heartbeats. */
export const MAX_PARSED_CHARACTERS = 32_000;

export function liveKeys(installation: Installation): readonly string[] {
  return [
    "nodes",
    "arbiter",
    "groups",
    "resources",
    "constraints",
    "defaults",
    "policy",
    ...keysOfPlugins(installation),
  ];
}

export const isOfKeys = ({ path }: SettingChange): boolean =>
  OF_KEYS.some((keys) => keys.every((key, at) => path[at] === key));

/** The changes that give another text the keys of this one. */
export function keysIn(text: string): SettingChange[] {
  return OF_KEYS.map((path) => ({ path, after: valueAt(settingsOf(text), path) }));
}

/** The text by which a node runs a revision. `own`: the one by which it has run so far. */
export function textFor(
  installation: Installation,
  revision: Pick<Revision, "text" | "isPartial">,
  own: string,
): string {
  if (settingsOf(own) === undefined || settingsOf(revision.text) === undefined) return revision.text;
  if (revision.isPartial !== true) return withChanges(revision.text, keysIn(own));
  return withLiveSettingsOf(installation, revision.text, own);
}

/** `text` with the nodes, groups and settings of features that `source` has. */
export function withLiveSettingsOf(installation: Installation, source: string, text: string): string {
  const live = liveKeys(installation);
  const ofStart = differences(settingsOf(source), settingsOf(text)).filter(
    ({ path }) => !live.includes(path[0] ?? ""),
  );
  return withChanges(source, ofStart);
}

/** The start settings as that node has them, with its `overrides`. */
export function startSettingsFor(installation: Installation, text: string, node: string): Settings {
  const live = [...liveKeys(installation), "overrides"];
  const all = settingsFor(
    settingsOf(
      withChanges(
        text,
        OF_KEYS.map((path) => ({ path })),
      ),
    ) ?? {},
    node,
  );
  return Object.fromEntries(Object.entries(all).filter(([key]) => !live.includes(key)));
}

/** `digests`: of the secret files. */
export function startSettingsOf(
  installation: Installation,
  { model, systoleYamlText = "" }: GoodConfig,
  haDirectory: string,
  digests: Digests,
): StartSettings {
  const files = [...startFilesOf(model, haDirectory)].flatMap((name) =>
    digests[name] === undefined ? [] : [[name, digests[name]]],
  );
  return {
    settings: startSettingsFor(installation, systoleYamlText, model.self),
    files: Object.fromEntries(files),
  };
}

/** The keys of systole.yaml, and the paths of secret files, for which the daemon must be replaced. */
export function changedStartKeys(before: StartSettings, after: StartSettings, haDirectory: string): string[] {
  const keys = differences(before.settings, after.settings).map(({ path }) => path[0] ?? "");
  const files = changedFiles(before.files, after.files, haDirectory, "").map(({ path }) => path[1] ?? "");
  return [...new Set([...keys, ...files])];
}

/** Tells a path from a key, in the result of `changedStartKeys`. */
export const isSecretFile: (key: string) => boolean = isAbsolute;

/** The secret files that a text names, by their paths below the directory. `systole keys` sees to the keys of the cluster, and none of a node travels. */
export function secretFilesIn(text: string, haDirectory: string, model: ClusterModel): string[] {
  const sealer = model.plugins.find(({ use }) => use === "auth-sealed")?.with;
  const keys = `${secretName(String(valueAt(sealer, ["directory"])), haDirectory)}/`;
  const paths = filesNamedIn({ ...settingsOf(text), authentication: undefined });
  return [...new Set(paths.flatMap((path) => secretName(path, haDirectory) ?? []))].filter(
    (name) => !name.startsWith(keys),
  );
}

/** The smallest settings in which two files differ. A list is one value, because its order has a meaning. */
export function differences(
  before: unknown = {},
  after: unknown = {},
  path: readonly string[] = [],
): SettingChange[] {
  if (isSameData(before, after)) return [];
  if (!isMapping(before) || !isMapping(after)) return [{ path: [...path], before, after }];
  return Object.keys({ ...before, ...after }).flatMap((key) => {
    const [was, is] = [valueAt(before, [key]), valueAt(after, [key])];
    // A section that is missing counts as an empty one.
    const isSection = path.length === 0 && isMapping(was ?? is);
    if (isSection || (was !== undefined && is !== undefined)) return differences(was, is, [...path, key]);
    return was === is ? [] : [{ path: [...path, key], before: was, after: is }];
  });
}

/** Without the keys. */
export function changesBetween(before: string, after: string): SettingChange[] {
  return differences(settingsOf(before), settingsOf(after)).filter((one) => !isOfKeys(one));
}

/** Changes nothing when it is made a second time. */
export function withChanges(text: string, changes: readonly SettingChange[]): string {
  if (changes.length === 0) return text;
  return withSettings(text, (draft) => {
    for (const { path, after } of changes) {
      if (isSameData(draft.getIn(path), after)) continue;
      draft.setIn(path, after);
      // A section that has become empty goes too.
      const section = path.slice(0, 1);
      if (after === undefined && isSameData(draft.getIn(section), {})) draft.deleteIn(section);
    }
  });
}

/** The same for files that mean the same. `apply` adds the digests of plugin folders itself, so those do not count. */
export function fingerprintOf(text: string): string {
  const settings = text.length > MAX_PARSED_CHARACTERS ? undefined : settingsOf(text);
  const sorted = (_key: string, value: unknown): unknown => {
    if (!isMapping(value)) return value;
    const isFolder = typeof value["use"] === "string" && isPath(value["use"]);
    const entries = Object.entries(value).filter(([key]) => !isFolder || key !== "digest");
    return Object.fromEntries(entries.toSorted(([one], [other]) => (one < other ? -1 : 1)));
  };
  return digestOf(settings === undefined ? normalized(text) : JSON.stringify(settings, sorted));
}

export const namesOf = (changes: readonly SettingChange[]): string =>
  [...new Set(changes.map(({ path }) => (path[0] === "file" ? path.slice(1) : path).join(".")))].join(", ");
