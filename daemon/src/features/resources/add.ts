// `systole add`: does for a running cluster what `init` does with `--address` and `--service`.
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Output, Terminal } from "../../kit/terminal.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { ownStatus } from "../../node/control/control-client.js";
import { requestOperation } from "../../node/control/operate.js";
import { addressesIn } from "../../node/reconfigure/edit-systole-yaml.js";
import { loadResourceRules } from "../init/index.js";
import { loadNeeds, loadSync } from "../sync/index.js";
import {
  isCalled,
  meaningOf,
  type Member,
  membersIn,
  withAutoCopy,
  withPaths,
  withResources,
} from "./edit-groups.js";
import { changeFile, type ChangeOptions, type FileChange } from "./file-change.js";

const NOWHERE: Output = { write: () => undefined, hasColours: false };
const SILENT: Terminal = { out: NOWHERE, err: NOWHERE };

interface Wanted {
  readonly address?: readonly string[];
  readonly service?: readonly string[];
  readonly group?: string;
}

export interface AddOptions extends ChangeOptions, Wanted {
  readonly interface?: string;
  readonly keepFiles?: boolean;
}

export function add(options: AddOptions, terminal: Terminal): Promise<number> {
  return changeFile("add", options, terminal, async (change): Promise<Answer> => {
    const { address = [], service = [] } = options;
    const members = membersIn(change.text);
    const group = groupFor(options, members);
    const isNew = (text: string): boolean =>
      !members.some((one) => one.group === group && isCalled(one, text));
    const [addresses, services] = [
      await completed(address.filter(isNew), options, change.text),
      service.filter(isNew),
    ];
    const added = [...addresses, ...services].join(", ");
    if (added === "")
      return {
        ok: true,
        changed: false,
        reason: `${group} has ${[...address, ...service].join(", ")} already`,
      };
    const { resourceLines, unitsAmong } = await loadResourceRules();
    const unknown = services.filter((text) => !members.some((one) => isCalled(one, text)));
    const draft = withResources(change.text, {
      group,
      addresses,
      services,
      settings: resourceLines(unknown, unitsAmong(unknown, change.haDirectory)),
    });
    const copy = await copyFor(group, draft, change, options);
    const text = withPaths(draft, group, copy.paths);
    const notes = [...(unknown.length > 0 ? [unitNote(unknown)] : []), ...copy.notes];
    const answer = await change.apply(text, notes, true);
    if (!answer.ok && answer.mayStillHappen !== true) return answer;
    const { groups } = (await ownStatus(options.runDir)).status;
    const { state, why, failures = [] } = groups.find(({ key }) => key === group) ?? {};
    if (!answer.ok && state !== "started" && failures.length > 0 && (await change.replace(text, change.text)))
      return {
        ok: false,
        changed: false,
        reason: `the change was undone, because ${group} did not start: ${why}`,
      };
    const problem =
      answer.ok && copy.isDue ? await copyFirst({ group, services }, text, copy, change, options) : undefined;
    if (problem === undefined) return answer;
    return { ok: false, changed: true, reason: `${group} has ${added} now, but ${problem}` };
  });
}

/** Returns what is left to do. Copies become automatic only afterwards, or the serving node would spread the files that its package has brought. */
async function copyFirst(
  { group, services }: { readonly group: string; readonly services: readonly string[] },
  text: string,
  { isFirst }: Copy,
  change: FileChange,
  options: AddOptions,
): Promise<string | undefined> {
  const [{ sync }, from] = [await loadSync(), change.status.node];
  const auto = `write \`copy: auto\` for ${group} under \`sync\``;
  const copies = async (terminal: Terminal): Promise<boolean> =>
    (await sync(group, { runDir: options.runDir, timeout: options.timeout, from }, terminal)) ===
    EXIT_CODES.ok;
  // On another node the new services have started with the files that they found there, and not all can reload.
  const { groups } = (await ownStatus(options.runDir)).status;
  if (groups.find(({ key }) => key === group)?.owner !== from && !(await copies(SILENT)))
    for (const name of services) await requestOperation({ command: "restart", name }, options, SILENT);
  if (!(await copies(change.terminal)))
    return `not every node has its files; when the cause is gone, run \`systole sync ${group} --from ${from}\`${isFirst ? `, and ${auto}` : ""}`;
  if (!isFirst || (await change.replace(text, withAutoCopy(text, group)))) return undefined;
  return `later changes of its files are not copied; ${auto}, and run \`systole apply\``;
}

/** The group that is named, that has one of the resources, that an address and a service make, or the only one. */
export function groupFor({ address = [], service = [], group }: Wanted, members: readonly Member[]): string {
  if (address.length + service.length === 0)
    throw new Error("name an --address, a --service or both; `systole add --help` has examples");
  if (group !== undefined) return group;
  const groupsOf = (some: readonly Member[]): string[] => [...new Set(some.map((one) => one.group))];
  const having = (texts: readonly string[]): string[] =>
    groupsOf(members.filter((one) => texts.some((text) => isCalled(one, text))));
  const [all, related = []] = [
    groupsOf(members),
    [having(address), having(service)].find(({ length }) => length > 0),
  ];
  const [first] = service;
  if (related.length === 0 && first !== undefined && (address.length > 0 || all.length === 0)) {
    // Of `systemd:shop`, or `ocf:heartbeat:apache::port=80`.
    const name = meaningOf(first).replace(/::.*/, "").replace(/^.*:/, "");
    if (!all.includes(name)) return name;
    throw new Error(`there is a group ${name} already; name it, or a new one, with --group`);
  }
  const [only = "web", ...others] = related.length > 0 ? related : all;
  if (others.length === 0) return only;
  throw new Error(`name the group with --group: ${[only, ...others].join(", ")}, or a new one`);
}

/** Gives each address its prefix. One outside the networks of this machine also gets an interface: that of the nodes, unless another is named. */
async function completed(
  given: readonly string[],
  options: AddOptions,
  text: string,
): Promise<readonly string[]> {
  const { judgeAddress, networkOf, onInterface, ownNetworks, withPrefix } = await loadResourceRules();
  const machine = { networks: ownNetworks() };
  const ofNodes = networkOf([...addressesIn(text).values()].flat(), machine)?.interface;
  return given.map((one) => {
    const address = withPrefix(one, machine);
    const problem = judgeAddress(address);
    if (problem !== undefined) throw new Error(`--address ${one}: ${problem}`);
    const device = options.interface ?? (networkOf([address], machine) === undefined ? ofNodes : undefined);
    return device === undefined ? address : onInterface(address, device);
  });
}

interface Copy {
  /** New under `sync`. */
  readonly paths: readonly string[];
  /** They are copied from this node at once. */
  readonly isDue: boolean;
  /** The group has had no files under `sync`. */
  readonly isFirst: boolean;
  readonly notes: readonly string[];
}

/** A copy takes all files of a group, so it is not made from a node whose other files may be older than those of the serving one. */
async function copyFor(group: string, draft: string, change: FileChange, options: AddOptions): Promise<Copy> {
  const { node, sealing, groups } = change.status;
  const rules = (await change.modelOf(change.text))?.sync ?? [];
  const listed = rules.flatMap((rule) => rule.paths);
  const rule = rules.find((one) => one.group === group);
  const [isFirst, isAuto] = [rule === undefined, rule?.copy === "auto"];
  const needs = await change.needsOnlyOf(draft, change.text);
  const { needsSentences, outermost } = await loadNeeds();
  const found = outermost(needs.flatMap((one) => one.paths)).filter(
    (path) => !listed.some((one) => `${path}/`.startsWith(`${one}/`) || one.startsWith(`${path}/`)),
  );
  const paths = sealing === "enforce" && !(isAuto && options.keepFiles === true) ? found : [];
  const owner = groups.find(({ key }) => key === group)?.owner;
  const isDue = paths.length > 0 && (isFirst || owner === node) && options.keepFiles !== true;
  const names = found.join(", ");
  const noteOf = (): string => {
    if (paths.length === 0)
      return `${names} is not copied; docs/sync.md says how to keep it the same on all nodes`;
    if (isDue)
      return `copy ${names} from ${node} to the other nodes${isFirst ? ", now and after each change" : ""}`;
    if (isAuto)
      return `copy ${names} from the node that serves ${group}, not from ${node}, to the other nodes`;
    return `${names} is not copied now; \`systole sync ${group} --from NODE\` copies all files of ${group}`;
  };
  return {
    paths,
    isDue,
    isFirst,
    notes: [...(found.length > 0 ? [noteOf()] : []), ...needsSentences(needs, [])],
  };
}

function unitNote(services: readonly string[]): string {
  return `the cluster starts and stops ${services.join(", ")} from now on; each node takes it out of systemd's boot`;
}
