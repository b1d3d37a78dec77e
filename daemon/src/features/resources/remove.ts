// `systole remove`: stops groups or single resources, and removes them from the configuration.
import { advised } from "@systole/core/command-lines";
import type { Machine } from "../../kit/machine.js";
import type { Terminal } from "../../kit/terminal.js";
import { looksLikeAddress } from "../../node/config/resolve-resource.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { replicatedIn } from "../../node/plugins/standalone-setup.js";
import { loadCopies } from "../nodes/index.js";
import {
  addressGroupsOf,
  isCalled,
  type Member,
  membersIn,
  withoutPaths,
  withoutResources,
} from "./edit-groups.js";
import { changeFile, type ChangeOptions, type FileChange } from "./file-change.js";

export interface RemoveOptions extends ChangeOptions {
  readonly address?: readonly string[];
  readonly service?: readonly string[];
  readonly group?: string;
}

export function remove(
  machine: Machine,
  names: readonly string[],
  options: RemoveOptions,
  terminal: Terminal,
): Promise<number> {
  return changeFile(machine, "remove", options, terminal, async (change): Promise<Answer> => {
    const members = membersIn(change.text);
    const named = namedIn(members, names, options);
    const missing = [...named].flatMap(([name, found]) => (found.length === 0 ? name : []));
    const node = missing.find((name) => change.status.nodes.some((one) => one.name === name));
    if (node !== undefined)
      throw new Error(`${node} is a node; ${advised`systole node delete ${node}`} removes it`);
    const absent = `there is no ${missing.join(", ")} to remove; \`systole status\` lists the groups and their resources`;
    const meant = [...named.values()].flat();
    if (meant.length === 0) return { ok: true, changed: false, reason: absent };
    const databases = await replicatedAmong(machine, meant, change);
    const following = databases.flatMap((one) => addressGroupsOf(change.text, one));
    const gone = [...meant, ...members.filter(({ group }) => following.includes(group))];
    const draft = withoutResources(change.text, gone);
    const needs = await change.needsOnlyOf(change.text, draft);
    const text = withoutPaths(
      draft,
      needs.flatMap(({ paths }) => paths),
    );
    const staying = membersIn(text).map(({ name }) => name);
    const services = gone
      .filter((one) => !databases.includes(one))
      .flatMap(({ name, meaning }) => (looksLikeAddress(meaning) || staying.includes(name) ? [] : name));
    const stopped = `no node starts ${services.join(", ")} from now on, also not at boot; \`systemctl enable --now\` gives a unit back to systemd`;
    const notes = [...(missing.length > 0 ? [absent] : []), ...(services.length > 0 ? [stopped] : [])];
    for (const { name } of databases) notes.push(await dataNote(machine, name, options));
    return change.apply(text, notes, false);
  });
}

async function replicatedAmong(
  machine: Machine,
  members: readonly Member[],
  change: FileChange,
): Promise<readonly Member[]> {
  const model = await change.modelOf(change.text);
  const replicated = model === undefined ? [] : await replicatedIn(machine, model);
  return members.filter(({ name }) => replicated.some(({ spec }) => spec.name === name));
}

async function dataNote(machine: Machine, resource: string, { runDir }: RemoveOptions): Promise<string> {
  const { copiesOf, primaryAmong } = await loadCopies();
  const primary = primaryAmong(await copiesOf(machine, runDir, resource)) ?? "the node of the last primary";
  return `${resource} stops, and every node keeps its data; to continue without the cluster, start it on ${primary}`;
}

/** By each name of the command line: the resources that it means. A group hides a resource of its name, except after an option. */
function namedIn(
  all: readonly Member[],
  names: readonly string[],
  { address = [], service = [], group }: RemoveOptions,
): ReadonlyMap<string, readonly Member[]> {
  const ofGroup = (key: string): readonly Member[] => all.filter((one) => one.group === key);
  const called = (text: string): readonly Member[] =>
    (group === undefined ? all : ofGroup(group)).filter((one) => isCalled(one, text));
  const named = new Map([
    ...names.map(
      (name) =>
        [name, group === undefined && ofGroup(name).length > 0 ? ofGroup(name) : called(name)] as const,
    ),
    ...[...address, ...service].map((text) => [text, called(text)] as const),
  ]);
  if (named.size > 0) return named;
  if (group === undefined)
    throw new Error("name a group or a resource; `systole remove --help` has examples");
  return new Map([[group, ofGroup(group)]]);
}
