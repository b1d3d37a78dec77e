// Turns the definition of a plugin into a plugin. Its classes and values become factories, which is all that a host knows.
import {
  type ConfigOf,
  type Injected,
  isRecord,
  type Plugin,
  type Provider,
  type Registry,
  ResourceAgent,
  type RuntimeName,
  SDK_VERSION,
  type StandardSchema,
  type Token,
} from "@systole/core/ports";
import { type AgentDefinition, agentOf } from "./define-agent.js";
import { Config, injectedInto } from "./inject.js";
import type { InputOf } from "./schemas.js";

/** An agent needs only `start`, `stop` and `status`. */
type Implementation<Port> = Port extends ResourceAgent ? AgentDefinition<never> : Port;

/** A class whose constructor receives the services. Without `inject`, each of its parameters has `@inject`. The constructor must do no I/O. */
export type ClassProvider<Port, Tokens extends readonly Token<unknown>[]> =
  | { readonly useClass: new (...services: never[]) => Implementation<Port>; readonly inject?: undefined }
  | {
      readonly useClass: new (...services: Injected<Tokens>) => Implementation<Port>;
      readonly inject: Tokens;
    };

/** The host as a plugin sees it while it registers. */
export interface PluginHost {
  /**
   * Offers an implementation of a port under a name, by which the configuration selects it: a class, a factory, or a value. A second provider with the
   * same port and name is an error (`PLUGIN_DUPLICATE`).
   */
  provide<Port, const Tokens extends readonly Token<unknown>[]>(
    port: Token<Port>,
    name: string,
    provider:
      | Provider<Port, Tokens>
      | ClassProvider<NoInfer<Port>, Tokens>
      | { readonly useValue: NoInfer<Port> },
  ): void;
}

export interface PluginDefinition<Schema extends StandardSchema | undefined = StandardSchema | undefined> {
  /** A name as for an npm package, without scope, for example `transport-udp`. */
  readonly name: string;
  /** Version of the plugin, for people. */
  readonly version?: string;
  readonly runtimes: readonly RuntimeName[];
  /** Any Standard Schema. Absent: the plugin has no configuration. */
  readonly config?: Schema;
  /** Declares the providers. Must be synchronous and do no I/O. `config` is the output of the schema. */
  register(host: PluginHost, config: ConfigOf<Schema>): void;
}

/** A part of what a schema accepts. */
export type OptionsOf<Schema> = Partial<InputOf<Schema>>;

/**
 * A call returns the plugin with a part of its configuration, for `runDaemon`. systole.yaml gives the rest. Lists that both give are joined, and any
 * other key that they give differently is refused.
 */
export type CallablePlugin<Options = never> = Plugin & ((options?: Options) => Plugin);

/** Declares a plugin. The package of a plugin exports the result as its default export. */
export function definePlugin<Schema extends StandardSchema | undefined = undefined>(
  definition: PluginDefinition<Schema>,
): CallablePlugin<OptionsOf<Schema>> {
  const register = (registry: Registry, config: ConfigOf<Schema>): void =>
    definition.register(hostOn(registry, definition.name, config), config);
  const plugin = {
    kind: "systole.plugin",
    sdk: SDK_VERSION,
    ...definition,
    ...(typeof definition.register === "function" && { register }),
  } as Plugin;
  const call = (options?: object): Plugin =>
    Object.freeze(options === undefined ? plugin : { ...plugin, config: withOptions(plugin, options) });
  return Object.freeze(Object.defineProperties(call, Object.getOwnPropertyDescriptors(plugin))) as never;
}

/** Malformed arguments of plain JavaScript are passed on, so that the registry reports them. */
function hostOn(registry: Registry, plugin: string, config: unknown): PluginHost {
  return {
    provide(port, name, provider) {
      const { inject, create } = factoryOf(provider ?? {});
      if (!Array.isArray(inject) || typeof create !== "function")
        return registry.provide(port, name, provider as never);
      const isConfig = (token: Token<unknown>): boolean => token?.id === Config.id;
      registry.provide(port, name, {
        inject: inject.filter((token) => !isConfig(token)),
        create(...services) {
          const given = services.values();
          const made = create(...inject.map((token) => (isConfig(token) ? config : given.next().value)));
          return (port.id === ResourceAgent.id ? agentOf(made, plugin) : made) as never;
        },
      });
    },
  };
}

interface Factory {
  readonly inject?: readonly Token<unknown>[] | undefined;
  readonly create?: (...services: readonly unknown[]) => unknown;
}

function factoryOf(provider: object): Factory {
  if ("useValue" in provider) return { inject: [], create: () => provider.useValue };
  if (!("useClass" in provider)) return provider;
  const { useClass, inject } = provider as Factory & {
    useClass: new (...services: readonly unknown[]) => unknown;
  };
  return { inject: inject ?? injectedInto(useClass), create: (...services) => new useClass(...services) };
}

function withOptions({ name, config }: Plugin, options: object): StandardSchema {
  if (config === undefined) throw new TypeError(`The plugin ${name} takes no options.`);
  const validate: StandardSchema["~standard"]["validate"] = (written = {}) => {
    if (!isRecord(written)) return config["~standard"].validate(written);
    const merged = { ...written };
    for (const [key, option] of Object.entries(options)) {
      const other = written[key] ?? option;
      const areLists = key in written && Array.isArray(option) && Array.isArray(other);
      if (!areLists && JSON.stringify(other) !== JSON.stringify(option))
        return {
          issues: [
            { path: [key], message: "the program and systole.yaml give different values; delete one" },
          ],
        };
      merged[key] = areLists ? [...other, ...option] : option;
    }
    return config["~standard"].validate(merged);
  };
  return { "~standard": { version: 1, vendor: "systole", validate } };
}
