// Examines another configuration for a running daemon: the checks of `systole check`, the keys, and what differs from the running one. Plain data
// in, plain data out, because a process of its own does it.
import { access, constants } from "node:fs/promises";
import { join } from "node:path";
import {
  firstOnes,
  isSameData,
  isSameResource,
  predecessors,
  specOf,
  undisturbed,
  type ClusterModel,
} from "@systole/core";
import {
  SystoleError,
  type GroupMember,
  type GroupSpec,
  type PlacementRules,
  errorText,
} from "@systole/core/ports";
import { ConfigFile, readConfigFile, type GivenFile } from "../config/config-file.js";
import { featureSettings } from "../config/feature-settings.js";
import { thisMachine, type Machine } from "../config/local-machine.js";
import { hasErrors, Problems, WHOLE_FILE, type Parsed, type Problem } from "../config/problem.js";
import {
  isGood,
  isWhole,
  readBeside,
  readSystoleYaml,
  systoleYamlOf,
  type GoodConfig,
  type LoadedConfig,
} from "../config/read-config.js";
import { keysOf, readAuthKeys, type UsableKeys } from "../config/signing-keys.js";
import type { SystoleFile } from "../config/systole-yaml/parse-systole-yaml.js";
import { refusals, reloadedResources, unfitResources } from "../plugins/plugin-problems.js";
import { pluginsWithNewCode } from "./changed-code.js";
import {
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
  agreedFile,
  isAgreedAlike,
  isAlikeIn,
  withAgreedNodes,
  withListedNodes,
} from "./edit-systole-yaml.js";
import { agreedPath } from "./running-configuration.js";

/** Agents are asked for this long whether their resources could run; the remaining ones are not asked. */
const AGENTS_MS = 10_000;

export async function examine(request: ExamineRequest, machine?: Machine): Promise<Examined> {
  const files = await examineFiles(request, machine);
  const found = new Problems(files.settingsPath);
  for (const name of pluginsWithNewCode(request.running.model.plugins, request.startedAtMs ?? Infinity))
    found.warning(
      WHOLE_FILE,
      "plugin.code-changed",
      `the plugin ${name} has new code, which the daemon only loads when it starts; restart the daemon`,
    );
  return { ...files, problems: [...files.problems, ...found.found] };
}

async function examineFiles(request: ExamineRequest, machine: Machine | undefined): Promise<Examined> {
  const { options, running, systoleYaml, isForAll, wasAsked, nodes } = request;
  const { systoleYamlText: own = "" } = running;
  const hasPlacement = running.model.placement !== undefined;
  if (nodes !== undefined) {
    const text = withListedNodes(own, nodes, hasPlacement);
    const given = { path: join(options.haDirectory, "systole.yaml"), text };
    return examined({ options, running, systoleYaml: given }, machine);
  }
  if (systoleYaml === undefined) return examined(request, machine);
  if (isForAll !== true)
    return withoutDroppedKeys(await examined(request, machine), systoleYaml, options.haDirectory);
  const { path, text: agreed } = systoleYaml;
  const kept = readConfigFile(agreedPath(path));
  const before = kept.ok ? kept.text : wasAsked === true ? own : undefined;
  const text = agreedFile({ self: running.model.self, own, agreed, before });
  const there = readConfigFile(path);
  const hasUnagreed =
    before !== undefined &&
    there.ok &&
    !isAgreedAlike(there.text, before) &&
    !isAgreedAlike(there.text, text);
  const found = await examined({ options, running, systoleYaml: { path, text } }, machine, wasAsked !== true);
  if (!there.ok) return { ...found, hasUnagreed };
  if (hasUnagreed) {
    const file = withAgreedNodes({ own: there.text, agreed: text, before }, hasPlacement);
    return { ...found, hasUnagreed, ...(file !== undefined && { file, hasOtherNodes: true }) };
  }
  // Keys in the file may be newer than the running ones. A file that means the same stays as its author wrote it.
  const isUpToDate = isAgreedAlike(there.text, text);
  const file = isUpToDate
    ? there.text
    : agreedFile({ self: running.model.self, own: there.text, agreed, before });
  const isWritable = await access(options.haDirectory, constants.W_OK).then(
    () => true,
    () => false,
  );
  const hasOtherNodes = !isAlikeIn(["nodes"], own, file);
  return { ...found, file, hasOtherNodes, ...(!isWritable && !isUpToDate && { isReadOnly: true }) };
}

/** `apply` leaves keys and access as each node has them, so a file that changes them is refused. */
function withoutDroppedKeys(found: Examined, given: GivenFile, haDirectory: string): Examined {
  const { change, ...rest } = found;
  const own = readConfigFile(join(haDirectory, "systole.yaml"));
  if (change?.next.model.placement === undefined || change.needsRestart.length > 0 || !own.ok) return found;
  const dropped = new Problems(given.path);
  for (const key of ["authentication", "security"].filter((one) => !isAlikeIn([one], own.text, given.text)))
    dropped.error(
      WHOLE_FILE,
      "yaml.contradiction",
      `\`${key}\` differs from this node's systole.yaml, and \`systole apply\` does not change it; edit it in the file of each node, and run \`systole keys reload\` there`,
    );
  return dropped.found.length === 0 ? found : { ...rest, problems: [...found.problems, ...dropped.found] };
}

async function examined(
  { options, running, systoleYaml }: ExamineRequest,
  machine: Machine | undefined,
  isAgreed = false,
): Promise<Examined> {
  const asked = {
    ...options,
    ...(systoleYaml !== undefined && { systoleYaml }),
    ...(machine !== undefined && { machine }),
  };
  const file = systoleYamlOf(asked);
  const parsed = await readSystoleYaml(file);
  const loaded = readBeside(asked, file, parsed);
  const problems = [
    ...loaded.problems,
    ...(await refusals(loaded, options.haDirectory)),
    ...(machine === undefined ? await unfit(loaded, running) : []),
  ].map(isAgreed ? (problem) => problem : endangering(loaded, running));
  const keys = readKeys(options.haDirectory, file, parsed);
  const common = { keys, settingsPath: loaded.settingsPath, resourcesPath: loaded.resourcesPath, problems };
  if (hasErrors(problems) || !isGood(loaded)) return common;
  const reloaded = machine === undefined ? await reloadedResources(running.model, loaded.model) : [];
  return { ...common, change: changeTo(loaded, running, reloaded) };
}

/** A resource that cannot run prevents the change only if the change would restart it. */
async function unfit(loaded: LoadedConfig, { model }: Running): Promise<readonly Problem[]> {
  const isAsBefore = (name: string): boolean => {
    const [before, after] = [specOf(model, name), loaded.draft && specOf(loaded.draft, name)];
    return before !== undefined && after !== undefined && isSameResource(before, after);
  };
  const names = model.groups.flatMap(({ resources }) => resources.map(({ name }) => name));
  const there = new Set(names.filter(isAsBefore));
  const placesThere = [...there].map((name) => loaded.resourcePlaces.get(name));
  return (await unfitResources(loaded, AGENTS_MS)).map((problem) =>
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

function changeTo(loaded: GoodConfig, running: Running, reloaded: readonly string[]): Change {
  const next = asKnownTo(running, runningBy(loaded));
  const rules = changedRules(running.model, next.model);
  const [before = "", after = ""] = [running.systoleYamlText, loaded.systoleYamlText];
  const changedKeys = isAlikeIn(READ_AT_START, before, after)
    ? []
    : READ_AT_START.filter((key) => !isAlikeIn([key], before, after));
  return {
    next,
    groups: changedGroups(running.model, loaded.model, reloaded),
    ...(rules !== undefined && { rules }),
    needsRestart: needsRestart(running, loaded, changedKeys),
  };
}

/** After an upgrade in place, the daemon of release 1.0.0 asks this program. It would refuse a model with the name of the cluster. */
function asKnownTo({ model, effective }: Running, next: Running): Running {
  const isFormer = model.cluster === undefined && effective.some(({ key }) => key === "cluster");
  const { cluster: _cluster, ...unnamed } = next.model;
  return isFormer ? { ...next, model: unnamed } : next;
}

/** From authkeys, or from where systole.yaml says when that is the whole configuration. */
function readKeys(
  haDirectory: string,
  { file, path }: ConfigFile,
  systoleYaml: Parsed<SystoleFile>,
): KeysRead {
  return {
    signing: signingKeys(haDirectory, path, systoleYaml),
    sealing: sealingMode({ file, path }, systoleYaml),
  };
}

function signingKeys(
  haDirectory: string,
  path: string,
  { value: systoleYaml, problems }: Parsed<SystoleFile>,
): KeysRead["signing"] {
  const hasHaCf = new ConfigFile(haDirectory, "ha.cf", true).isThere;
  const isAlone = isWhole(systoleYaml, hasHaCf);
  if (isAlone && hasErrors(problems)) return withErrors(path);
  try {
    return isAlone
      ? keysIn(systoleYaml, haDirectory, path)
      : readAuthKeys(join(haDirectory, "authkeys"), "daemon");
  } catch (error) {
    return { refused: errorText(error) };
  }
}

/** Throws `AUTHKEYS_INVALID`, with the place. */
function keysIn(systoleYaml: SystoleFile, directory: string, path: string): UsableKeys {
  const problems = new Problems(path);
  const { credentialsDirectory } = thisMachine();
  const { sign, keys } = keysOf(
    systoleYaml,
    { directory, environment: process.env, credentialsDirectory },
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

export interface GroupChange {
  readonly group: string;
  /** The group's previous name. Absent: it is unchanged. */
  readonly before?: string;
  readonly kind: "added" | "removed" | "changed";
  /** Resources that are stopped on its node, and then those that are started, each in order. */
  readonly stops: readonly string[];
  readonly starts: readonly string[];
  /** A sentence. */
  readonly why: string;
}

/** In the order of the new configuration, with removed groups last. Unchanged groups are left out. */
function changedGroups(
  running: ClusterModel,
  after: ClusterModel,
  reloaded: readonly string[],
): readonly GroupChange[] {
  // A resource that is reloaded counts as having its new definition already.
  const resources = running.resources.map(
    (spec) => (reloaded.includes(spec.name) && specOf(after, spec.name)) || spec,
  );
  const before = { ...running, resources };
  const origins = predecessors(before.groups, after.groups);
  const continued = new Set(origins.values());
  const gone = before.groups.filter((group) => !continued.has(group));
  return [
    ...after.groups.flatMap((group): readonly GroupChange[] => {
      const origin = origins.get(group.key);
      const names = group.resources.map(({ name }) => name);
      if (origin === undefined)
        return [{ group: group.key, kind: "added", stops: [], starts: names, why: "it is new" }];
      const reloads = names.filter((name) => reloaded.includes(name));
      const why = `the agent reloads ${reloads.join(", ")} with its new parameters`;
      const reload = { group: group.key, kind: "changed", stops: [], starts: [], why } as const;
      return [...(changeOf(group, origin, before, after) ?? []), ...(reloads.length > 0 ? [reload] : [])];
    }),
    ...gone.map(({ key, resources }): GroupChange => {
      const stops = resources.map(({ name }) => name).toReversed();
      return {
        group: key,
        kind: "removed",
        stops,
        starts: [],
        why: "it is not in the new configuration",
      };
    }),
  ];
}

/** Changes of nodes, failback, placement rules and the settings of features, as a sentence; undefined: none. */
function changedRules(before: ClusterModel, after: ClusterModel): string | undefined {
  const [one, other] = [before.placement, after.placement];
  const added = after.nodes.filter((name) => !before.nodes.includes(name));
  const deleted = before.nodes.filter((name) => !after.nodes.includes(name));
  const isFailbackOther = after.placement === undefined && before.failback !== after.failback;
  const said = [
    ...(before.cluster === after.cluster ? [] : ["the name of the cluster changed"]),
    ...(added.length > 0 ? [`new nodes: ${added.join(", ")}`] : []),
    ...(deleted.length > 0 ? [`deleted nodes: ${deleted.join(", ")}`] : []),
    ...(isFailbackOther ? [`failback changed from ${before.failback} to ${after.failback}`] : []),
    ...(isSameData(one?.constraints, other?.constraints) ? [] : ["constraints changed"]),
    ...(isSameData(rulesOf(one, after), rulesOf(other, before))
      ? []
      : ["weights, sites or attributes of nodes changed"]),
    ...(isSameData(before.requests, after.requests) ? [] : ["requests that monitor resources changed"]),
    ...featureSettings().flatMap(({ key }) =>
      isSameData(Reflect.get(before, key), Reflect.get(after, key)) ? [] : [`${key} changed`],
    ),
  ];
  return said.length === 0 ? undefined : said.join("; ");
}

/** Only the rules for nodes that `model` has too. */
function rulesOf(
  placement: PlacementRules | undefined,
  { nodes }: ClusterModel,
): PlacementRules["nodes"] | undefined {
  return placement?.nodes.filter(({ name }) => nodes.includes(name));
}

function changeOf(
  group: GroupSpec,
  origin: GroupSpec,
  before: ClusterModel,
  after: ClusterModel,
): readonly GroupChange[] | undefined {
  const named = group.key === origin.key ? {} : { before: origin.key };
  const isSame = (former: GroupMember, member: GroupMember): boolean =>
    differenceOf(member, former, before, after) === undefined;
  const kept = undisturbed(withAddresses(origin), withAddresses(group), isSame);
  const added = group.resources.filter(({ name }) => !kept.has(name));
  const starts = added.map(({ name }) => name);
  const stops = origin.resources.flatMap(({ name }) => (kept.has(name) ? [] : [name])).toReversed();
  if (stops.length > 0 || starts.length > 0) {
    const removed = stops.filter((name) => !starts.includes(name)).toReversed();
    const why = [
      ...(removed.length > 0 ? [`${firstOnes(removed).join(", ")} was removed from the group`] : []),
      ...firstOnes(
        added.flatMap((member) => differenceOf(member, memberOf(origin, member), before, after) ?? []),
      ),
    ].join("; ");
    return [{ group: group.key, ...named, kind: "changed", stops, starts, why: why || "its order changed" }];
  }
  const why = changesWithoutRestart(group, origin, before, after);
  return why === undefined
    ? undefined
    : [{ group: group.key, ...named, kind: "changed", stops: [], starts: [], why }];
}

function withAddresses({ resources }: GroupSpec): readonly GroupMember[] {
  return resources.map((member) => ({ ...member, isAddress: member.agent === "ipaddr" }));
}

function memberOf({ resources }: GroupSpec, { name }: GroupMember): GroupMember | undefined {
  return resources.find((member) => member.name === name);
}

/** Why a resource must be restarted; undefined: it continues. */
function differenceOf(
  { name, agent }: GroupMember,
  former: GroupMember | undefined,
  before: ClusterModel,
  after: ClusterModel,
): string | undefined {
  if (former === undefined) return `${name} was added to the group`;
  if (former.agent !== agent) return `the agent of ${name} changed`;
  const [one, other] = [before, after].map((model) => specOf(model, name));
  if (one === undefined || other === undefined || isSameResource(one, other)) return undefined;
  const changed = (["parameters", "parameterFiles"] as const).flatMap((kind) =>
    Object.keys({ ...one[kind], ...other[kind] }).filter((key) => one[kind]?.[key] !== other[kind]?.[key]),
  );
  return changed.length === 0
    ? `the arguments of ${name} changed`
    : `${changed.join(", ")} of ${name} changed`;
}

/** Describes the changes of a group that stop no resource; undefined: none. */
function changesWithoutRestart(
  group: GroupSpec,
  origin: GroupSpec,
  before: ClusterModel,
  after: ClusterModel,
): string | undefined {
  const tuned = group.resources.filter(
    (member) => !isSameData(member.rules, memberOf(origin, member)?.rules),
  );
  const handed = group.resources.filter((one) => one.canHandOver !== memberOf(origin, one)?.canHandOver);
  const [one, other] = [
    before.placement?.groups.find(({ name }) => name === origin.key),
    after.placement?.groups.find(({ name }) => name === group.key),
  ];
  const isPlacedOtherwise = !isSameData({ ...one, resources: [] }, { ...other, resources: [] });
  const said = [
    ...(tuned.length > 0
      ? [`rules for monitoring and recovery of ${tuned.map(({ name }) => name).join(", ")} changed`]
      : []),
    ...handed.map(({ name }) => `handover of ${name} changed`),
    ...(isPlacedOtherwise ? ["its placement rules changed"] : []),
    ...(after.placement === undefined && group.home !== origin.home
      ? [`its home node is now ${group.home}`]
      : []),
  ];
  return said.length === 0 ? undefined : said.join("; ");
}
