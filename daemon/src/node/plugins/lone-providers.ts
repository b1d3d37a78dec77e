// Creates the agents and checks of a configuration outside its daemon, to ask them questions.
import { type ClusterModel, composeAlone, agentsAlone, type PluginEntry } from "@systole/core";
import { Check, type ResourceAgent } from "@systole/core/ports";
import { loadPlugins } from "./load-plugins.js";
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

/** By name. Each is started for its examination, and stopped afterwards. */
export async function checksOf(model: ClusterModel): Promise<readonly (readonly [string, Check])[]> {
  const whole = {
    plugins: await pluginsOf(model),
    runtime: "node",
    hostServices: loneServices(model),
  } as const;
  return [...(await composeAlone(Check, whole))].map(([name, compose]) => {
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
