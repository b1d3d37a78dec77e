// The problems that plugins and agents find in a configuration: wrong settings, unreadable secrets, and resources that cannot run on this machine.
// Nothing is started.
import { isUtf8 } from "node:buffer";
import { join } from "node:path";
import {
  isSameResource,
  specOf,
  type StartProblems,
  startProblemsOf,
  type ClusterModel,
  type PluginUse,
  checkCluster,
  type PluginProblem,
} from "@systole/core";
import { NOT_UTF8 } from "@systole/core/files";
import {
  FenceDevice,
  type GroupMember,
  ResourceAgent,
  type ResourceSpec,
  type Plugin,
  errorText,
  Semaphore,
} from "@systole/core/ports";
import { readSecret, type SecretPlaces, type SecretSource } from "@systole/sdk";
import { secretsOn } from "@systole/sdk/node";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { Problems, WHOLE_FILE, type Problem } from "../config/problem.js";
import type { LoadedConfig } from "../config/read-config.js";
import { isBuiltIn, loadPlugins } from "./load-plugins.js";
import { agentsOf } from "./standalone-providers.js";

/** What the plugins refuse in their part of the configuration. */
export async function refusals(
  machine: Machine,
  { model, draft, settingsPath, fenceDevicePlace, pluginPlace }: LoadedConfig,
  haDir: string,
): Promise<readonly Problem[]> {
  if (draft === undefined) return [];
  const ofSettings = new Problems(settingsPath);
  const ofSystoleYaml = new Problems(join(haDir, "systole.yaml"));
  for (const { message, wanted, plugin, path } of await checkComposition(machine, draft)) {
    // With errors in the files, something may be missing only because of them.
    if (model === undefined && plugin !== undefined && path === undefined) continue;
    const place =
      wanted?.port === FenceDevice.port
        ? fenceDevicePlace(wanted.name)
        : plugin === undefined
          ? undefined
          : pluginPlace(plugin, path ?? []);
    const entry = wanted?.port === ResourceAgent.port ? `agent-${wanted.name}` : "";
    const advice = isBuiltIn(machine, entry) ? ` Add \`- use: ${entry}\` under \`plugins\`.` : "";
    if (place === undefined) ofSettings.error(WHOLE_FILE, "plugin.refused", message + advice);
    else ofSystoleYaml.error(place, "plugin.refused", message);
  }
  return [...ofSettings.found, ...ofSystoleYaml.found];
}

/** Resources whose agents cannot run on this machine now. One that has another problem already is left out. */
export async function unfitResources(
  machine: Machine,
  { draft, resourcePlaces, resourcesPath, problems }: LoadedConfig,
  withinMs?: number,
  isAsked?: (spec: ResourceSpec) => boolean,
): Promise<readonly Problem[]> {
  const found = new Problems(resourcesPath);
  const refusals =
    draft === undefined ? [] : await agentRefusals(machine, draft, "configured", withinMs, isAsked);
  for (const { resource, reason, mayPass } of refusals) {
    const place = resourcePlaces.get(resource) ?? WHOLE_FILE;
    const isKnown = ({ file, line, column }: Problem): boolean =>
      file === resourcesPath && line === place.line && column === place.column;
    if (problems.some(isKnown)) continue;
    const message = `${resource} cannot run on this node now: ${reason}`;
    if (mayPass) found.warning(place, "resource.unfit", message);
    else found.error(place, "resource.unfit", message);
  }
  return found.found;
}

/**
 * The remarks of the agents about this machine, such as a missing program. Each remark once, with the first resource that has it; `resources` lists
 * all that have one. Empty unless root asks: the kernel refuses other users, whatever the machine can do.
 */
export async function resourceRemarks(
  machine: Machine,
  { draft, resourcePlaces, resourcesPath }: LoadedConfig,
  isAsked: (spec: ResourceSpec) => boolean = () => true,
): Promise<{ readonly warnings: readonly Problem[]; readonly resources: readonly string[] }> {
  if (draft === undefined || machine.process.uid !== 0) return { warnings: [], resources: [] };
  const questions = questionsOf(machine, draft).filter(({ spec }) => isAsked(spec));
  const agents = await agentsOf(machine, draft, [...new Set(questions.map(({ member }) => member.agent))]);
  const found = new Problems(resourcesPath);
  const [known, resources] = [new Set<string>(), new Set<string>()];
  const signal = timeLimit(machine.clock, ALL_WITHIN_MS);
  for (const { member, spec } of questions) {
    const remarks = await agents
      .get(member.agent)
      ?.remarks?.(spec, signal)
      .catch(() => []);
    for (const remark of remarks ?? []) {
      resources.add(member.name);
      if (known.has(remark)) continue;
      known.add(remark);
      const place = resourcePlaces.get(member.name) ?? WHOLE_FILE;
      found.warning(place, "resource.remark", `${member.name}: ${remark}`);
    }
  }
  return { warnings: found.found, resources: [...resources] };
}

/** The resources whose agents can apply the change of their parameters while they run. */
export async function reloadedResources(
  machine: Machine,
  before: ClusterModel,
  after: ClusterModel,
): Promise<readonly string[]> {
  const agentsBefore = new Map(questionsOf(machine, before).map(({ member }) => [member.name, member.agent]));
  const changed = questionsOf(machine, after).flatMap(({ member: { name, agent }, spec }) => {
    const former = agentsBefore.get(name) === agent ? specOf(before, name) : undefined;
    return former === undefined || isSameResource(former, spec) ? [] : [{ agent, former, spec }];
  });
  if (changed.length === 0) return [];
  const agents = await agentsOf(machine, after, [...new Set(changed.map(({ agent }) => agent))]);
  const signal = timeLimit(machine.clock, ALL_WITHIN_MS);
  const names: string[] = [];
  for (const { agent, former, spec } of changed)
    if (
      await agents
        .get(agent)
        ?.canReload?.(former, spec, signal)
        .catch(() => false)
    )
      names.push(spec.name);
  return names;
}

/** Secrets and certificates of authorities that plugins could not read later. They need to exist only on the machine that uses them. */
export async function missingSecrets(
  machine: Machine,
  { model, pluginPlace }: LoadedConfig,
  haDir: string,
): Promise<readonly Problem[]> {
  const problems = new Problems(join(haDir, "systole.yaml"));
  for (const { plugin, path, reason } of await unreadableSecrets(machine, model?.plugins ?? []))
    problems.warning(
      pluginPlace(plugin, path) ?? WHOLE_FILE,
      "plugin.secret-unreadable",
      `${plugin} cannot read what it needs: ${reason}`,
    );
  for (const { plugin, path, reason } of await unusableAuthorities(machine, model?.plugins ?? []))
    problems.error(pluginPlace(plugin, path) ?? WHOLE_FILE, "plugin.ca-unusable", `${plugin}: ${reason}`);
  return problems.found;
}

/**
 * Password files that are not UTF-8, of plugins, alerts and resources alike. They are errors, because a daemon would notice only when it must fence a
 * node or send an alert.
 */
export async function misencodedSecrets(
  machine: Machine,
  { model, settingsPath }: LoadedConfig,
): Promise<readonly Problem[]> {
  const files = new Set([
    ...sourcesIn(model).flatMap(([path, source]) =>
      typeof source === "object" && "file" in source && !isKey(path) ? source.file : [],
    ),
    ...(model?.resources ?? []).flatMap(({ parameterFiles = {} }) => Object.values(parameterFiles)),
  ]);
  const problems = new Problems(settingsPath);
  for (const file of files) {
    const bytes = await machine.files.read(file).catch(() => undefined);
    if (bytes !== undefined && !isUtf8(bytes))
      problems.error(WHOLE_FILE, "file.encoding", `${file} cannot be read: ${NOT_UTF8}`);
  }
  return problems.found;
}

/** The key of a witness or a function may have any bytes, because its file is copied to the other side unchanged. */
function isKey(path: readonly PropertyKey[]): boolean {
  return path.at(-1) === "key";
}

export interface AgentRefusal {
  /** The name that it has in the model. */
  readonly resource: string;
  readonly reason: string;
  /** It may work later: an earlier resource of the group may provide what is missing, or the daemon may have more permissions than this user. */
  readonly mayPass: boolean;
}

const AT_ONCE = 4;
const ALL_WITHIN_MS = 60_000;

interface Question {
  readonly member: GroupMember;
  readonly spec: ResourceSpec;
  readonly mayPass: boolean;
}

/** Asks each agent whether it could run its resource. Agents that cannot be created are reported elsewhere; those not asked in time are left out. */
export async function agentRefusals(
  machine: Machine,
  model: ClusterModel,
  wanted: StartProblems,
  withinMs = ALL_WITHIN_MS,
  isAsked: (spec: ResourceSpec) => boolean = () => true,
): Promise<readonly AgentRefusal[]> {
  const questions = questionsOf(machine, model).filter(({ spec }) => isAsked(spec));
  const agents = await agentsOf(machine, model, [...new Set(questions.map(({ member }) => member.agent))]);
  const everything = timeLimit(machine.clock, withinMs);
  const answers = await new Semaphore(AT_ONCE).map(questions, async (question) => {
    const agent = agents.get(question.member.agent);
    return agent === undefined ? [] : refusalsOf(agent, question, wanted, everything);
  });
  return answers.flat();
}

async function refusalsOf(
  agent: ResourceAgent,
  { member, spec, mayPass }: Question,
  wanted: StartProblems,
  everything: AbortSignal,
): Promise<readonly AgentRefusal[]> {
  if (everything.aborted) return [];
  const complaints = await startProblemsOf({ agent, spec }, wanted, everything);
  if (complaints === undefined)
    return [
      { resource: member.name, reason: "its agent does not answer whether it can run here", mayPass: true },
    ];
  return complaints.map((reason) => ({ resource: member.name, reason, mayPass }));
}

/** The resources of all groups that may run here; a service of several groups once. */
function questionsOf(machine: Machine, model: ClusterModel): Question[] {
  const rules = new Map(model.placement?.groups.map((group) => [group.name, group]));
  const questions = new Map<ResourceSpec, Question>();
  const isRoot = machine.process.uid === 0;
  for (const { key, resources } of model.groups) {
    if (rules.get(key)?.never?.includes(model.self) === true) continue;
    for (const [position, member] of resources.entries()) {
      const spec = specOf(model, member.name);
      if (spec === undefined || questions.has(spec)) continue;
      const before = resources.slice(0, position);
      const mayPass = !isRoot || member.agent === "ipaddr" || before.some(({ agent }) => agent !== "ipaddr");
      questions.set(spec, { member, spec, mayPass });
    }
  }
  return [...questions.values()];
}

interface UnreadableSecret {
  readonly plugin: string;
  /** Where its configuration names the place of the secret. */
  readonly path: readonly PropertyKey[];
  /** A sentence without the secret. */
  readonly reason: string;
}

export async function unreadableSecrets(
  machine: Machine,
  plugins: readonly PluginUse[],
  // This reader takes any bytes: `misencodedSecrets` reports the encoding.
  places: SecretPlaces = secretsOn(machine.files, machine.process.env).keys,
): Promise<readonly UnreadableSecret[]> {
  const found: UnreadableSecret[] = [];
  for (const { use: plugin, with: config } of plugins)
    for (const [path, source] of sourcesIn(config))
      await readSecret(source, places).catch((error: unknown) => {
        found.push({ plugin, path, reason: errorText(error) });
      });
  return found;
}

/** Files that plugins know as `ca`, and that hold no certificate. */
export async function unusableAuthorities(
  machine: Machine,
  plugins: readonly PluginUse[],
): Promise<readonly UnreadableSecret[]> {
  const found: UnreadableSecret[] = [];
  for (const { use: plugin, with: config } of plugins)
    for (const [path, file] of authoritiesIn(config))
      await (await machine.sockets.http()).readAuthority(file).catch((error: unknown) => {
        found.push({ plugin, path, reason: errorText(error) });
      });
  return found;
}

function authoritiesIn(
  value: unknown,
  path: readonly PropertyKey[] = [],
): readonly (readonly [readonly PropertyKey[], string])[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, part]) => {
    const at = [...path, Array.isArray(value) ? Number(name) : name];
    return name === "ca" && typeof part === "string" ? [[at, part] as const] : authoritiesIn(part, at);
  });
}

/** Every `{ file: … }` and `{ env: … }` in it, as all plugins write a secret's place. */
function sourcesIn(
  value: unknown,
  path: readonly PropertyKey[] = [],
): readonly (readonly [readonly PropertyKey[], SecretSource])[] {
  if (typeof value !== "object" || value === null) return [];
  const entries = Object.entries(value);
  const [first, ...others] = entries;
  if (first !== undefined && others.length === 0 && typeof first[1] === "string") {
    if (first[0] === "file") return [[path, { file: first[1] }]];
    if (first[0] === "env") return [[path, { env: first[1] }]];
  }
  return entries.flatMap(([name, part]) =>
    sourcesIn(part, [...path, Array.isArray(value) ? Number(name) : name]),
  );
}

/** A reason why the plugins of a model cannot be composed. */
type CompositionProblem = Pick<PluginProblem, "message" | "wanted"> &
  Partial<Pick<PluginProblem, "plugin" | "path">>;

/** Every problem of the plugins that the model names; nothing is started. `plugin` is the name in the configuration, which may be a path. */
export async function checkComposition(
  machine: Machine,
  model: ClusterModel,
): Promise<readonly CompositionProblem[]> {
  const { loaded, problems, model: named } = await loadPlugins(machine, model);
  const plugins = loaded.map(({ plugin }) => plugin);
  const repeated = named.plugins.filter((use) => isBuiltInAgain(use, named.plugins));
  const checked = named.plugins.filter(isAmong(plugins)).filter((use) => !repeated.includes(use));
  const found = await checkCluster({ ...named, plugins: checked }, plugins, "node");
  const configuredName = (name: string): string =>
    model.plugins[named.plugins.findIndex(({ use }) => use === name)]?.use ?? name;
  return [
    ...problems.map((message) => ({ message })),
    ...repeated.map(({ use, from }) => ({
      plugin: from?.specifier ?? use,
      path: [],
      message: `The plugin ${use} is loaded already, because this configuration needs it. Delete this entry.`,
    })),
    ...found.map((problem) => ({ ...problem, plugin: configuredName(problem.plugin) })),
  ];
}

/** Whether systole.yaml names a built-in plugin that the rest of the configuration loads anyway. */
function isBuiltInAgain({ use, from }: PluginUse, plugins: readonly PluginUse[]): boolean {
  return from !== undefined && plugins.some((other) => other.use === use && other.from === undefined);
}

function isAmong(plugins: readonly Plugin[]): (use: ClusterModel["plugins"][number]) => boolean {
  return ({ use }) => plugins.some((plugin) => plugin.name === use);
}
