// The contract between a plugin and the host: tokens that identify ports, and the definition with which a plugin declares its providers. The host
// creates, starts and stops the providers.

/** Version of this SDK, which is that of the release that has it. The host checks it before it runs any code of a plugin. */
export const SDK_VERSION: string = "1.3.0";

/**
 * Identifies a port at run time, where its interface does not exist. It has the same name as the interface. `id` is a `Symbol.for` key, so tokens of
 * two copies of the SDK in one process are equal.
 */
export interface Token<T> {
  readonly id: symbol;
  /** Name of the port as in the configuration, for example `transport`. */
  readonly port: string;
  /** Version of the port's contract. A plugin that was built for another version is refused before it runs. */
  readonly contract: number;
  /** For injection: use the provider with this name instead of the configured one. See `named`. */
  readonly provider?: string;
  /** Carries `T` for the compiler; never set. */
  readonly implementation?: T;
}

export function token<T>(port: string, contract: number): Token<T> {
  return Object.freeze({ id: Symbol.for(`systole.port.${port}@${contract}`), port, contract });
}

/** For `inject`: the port as the provider with this name implements it. */
export function named<T>(port: Token<T>, provider: string): Token<T> {
  return Object.freeze({ ...port, provider });
}

/** Where code can run. `node` may use node: modules; `lambda` and `workers` may not rely on them. */
export type RuntimeName = "node" | "lambda" | "workers";

/** The services that a provider receives, in the order of its `inject` tuple. */
export type Injected<Tokens extends readonly Token<unknown>[]> = {
  readonly [Index in keyof Tokens]: Tokens[Index] extends Token<infer Service> ? Service : never;
};

export interface Provider<Port, Tokens extends readonly Token<unknown>[]> {
  readonly inject: Tokens;
  /** Must be synchronous and do no I/O. Connections and files are opened in `start`, see `Startable`. */
  readonly create: (...services: Injected<Tokens>) => Port;
}

/** Collects the providers of a plugin. `definePlugin` has made a factory of each. */
export interface Registry {
  provide<Port, const Tokens extends readonly Token<unknown>[]>(
    port: Token<Port>,
    name: string,
    provider: Provider<Port, Tokens>,
  ): void;
}

/** A definition to which `definePlugin` has added the version of its SDK. */
export interface Plugin {
  readonly kind: "systole.plugin";
  /** Version of the SDK, `major.minor.patch`. */
  readonly sdk: string;
  readonly name: string;
  readonly version?: string;
  readonly runtimes: readonly RuntimeName[];
  readonly config?: StandardSchema;
  readonly register: (host: Registry, config: never) => void;
}

/**
 * A part that the host starts and stops. Not needed for a part that opens nothing. `start` resolves when the part may be used, `stop` when everything that
 * it opened is closed. The host starts parts after their dependencies and stops them in the reverse order, each with a deadline: when `signal`
 * aborts, the part must give up and release what it has opened. `stop` must be harmless after a failed `start`, and without one.
 *
 * `start` may wait for another machine or a server for a few seconds at most, because the node cannot start meanwhile. A transport then resolves,
 * goes on connecting in the background, and connects again whenever it has lost its server.
 */
export interface Startable {
  start(signal: AbortSignal): Promise<void>;
  stop(signal: AbortSignal): Promise<void>;
}

/** Standard Schema v1 (https://standardschema.dev). Any validator that supports it can describe a plugin's configuration. */
export interface StandardSchema<Output = unknown, Input = unknown> {
  readonly "~standard": {
    readonly version: 1;
    readonly vendor: string;
    readonly validate: (value: unknown) => StandardResult<Output> | Promise<StandardResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

export type StandardResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly StandardIssue[] };

export interface StandardIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The output of a schema. */
export type ConfigOf<Schema> = Schema extends StandardSchema<infer Output> ? Output : undefined;
