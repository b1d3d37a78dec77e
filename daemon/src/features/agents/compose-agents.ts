// Composes the agent plugins of this machine without a cluster, for `systole agents`.
import { join } from "node:path";
import { composeAlone, type PluginEntry, type PluginUse } from "@systole/core";
import { SystoleError, type ResourceSpec, type Token } from "@systole/core/ports";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { SERVICE_AGENTS } from "../../node/config/known-services.js";
import { factsOf, type MachineFacts } from "../../node/config/machine-facts.js";
import { readConfig } from "../../node/config/read-config.js";
import { lookupOn, resolveResource, type Resolution } from "../../node/config/resolve-resource.js";
import { loadPlugin } from "../../node/plugins/load-plugins.js";
import { namedPluginsOf, pluginAgentsOf } from "../../node/plugins/standalone-providers.js";
import { standaloneServices } from "../../node/plugins/standalone-services.js";

export interface LocalAgentsOptions {
  readonly haDir: string;
  readonly facts?: MachineFacts;
}

/** Each provider is composed at its use, by name. `pluginAgents`: the agents that the plugins of this machine's configuration provide. */
export async function localAgents(
  machine: Machine,
  options: LocalAgentsOptions,
  port: Token<unknown>,
): Promise<{
  readonly providers: Awaited<ReturnType<typeof composeAlone>>;
  readonly pluginAgents: readonly string[];
}> {
  const builtIn = await Promise.all(pluginUses(machine, options).map((use) => entryOf(machine, use)));
  const { draft } = await readConfig(machine, { haDirectory: options.haDir, facts: options.facts });
  const configured = draft === undefined ? [] : await namedPluginsOf(machine, draft);
  const plugins = [...new Map([...builtIn, ...configured].map((one) => [one.plugin.name, one])).values()];
  return {
    providers: await composeAlone(port, {
      plugins,
      runtime: "node",
      hostServices: standaloneServices(machine),
    }),
    pluginAgents: await pluginAgentsOf(machine, draft),
  };
}

async function entryOf(machine: Machine, use: PluginUse): Promise<PluginEntry> {
  const loaded = await loadPlugin(machine, use);
  if ("problem" in loaded) throw new SystoleError("PLUGIN_MISSING", loaded.problem);
  return { plugin: loaded.plugin, with: use.with };
}

function pluginUses(machine: Machine, { haDir, facts }: LocalAgentsOptions): readonly PluginUse[] {
  const { initDirectory } = facts ?? factsOf(machine);
  return [
    { use: "net-linux" },
    { use: "agent-ipaddr" },
    ...SERVICE_AGENTS.map((name) => ({ use: `agent-${name}` })),
    { use: "agent-ocf", with: { programs: "pacemaker" } },
    { use: "api-pacemaker" },
    { use: "agent-lsb", with: { resourceDirectory: join(haDir, "resource.d"), initDirectory } },
    { use: "agent-systemd" },
  ];
}

/** Resolves a resource that is written as in haresources, and may be followed by arguments. The agent of a plugin gets each word NAME=VALUE as a parameter. */
export function resourceOf(
  machine: Machine,
  words: readonly string[],
  { haDir, facts = factsOf(machine) }: LocalAgentsOptions,
  pluginAgents: readonly string[],
): { readonly resolution: Extract<Resolution, { ok: true }>; readonly resource: ResourceSpec } {
  const name = words.join("::");
  const [first = "", ...listed] = words;
  const resolution = resolveResource(first, lookupOn(facts, haDir, pluginAgents), listed);
  if (!resolution.ok) {
    const { message, code } = resolution;
    throw new SystoleError("CONFIG_INVALID", message, { details: { code, exitCode: EXIT_CODES.error } });
  }
  const pairs = resolution.resolvesTo.startsWith("plugin:")
    ? words.filter((word) => /^[\w-]+=/.test(word))
    : [];
  const { parameters = Object.fromEntries(pairs.map((word) => word.split(/=(.*)/s))) } = resolution;
  const args = pairs.length === 0 ? resolution.args : listed.filter((word) => !pairs.includes(word));
  return { resolution, resource: { name, args, parameters } };
}
