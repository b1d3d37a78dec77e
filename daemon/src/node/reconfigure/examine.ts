// Examines another configuration for a running daemon: the checks of `systole check`, the keys, and what differs from the running one. Plain data
// in, plain data out, because a process of its own does it.
import { join, resolve } from "node:path";
import { isSameResource, predecessors, specOf, firstOnes, isSameData } from "@systole/core";
import { SystoleError, errorText } from "@systole/core/ports";
import type { Machine, Installation } from "../../kit/machine.js";
import { ConfigFile, type GivenFile } from "../config/config-file.js";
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
import { valueAt } from "../config/systole-yaml/plain-settings.js";
import { failureOnTrial } from "../plugins/standalone-providers.js";
import {
  misencodedSecrets,
  refusals,
  reloadedResources,
  unfitResources,
} from "../plugins/plugin-problems.js";
import type { SettingChange } from "./change-log.js";
import { pluginsWithNewCode } from "./changed-code.js";
import {
  BY_KEYS,
  changesSomething,
  READ_AT_START,
  runningBy,
  type Change,
  type Examined,
  type ExamineRequest,
  type KeysRead,
  type Running,
  type StartSettings,
  obstaclesTo,
} from "./configuration-change.js";
import { settingsOf, withListedNodes } from "./edit-systole-yaml.js";
import { changedGroups, changedRules, memberOf } from "./group-changes.js";
import { mixingOf } from "./mixed-settings.js";
import { pluginChanges } from "./plugin-changes.js";
import { changedFiles, digestsOf, sharedAmong } from "./secret-files.js";
import { takenBack } from "./stale-file.js";
import {
  changedStartKeys,
  changesBetween,
  keysIn,
  namesOf,
  secretFilesIn,
  startSettingsOf,
  textFor,
  withChanges,
  withLiveSettingsOf,
} from "./start-settings.js";
import { agreedPath } from "./stored-state.js";

/** Agents are asked for this long whether their resources could run; the remaining ones are not asked. */
const AGENTS_MS = 10_000;

export async function examine(
  machine: Machine,
  request: ExamineRequest,
  facts?: MachineFacts,
): Promise<Examined> {
  const files = await examined(machine, { ...request, systoleYaml: fileOf(machine, request) }, facts);
  const found = new Problems(files.settingsPath);
  const packed = files.change?.next.model.plugins.flatMap(({ from }) => (from?.digest ? from.specifier : []));
  const staying = request.running.model.plugins.filter(
    ({ from }) => !packed?.includes(from?.specifier ?? ""),
  );
  const changed = pluginsWithNewCode(machine, staying, request.startedAtMs ?? Infinity);
  for (const name of changed)
    found.warning(
      WHOLE_FILE,
      "plugin.code-changed",
      `the plugin ${name} has new code, which the daemon only loads when it starts; restart the daemon`,
    );
  const warnings = found.found.map((problem, at) => ({ ...problem, plugin: changed[at] }));
  return { ...files, problems: [...files.problems, ...warnings] };
}

type Request = Omit<ExamineRequest, "systoleYaml"> & { readonly systoleYaml: GivenFile | undefined };

/** Undefined: the files of the directory. */
function fileOf({ installation }: Machine, request: ExamineRequest): GivenFile | undefined {
  const { options, running, systoleYaml, revision, nodes } = request;
  const [path, own] = [resolve(options.haDirectory, "systole.yaml"), running.systoleYamlText ?? ""];
  if (nodes !== undefined)
    return { path, text: withListedNodes(own, nodes, running.model.placement !== undefined) };
  return revision === undefined ? systoleYaml : { path, text: textFor(installation, revision, own) };
}

async function examined(
  machine: Machine,
  request: Request,
  facts: MachineFacts | undefined,
): Promise<Examined> {
  const { options, running, systoleYaml, joining, revision, isChecked, isTolerant = false } = request;
  const isRecorded = revision !== undefined && isChecked !== true;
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
    ...(isRecorded ? [] : untypableNames(loaded, namesIn(running.model))),
    ...(revision === undefined ? await misencodedSecrets(machine, loaded) : []),
    ...(facts === undefined ? await unfit(machine, loaded, running, revision !== undefined) : []),
  ].map(isRecorded ? (problem) => problem : endangering(loaded, running));
  const keys = readKeys(machine, options.haDirectory, file, parsed);
  const common = { keys, settingsPath: loaded.settingsPath, resourcesPath: loaded.resourcesPath, problems };
  if ((hasErrors(problems) && !isTolerant) || !isGood(loaded)) return common;

  const haDirectory = resolve(options.haDirectory);
  const [before = "", after = ""] = [running.systoleYamlText, loaded.systoleYamlText];
  const isOperators = revision === undefined && request.nodes === undefined;
  const named = isOperators ? secretFilesIn(after, haDirectory, loaded.model) : [];
  const files = sharedAmong(await digestsOf(machine.files, haDirectory, named), loaded.ownFiles ?? []);
  const digests = sharedAmong(revision?.files ?? { ...request.files, ...files }, loaded.ownFiles ?? []);
  const settings = [
    ...changesBetween(before, after),
    ...changedFiles(request.files ?? {}, digests, haDirectory, "its current one"),
  ];
  const reloaded = facts === undefined ? await reloadedResources(machine, running.model, loaded.model) : [];
  const start = running.start && startSettingsOf(machine.installation, loaded, haDirectory, digests);
  const change = changeTo(machine.installation, loaded, running, reloaded, start, haDirectory);
  // Each node tries it before the commit, because their releases and plugins may differ.
  const failed = !isRecorded && changesSomething(change) ? await trial(machine, loaded) : [];
  if (failed.length > 0) return { ...common, problems: [...problems, ...failed] };
  if (!isOperators) return { ...common, settings, change };
  const forAll = {
    refusals: await refusalsOf(machine, request, loaded, change, settings),
    firstStep: firstStepOf(machine.installation, before, after, change, settings),
  };
  return { ...common, settings, named, files, change: { ...change, ...forAll } };
}

async function refusalsOf(
  machine: Machine,
  { options, running, history }: Request,
  { settingsPath: path, systoleYamlText = "", model }: GoodConfig,
  { mixing }: Change,
  settings: readonly SettingChange[],
): Promise<readonly Problem[]> {
  const found = new Problems(path);
  if (mixing?.refusal !== undefined) found.error(WHOLE_FILE, "yaml.contradiction", mixing.refusal);
  if (history === undefined) return found.found;
  const real = (one: string): Promise<string> => machine.files.realPath(one).catch(() => one);
  const ownPath = resolve(options.haDirectory, "systole.yaml");
  const isOwn = (await real(path)) === (await real(ownPath));
  const otherKeys = keysIn(systoleYamlText).filter(
    (one) => !keysIn(running.systoleYamlText ?? "").some((own) => isSameData(own, one)),
  );
  if (!isOwn && otherKeys.length > 0)
    found.error(
      WHOLE_FILE,
      "yaml.contradiction",
      `\`${namesOf(otherKeys)}\` differs from this node's systole.yaml, and \`systole apply\` does not change it; ${BY_KEYS}`,
    );
  const info =
    isOwn || path === `${ownPath}.former` ? undefined : await machine.files.info(path).catch(() => undefined);
  const sinceMs =
    (isOwn ? history.behindSinceMs : info?.isFile() === true ? info.ctimeMs : undefined) ?? Infinity;
  const advice = `make that change in this file too (${agreedPath(options.haDirectory)} has the cluster's version), or revert it with \`systole apply --overwrite\``;
  for (const sentence of firstOnes(
    takenBack(settings, { changes: history.changes, sinceMs, isOwn, self: model.self }),
  ))
    found.error(WHOLE_FILE, "change.conflict", `${sentence}; ${advice}`);
  return found.found;
}

/** Timings that change much pass through some that go with both. A plugin that a new resource may need comes before the groups. */
function firstStepOf(
  installation: Installation,
  before: string,
  after: string,
  { mixing, groups }: Change,
  settings: readonly SettingChange[],
): string | undefined {
  const plugins = settings.flatMap(pluginChanges);
  const needsPlugin =
    groups.some(({ starts }) => starts.length > 0) &&
    plugins.some(({ kind }) => kind === "added" || kind === "upgraded");
  if (mixing === undefined || (!needsPlugin && mixing.timingsBetween === undefined)) return undefined;
  const text = withChanges(after, mixing.timingsBetween ?? []);
  return needsPlugin ? withLiveSettingsOf(installation, before, text) : text;
}

/** A configuration with which the engine fails would take out every node, and leave none to undo it. */
async function trial(machine: Machine, { model, settingsPath }: GoodConfig): Promise<readonly Problem[]> {
  const [failure, problems] = [await failureOnTrial(machine, model), new Problems(settingsPath)];
  if (failure !== undefined)
    problems.error(
      WHOLE_FILE,
      "change.trial-failed",
      `a dry run of this configuration has failed, so no node could run with it (${failure}); report this to the authors of Systole, or of the plugin that provides the policy`,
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
    const message = `${problem.message}. The group would stop. Correct the virtual IP, or list this node under \`never\``;
    return { ...problem, severity: "error", message };
  };
}

/** `start`: the start settings of `loaded`. Undefined with heartbeat's files. */
function changeTo(
  installation: Installation,
  loaded: GoodConfig,
  running: Running,
  reloaded: readonly string[],
  start: StartSettings | undefined,
  haDirectory: string,
): Change {
  const next = runningBy(loaded);
  const rules = changedRules(installation, running.model, next.model);
  const [before, after] = [
    running.start?.settings ?? settingsOf(running.systoleYamlText ?? ""),
    start?.settings ?? settingsOf(loaded.systoleYamlText ?? ""),
  ];
  const changedKeys = READ_AT_START.filter(
    (key) => !isSameData(valueAt(before, key.split(".")), valueAt(after, key.split("."))),
  );
  const obstacles = obstaclesTo(installation, running, loaded, changedKeys);
  const startKeys = running.start && start ? changedStartKeys(running.start, start, haDirectory) : [];
  const needsNewDaemon = start !== undefined && startKeys.length + obstacles.needsRestart.length > 0;
  return {
    next,
    groups: changedGroups(running.model, loaded.model, reloaded),
    ...(rules !== undefined && { rules }),
    ...obstacles,
    refusals: [],
    startKeys,
    mixing: needsNewDaemon
      ? mixingOf(
          { settings: before ?? {}, model: running.model },
          { settings: start.settings, model: next.model },
        )
      : undefined,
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
      ? usableKeys(machine, systoleYaml, haDirectory, path)
      : readAuthKeys(machine.files, join(haDirectory, "authkeys"), "daemon");
  } catch (error) {
    return { refused: errorText(error) };
  }
}

/** Throws `AUTHKEYS_INVALID`, with the place. */
function usableKeys(machine: Machine, systoleYaml: SystoleFile, directory: string, path: string): UsableKeys {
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
