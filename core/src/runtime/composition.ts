// The input of a composition (plugins with their configuration, services of the host, required ports), and the problems that can be found in it.
import type { ServiceChoices } from "../di/provider-graph.js";
import { SystoleError, type ErrorCode, type Plugin, type RuntimeName, type Token } from "../ports/index.js";

export interface PluginEntry {
  readonly plugin: Plugin;
  readonly with?: unknown;
}

/** A service that the host itself starts and stops. */
export interface HostService {
  readonly token: Token<unknown>;
  /** Default: `host`. */
  readonly name?: string;
  readonly value: unknown;
}

/** Providers that must be created. Without `names`: the one that would be injected. */
export interface RequiredPort {
  readonly port: Token<unknown>;
  readonly names?: readonly string[];
}

export interface Composition {
  readonly runtime: RuntimeName;
  /** In the order in which they register. */
  readonly plugins: readonly PluginEntry[];
  readonly required: readonly RequiredPort[];
  /** Which provider to inject when there are several: a name for each port. */
  readonly services: ServiceChoices;
  /** A `Clock` must be here or come from a plugin, because time limits need it. */
  readonly hostServices: readonly HostService[];
  /** Version of the host's SDK. Only tests change it. */
  readonly sdk?: string;
}

/** Owner and default name of the host's services. */
export const HOST = "host";

export function hostServiceName(service: HostService): string {
  return service.name ?? HOST;
}

/** Creates a service of the host, with its type checked against the port. */
export function hostService<Port>(token: Token<Port>, value: Port, name: string = HOST): HostService {
  return { token, name, value };
}

export interface PluginProblem {
  readonly code: ErrorCode;
  /** Name of the plugin; `host` for problems of the composition itself. */
  readonly plugin: string;
  /** What is wrong and what to do, as sentences. */
  readonly message: string;
  /** Path within the plugin's configuration. Absent: the problem is not in there. */
  readonly path?: readonly PropertyKey[];
  /** The provider that the configuration names and no plugin offers. */
  readonly wanted?: { readonly port: string; readonly name: string };
}

/** Throws all problems, if there are any, as one error with the code of the first one. `details.problems` has all of them. */
export function throwProblems(problems: readonly PluginProblem[]): void {
  const message = problems.map((problem) => problem.message).join("\n");
  if (problems[0] !== undefined) throw new SystoleError(problems[0].code, message, { details: { problems } });
}
