// Examines another configuration for a running daemon: the checks of `systole check`, the keys, and what differs from the running one. Plain data
// in, plain data out, because a process of its own does it.
import { join, resolve } from "node:path";
import { isSameResource, predecessors, specOf } from "@systole/core";
import type { Files } from "@systole/core/files";
import { SystoleError, errorText } from "@systole/core/ports";
import type { Machine, Installation } from "../../kit/machine.js";
import { ConfigFile, readConfigFile, type GivenFile } from "../config/config-file.js";
import { factsOf, type MachineFacts } from "../config/machine-facts.js";
import { namesIn, untypableNames } from "../config/names.js";
import { hasErrors, Problems, WHOLE_FILE, type Parsed, type Problem } from "../config/problem.js";
import {
  isGood,
  isWhole,
  readBeside,
  readSystoleYaml,
  systoleYamlOf,
  withPluginAgents,
  type GoodConfig,
  type LoadedConfig,
} from "../config/read-config.js";
import { keysOf, readAuthKeys, type UsableKeys } from "../config/signing-keys.js";
import type { SystoleFile } from "../config/systole-yaml/parse-systole-yaml.js";
import { hasNewSecret } from "../config/systole-yaml/reader.js";
import { failureOnTrial } from "../plugins/lone-providers.js";
import {
  misencodedSecrets,
  refusals,
  reloadedResources,
  unfitResources,
} from "../plugins/plugin-problems.js";
import { pluginsWithNewCode } from "./changed-code.js";
import {
  BY_KEYS,
  changesSomething,
  needsRestart,
  READ_AT_START,
  runningBy,
  type Change,
  type Examined,
  type ExamineRequest,
  type KeysRead,
  type Running,
} from "./configuration-change.js";
import {
  addressesIn,
  agreedFile,
  isAgreedAlike,
  isAlikeIn,
  quorumIn,
  settingsOf,
  withAgreedNodes,
  withListedNodes,
} from "./edit-systole-yaml.js";
import { changedGroups, changedRules, memberOf } from "./group-changes.js";
import { agreedPath } from "./lineage.js";
import { asChange, differences, mergeConfigurations } from "./merge-configurations.js";
import { amendmentBetween, nextRecorded } from "./next-recorded.js";
import { rebaseFile } from "./rebase-file.js";
import { decodeRecorded } from "./recorded-text.js";
import { isOfKeys } from "./start-settings.js";

/** Agents are asked for this long whether their resources could run; the remaining ones are not asked. */
const AGENTS_MS = 10_000;

export async function examine(
  machine: Machine,
  request: ExamineRequest,
  facts?: MachineFacts,
): Promise<Examined> {
  const files = await examineFiles(machine, request, facts);
  const found = new Problems(files.settingsPath);
  const packed = files.change?.next.model.plugins.flatMap(({ from }) => (from?.digest ? from.specifier : []));
  const staying = request.running.model.plugins.filter(
    ({ from }) => !packed?.includes(from?.specifier ?? ""),
  );
  for (const name of pluginsWithNewCode(machine, staying, request.startedAtMs ?? Infinity))
    found.warning(
      WHOLE_FILE,
      "plugin.code-changed",
      `the plugin ${name} has new code, which the daemon only loads when it starts; restart the daemon`,
    );
  return {
    ...files,
    ...textsOf(machine.installation, request, files),
    ...secretsOf(request.running, files),
    problems: [...files.problems, ...found.found],
  };
}

function secretsOf(
  { systoleYamlText: own = "" }: Running,
  { file, fileBefore = "" }: Examined,
): Pick<Examined, "hadSecret" | "addsSecret"> {
  if (file === undefined) return {};
  return {
    hadSecret: [own, fileBefore].some((text) => hasNewSecret("", text)),
    addsSecret: hasNewSecret(fileBefore, file),
  };
}

function textsOf(
  installation: Installation,
  { running, toRecord, rival }: ExamineRequest,
  { change, united }: Examined,
): Pick<Examined, "settings" | "recorded"> {
  if (change === undefined) return {};
  const text = change.next.systoleYamlText ?? "";
  const [was = {}, is = {}] = [settingsOf(running.systoleYamlText ?? ""), settingsOf(text)];
  const settings = differences(installation, was, is, Object.keys({ ...was, ...is }))
    .map(asChange)
    .filter((one) => !isOfKeys(one));
  if (toRecord === undefined) return { settings };
  const amendment = rival
    ? amendmentBetween(installation, decodeRecorded(rival.base), decodeRecorded(rival.text))
    : toRecord;
  return {
    settings,
    recorded: nextRecorded(installation, decodeRecorded(toRecord.encoded), united?.text ?? text, amendment),
  };
}

async function examineFiles(
  machine: Machine,
  request: ExamineRequest,
  facts: MachineFacts | undefined,
): Promise<Examined> {
  const { options, running, systoleYaml, isForAll, nodes, rival } = request;
  if (nodes !== undefined) {
    const text = withListedNodes(running.systoleYamlText ?? "", nodes, running.model.placement !== undefined);
    return examined(
      machine,
      { ...request, systoleYaml: { path: join(options.haDirectory, "systole.yaml"), text } },
      facts,
    );
  }
  if (systoleYaml === undefined) return examineEdited(machine, request, facts);
  if (isForAll !== true)
    return withoutDroppedKeys(
      machine.files,
      await examineEdited(machine, request, facts),
      systoleYaml,
      options.haDirectory,
    );
  if (rival !== undefined) {
    const { text, conflicts } = mergeConfigurations(machine.installation, {
      base: decodeRecorded(rival.base).text,
      ours: systoleYaml.text,
      theirs: decodeRecorded(rival.text).text,
    });
    const found = await examineAgreed(machine, request, { ...systoleYaml, text }, facts);
    if (found.change?.needsRestart.length === 0)
      return { ...found, united: { text, hasConflicts: conflicts.length > 0 } };
  }
  return examineAgreed(machine, request, systoleYaml, facts);
}

/** An operator's file, with what others have applied since its base. */
async function examineEdited(
  machine: Machine,
  request: ExamineRequest,
  facts: MachineFacts | undefined,
): Promise<Examined> {
  const { options, running, systoleYaml, lineage, onConflict } = request;
  const {
    path,
    text: written,
    file,
  } = new ConfigFile(machine.files, resolve(options.haDirectory), "systole.yaml", true, systoleYaml);
  if (onConflict === undefined || lineage === undefined || running.agreed === undefined || !file.ok)
    return examined(machine, request, facts);
  const real = (one: string): Promise<string> => machine.files.realPath(one).catch(() => one);
  const ownPath = resolve(options.haDirectory, "systole.yaml");
  const { text, conflicts } = rebaseFile(machine.installation, {
    file: { path: (await real(path)) === (await real(ownPath)) ? ownPath : path, text: written },
    writtenMs: await machine.files.info(path).then(
      (found) => (found.isFile() ? found.ctimeMs : Infinity),
      () => Infinity,
    ),
    ownPath,
    running: running.systoleYamlText ?? "",
    lineage,
  });
  const wasMerged = text !== written;
  const found = await examined(
    machine,
    wasMerged ? { ...request, systoleYaml: { path, text } } : request,
    facts,
  );
  const [notes, refused] = [new Problems(path), new Problems(path)];
  if (wasMerged)
    notes.warning(
      WHOLE_FILE,
      "change.merged",
      "the configuration has changed since this file was made; those changes are kept",
    );
  for (const conflict of onConflict === "refuse" ? conflicts : [])
    refused.error(
      WHOLE_FILE,
      "change.conflict",
      `${conflict}; write the cluster's version into the file, or run \`systole apply --overwrite\``,
    );
  const [lines, writtenLines] = [text.split("\n"), written.split("\n")];
  const asWritten = (problem: Problem): Problem =>
    wasMerged && problem.line > 0
      ? { ...problem, line: writtenLines.indexOf(lines[problem.line - 1] ?? "") + 1 }
      : problem;
  const change = found.change && {
    ...found.change,
    needsRestart: [...refused.found, ...found.change.needsRestart.map(asWritten)],
  };
  return {
    ...found,
    wasMerged,
    problems: [...notes.found, ...found.problems.map(asWritten)],
    ...(change && { change }),
  };
}

/** A text for all nodes, and what becomes of this node's file. */
async function examineAgreed(
  machine: Machine,
  request: ExamineRequest,
  { path, text: agreed }: GivenFile,
  facts: MachineFacts | undefined,
): Promise<Examined> {
  const { options, running, wasAsked, lineage } = request;
  const { systoleYamlText: own = "", model } = running;
  // With the same text, the nodes are those with which the daemon has started. No node can run with a list that lacks it.
  const kept = agreed === running.agreed || !addressesIn(agreed).has(model.self) ? model.nodes : [];
  const text = agreedFile(machine.installation, { own, agreed, kept });
  const checked = await examined(
    machine,
    { ...request, systoleYaml: { path, text } },
    facts,
    wasAsked !== true,
  );
  const there = readConfigFile(machine.files, path);

  const found = { ...checked, quorum: quorumIn(text), ...(there.ok && { fileBefore: there.text }) };
  if (!there.ok) return found;
  const last = readConfigFile(machine.files, agreedPath(path));
  const before = running.agreed === undefined && last.ok ? last.text : own;
  const base =
    lineage === undefined || isAgreedAlike(machine.installation, there.text, before) ? before : lineage.base;
  // Keys in the file may be newer than the running ones. A file that means the same stays as its author wrote it.
  if (isAgreedAlike(machine.installation, there.text, text)) return { ...found, file: there.text };
  const isEdited = base === undefined || !isAgreedAlike(machine.installation, there.text, base);
  if (
    isEdited &&
    !isAgreedAlike(
      machine.installation,
      mergeConfigurations(machine.installation, { base, ours: there.text, theirs: text }).text,
      text,
    )
  ) {
    // The daemon may use the new list already, if the edit was saved after the check.
    const [file] = [before, base ?? before].flatMap(
      (one) =>
        withAgreedNodes({ own: there.text, agreed: text, before: one }, model.placement !== undefined) ?? [],
    );
    return {
      ...found,
      hasUnagreed: true,
      isEdited,
      ...(file !== undefined && { file }),
    };
  }
  const isReadOnly = await machine.files.checkAccess(options.haDirectory, "write").then(
    () => false,
    () => true,
  );
  return {
    ...found,
    file: agreedFile(machine.installation, { own: there.text, agreed: text }),
    isEdited,
    isReadOnly,
  };
}

/** `apply` leaves keys and access as each node has them, so a file that changes them is refused. */
function withoutDroppedKeys(files: Files, found: Examined, given: GivenFile, haDirectory: string): Examined {
  const { change, ...rest } = found;
  const own = readConfigFile(files, join(haDirectory, "systole.yaml"));
  if (change?.next.model.placement === undefined || change.needsRestart.length > 0 || !own.ok) return found;
  const dropped = new Problems(given.path);
  for (const key of ["authentication", "security.mode"].filter(
    (one) => !isAlikeIn([one], own.text, given.text),
  ))
    dropped.error(
      WHOLE_FILE,
      "yaml.contradiction",
      `\`${key}\` differs from this node's systole.yaml, and \`systole apply\` does not change it; ${BY_KEYS}`,
    );
  return dropped.found.length === 0 ? found : { ...rest, problems: [...found.problems, ...dropped.found] };
}

async function examined(
  machine: Machine,
  { options, running, systoleYaml, joining, isForAll, isUndo, wasAsked, isTolerant = false }: ExamineRequest,
  facts: MachineFacts | undefined,
  isAgreed = false,
): Promise<Examined> {
  const asked = {
    ...options,
    joining,
    isTolerant,
    ...(systoleYaml !== undefined && { systoleYaml }),
    ...(facts !== undefined && { facts }),
  };
  const file = systoleYamlOf(machine.files, asked);
  const parsed = await readSystoleYaml(machine, file, options.haDirectory);
  const read = await withPluginAgents(machine, asked, readBeside(machine, asked, file, parsed));
  const loaded = isTolerant ? { ...read, model: read.draft } : read;
  const problems = [
    ...loaded.problems,
    ...(await refusals(machine, loaded, options.haDirectory)),
    ...(isAgreed ? [] : untypableNames(loaded, namesIn(running.model))),
    ...(isAgreed ? [] : await misencodedSecrets(machine, loaded)),
    ...(facts === undefined
      ? await unfit(machine, loaded, running, isForAll === true || isUndo === true)
      : []),
  ].map(isAgreed ? (problem) => problem : endangering(loaded, running));
  const keys = readKeys(machine, options.haDirectory, file, parsed);
  const common = { keys, settingsPath: loaded.settingsPath, resourcesPath: loaded.resourcesPath, problems };
  if ((hasErrors(problems) && !isTolerant) || !isGood(loaded)) return common;
  const reloaded = facts === undefined ? await reloadedResources(machine, running.model, loaded.model) : [];
  const change = changeTo(machine.installation, loaded, running, reloaded);
  // Each node tries it before the commit, because their releases and plugins may differ.
  const failed =
    (isForAll !== true || wasAsked === true) && changesSomething(change) ? await trial(machine, loaded) : [];
  return failed.length > 0 ? { ...common, problems: [...problems, ...failed] } : { ...common, change };
}

/** A configuration with which the engine fails would take out every node, and leave none to undo it. */
async function trial(machine: Machine, { model, settingsPath }: GoodConfig): Promise<readonly Problem[]> {
  const [failure, problems] = [await failureOnTrial(machine, model), new Problems(settingsPath)];
  if (failure !== undefined)
    problems.error(
      WHOLE_FILE,
      "change.trial-failed",
      `a trial of this configuration has failed, so no node could run with it: ${failure}; report this to the authors of Systole, or of the plugin that provides the policy`,
    );
  return problems.found;
}

/** A resource that cannot run prevents the change only if the change would restart it. `isHurried`: the others are not asked, because a backend may be slow. */
async function unfit(
  machine: Machine,
  loaded: LoadedConfig,
  { model }: Running,
  isHurried: boolean,
): Promise<readonly Problem[]> {
  const isAsBefore = (name: string): boolean => {
    const [before, after] = [specOf(model, name), loaded.draft && specOf(loaded.draft, name)];
    return before !== undefined && after !== undefined && isSameResource(before, after);
  };
  const names = model.groups.flatMap(({ resources }) => resources.map(({ name }) => name));
  const there = new Set(names.filter(isAsBefore));
  const placesThere = [...there].map((name) => loaded.resourcePlaces.get(name));
  return (await unfitResources(machine, loaded, AGENTS_MS, ({ name }) => !isHurried || !there.has(name))).map(
    (problem) =>
      placesThere.some((place) => place?.line === problem.line && place.column === problem.column)
        ? { ...problem, severity: "warning" }
        : problem,
  );
}

/**
 * At a start, an address without its interface is only warned of, because that may appear later. In a change it is an error if it would stop a group
 * that runs, unless an earlier service of the group may make the interface.
 */
function endangering(
  { draft, resourcePlaces }: LoadedConfig,
  { model }: Running,
): (problem: Problem) => Problem {
  const origins = predecessors(model.groups, draft?.groups ?? []);
  const isForbidden = (key: string): boolean =>
    draft?.placement?.groups.find(({ name }) => name === key)?.never?.includes(model.self) === true;
  const places = (draft?.groups ?? []).flatMap(({ key, resources }) => {
    const origin = origins.get(key);
    if (origin === undefined || isForbidden(key)) return [];
    const service = resources.findIndex(({ agent }) => agent !== "ipaddr");
    const addresses = service < 0 ? resources : resources.slice(0, service);
    return addresses
      .filter((one) => memberOf(origin, one) === undefined)
      .map(({ name }) => resourcePlaces.get(name));
  });
  return (problem) => {
    const { code, line, column } = problem;
    if (code !== "interface.missing" && code !== "resource.unfit") return problem;
    if (!places.some((place) => place?.line === line && place?.column === column)) return problem;
    const message = `${problem.message}. The group would stop: correct the address, or name this node under \`never\``;
    return { ...problem, severity: "error", message };
  };
}

function changeTo(
  installation: Installation,
  loaded: GoodConfig,
  running: Running,
  reloaded: readonly string[],
): Change {
  const next = runningBy(loaded);
  const rules = changedRules(installation, running.model, next.model);
  const [before = "", after = ""] = [running.systoleYamlText, loaded.systoleYamlText];
  const changedKeys = isAlikeIn(READ_AT_START, before, after)
    ? []
    : READ_AT_START.filter((key) => !isAlikeIn([key], before, after));
  return {
    next,
    groups: changedGroups(running.model, loaded.model, reloaded),
    ...(rules !== undefined && { rules }),
    needsRestart: needsRestart(installation, running, loaded, changedKeys),
  };
}

/** From authkeys, or from where systole.yaml says when that is the whole configuration. */
function readKeys(
  machine: Machine,
  haDirectory: string,
  { file, path }: ConfigFile,
  systoleYaml: Parsed<SystoleFile>,
): KeysRead {
  return {
    signing: signingKeys(machine, haDirectory, path, systoleYaml),
    sealing: sealingMode({ file, path }, systoleYaml),
  };
}

function signingKeys(
  machine: Machine,
  haDirectory: string,
  path: string,
  { value: systoleYaml, problems }: Parsed<SystoleFile>,
): KeysRead["signing"] {
  const hasHaCf = new ConfigFile(machine.files, haDirectory, "ha.cf", true).isThere;
  const isAlone = isWhole(systoleYaml, hasHaCf);
  if (isAlone && hasErrors(problems)) return withErrors(path);
  try {
    return isAlone
      ? keysIn(machine, systoleYaml, haDirectory, path)
      : readAuthKeys(machine.files, join(haDirectory, "authkeys"), "daemon");
  } catch (error) {
    return { refused: errorText(error) };
  }
}

/** Throws `AUTHKEYS_INVALID`, with the place. */
function keysIn(machine: Machine, systoleYaml: SystoleFile, directory: string, path: string): UsableKeys {
  const problems = new Problems(path);
  const { credentialsDirectory } = factsOf(machine);
  const { sign, keys } = keysOf(
    machine.files,
    systoleYaml,
    { directory, environment: machine.process.env, credentialsDirectory },
    problems,
  );
  const problem = problems.found.find(({ severity }) => severity === "error");
  if (problem === undefined && sign !== undefined) return { sign, keys };
  throw new SystoleError(
    "AUTHKEYS_INVALID",
    `${path}:${problem?.line ?? 1}: ${problem?.message ?? "no key signs"}`,
  );
}

function sealingMode(
  { file, path }: Pick<ConfigFile, "file" | "path">,
  { value, problems }: Parsed<SystoleFile>,
): KeysRead["sealing"] {
  if (!file.ok && !file.missing) return { refused: `${path} cannot be read: ${file.reason}` };
  if (hasErrors(problems)) return withErrors(path);
  return { mode: value.settings.security?.mode ?? "off" };
}

function withErrors(path: string): { readonly refused: string } {
  return { refused: `${path} has errors; \`systole check\` shows them` };
}
