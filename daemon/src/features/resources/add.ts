// `systole add`: does for a running cluster what `init` does with `--address` and `--service`.
import { advised } from "@systole/core/command-lines";
import type { ClusterModel } from "@systole/core";
import type { Files } from "@systole/core/files";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import type { Output, Terminal } from "../../kit/terminal.js";
import { timeLimit, pause } from "../../kit/time.js";
import { groupOfMember } from "../../node/config/written-groups.js";
import type { PlanStep } from "../../node/control/answer-schema.js";
import type { Answer } from "../../node/control/cluster-handle.js";
import { ownStatus } from "../../node/control/control-client.js";
import { requestOperation } from "../../node/control/operate.js";
import { withSettings } from "../../node/reconfigure/edit-settings.js";
import { loadResourceRules } from "../init/index.js";
import { loadCopies } from "../nodes/index.js";
import type { Consent } from "../../node/service-files/losses.js";
import { type Addition, additionOf, type Database, type Wanted } from "./addition.js";
import { membersIn, withAutoCopy, withPaths, withoutPaths, withWarm } from "./edit-groups.js";
import { changeFile, type ChangeOptions, type FileChange } from "./file-change.js";
import { newServices, lossesHere, expectLossesAgreed } from "./losses-of-nodes.js";
import { expectOneDatabase } from "./used-data.js";
import {
  needsOnMachine,
  needsSentences,
  outermost,
  ownFilesIn,
} from "../../node/service-files/service-needs.js";
import { expectNoDataLeft } from "../../node/service-files/left-data.js";
import { hasSync, loadSync } from "../../node/service-files/sync.js";

const LOOK_EVERY_MS = 200;
const COPY_ATTEMPTS = 5;
const NOWHERE: Output = { write: () => undefined, hasColours: false };
const SILENT: Terminal = { out: NOWHERE, err: NOWHERE };

export interface AddOptions extends ChangeOptions, Wanted, Consent {
  readonly keepFiles?: boolean;
  readonly leaveData?: boolean;
}

export function add(machine: Machine, options: AddOptions, terminal: Terminal): Promise<number> {
  return changeFile(machine, "add", options, terminal, async (change): Promise<Answer> => {
    const addition = await additionOf(machine, options, change);
    const { group, addresses, services, database } = addition;
    const { address = [], standbyAddress = [], service = [] } = options;
    if (addition.text === change.text) {
      const reason = `${database?.group ?? group} has ${[...address, ...standbyAddress, ...service].join(", ")} already`;
      return { ok: true, changed: false, reason };
    }
    const {
      text,
      copies,
      answer: first,
    } = await withSecrets(machine.files, addition, change, () => applied(machine, addition, change, options));
    if (!first.ok && first.mayStillHappen !== true) return first;
    const answer = await (database?.proposal === undefined
      ? undoneUnlessStarted(machine, first, group, text, change, options)
      : withPrimary(machine, database, group, change, options));
    if (!answer.ok) return answer;
    const problem =
      (await copyAll(machine, copies, services, text, change, options)) ??
      (await whyNotUp(machine, addition, change, options));
    if (problem === undefined) return answer;
    const added = [
      ...addresses,
      ...services,
      ...(database?.proposal === undefined ? [] : [database.resource]),
    ];
    return {
      ok: false,
      changed: true,
      reason: `${database?.group ?? group} has ${added.join(", ")} now, but ${problem}`,
    };
  });
}

async function whyNotUp(
  machine: Machine,
  { text, group, services: names }: Addition,
  change: FileChange,
  { runDir }: AddOptions,
): Promise<string | undefined> {
  const model = names.length === 0 ? undefined : await change.modelOf(text);
  const problem =
    model &&
    (await (
      await loadResourceRules()
    ).firstStartProblem(machine, { model, group, names, runDir }, change.terminal));
  return problem && `${problem}; correct that, and run \`systole cleanup\``;
}

/** Writes the secret files that are missing, and deletes them if `work` throws. `apply` brings them to the other nodes. */
async function withSecrets<Value>(
  files: Files,
  { proposals }: Addition,
  { haDirectory }: FileChange,
  work: () => Promise<Value>,
): Promise<Value> {
  const { newSecret, secretFilesOf } = await loadResourceRules();
  const paths = proposals
    .flatMap((one) => Object.values(secretFilesOf(one, haDirectory)))
    .filter((path) => !files.blocking.exists(path));
  try {
    for (const path of paths) await files.replace(path, newSecret(), { mode: 0o600 });
    return await work();
  } catch (error) {
    for (const path of paths) await files.remove(path);
    throw error;
  }
}

/** Adds `sync` to the text, and applies it. Throws if that has not begun. */
async function applied(
  machine: Machine,
  { text: draft, group, services: added, unknown, proposals, database }: Addition,
  change: FileChange,
  options: AddOptions,
): Promise<{ readonly text: string; readonly copies: readonly Copy[]; readonly answer: Answer }> {
  const copies = [await copyFor(machine, group, draft, change, options)];
  if (database?.proposal !== undefined) {
    const files = (await loadResourceRules()).secretFilesOf(database.proposal, change.haDirectory);
    await expectOneDatabase(machine, database.proposal, files, {
      runDir: options.runDir,
      self: change.status.node,
    });
    copies.unshift({
      ...(await copyFor(machine, database.group, draft, change, options)),
      isOfDatabase: true,
    });
  }
  const model = await change.modelOf(draft);
  const services = model === undefined ? [] : newServices(model, group, unknown);
  // A new group begins where its service has its data, or files that the others do not get yet.
  const isNew = !membersIn(change.text).some((one) => one.group === group);
  const hasData =
    isNew && model !== undefined && (await lossesHere(machine, model, { services })).services.length > 0;
  const placed =
    hasData || (isNew && copies.some(({ hasDoubts }) => hasDoubts))
      ? withSettings(draft, (file) => file.setIn(["groups", group, "prefer"], [change.status.node]))
      : draft;
  const needs = options.everywhere && model ? await needsOnMachine(machine, model) : [];
  const individual = needs.flatMap(({ resource, paths, isIndividual }) =>
    isIndividual && model && groupOfMember(model, resource) === group ? paths : [],
  );
  const { canStayWarm } = await loadResourceRules();
  const isWarm = added.length > 0 && model !== undefined && (await canStayWarm(machine, model, group));
  const text = copies.reduce(
    (edited, copy) => withPaths(edited, copy.group, copy.paths, copy.perNode),
    withoutPaths(isWarm ? withWarm(placed, group) : placed, individual),
  );
  const copy = copies.find(
    (one) => one.group === group && one.paths.length > 0 && options.keepFiles !== true,
  );
  const check = async (steps: readonly PlanStep[]): Promise<void> => {
    if (options.leaveData !== true) await expectNoDataIn(machine, await change.modelOf(text), unknown);
    const { owner } = change.status.groups.find(({ key }) => key === group) ?? {};
    const serving =
      steps.find((one) => one.group === group && one.kind !== "stop")?.node ?? owner ?? undefined;
    const from = copy?.isDue === true ? change.status.node : (owner ?? change.status.node);
    if (model !== undefined)
      await expectLossesAgreed(
        machine,
        change,
        model,
        { group, services, serving, copy: copy && { ...copy, from } },
        options,
      );
  };
  const notes = [
    ...(unknown.length > 0 ? [unitNote(unknown)] : []),
    ...[...proposals, ...copies].flatMap((one) => one.notes),
    ...(database?.proposal === undefined ? [] : [`the other nodes get a replica of ${database.resource}`]),
  ];
  return { text, copies, answer: await change.apply(text, notes, true, check) };
}

async function expectNoDataIn(
  machine: Machine,
  model: ClusterModel | undefined,
  added: readonly string[],
): Promise<void> {
  if (model !== undefined && added.length > 0)
    await expectNoDataLeft(machine, model, (name) => added.includes(name));
}

async function undoneUnlessStarted(
  machine: Machine,
  answer: Answer,
  group: string,
  text: string,
  change: FileChange,
  { runDir }: AddOptions,
): Promise<Answer> {
  const { groups } = (await ownStatus(machine, runDir)).status;
  const { state, why, failures = [] } = groups.find(({ key }) => key === group) ?? {};
  if (answer.ok || state === "started") return answer;
  if (failures.length === 0 || !(await change.replace(text, change.text))) {
    const model = await change.modelOf(text);
    return {
      ...answer,
      reason: answer.reason + (model ? (await loadResourceRules()).bindAdvice(model, group) : ""),
    };
  }
  return {
    ok: false,
    changed: false,
    reason: `the change was undone, because ${group} did not start: ${why}`,
  };
}

/** `apply` does not wait for the first election. Nothing is undone, because that would leave the database stopped. */
async function withPrimary(
  machine: Machine,
  { group, resource }: Database,
  addressGroup: string,
  { status: { node } }: FileChange,
  { runDir, timeout }: AddOptions,
): Promise<Answer> {
  const { awaitPrimary, copiesOf, primaryAmong } = await loadCopies();
  const failed = (problem: string): Answer => ({
    ok: false,
    changed: true,
    reason: `${group} was added, but ${problem}; correct that and run ${advised`systole sync ${group} --from ${node}`}, or run ${advised`systole remove ${group}`}`,
  });
  const why = await awaitPrimary(machine, { runDir, resource, node }, new AbortController().signal);
  if (why !== undefined) return failed(`${resource} has no primary: ${why}`);
  for (
    const limit = timeLimit(machine.clock, timeout * 1000);
    ;
    await pause(machine.clock, LOOK_EVERY_MS, limit)
  ) {
    const { groups } = (await ownStatus(machine, runDir)).status;
    const { state = "started", why: cause } = groups.find(({ key }) => key === addressGroup) ?? {};
    if (state === "started") break;
    if (limit.aborted) return failed(`${addressGroup} does not run: ${cause}`);
  }
  const primary = primaryAmong(await copiesOf(machine, runDir, resource));
  const reason = `${group} added: ${primary} is the primary, and \`systole status\` shows the progress of the replicas`;
  return { ok: true, changed: true, reason };
}

/** Returns what is left to do. */
async function copyAll(
  machine: Machine,
  copies: readonly Copy[],
  services: readonly string[],
  appliedText: string,
  change: FileChange,
  options: AddOptions,
): Promise<string | undefined> {
  let text = appliedText;
  for (const copy of copies.filter(({ isDue }) => isDue)) {
    const own = membersIn(text).filter(({ group, name }) => group === copy.group && services.includes(name));
    const problem = await copyFirst(
      machine,
      own.map(({ name }) => name),
      text,
      copy,
      change,
      options,
    );
    if (problem !== undefined) return problem;
    if (copy.isFirst) text = withAutoCopy(text, copy.group);
  }
  return undefined;
}

/** Returns what is left to do. Copies become automatic only afterwards, or the serving node would spread the files that its package has brought. */
async function copyFirst(
  machine: Machine,
  services: readonly string[],
  text: string,
  { group, isFirst, isOfDatabase, hasDoubts }: Copy,
  change: FileChange,
  options: AddOptions,
): Promise<string | undefined> {
  const [{ sync } = {}, from] = [await loadSync(machine), change.status.node];
  if (sync === undefined) return undefined;
  const auto = `write \`copy: auto\` for ${group} under \`sync\``;
  // Without `from`, such a file is left out, and the status names it.
  if (hasDoubts) await sync(machine, group, { runDir: options.runDir, timeout: options.timeout }, SILENT);
  const copies = async (terminal: Terminal): Promise<boolean> =>
    (await sync(machine, group, { runDir: options.runDir, timeout: options.timeout, from }, terminal)) ===
    EXIT_CODES.ok;
  // The agent of a database edits its files while its copies start, which fails a copy.
  for (let left = isOfDatabase ? COPY_ATTEMPTS : 0; left > 0 && !(await copies(SILENT));) left -= 1;
  // On another node the new services have started with the files that they found there, and not all can reload.
  const { groups } = (await ownStatus(machine, options.runDir)).status;
  if (!hasDoubts && groups.find(({ key }) => key === group)?.owner !== from && !(await copies(SILENT)))
    for (const name of services)
      await requestOperation(machine, { command: "restart", name }, options, SILENT);
  if (!hasDoubts && !(await copies(change.terminal)))
    return `not every node has its files; when the cause is gone, run ${advised`systole sync ${group} --from ${from}`}${isFirst ? `, and ${auto}` : ""}`;
  if (!isFirst || (await change.replace(text, withAutoCopy(text, group)))) return undefined;
  return `later changes of its files are not copied; ${auto}, and run \`systole apply\``;
}

interface Copy {
  readonly group: string;
  /** New under `sync`. */
  readonly paths: readonly string[];
  readonly perNode: readonly string[];
  /** A file has a value of this node, and the operator must say whether it is right on the others. */
  readonly hasDoubts: boolean;
  /** They are copied from this node at once. */
  readonly isDue: boolean;
  /** The group has had no files under `sync`. */
  readonly isFirst: boolean;
  readonly isOfDatabase?: true;
  readonly notes: readonly string[];
}

/** A copy takes all files of a group, so it is not made from a node whose other files may be older than those of the serving one. */
async function copyFor(
  machine: Machine,
  group: string,
  draft: string,
  change: FileChange,
  options: AddOptions,
): Promise<Copy> {
  const { node, sealing, groups } = change.status;
  const rules = (await change.modelOf(change.text))?.sync ?? [];
  const listed = rules.flatMap((rule) => rule.paths);
  const rule = rules.find((one) => one.group === group);
  const [isFirst, isAuto] = [rule === undefined, rule?.copy === "auto"];
  const members = membersIn(draft).flatMap((one) => (one.group === group ? one.name : []));
  const needs = (await change.needsOnlyOf(draft, change.text)).filter((one) =>
    members.includes(one.resource),
  );
  const found = outermost(needs.flatMap((one) => (one.isIndividual ? [] : one.paths))).filter(
    (path) => !listed.some((one) => `${path}/`.startsWith(`${one}/`) || one.startsWith(`${path}/`)),
  );
  const paths =
    sealing === "enforce" && hasSync(machine) && !(isAuto && options.keepFiles === true) ? found : [];
  const owner = groups.find(({ key }) => key === group)?.owner;
  const isDue = paths.length > 0 && (isFirst || owner === node) && options.keepFiles !== true;
  const model = await change.modelOf(draft);
  const {
    perNode = [],
    sentences = [],
    doubts = [],
  } = model ? await ownFilesIn(machine, model, group, paths) : {};
  const names = found.join(", ");
  if (doubts.length > 0 && owner && owner !== node)
    throw new Error(
      `nothing was changed: files of the service have values of ${node}; run ${advised`systole move ${group} ${node}`} first`,
    );
  const noteOf = (): string => {
    if (paths.length === 0)
      return `${names} is not copied; docs/guides/sync-files.md says how to keep it the same on all nodes`;
    if (isDue)
      return `copy ${names} from ${node} to the other nodes${isFirst ? ", now and after each change" : ""}`;
    if (isAuto)
      return `copy ${names} from the node that serves ${group}, not from ${node}, to the other nodes`;
    return `${names} is not copied now; ${advised`systole sync ${group} --from NODE`} copies all files of ${group}`;
  };
  return {
    group,
    paths,
    isDue,
    isFirst,
    perNode,
    hasDoubts: doubts.length > 0,
    notes: [...sentences, ...doubts, ...(found.length > 0 ? [noteOf()] : []), ...needsSentences(needs, [])],
  };
}

function unitNote(services: readonly string[]): string {
  return `the cluster starts and stops ${services.join(", ")} from now on; each node takes it out of systemd's boot`;
}
