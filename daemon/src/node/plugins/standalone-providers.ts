// Creates the agents, checks, quorums and engine of a configuration outside its daemon, to ask them questions.
import {
  type Blueprint,
  blueprintOf,
  type ClusterModel,
  composeAlone,
  type ComposedPlugins,
  composePlugins,
  agentsAlone,
  inspectComposition,
  type PluginEntry,
  type PluginUse,
} from "@systole/core";
import { Check, Cloud, errorText, Quorum, ResourceAgent } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { isBuiltIn, loadEveryPlugin, loadPlugin, loadPlugins } from "./load-plugins.js";
import { standaloneServices } from "./standalone-services.js";

async function pluginsOf(machine: Machine, model: ClusterModel): Promise<readonly PluginEntry[]> {
  const { loaded, model: named } = await loadPlugins(machine, model);
  return named.plugins.flatMap(({ use, with: config }) => {
    const found = loaded.find(({ plugin }) => plugin.name === use);
    return found === undefined ? [] : [{ plugin: found.plugin, with: config }];
  });
}

/** Starts nothing. An agent that cannot be created is left out. */
export async function agentsOf(
  machine: Machine,
  model: ClusterModel,
  names: readonly string[],
): Promise<ReadonlyMap<string, ResourceAgent>> {
  return agentsAlone(names, await pluginsOf(machine, model), "node", standaloneServices(machine, model));
}

/** The plugins that have an entry in `plugins`. */
export function namedPluginsOf(machine: Machine, model: ClusterModel): Promise<readonly PluginEntry[]> {
  return pluginsOf(machine, { ...model, plugins: model.plugins.filter(({ from }) => from !== undefined) });
}

/** The names of the agents that the entries of `plugins` provide. */
export async function pluginAgentsOf(machine: Machine, model?: ClusterModel): Promise<readonly string[]> {
  const plugins = model === undefined ? [] : await namedPluginsOf(machine, model);
  const agents = await composeAlone(ResourceAgent, { plugins, runtime: "node", hostServices: [] });
  return [...agents.keys()].toSorted();
}

/** An agent of a built-in plugin that no configuration names yet. */
export async function builtInAgent(
  machine: Machine,
  use: string,
  name: string,
): Promise<ResourceAgent | undefined> {
  const loaded = await loadPlugin(machine, { use });
  if ("problem" in loaded) throw new Error(loaded.problem);
  return (await agentsAlone([name], [{ plugin: loaded.plugin }], "node", standaloneServices(machine))).get(
    name,
  );
}

/** The cloud of the built-in plugin `cloud-NAME`, which no configuration names yet. Undefined: there is no such plugin. */
export async function builtInCloud(
  machine: Machine,
  name: string,
  settings: unknown,
): Promise<Cloud | undefined> {
  if (!isBuiltIn(machine, `cloud-${name}`)) return undefined;
  const loaded = await loadPlugin(machine, { use: `cloud-${name}` });
  if ("problem" in loaded) throw new Error(loaded.problem);
  const plugins = [{ plugin: loaded.plugin, with: settings }];
  const required = [{ port: Cloud, names: [name] }];
  const composed = await composePlugins({
    plugins,
    runtime: "node",
    hostServices: standaloneServices(machine),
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
export async function checksOf(machine: Machine, model: ClusterModel): Promise<readonly NamedCheck[]> {
  const whole = await compositionOf(machine, model);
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
  machine: Machine,
  model: ClusterModel,
  name: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const compose = (await composeAlone(Quorum, await compositionOf(machine, model))).get(name);
  return (
    compose &&
    whileStarted(compose, signal, async (composed) => composed.get(Quorum, name).check?.(signal)).catch(
      errorText,
    )
  );
}

/** The node for a simulation: composed as by `composeCluster`, but never started. Throws a `SystoleError`. */
export async function composeBlueprint(machine: Machine, model: ClusterModel): Promise<Blueprint> {
  const { loaded, model: named } = await loadEveryPlugin(machine, signing(model));
  return blueprintOf(
    named,
    loaded.map(({ plugin }) => plugin),
  );
}

/** With encrypted packets the simulator signs instead, because it has no secret keys of other nodes. */
function signing(model: ClusterModel): ClusterModel {
  if (model.providers.authenticator !== undefined) return model;
  const keys = [{ index: 1, method: "sha1", key: "a key of the simulator alone" }];
  const use: PluginUse = { use: "auth-classic", with: { sign: 1, keys } };
  return {
    ...model,
    plugins: [...model.plugins, use],
    providers: { ...model.providers, authenticator: "classic" },
  };
}

/**
 * Runs a throw-away engine at its start and after its wait for peers, and encodes what it sends. Returns the error that this throws, if any. Plugins
 * that cannot be created here are no error, because the other checks report those that matter.
 */
export async function failureOnTrial(machine: Machine, model: ClusterModel): Promise<string | undefined> {
  const blueprint = await composeBlueprint(machine, model).catch(() => undefined);
  if (blueprint === undefined) return undefined;
  try {
    const engine = blueprint.engine({ generation: 1, seed: 1, policy: undefined, nodes: undefined });
    const framing = blueprint.framing();
    for (const atMs of [0, model.timings.initialDeadMs + 1])
      for (const effect of engine.step({ kind: "tick" }, atMs, atMs))
        if (effect.kind === "frame.send") framing.frames(effect.message, blueprint.carriers);
    engine.view();
    return undefined;
  } catch (error) {
    return errorText(error);
  }
}

async function compositionOf(
  machine: Machine,
  model: ClusterModel,
): Promise<Parameters<typeof composeAlone>[1]> {
  return {
    plugins: await pluginsOf(machine, model),
    runtime: "node",
    hostServices: standaloneServices(machine, model),
  };
}

export async function whileStarted<Value>(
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
