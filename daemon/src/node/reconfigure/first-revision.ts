// Before the first whole revision each node has run by a file of its own: one that was written by hand, or one of 1.2. What differs between those files
// goes under `overrides`, so that no node's settings change when all get one text.
import { join } from "node:path";
import { isSameData } from "@systole/core";
import type { Installation } from "../../kit/machine.js";
import { overrideIn } from "../config/systole-yaml/own-settings.js";
import type { Settings } from "../config/systole-yaml/plain-settings.js";
import { settingsOf } from "../config/systole-yaml/reader.js";
import type { SettingChange } from "./change-log.js";
import { SettingsDraft } from "./edit-settings.js";
import { Own, ask, whyUnanswered } from "./questions.js";
import { newRevision, type Revision } from "./revision.js";
import type { Digests } from "./secret-files.js";
import type { SharedContext } from "./shared-context.js";
import { differences, startSettingsFor, withChanges } from "./start-settings.js";

export interface FirstRevision {
  readonly revision: Revision;
  /** What `overrides` has gained. */
  readonly overrides: readonly SettingChange[];
}

/** `base`: the text that the others are compared with. Returns a sentence if a node does not answer, because its settings are not known then. */
export async function firstRevision(
  context: SharedContext,
  base: Pick<Revision, "text"> & { readonly id: string | undefined },
  nodes: readonly string[],
): Promise<FirstRevision | string> {
  const { machine, directories, model } = context;
  const answers = await Promise.all(nodes.map((node) => ask(context, node, { ask: "own" }, Own)));
  const silent = answers.find((answer) => !answer.ok);
  if (silent !== undefined)
    return `${whyUnanswered(silent)}${silent.code === "dead" ? ", and the first change with this release must ask every node for its settings; start it, or run `systole node delete`" : ""}`;
  const own = new Map(answers.flatMap((answer) => (answer.ok ? [[answer.node, answer.value]] : [])));
  const files = commonFiles([...own.values()].map((one) => one.files));
  const overrides = [...own].flatMap(([node, { text, files: digests }]) => {
    const [listed = node, before = {}] = overrideIn(settingsOf(base.text) ?? {}, node) ?? [];
    const ownFiles = Object.keys(digests).filter((name) => digests[name] !== files[name]);
    const paths = [
      ...new Set([before["files"] ?? [], ownFiles.map((name) => join(directories.ha, name))].flat()),
    ];
    const override = { ...before, ...(paths.length > 0 && { files: paths }) };
    const after = overrideFor(machine.installation, { base: base.text, own: text, node }, override);
    return isSameData(before, after) ? [] : { path: ["overrides", listed], after };
  });
  const content = { parent: base.id, text: withChanges(base.text, overrides), files };
  return { revision: newRevision(machine, content, model().self), overrides };
}

/** The content that most nodes have. If each has another, as with client certificates, none is shared. */
function commonFiles(all: readonly Digests[]): Digests {
  const names = new Set(all.flatMap((digests) => Object.keys(digests)));
  return Object.fromEntries(
    [...names].flatMap((name) => {
      const found = all.flatMap((digests) => digests[name] ?? []);
      const [most = []] = [...Map.groupBy(found, (digest) => digest).values()].toSorted(
        (a, b) => b.length - a.length,
      );
      return most.length > 1 || found.length === 1 ? [[name, most[0] ?? ""]] : [];
    }),
  );
}

/** Names of interfaces and the watchdog have keys of their own, and all else stands under `settings`. */
function overrideFor(
  installation: Installation,
  { base, own, node }: Record<"base" | "own" | "node", string>,
  override: Settings,
): Settings {
  const wanted = startSettingsFor(installation, own, node);
  const draft = new SettingsDraft(override);
  const lacking = (): SettingChange[] => {
    const [listed = node] = overrideIn(settingsOf(base) ?? {}, node) ?? [];
    const text = withChanges(base, [{ path: ["overrides", listed], after: draft.toJS() }]);
    return differences(startSettingsFor(installation, text, node), wanted);
  };
  const [written, names] = [interfacesIn(settingsOf(base)?.["media"]), interfacesIn(wanted["media"])];
  if (lacking().some(({ path }) => path[0] === "media") && written.length === names.length)
    for (const [at, name] of written.entries())
      draft.setIn(["interfaces", name], name === names[at] ? undefined : names[at]);
  for (const { path, after } of lacking())
    draft.setIn(path[0] === "watchdog" && after !== undefined ? path : ["settings", ...path], after ?? null);
  return draft.toJS();
}

function interfacesIn(value: unknown): readonly string[] {
  if (typeof value !== "object" || value === null) return [];
  const names = Object.entries(value).flatMap(([key, part]) =>
    key === "interface" ? String(part) : interfacesIn(part),
  );
  return [...new Set(names)];
}

/** What the first change keeps of these. A setting that it changes is meant for all nodes, and with `--overwrite` so is every other one. */
export function keptOverrides(
  overrides: readonly SettingChange[],
  changed: readonly SettingChange[],
  overwrite: boolean,
): readonly SettingChange[] {
  return overrides.flatMap(({ path, after }) => {
    const draft = new SettingsDraft(after as Settings);
    if (overwrite) for (const key of ["settings", "files"]) draft.deleteIn([key]);
    for (const one of changed) if (one.path[0] !== "media") draft.deleteIn(["settings", ...one.path]);
    const isWritten = changed.some((one) => one.path[0] === "overrides" && one.path[1] === path[1]);
    return isWritten || isSameData(draft.toJS(), {}) ? [] : { path, after: draft.toJS() };
  });
}
