// Creates the agents and checks of a configuration outside its daemon, to ask them questions.
import { type ClusterModel, composeAlone } from "@systole/core";
import { Check, ResourceAgent, type Token } from "@systole/core/ports";
import { loadPlugins } from "./load-plugins.js";
import { loneServices } from "./lone-services.js";

async function providersOf(port: Token<unknown>, model: ClusterModel): ReturnType<typeof composeAlone> {
  const { loaded, model: named } = await loadPlugins(model);
  const plugins = named.plugins.flatMap(({ use, with: config }) => {
    const found = loaded.find(({ plugin }) => plugin.name === use);
    return found === undefined ? [] : [{ plugin: found.plugin, with: config }];
  });
  return composeAlone(port, { plugins, runtime: "node", hostServices: loneServices(model) });
}

/** Starts nothing. An agent that cannot be created is left out. */
export async function agentsOf(
  model: ClusterModel,
  names: readonly string[],
): Promise<ReadonlyMap<string, ResourceAgent>> {
  const providers = await providersOf(ResourceAgent, model);
  const agents = new Map<string, ResourceAgent>();
  for (const name of names) {
    const composed = await providers
      .get(name)?.()
      .catch(() => undefined);
    if (composed !== undefined) agents.set(name, composed.get(ResourceAgent, name));
  }
  return agents;
}

/** By name. Each is started for its examination, and stopped afterwards. */
export async function checksOf(model: ClusterModel): Promise<readonly (readonly [string, Check])[]> {
  return [...(await providersOf(Check, model))].map(([name, compose]) => {
    const examine: Check["examine"] = async (signal) => {
      const composed = await compose();
      await composed.start(signal);
      try {
        return await composed.get(Check, name).examine(signal);
      } finally {
        await composed.stop(new AbortController().signal);
      }
    };
    return [name, { examine }];
  });
}
