// Composes the plugins of a node that stays in memory, or only its agents or its authenticator. Nodes in functions do not use this file, because they
// work without tsyringe.
import { TsyringeTable } from "../di/tsyringe-table.js";
import {
  Attributes,
  Authenticator,
  Clock,
  ClusterAccess,
  ClusterValues,
  Confirmations,
  Logger,
  NodeProblems,
  Processes,
  Pulse,
  SelfReset,
  Store,
  SystoleError,
  type Plugin,
  type RuntimeName,
  type Token,
  ResourceAgent,
} from "../ports/index.js";
import { PluginLog } from "./agent-text.js";
import { checkPlugins, inspectComposition, type Declaration } from "./check-plugins.js";
import type { ClusterModel, PluginUse } from "./cluster-model.js";
import {
  composeInto,
  LIFECYCLE_DEADLINES,
  type ComposedPlugins,
  type LifecycleDeadlines,
} from "./compose-plugins.js";
import type { Composition, HostService, PluginProblem, PluginEntry } from "./composition.js";
import { ConfirmationDesk } from "./fencing/node-fencing.js";
import { withLateMedia } from "./late-media.js";
import { composition, compositionOf, missingPlugins } from "./node-parts.js";
import {
  CompanionAccess,
  EnginePulse,
  pluginServices,
  servicesOf,
  type ClusterHost,
  type NodeServices,
} from "./node-services.js";
import { ReportedProblems } from "./reported-problems.js";

/** Returns all problems that prevent a node with this model from being created. Creates and opens nothing. Every start begins with this. */
export async function checkCluster(
  model: ClusterModel,
  plugins: readonly Plugin[],
  runtime: RuntimeName,
): Promise<readonly PluginProblem[]> {
  // Only their presence is checked, so they need no values.
  const services = [
    Attributes,
    Clock,
    ClusterAccess,
    ClusterValues,
    Confirmations,
    Logger,
    NodeProblems,
    Pulse,
    SelfReset,
    Store,
    Processes,
  ].map((token) => ({ token, value: undefined }));
  const missing = missingPlugins(model, plugins);
  return [...missing, ...(await checkPlugins(composition(model, plugins, runtime, services)))];
}

/** Like `composeInto`, with tsyringe. */
export function composePlugins(
  composition: Composition,
  deadlines: LifecycleDeadlines = LIFECYCLE_DEADLINES,
): Promise<ComposedPlugins> {
  return composeInto(new TsyringeTable(), composition, deadlines);
}

interface ComposedNode {
  readonly composed: ComposedPlugins;
  readonly services: NodeServices;
}

/** Creates all plugins of a node. Throws a `SystoleError` with all problems in `details.problems`. Opens nothing yet. */
export async function composeNode(
  model: ClusterModel,
  plugins: readonly Plugin[],
  host: ClusterHost,
): Promise<ComposedNode> {
  if ((model.providers.authenticator ?? model.providers.sealer) === undefined)
    throw new SystoleError(
      "PLUGIN_UNRESOLVED",
      "The node has neither an authenticator nor a sealer, so no peer would accept its packets. Add a plugin such as auth-sealed, and name it under `providers`.",
    );
  const services: NodeServices = {
    access: new CompanionAccess(host.logger),
    confirmations: new ConfirmationDesk(),
    log: new PluginLog(host.logger, model),
    problems: new ReportedProblems(host.clock),
    pulse: new EnginePulse(host, model.timings),
  };
  const offered = pluginServices(host, services);
  const { clock, onLateMedium } = host;
  const composed = await composeInto(
    new TsyringeTable(),
    compositionOf(model, plugins, host.runtime, offered),
    LIFECYCLE_DEADLINES,
    onLateMedium && ((parts) => withLateMedia(parts, clock, onLateMedium)),
  );
  return { composed, services };
}

/** Names of the plugins that provide these parts, and all that they need besides the services of the host. */
export function pluginsBehind(
  port: Token<unknown>,
  names: readonly string[],
  declarations: readonly Declaration[],
  hostServices: readonly HostService[],
): readonly string[] {
  const wanted = declarations.filter(({ token, name }) => token.id === port.id && names.includes(name));
  const owners = new Set(wanted.map(({ owner }) => owner));
  // A composition checks every provider of a plugin, not only the wanted ones.
  for (const owner of owners)
    for (const { id } of declarations.flatMap((one) => (one.owner === owner ? one.inject : []))) {
      if (hostServices.some(({ token }) => token.id === id)) continue;
      for (const other of declarations) if (other.token.id === id) owners.add(other.owner);
    }
  return [...owners];
}

/** For each provider of a port, by its name: a function that creates it without a cluster, with only the plugins that it needs. */
export async function composeAlone(
  port: Token<unknown>,
  whole: Pick<Composition, "plugins" | "runtime" | "hostServices">,
): Promise<ReadonlyMap<string, () => Promise<ComposedPlugins>>> {
  const { declarations } = await inspectComposition({ ...whole, services: {}, required: [] });
  const compose = (name: string): Promise<ComposedPlugins> => {
    const owners = pluginsBehind(port, [name], declarations, whole.hostServices);
    const plugins = whole.plugins.filter(({ plugin }) => owners.includes(plugin.name));
    return composePlugins({ ...whole, plugins, services: {}, required: [{ port, names: [name] }] });
  };
  return new Map(
    declarations.flatMap(({ token, name }) => (token.id === port.id ? [[name, () => compose(name)]] : [])),
  );
}

/** Creates agents without a cluster, to answer questions about resources. An agent that cannot be created is left out. Starts nothing. */
export async function agentsAlone(
  names: readonly string[],
  plugins: readonly PluginEntry[],
  runtime: RuntimeName,
  hostServices: readonly HostService[],
): Promise<ReadonlyMap<string, ResourceAgent>> {
  const providers = await composeAlone(ResourceAgent, { plugins, runtime, hostServices });
  const agents = new Map<string, ResourceAgent>();
  for (const name of names) {
    const composed = await providers
      .get(name)?.()
      .catch(() => undefined);
    if (composed !== undefined) agents.set(name, composed.get(ResourceAgent, name));
  }
  return agents;
}

/**
 * Creates the configured authenticator again with the configuration in `use`, because keys can change while a node runs. Throws a `SystoleError` when
 * that is not possible.
 */
export async function renewedAuthenticator(
  model: ClusterModel,
  plugins: readonly Plugin[],
  host: ClusterHost,
  use: PluginUse,
): Promise<Authenticator> {
  const { authenticator } = model.providers;
  const plugin = plugins.find(({ name }) => name === use.use);
  if (plugin === undefined || authenticator === undefined)
    throw new SystoleError("PLUGIN_MISSING", `There is no plugin ${use.use}.`);
  const renewed = await composePlugins({
    runtime: host.runtime,
    plugins: [{ plugin, with: use.with }],
    required: [{ port: Authenticator, names: [authenticator] }],
    services: {},
    hostServices: servicesOf(host),
  });
  return renewed.get(Authenticator, authenticator);
}
