// Creates the agents, checks and quorums of a configuration outside its daemon, to ask them questions.
import {
  type ClusterModel,
  composeAlone,
  type ComposedPlugins,
  composePlugins,
  agentsAlone,
  inspectComposition,
  type PluginEntry,
} from "@systole/core";
import { Check, Cloud, errorText, Quorum, type ResourceAgent } from "@systole/core/ports";
import { builtInPlugin, loadPlugin, loadPlugins } from "./load-plugins.js";
import { loneServices } from "./lone-services.js";

async function pluginsOf(model: ClusterModel): Promise<readonly PluginEntry[]> {
  const { loaded, model: named } = await loadPlugins(model);
  return named.plugins.flatMap(({ use, with: config }) => {
    const found = loaded.find(({ plugin }) => plugin.name === use);
    return found === undefined ? [] : [{ plugin: found.plugin, with: config }];
  });
}

/** Starts nothing. An agent that cannot be created is left out. */
export async function agentsOf(
  model: ClusterModel,
  names: readonly string[],
): Promise<ReadonlyMap<string, ResourceAgent>> {
  return agentsAlone(names, await pluginsOf(model), "node", loneServices(model));
}

/** An agent of a built-in plugin that no configuration names yet. */
export async function builtInAgent(use: string, name: string): Promise<ResourceAgent | undefined> {
  const loaded = await loadPlugin({ use });
  if ("problem" in loaded) throw new Error(loaded.problem);
  return (await agentsAlone([name], [{ plugin: loaded.plugin }], "node", loneServices())).get(name);
}

/** The cloud of the built-in plugin `cloud-NAME`, which no configuration names yet. Undefined: there is no such plugin. */
export async function builtInCloud(name: string, settings: unknown): Promise<Cloud | undefined> {
  const loaded = builtInPlugin(`cloud-${name}`) && (await loadPlugin({ use: `cloud-${name}` }));
  if (loaded === undefined) return undefined;
  if ("problem" in loaded) throw new Error(loaded.problem);
  const plugins = [{ plugin: loaded.plugin, with: settings }];
  const required = [{ port: Cloud, names: [name] }];
  const composed = await composePlugins({
    plugins,
    runtime: "node",
    hostServices: loneServices(),
    services: {},
    required,
  });
  return composed.get(Cloud, name);
}

export interface NamedCheck {
  readonly name: string;
  /** The plugin that provides it. */
  readonly plugin?: string | undefined;
  readonly check: Check;
}

/** Each is started for its examination, and stopped afterwards. */
export async function checksOf(model: ClusterModel): Promise<readonly NamedCheck[]> {
  const whole = await compositionOf(model);
  const { declarations } = await inspectComposition({ ...whole, services: {}, required: [] });
  return [...(await composeAlone(Check, whole))].map(([name, compose]) => ({
    name,
    plugin: declarations.find((one) => one.token.id === Check.id && one.name === name)?.owner,
    check: {
      examine: (signal) =>
        whileStarted(compose, signal, (composed) => composed.get(Check, name).examine(signal)),
    },
  }));
}

/** Why the quorum would not answer. Undefined: it would, or the model has none of that name. */
export async function quorumProblem(
  model: ClusterModel,
  name: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const compose = (await composeAlone(Quorum, await compositionOf(model))).get(name);
  return (
    compose &&
    whileStarted(compose, signal, async (composed) => composed.get(Quorum, name).check?.(signal)).catch(
      errorText,
    )
  );
}

async function compositionOf(model: ClusterModel): Promise<Parameters<typeof composeAlone>[1]> {
  return { plugins: await pluginsOf(model), runtime: "node", hostServices: loneServices(model) };
}

async function whileStarted<Value>(
  compose: () => Promise<ComposedPlugins>,
  signal: AbortSignal,
  use: (composed: ComposedPlugins) => Promise<Value>,
): Promise<Value> {
  const composed = await compose();
  await composed.start(signal);
  try {
    return await use(composed);
  } finally {
    await composed.stop(new AbortController().signal);
  }
}
