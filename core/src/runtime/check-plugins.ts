// Finds all problems of a composition without creating anything. `systole check` does only this, and every start begins with it.
import type { AnyProvider } from "../di/container.js";
import { choices, chooseProvider, graphProblems, type ProviderNode } from "../di/provider-graph.js";
import * as ports from "../ports/index.js";
import {
  Clock,
  SystoleError,
  type Plugin,
  type Registry,
  type RuntimeName,
  type StandardIssue,
  type Token,
} from "../ports/index.js";
import {
  HOST,
  hostServiceName,
  throwProblems,
  type Composition,
  type HostService,
  type PluginProblem,
  type RequiredPort,
} from "./composition.js";
import { reasonOf } from "./plugin-call.js";

interface Inspection {
  /** In the order of the checks. Empty: the composition can be created. */
  readonly problems: readonly PluginProblem[];
  readonly declarations: readonly Declaration[];
}

/** Returns all problems of a composition. Creates, opens and starts nothing. */
export async function checkPlugins(composition: Composition): Promise<readonly PluginProblem[]> {
  return (await inspectComposition(composition)).problems;
}

/** Checks in this order: names, runtimes and versions; configuration; registration; providers and their dependencies. */
export async function inspectComposition(composition: Composition): Promise<Inspection> {
  const identified = identify(composition);
  const registered = await register(identified.accepted);
  const host = hostNodes(composition.hostServices);
  const found = [identified, registered].flatMap((stage) => stage.problems);
  const wanting = providerProblems([...host, ...ofCluster(registered.declarations)], composition);
  return {
    problems: [...found, ...wanting.map(suspecting(found.map((problem) => problem.plugin)))],
    declarations: registered.declarations,
  };
}

/** Without the providers that only a daemon creates: those of `@systole/sdk/daemon`, and a plugin's own ones that need its services. */
export function ofCluster<One extends Pick<Declaration, "token" | "inject">>(
  declarations: readonly One[],
): readonly One[] {
  const found = new Set<string>();
  const isOfDaemon = ({ port }: Token<unknown>): boolean => port.startsWith("daemon/") || found.has(port);
  for (let before = -1; before < found.size;) {
    before = found.size;
    for (const { token, inject } of declarations)
      if (inject.some(isOfDaemon) && !HOST_PORTS.some(({ id }) => id === token.id)) found.add(token.port);
  }
  return declarations.filter(({ token }) => !isOfDaemon(token));
}

/** A missing provider may belong to a plugin that was refused earlier, so the message names those plugins. */
function suspecting(refused: readonly string[]): (problem: PluginProblem) => PluginProblem {
  const names = [...new Set(refused)].join(", ");
  return (problem) =>
    names === "" || problem.code !== "PLUGIN_UNRESOLVED"
      ? problem
      : { ...problem, message: `${problem.message} It may come from ${names}, refused above.` };
}

type Given = Composition["plugins"][number];

function identify(composition: Composition): {
  accepted: readonly Given[];
  problems: readonly PluginProblem[];
} {
  const host = { runtime: composition.runtime, sdk: composition.sdk ?? HOST_SDK_VERSION };
  const taken = new Set<string>();
  const accepted: Given[] = [];
  const problems = composition.plugins.flatMap((entry, position) => {
    const found = identityProblems(entry.plugin, position, taken, host);
    if (found.length === 0) accepted.push(entry);
    if (typeof entry.plugin?.name === "string") taken.add(entry.plugin.name);
    return found;
  });
  return { accepted, problems };
}

/** Validates the configuration of each plugin, and lets those register whose configuration is valid. */
async function register(entries: readonly Given[]): Promise<Inspection> {
  const verdicts = [];
  for (const { plugin, with: given } of entries)
    verdicts.push({ plugin, ...(await validateConfig(plugin, given)) });
  const declared = verdicts.flatMap((one) => (one.ok ? declare(one.plugin, one.config) : []));
  return {
    declarations: declared.flatMap(({ declarations }) => declarations),
    problems: [...verdicts, ...declared].flatMap((one) => ("problems" in one ? one.problems : [])),
  };
}

export function hostNodes(services: readonly HostService[]): readonly ProviderNode[] {
  return services.map((offer) => ({
    token: offer.token,
    name: hostServiceName(offer),
    owner: HOST,
    inject: [],
  }));
}

/** Validates the configuration of one plugin, and lets it register. Throws its problems. */
export async function declarationsOf(entry: Given): Promise<readonly Declaration[]> {
  const { declarations, problems } = await register([entry]);
  throwProblems([...problems, ...duplicateProblems(declarations)]);
  return declarations;
}

const NAME = /^[a-z][a-z0-9]*(-[a-z0-9]+)*$/;

/** True for a result of `definePlugin`, even if it comes from another copy of the SDK. */
export function isPlugin(candidate: unknown): candidate is Plugin {
  const plugin = Object(candidate) as Partial<Record<keyof Plugin, unknown>>;
  return (
    plugin.kind === "systole.plugin" &&
    typeof plugin.sdk === "string" &&
    typeof plugin.name === "string" &&
    Array.isArray(plugin.runtimes) &&
    typeof plugin.register === "function"
  );
}

interface HostIdentity {
  readonly runtime: RuntimeName;
  readonly sdk: string;
}

/**
 * Problems that can be found before any code of the plugin runs: its name, its runtimes, its SDK version. `taken`: names of the plugins before it.
 */
function identityProblems(
  candidate: unknown,
  position: number,
  taken: ReadonlySet<string>,
  host: HostIdentity,
): readonly PluginProblem[] {
  if (!isPlugin(candidate)) return [strangerProblem(candidate, position)];
  const { name, sdk, runtimes } = candidate;
  const problems: PluginProblem[] = [];
  const add = (code: PluginProblem["code"], message: string) =>
    problems.push({ code, plugin: name, message });
  if (!NAME.test(name))
    add(
      "PLUGIN_REGISTER_FAILED",
      `A plugin is called "${name}"; a name is lower-case words joined by "-", e.g. transport-udp.`,
    );
  if (taken.has(name))
    add(
      "PLUGIN_DUPLICATE",
      `Plugin ${name} is named twice. Name it once, with one configuration; or rename one of the two.`,
    );
  if (!runtimes.includes(host.runtime))
    add(
      "PLUGIN_RUNTIME_UNSUPPORTED",
      `Plugin ${name} runs on ${runtimes.join(", ") || "nothing"}, and this host is ${host.runtime}. Use another plugin here.`,
    );
  if (!sdkFits(sdk, host.sdk))
    add(
      "PLUGIN_CONTRACT_MISMATCH",
      `Plugin ${name} was built with SDK ${sdk}, and this host speaks SDK ${host.sdk}. Install a version of the plugin built for ${host.sdk}, or a host for ${sdk}.`,
    );
  return problems;
}

function strangerProblem(candidate: unknown, position: number): PluginProblem {
  const named = (candidate as { readonly name?: unknown } | null | undefined)?.name;
  const plugin = typeof named === "string" ? named : `#${position + 1}`;
  return {
    code: "PLUGIN_MISSING",
    plugin,
    message: `Plugin ${plugin} is not a plugin: its default export was not made by definePlugin of @systole/sdk.`,
  };
}

/** The version of the SDK that this host supports. */
export const HOST_SDK_VERSION: string = ports.SDK_VERSION;

const VERSION = /^(\d+)\.(\d+)\.(\d+)(?:-([\w.-]+))?(?:\+[\w.-]+)?$/;

/**
 * Whether a plugin that was built with SDK `plugin` runs on a host with SDK `host`: same major version, and the plugin's minor version is not newer.
 * For 0.x versions, the minor version counts as the major one, and the patch version as the minor one. A pre-release only fits itself.
 */
export function sdkFits(plugin: string, host: string): boolean {
  const wanted = VERSION.exec(plugin);
  const offered = VERSION.exec(host);
  if (wanted === null || offered === null) return false;
  if (wanted[4] !== undefined || offered[4] !== undefined) return plugin === host;
  const [, major, minor = 0, patch = 0] = wanted.map(Number);
  const [, hostMajor, hostMinor = 0, hostPatch = 0] = offered.map(Number);
  if (major !== hostMajor) return false;
  return major === 0 ? minor === hostMinor && patch <= hostPatch : minor <= hostMinor;
}

type ConfigResult =
  | { readonly ok: true; readonly config: unknown }
  | { readonly ok: false; readonly problems: readonly PluginProblem[] };

/** Validates a plugin's configuration with the plugin's own schema. An exception of the schema is a problem too. */
async function validateConfig(plugin: Plugin, given: unknown): Promise<ConfigResult> {
  const refuse = (reasons: readonly Reason[]): ConfigResult => ({
    ok: false,
    problems: reasons.map(({ sentence, path }) => ({
      code: "PLUGIN_CONFIG_INVALID",
      plugin: plugin.name,
      message: `Configuration of ${plugin.name}: ${sentence}`,
      path,
    })),
  });
  if (plugin.config === undefined)
    return given === undefined
      ? { ok: true, config: undefined }
      : refuse([{ sentence: "the plugin takes none; remove it.", path: [] }]);
  try {
    const result = await plugin.config["~standard"].validate(given);
    return result.issues === undefined
      ? { ok: true, config: result.value }
      : refuse(result.issues.map(reasonOfIssue));
  } catch (thrown) {
    return refuse([{ sentence: `its schema failed: ${reasonOf(thrown)}`, path: [] }]);
  }
}

interface Reason {
  readonly sentence: string;
  readonly path: readonly PropertyKey[];
}

function reasonOfIssue(issue: StandardIssue): Reason {
  const path = (issue.path ?? []).map((step) => (typeof step === "object" ? step.key : step));
  const where = path.map(String).join(".");
  return { sentence: where === "" ? issue.message : `${where}: ${issue.message}`, path };
}

/** A provider that a plugin has declared. */
export interface Declaration extends ProviderNode {
  readonly provider: AnyProvider;
}

/** Calls `register` and collects the declared providers. `register` must be synchronous, and must declare nothing after it has returned. */
function declare(plugin: Plugin, config: unknown): Inspection {
  const declarations: Declaration[] = [];
  const problems: PluginProblem[] = [];
  const failed = (message: string) =>
    problems.push({ code: "PLUGIN_REGISTER_FAILED", plugin: plugin.name, message });
  let open = true;
  const host: Registry = {
    provide(token: Token<unknown>, name: string, provider: AnyProvider) {
      if (!open)
        throw new SystoleError(
          "PLUGIN_REGISTER_FAILED",
          `Plugin ${plugin.name} calls provide after register has returned.`,
        );
      const flaw = declarationFlaw(token, name, provider);
      if (flaw === undefined)
        declarations.push({ token, name, owner: plugin.name, inject: provider.inject, provider });
      else failed(`Plugin ${plugin.name} declares a provider wrongly: ${flaw}.`);
    },
  };
  try {
    const returned: unknown = (plugin.register as (host: Registry, config: unknown) => unknown)(host, config);
    if (isThenable(returned)) {
      returned.then(undefined, () => undefined);
      failed(`register of ${plugin.name} returns a promise. It only declares: open things in start.`);
    }
  } catch (thrown) {
    failed(`register of ${plugin.name} failed: ${reasonOf(thrown)}`);
  }
  open = false;
  return { declarations, problems };
}

/** Checks the arguments of `provide`, which may come from plain JavaScript. Returns the first problem, or undefined. */
function declarationFlaw(token: unknown, name: unknown, provider: unknown): string | undefined {
  if (!isToken(token)) return "the first argument is not a port's token";
  if (typeof name !== "string" || name === "")
    return `a provider of ${token.port} has no name, which is the second argument`;
  const { inject, create } = (provider ?? {}) as Partial<Record<keyof AnyProvider, unknown>>;
  if (!Array.isArray(inject) || !inject.every(isToken))
    return `inject of ${token.port} "${name}" is not a list of tokens`;
  if (typeof create !== "function") return `create of ${token.port} "${name}" is not a function`;
  return undefined;
}

function isToken(candidate: unknown): candidate is Token<unknown> {
  const token = (candidate ?? {}) as Partial<Record<keyof Token<unknown>, unknown>>;
  return typeof token.id === "symbol" && typeof token.port === "string" && typeof token.contract === "number";
}

function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as { readonly then?: unknown } | null | undefined)?.then === "function";
}

/** All ports that must be provided. The host always needs a clock, for deadlines. */
export function requiredPorts({ required }: Composition): readonly RequiredPort[] {
  return [{ port: Clock }, ...required];
}

/** Problems among the declared providers: other contract versions, duplicate names, missing ports, and circular dependencies. */
function providerProblems(
  nodes: readonly ProviderNode[],
  composition: Composition,
): readonly PluginProblem[] {
  const contracts = contractsOf(nodes);
  const native = nodes
    .filter((node) => !isForeign(node.token, contracts))
    .map((node) => ({ ...node, inject: node.inject.filter((token) => !isForeign(token, contracts)) }));
  return [
    ...contractProblems(nodes, contracts),
    ...duplicateProblems(native),
    ...graphProblems(native, composition.services).map(({ code, node, message }) => ({
      code,
      plugin: node?.owner ?? HOST,
      message,
    })),
    ...requiredPorts(composition).flatMap((required) => requiredProblems(required, native, composition)),
    ...unusedChoices(native, composition),
  ];
}

function duplicateProblems(nodes: readonly ProviderNode[]): readonly PluginProblem[] {
  return nodes.flatMap((node, index) => {
    const rival = nodes
      .slice(0, index)
      .find((other) => other.token.id === node.token.id && other.name === node.name);
    if (rival === undefined) return [];
    const who =
      rival.owner === node.owner ? `twice by ${node.owner}` : `by ${rival.owner} and by ${node.owner}`;
    const message = `${node.token.port} "${node.name}" is offered ${who}. Leave one of the two out of the configuration.`;
    return [{ code: "PLUGIN_DUPLICATE" as const, plugin: node.owner, message }];
  });
}

function requiredProblems(
  required: RequiredPort,
  nodes: readonly ProviderNode[],
  { services }: Composition,
): readonly PluginProblem[] {
  const { port, names } = required;
  const unresolved = (message: string) => ({ code: "PLUGIN_UNRESOLVED" as const, plugin: HOST, message });
  if (names === undefined) {
    const choice = chooseProvider(port, nodes, services);
    return choice.ok ? [] : [unresolved(`The host wants ${port.port}, but ${choice.reason}.`)];
  }
  const offers = nodes.filter((node) => node.token.id === port.id);
  return [...new Set(names)]
    .filter((name) => !offers.some((node) => node.name === name))
    .map((name) => ({
      ...unresolved(
        `The configuration asks for ${port.port} "${name}", which no plugin provides; ${choices(offers)}.`,
      ),
      wanted: { port: port.port, name },
    }));
}

/** Configured providers that do not exist, unless an injection has reported that already. */
function unusedChoices(nodes: readonly ProviderNode[], composition: Composition): readonly PluginProblem[] {
  const complained = new Set([
    ...nodes.flatMap((node) => node.inject.map((token) => token.port)),
    ...requiredPorts(composition)
      .filter(({ names }) => names === undefined)
      .map(({ port }) => port.port),
  ]);
  return Object.entries(composition.services).flatMap(([port, name]) => {
    const offers = nodes.filter((node) => node.token.port === port);
    if (complained.has(port) || offers.some((node) => node.name === name)) return [];
    const message = `The configuration chooses ${port} "${name}", which no plugin provides; ${choices(offers)}.`;
    return [{ code: "PLUGIN_UNRESOLVED" as const, plugin: HOST, message }];
  });
}

/** All ports of this host. */
const HOST_PORTS: readonly Token<unknown>[] = [
  ports.AgentCatalogue,
  ports.Authenticator,
  ports.Check,
  ports.Clock,
  ports.ClusterAccess,
  ports.ClusterValues,
  ports.Companion,
  ports.Confirmations,
  ports.FenceDevice,
  ports.Logger,
  ports.Membership,
  ports.MessageCodec,
  ports.Network,
  ports.Notifier,
  ports.Processes,
  ports.Pulse,
  ports.Quorum,
  ports.ResourceAgent,
  ports.ResourcePolicy,
  ports.Sealer,
  ports.SelfReset,
  ports.Store,
  ports.Transport,
];

/** Contract versions by the name of the port. For a port that this host does not know, the version of its first provider. */
function contractsOf(nodes: readonly ProviderNode[]): ReadonlyMap<string, number> {
  const contracts = new Map(HOST_PORTS.map((token) => [token.port, token.contract]));
  for (const { token } of nodes) if (!contracts.has(token.port)) contracts.set(token.port, token.contract);
  return contracts;
}

function isForeign(token: Token<unknown>, contracts: ReadonlyMap<string, number>): boolean {
  return (contracts.get(token.port) ?? token.contract) !== token.contract;
}

/** Reports every use of a port with another contract version than this host's. */
function contractProblems(
  nodes: readonly ProviderNode[],
  contracts: ReadonlyMap<string, number>,
): readonly PluginProblem[] {
  return nodes.flatMap((node) => {
    const complain = (token: Token<unknown>, use: string): PluginProblem => {
      const wanted = `${token.port}@${contracts.get(token.port)}`;
      return {
        code: "PLUGIN_CONTRACT_MISMATCH",
        plugin: node.owner,
        message: `Plugin ${node.owner} ${use} ${token.port}@${token.contract}, and this host speaks ${wanted}. Install a version of ${node.owner} built for ${wanted}.`,
      };
    };
    return [
      ...(isForeign(node.token, contracts) ? [complain(node.token, `provides "${node.name}" of`)] : []),
      ...node.inject
        .filter((token) => isForeign(token, contracts))
        .map((token) => complain(token, `injects into "${node.name}"`)),
    ];
  });
}
