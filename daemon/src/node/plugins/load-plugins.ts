// Loads the plugins of a configuration. Each package is checked before any of its code runs. Code that throws or never ends is reported as a
// problem of that plugin, and does not end the daemon.
import { HOST_SDK_VERSION, isPlugin, type ClusterModel, type PluginUse } from "@systole/core";
import { errorText, SystoleError } from "@systole/core/errors";
import type { Plugin } from "@systole/core/ports";
import intersects from "semver/ranges/intersects.js";
import validRange from "semver/ranges/valid.js";
import type { Machine } from "../../kit/machine.js";
import type { PluginSupervisor } from "./hosting/plugin-supervisor.js";
import { IMPORT_TIMEOUT_MS, importDefault, importPlugin } from "./import-plugin.js";
import {
  entryOf,
  locatePlugin,
  NO_VERSION,
  programDirectory,
  readManifest,
  SDK_PACKAGE,
} from "./locate-plugin.js";
import { inOwnContext } from "./plugin-context.js";
import { CONFIGURED_BY_SYSTOLE } from "../config/plugin-entry.js";

/** Whether the program has the plugin `name`, such as `fence-agents`. */
export const isBuiltIn = ({ installation }: Machine, name: string): boolean =>
  Object.hasOwn(installation.onDemand, name);

export interface LoadedPlugin {
  /** The name or path of the plugin in the configuration. */
  readonly configuredAs: string;
  readonly plugin: Plugin;
  readonly packageName: string;
  readonly version: string;
  /** The range of SDK versions that the package requires. Undefined for built-in plugins. */
  readonly sdkRange: string | undefined;
  readonly directory: string;
  /** Of a packed plugin: runs its agents, fence devices, notifiers and checks in a process of their own. */
  readonly supervisor?: PluginSupervisor;
}

export interface LoadedPlugins {
  readonly loaded: readonly LoadedPlugin[];
  /** The model, with the own name of each loaded plugin in place of its name or path in the configuration. */
  readonly model: ClusterModel;
  /** Why the other plugins could not be loaded, as sentences. */
  readonly problems: readonly string[];
}

/** Plugins that were loaded before, by their origin. */
export type KnownPlugins = Map<string, LoadedPlugin>;

/**
 * Loads every plugin of the model. Never rejects: faults of a plugin are returned as problems. A running daemon passes `known`, because finding a
 * package blocks it while the disk hangs.
 */
export async function loadPlugins(
  machine: Machine,
  model: ClusterModel,
  known: KnownPlugins = new Map(),
): Promise<LoadedPlugins> {
  const results = [];
  for (const use of model.plugins) {
    const origin = JSON.stringify([use.use, use.from]);
    const result = known.get(origin) ?? (await loadPlugin(machine, use));
    if ("plugin" in result) known.set(origin, result);
    results.push({ use, result });
  }
  return {
    loaded: results.flatMap(({ result }) => ("plugin" in result ? [result] : [])),
    problems: results.flatMap(({ result }) => ("problem" in result ? [result.problem] : [])),
    model: {
      ...model,
      plugins: results.map(({ use, result }) =>
        "plugin" in result ? { ...use, use: result.plugin.name } : use,
      ),
    },
  };
}

interface Refusal {
  readonly problem: string;
}

/** Loads one plugin, or returns a sentence that names the plugin and says what to do. */
export async function loadPlugin(
  machine: Machine,
  { use, from, with: config }: PluginUse,
  importTimeoutMs = IMPORT_TIMEOUT_MS,
): Promise<LoadedPlugin | Refusal> {
  const refuse = (reason: string): Refusal => ({ problem: `The plugin ${use} cannot be loaded: ${reason}.` });
  if (from === undefined || (from.digest === undefined && isBuiltIn(machine, from.specifier)))
    return loadBuiltIn(machine, use, importTimeoutMs).catch((error: unknown) => refuse(errorText(error)));
  const located = locatePlugin(machine, from);
  if (!located.ok)
    return refuse(
      from.digest === undefined && use in CONFIGURED_BY_SYSTOLE ? whyMissing(use) : located.reason,
    );
  const { directory } = located;
  const read = readManifest(machine.files, directory);
  if (!read.ok) return refuse(read.reason);
  const { name: packageName, version, sdkRange } = read.manifest;
  const mismatch = sdkMismatch(sdkRange);
  if (mismatch !== undefined) return refuse(`${packageName} ${version} ${mismatch}`);
  const entry = entryOf(directory, read.manifest, ".");
  if (entry === undefined) return refuse(`${directory}/package.json has no entry point "." under exports`);
  const found = { configuredAs: use, packageName, version, sdkRange, directory };
  try {
    if (from.digest !== undefined) {
      const { hostedPlugin } = await import("./hosting/hosted-plugin.js");
      return { ...found, ...(await hostedPlugin(machine, { directory, entry, config })) };
    }
    const plugin = await importPlugin(machine, { directory, entry }, importTimeoutMs);
    if (!isPlugin(plugin))
      return refuse(`the default export of ${packageName} was not made by definePlugin of ${SDK_PACKAGE}`);
    return { ...found, plugin: inOwnContext(plugin) };
  } catch (error) {
    return refuse(`the import of ${packageName} ${version} failed: ${errorText(error)}`);
  }
}

async function loadBuiltIn(machine: Machine, use: string, timeoutMs: number): Promise<LoadedPlugin> {
  const { onDemand, program = "" } = machine.installation;
  const load = onDemand[use];
  if (load === undefined) throw new Error(whyMissing(use));
  const plugin = (await importDefault(machine.clock, load, timeoutMs)) as Plugin;
  const found = { configuredAs: use, sdkRange: undefined };
  const packageName = `@systole/${use}`;
  const located = locatePlugin(machine, { specifier: packageName, directory: programDirectory() });
  const read = located.ok ? readManifest(machine.files, located.directory) : undefined;
  if (located.ok && read?.ok === true)
    return { ...found, plugin, packageName, version: read.manifest.version, directory: located.directory };
  // The author of the program has written this plugin.
  const version = plugin.version ?? NO_VERSION;
  return { ...found, plugin: inOwnContext(plugin), packageName: use, version, directory: program };
}

function whyMissing(use: string): string {
  const port = CONFIGURED_BY_SYSTOLE[use];
  const needed =
    port === undefined ? "the configuration needs it" : `the configuration needs its port ${port}`;
  return `${needed}, and this program does not have it; add @systole/${use} to the plugins of \`runDaemon\``;
}

/** Why the package cannot be used with the SDK of this host. Undefined: it can. */
function sdkMismatch(range: string | undefined): string | undefined {
  if (range === undefined)
    return `does not name the SDK for which it was built; its author must add \`"${SDK_PACKAGE}": "^${HOST_SDK_VERSION}"\` to peerDependencies`;
  if (validRange(range) === null)
    return `requires ${SDK_PACKAGE} "${range}", which is not a range of versions; its author must write one such as "^${HOST_SDK_VERSION}"`;
  // The SDK of this host has all that the earlier ones of its major version have.
  if (intersects(range, `>=${Number.parseInt(HOST_SDK_VERSION)}.0.0 <=${HOST_SDK_VERSION}`)) return undefined;
  return `was built for SDK ${range}, but this daemon has SDK ${HOST_SDK_VERSION}; install a version of the plugin for SDK ${HOST_SDK_VERSION}, or a Systole with SDK ${range}`;
}

/** Like `loadPlugins`, but throws `PLUGIN_MISSING` when a plugin cannot be loaded. */
export async function loadEveryPlugin(
  machine: Machine,
  model: ClusterModel,
  known?: KnownPlugins,
): Promise<LoadedPlugins> {
  const plugins = await loadPlugins(machine, model, known);
  const { problems } = plugins;
  if (problems.length > 0)
    throw new SystoleError("PLUGIN_MISSING", problems.join("\n"), { details: { problems } });
  return plugins;
}
