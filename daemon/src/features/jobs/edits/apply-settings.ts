// The command's part in a change of the configuration. A change is one commit to the cluster record. If it has start settings, a job first tries those on
// one node after the other, and then commits.
import { join } from "node:path";
import { everyNodeBut, firstOnes } from "@systole/core";
import type { MembershipTimings } from "@systole/core/ports";
import * as v from "valibot";
import type { Machine } from "../../../kit/machine.js";
import { type GivenFile, readConfigFile } from "../../../node/config/config-file.js";
import { hasErrors } from "../../../node/config/problem.js";
import { readConfig } from "../../../node/config/read-config.js";
import { newAuthor } from "../../../node/control/author.js";
import { checked } from "../../../node/control/call-answers.js";
import type { Answer } from "../../../node/control/cluster-handle.js";
import { askDaemon, ownStatus } from "../../../node/control/control-client.js";
import { controlSocketPath } from "../../../node/control/run-directory.js";
import { askNode, askNodes } from "../../../node/peers/ask-nodes.js";
import { inSteps, StepFailure } from "../../../node/peers/every-node.js";
import { entriesIn, outsideEntriesIn } from "../../../node/reconfigure/plugin-copies.js";
import type { SettingChange } from "../../../node/reconfigure/change-log.js";
import { agreedFile, isAgreedAlike, settingsOf } from "../../../node/reconfigure/edit-systole-yaml.js";
import type { Digests } from "../../../node/reconfigure/recorded-text.js";
import type { StatusDocument } from "../../../node/status/status-schema.js";
import type { Commit } from "./commit-steps.js";
import { editAllNodes, requireTimeToAdopt, type RollingEditOptions } from "./edit-all-nodes.js";
import { needsAllNodes, timingsBetween, whyUnsafe, withAddressesBetween } from "./mixed-settings.js";
import type { NamedEdit } from "./named-edits.js";
import { Fetched } from "./secret-files.js";
import { Running } from "./settings-service.js";
import {
  changesBetween,
  deviations,
  namesOf,
  withChanges,
  isOfCluster,
  secretFilesIn,
  startSettingsOf,
  valuesIn,
} from "../../../node/reconfigure/start-settings.js";

/** What a file changes of the start settings. */
export interface SettingsPlan {
  readonly file: GivenFile;
  readonly running: Running;
  readonly status: StatusDocument;
  readonly changes: SettingChange[];
  readonly refusal: string | undefined;
  /** The secret files that have another content than the one that was applied. */
  readonly editedFiles: readonly string[];
  /** A sentence for each node that will still differ from the file. */
  readonly remarks: readonly string[];
}

/** With `overwrite` the other nodes also get the values and files in which they differ from this one. */
export interface ApplyOptions extends RollingEditOptions {
  readonly overwrite?: boolean | undefined;
  readonly undo?: boolean | undefined;
}

/** Repeats parts of `reason` as fields, so that a command can write its own message. */
export interface Applied extends Answer {
  /** The nodes that were away, and get the start settings later. Absent: none were changed. */
  readonly absent?: readonly string[];
  /** In what nodes still differ, and how to end that. */
  readonly caveat?: string;
}

/** Has the daemon commit the operator's file, with these secret files. */
type ApplyShared = (files?: Digests["files"]) => Promise<Answer>;

const PLAN_MS = 60_000;
const OVERWRITE = "`systole apply --overwrite` replaces that";

/** Undefined: the nodes do not share one file. */
export async function planSettings(
  machine: Machine,
  file: GivenFile,
  { runDir, overwrite = false }: Pick<ApplyOptions, "runDir" | "overwrite">,
): Promise<SettingsPlan | undefined> {
  const { status } = await ownStatus(machine, runDir);
  const answers = await askNodes(
    machine,
    runDir,
    "settings",
    { ask: "text" },
    { nodes: livingIn(status) },
  ).catch(() => []);
  const texts = answers.map((answer) => checked(answer, Running));
  const own = texts.find(({ node }) => node === status.node);
  if (own?.ok !== true || settingsOf(file.text) === undefined) return undefined;
  const changes = changesBetween(machine.installation, own.value.text, file.text);
  // The daemon may have started with an edit that the others lack.
  const [ofRecord = [], ofMatched = ofRecord] = (own.value.agreed ?? []).map((text) =>
    changesBetween(machine.installation, text, file.text),
  );
  const isLacking = (change: SettingChange): boolean =>
    absentIn(status).length > 0 ||
    texts.some((one) => one.ok && withChanges(one.value.text, [change]) !== one.value.text);
  changes.push(
    ...ofRecord.filter(
      (one) =>
        (hasPath(ofMatched, one) ? isOfCluster(one) && isLacking(one) : own.value.isOnTrial) &&
        !hasPath(changes, one),
    ),
  );
  // A file from version control lacks the digests of plugin folders, which the next daemon needs.
  const written = readConfigFile(machine.files, join(own.value.haDir, "systole.yaml"));
  const unpacked = entriesIn(written.ok ? written.text : "").flatMap(({ use, digest }) =>
    digest ? [] : use,
  );
  const plugins = entriesIn(file.text);
  if (!changesPlugins(changes) && plugins.some(({ use, digest }) => digest && unpacked.includes(use)))
    changes.push({ path: ["plugins"], before: plugins, after: plugins });
  const [refusals, remarks] = [[whyUnsafe(machine.installation, own.value.text, file.text)], [] as string[]];
  for (const peer of texts.flatMap((one) => (one.ok && one !== own ? one : []))) {
    const text = withChanges(peer.value.text, changes);
    const more = deviations(machine.installation, text, file.text);
    if (more.length === 0) continue;
    if (!overwrite) remarks.push(`${peer.node} runs with other ${namesOf(more)}`);
    else {
      refusals.push(whyUnsafe(machine.installation, peer.value.text, withChanges(text, more)));
      changes.push(...more);
    }
  }
  for (const peer of changes.length > 0 ? texts : [])
    if (!peer.ok) refusals.push(`${peer.node}: ${peer.reason}`);
  const refusal = refusals.find((one) => one !== undefined);
  const editedFiles = await editedSecrets(machine, runDir, status.node, file.text);
  return { file, running: own.value, status, changes, refusal, remarks, editedFiles };
}

async function editedSecrets(
  machine: Machine,
  runDir: string,
  node: string,
  text: string,
): Promise<readonly string[]> {
  const paths = secretFilesIn(text);
  if (paths.length === 0) return [];
  const edited = checked(
    await askNode(machine, runDir, node, "settings", { ask: "edited", paths }),
    v.array(v.string()),
  );
  return edited.ok ? edited.value : [];
}

const hasPath = (changes: readonly SettingChange[], { path }: SettingChange): boolean =>
  changes.some((one) => one.path.join() === path.join());

function livingIn({ nodes }: StatusDocument): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) =>
    kind === "normal" && (state === "active" || state === "up") ? name : [],
  );
}

function absentIn(status: StatusDocument): readonly string[] {
  const living = livingIn(status);
  return status.nodes.flatMap(({ name, kind }) => (kind === "normal" && !living.includes(name) ? name : []));
}

/** Brings the file, and the secret files that it names, to all nodes. */
export async function applyWhole(
  machine: Machine,
  plan: SettingsPlan,
  options: ApplyOptions,
  applyShared: ApplyShared,
): Promise<Applied> {
  const remarks = [...plan.remarks];
  const answer = await inSteps(async () => {
    if (plan.refusal !== undefined) throw new StepFailure(plan.refusal);
    const { files, kept = [], changed = [], isCopied } = await copyFiles(machine, plan, options);
    remarks.push(...kept);
    await copyPlugins(machine, plan, options);
    const done = await (plan.changes.length === 0
      ? applyShared(files)
      : applySettings(machine, plan, options, files));
    if (done.ok || done.mayStillHappen || isCopied) await logFiles(machine, plan, options, changed);
    return done;
  });
  if (!answer.ok) return answer;
  const applied = { ...answer, ...(plan.changes.length > 0 && { absent: absentIn(plan.status) }) };
  if (remarks.length === 0) return applied;
  const caveat = `but ${firstOnes(remarks).join("; ")}: ${OVERWRITE}`;
  return { ...applied, caveat, reason: `${answer.reason}; ${caveat}` };
}

/** `kept`: a sentence for each node that keeps other files. */
async function copyFiles(
  machine: Machine,
  { file, status, running, changes, editedFiles }: SettingsPlan,
  { runDir, overwrite = false, force, show }: ApplyOptions,
): Promise<{
  files?: Digests["files"] | undefined;
  kept?: readonly string[];
  changed?: readonly string[];
  isCopied?: boolean;
}> {
  const { node } = status;
  const paths = secretFilesIn(file.text);
  if (paths.length === 0) return {};
  const tried = checked(
    await askNode(machine, runDir, node, "settings", { ask: "try" }, PLAN_MS),
    v.string(),
  );
  if (tried.ok && force !== true) throw new StepFailure(tried.value);
  const remembered = checked(
    await askNode(machine, runDir, node, "settings", { ask: "remember", paths }),
    v.array(v.string()),
  );
  const nodes = livingIn(status).filter((name) => name !== node);
  // A daemon that is tried with new settings may need the new contents.
  const onlyMissing =
    running.recorded === "whole" &&
    !overwrite &&
    !(
      changes.length > 0 &&
      secretFilesIn(startSettingsOf(machine.installation, file.text)).some((path) =>
        editedFiles.includes(path),
      )
    );
  const question = { ask: "fetch", from: node, paths, overwrite, onlyMissing };
  const answers = nodes.length === 0 ? [] : await askNodes(machine, runDir, "settings", question, { nodes });
  const remarks = answers.flatMap((one) => {
    const answer = checked(one, Fetched);
    if (!answer.ok && answer.code === "failed") throw new StepFailure(`${one.node}: ${answer.reason}`);
    const { written = [], kept = [] } = answer.ok ? answer.value : {};
    if (written.length > 0) show?.(`${one.node} has got ${written.join(", ")}`);
    return kept.length > 0 ? `${one.node} has another ${kept.join(", ")}` : [];
  });
  const changed = remembered.ok ? remembered.value : [];
  const digests = checked(
    await askNode(machine, runDir, node, "settings", {
      ask: "digests",
      paths,
      changed: overwrite ? paths : changed,
    }),
    v.record(v.string(), v.string()),
  );
  const files = digests.ok ? digests.value : undefined;
  return {
    files,
    kept: remarks,
    changed: [...new Set([...changed, ...editedFiles])],
    isCopied: !onlyMissing,
  };
}

async function logFiles(
  machine: Machine,
  { status }: SettingsPlan,
  { runDir, author = newAuthor(machine) }: ApplyOptions,
  paths: readonly string[],
): Promise<void> {
  const { node } = status;
  const contents = { before: "an earlier content", after: `the content of ${node}` };
  const settings = paths.map((path) => ({
    path: ["file", path],
    ...contents,
  }));
  const change = { ...author, node, part: "files", settings };
  if (settings.length > 0)
    await askNodes(machine, runDir, "settings", { ask: "log", change }, { nodes: livingIn(status) });
}

const changesPlugins = (changes: readonly SettingChange[]): boolean =>
  changes.some(({ path }) => path[0] === "plugins");

/** Nodes keep a folder of that name if they have one. */
async function copyPlugins(
  machine: Machine,
  { file, changes, status }: SettingsPlan,
  { runDir, timeout, show }: ApplyOptions,
): Promise<void> {
  const entries = changesPlugins(changes) ? outsideEntriesIn(file.text) : [];
  const nodes = livingIn(status).filter((name) => name !== status.node);
  if (entries.length === 0 || nodes.length === 0) return;
  const question = { ask: "fetch", from: status.node, entries };
  for (const one of await askNodes(machine, runDir, "plugins", question, {
    nodes,
    timeoutMs: Math.ceil(timeout * 1000),
  })) {
    const answer = checked(one, v.array(v.string()));
    if (!answer.ok) throw new StepFailure(`${one.node}: ${answer.reason}`);
    if (answer.value.length > 0) show?.(`${one.node} has got ${answer.value.join(", ")}`);
  }
}

async function applySettings(
  machine: Machine,
  plan: SettingsPlan,
  given: ApplyOptions,
  files: Digests["files"] | undefined,
): Promise<Answer> {
  const { file, running, changes, status } = plan;
  if (status.isolation?.serves === false || status.coordinator === null)
    throw new StepFailure(
      "this node is not in the part of the cluster that may serve; `systole status` shows why",
    );
  const [before, after] = [
    await timingsOf(machine, running.text, plan),
    await timingsOf(machine, file.text, plan),
  ];
  requireTimeToAdopt(after?.deadMs ?? Infinity, given);
  const between = before && after && timingsBetween(before, after);
  const editOf = (some: SettingChange[]): NamedEdit => ({
    name: "settings",
    changes: some,
    overwrite: given.overwrite === true,
    keepaliveMs: Math.max(before?.keepaliveMs ?? 0, after?.keepaliveMs ?? 0),
  });
  const halfway = withChanges(file.text, between ?? []);
  const first = between === undefined ? changes : changesBetween(machine.installation, running.text, halfway);
  // The first edit names every setting of the change, because the operator's file has the final values already, and must get those of this edit.
  const postponed = changes.filter((one) => !hasPath(first, one));
  const edit = editOf([...first, ...valuesIn(running.text, postponed)]);
  const { author = newAuthor(machine), undo, force } = given;
  const isAlike = isAgreedAlike(machine.installation, running.text, file.text);
  const commits = running.recorded !== "nothing" || !isAlike;
  const options: RollingEditOptions = {
    ...given,
    author,
    commit: commits
      ? await commitOf(machine, plan, given.runDir, { author, undo, force, files, settings: changes })
      : undefined,
    nodes: between !== undefined || needsAllNodes(running.text, file.text) ? undefined : livingIn(status),
    ...(between && { next: editOf(changesBetween(machine.installation, halfway, file.text)) }),
  };
  const rolled = await editAllNodes(machine, edit, options);
  if (!rolled.ok) return rolled;
  const uses = `${everyNodeBut(absentIn(status))} uses the new ${namesOf(changes)}`;
  return {
    ...rolled,
    changed: true,
    reason: isAlike
      ? uses
      : `${uses}; ${rolled.reason.replace(/^every node[^;:]* uses the new configuration: /, "")}`,
  };
}

/** New daemons start with the recorded nodes and groups. A second network needs the addresses of the nodes first, and a plugin goes after its groups. */
async function commitOf(
  machine: Machine,
  { file, running, status }: SettingsPlan,
  runDir: string,
  how: Commit["how"],
): Promise<Commit> {
  const base = running.text;
  if (isAgreedAlike(machine.installation, base, file.text)) return { text: file.text, base, how };
  const merged = checked(
    await askNode(machine, runDir, status.node, "settings", { ask: "merge", file }, PLAN_MS),
    v.string(),
  );
  if (!merged.ok) throw new StepFailure(merged.reason);
  const text = merged.value;
  const works = async (agreed: string): Promise<boolean> => {
    const systoleYaml = {
      path: join(running.haDir, "systole.yaml.former"),
      text: agreedFile(machine.installation, { own: text, agreed }),
    };
    const answer = await askDaemon(
      machine,
      controlSocketPath(runDir),
      { command: "plan", systoleYaml },
      { timeoutMs: PLAN_MS },
    );
    return answer.ok && answer.plan !== undefined && !hasErrors(answer.plan.problems);
  };
  const between = withAddressesBetween(base, text);
  if (between === undefined && (await works(base)))
    return { text, base, how, ...(running.recorded === "nothing" && { bridge: base }) };
  const onlyNodes = agreedFile(machine.installation, { own: base, agreed: between ?? text, onlyNodes: true });
  return { text, base, how, bridge: (await works(onlyNodes)) ? onlyNodes : (between ?? text) };
}

async function timingsOf(
  machine: Machine,
  text: string,
  { file, running, status }: SettingsPlan,
): Promise<MembershipTimings | undefined> {
  const systoleYaml = { path: file.path, text };
  return (await readConfig(machine, { haDirectory: running.haDir, node: status.node, systoleYaml })).draft
    ?.timings;
}
