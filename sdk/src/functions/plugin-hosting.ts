// Runs plugins outside the daemon, in functions and in tests: checks the configuration, lets the plugin register its providers, and creates them
// with the services that they need.
import {
  type ErrorCode,
  type Plugin,
  type PluginHost,
  ResourceAgent,
  type Startable,
  SystoleError,
  type Token,
  errorText,
} from "@systole/core/ports";

/** A service that the host supplies to the plugin, such as a clock. */
export interface Service {
  readonly token: Token<unknown>;
  readonly value: unknown;
}

export function service<Port>(token: Token<Port>, value: Port): Service {
  return { token, value };
}

/** The instance that a provider of the plugin has created. */
export interface MadeService {
  readonly token: Token<unknown>;
  readonly name: string;
  readonly instance: unknown;
}

type AnyProvider = Parameters<PluginHost["provide"]>[2];

interface Registration {
  readonly token: Token<unknown>;
  readonly name: string;
  readonly provider: AnyProvider;
}

/** Collects the providers of a plugin and creates their services, each once and after the services that it needs. */
export class ProvidedServices implements PluginHost {
  readonly #given: readonly Service[];
  readonly #registrations: Registration[] = [];
  readonly #made = new Map<Registration, MadeService>();
  readonly #making = new Set<Registration>();

  readonly #advice: string;

  /**
   * `given`: services of the host; the first one of each port is used. `advice`: appended to the error message after the name of a missing service.
   */
  constructor(given: readonly Service[], advice: string) {
    this.#given = given;
    this.#advice = advice;
  }

  provide: PluginHost["provide"] = (token, name, provider) => {
    if (this.#registrations.some((known) => known.token.id === token.id && known.name === name))
      throw new SystoleError("PLUGIN_DUPLICATE", `The plugin provides ${token.port} "${name}" twice.`);
    this.#registrations.push({ token, name, provider: provider as AnyProvider });
  };

  /** Names of the plugin's providers of this port. */
  names(token: Token<unknown>): readonly string[] {
    return this.#registrations.filter((known) => known.token.id === token.id).map(({ name }) => name);
  }

  /** Creates all services. In the result, a service follows those that it depends on. */
  makeAll(): readonly MadeService[] {
    for (const registration of this.#registrations) this.#make(registration);
    return [...this.#made.values()];
  }

  /** Returns the service with this name, created if necessary; undefined when the plugin does not provide it. */
  make(token: Token<unknown>, name: string): MadeService | undefined {
    const registration = this.#registrations.find((one) => one.token.id === token.id && one.name === name);
    return registration && this.#make(registration);
  }

  #make(registration: Registration): MadeService {
    const made = this.#made.get(registration);
    if (made !== undefined) return made;
    const { token, name, provider } = registration;
    const label = `${token.port} "${name}"`;
    if (this.#making.has(registration)) throw new SystoleError("PLUGIN_CYCLE", `${label} depends on itself.`);
    this.#making.add(registration);
    try {
      const services = provider.inject.map((needed) => this.#inject(needed, label));
      const create = provider.create as (...services: readonly unknown[]) => unknown;
      const fresh = { token, name, instance: create(...services) };
      this.#made.set(registration, fresh);
      return fresh;
    } finally {
      this.#making.delete(registration);
    }
  }

  #inject(token: Token<unknown>, label: string): unknown {
    const { provider } = token;
    const matching = this.#registrations.filter(
      ({ token: { id }, name }) => id === token.id && (provider === undefined || name === provider),
    );
    const [only] = matching;
    if (only !== undefined && matching.length === 1) return this.#make(only).instance;
    const given = this.#given.find((one) => one.token.id === token.id);
    if (given !== undefined) return given.value;
    throw new SystoleError(
      "PLUGIN_UNRESOLVED",
      `${label} wants ${token.port}@${token.contract}, ${this.#advice}.`,
    );
  }
}

/** Whether the service itself must be started and stopped. `start` and `stop` of a resource agent are for resources, not for the agent. */
export function isPart(token: Token<unknown>, instance: unknown): instance is Startable {
  const { start, stop } = instance as Partial<Record<keyof Startable, unknown>>;
  return token.id !== ResourceAgent.id && typeof start === "function" && typeof stop === "function";
}

/** Returns the configuration as the plugin's schema has parsed it. Throws `PLUGIN_CONFIG_INVALID`. */
export async function validConfig({ name, config: schema }: Plugin, given: unknown): Promise<unknown> {
  if (schema === undefined) {
    if (given === undefined) return undefined;
    throw new SystoleError("PLUGIN_CONFIG_INVALID", `${name} takes no configuration.`);
  }
  const result = await schema["~standard"].validate(given);
  if (result.issues === undefined) return result.value;
  const reasons = result.issues.map(({ message, path = [] }) =>
    [...path.map((step) => String(typeof step === "object" ? step.key : step)), message].join(": "),
  );
  throw new SystoleError("PLUGIN_CONFIG_INVALID", `Configuration of ${name}: ${reasons.join("; ")}`);
}

type Declare = (host: PluginHost, config: unknown) => unknown;

/** Calls `register` of the plugin. Errors of it that are no `SystoleError` become `PLUGIN_REGISTER_FAILED`. */
export function register({ name, register: declare }: Plugin, host: PluginHost, config: unknown): void {
  let returned: unknown;
  try {
    returned = (declare as Declare)(host, config);
  } catch (cause) {
    if (cause instanceof SystoleError) throw cause;
    throw failure("PLUGIN_REGISTER_FAILED", `register of ${name} failed`, cause);
  }
  if (returned instanceof Promise)
    throw new SystoleError(
      "PLUGIN_REGISTER_FAILED",
      `register of ${name} returns a promise. It only declares: open things in start.`,
    );
}

export function failure(code: ErrorCode, what: string, cause: unknown): SystoleError {
  return new SystoleError(code, `${what}: ${errorText(cause)}`, { cause });
}
