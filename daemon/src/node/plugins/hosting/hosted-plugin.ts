// Stands in the daemon for a packed plugin: its providers pass their calls on to the plugin's process.
import { errorText } from "@systole/core/errors";
import {
  Clock,
  type OperationOptions,
  type OperationResult,
  type Plugin,
  type PluginHost,
  Processes,
  ResourceAgent,
  type ResourceSpec,
  timeLimit,
  type Token,
  waitFor,
} from "@systole/core/ports";
import { importPlugin } from "../import-plugin.js";
import { inOwnContext } from "../plugin-context.js";
import { descriptionOf, type HostedCode, type HostedProvider, type PortName } from "./description.js";
import { ProcessEnded } from "./host-process.js";
import { type Instance, PluginSupervisor } from "./plugin-supervisor.js";

/** Shares of the time of a check: then the agent is told to end it, and then the answer is given for it. */
const CHECK = { abort: 0.8, answer: 0.95 } as const;

/** Throws if the plugin cannot be imported. */
export async function hostedPlugin(
  code: HostedCode,
): Promise<{ plugin: Plugin; supervisor: PluginSupervisor }> {
  const { issues, hosted, hasOthers, ...identity } = await descriptionOf(code);
  const supervisor = new PluginSupervisor(code);
  const inDaemon = hasOthers ? inOwnContext((await importPlugin(code)) as Plugin) : undefined;
  const validate = (given: unknown) =>
    issues === undefined
      ? (inDaemon?.config?.["~standard"].validate(given) ?? { value: undefined })
      : { issues };
  const register = (host: PluginHost, config: never): void => {
    const provide: PluginHost["provide"] = (token, name, provider) => {
      if (!hosted.some((one) => one.token.port === token.port && one.name === name))
        host.provide(token, name, provider);
    };
    inDaemon?.register({ provide }, config);
    for (const provider of hosted) {
      const inject = provider.borrows.map(tokenOf);
      const create = (...all: readonly unknown[]): object => {
        // The process has these two itself.
        const services = all.map((one, at) =>
          [Clock.id, Processes.id].some((id) => id === inject[at]?.id) ? undefined : one,
        );
        return standIn(provider, { index: provider.index, services }, supervisor, identity.name);
      };
      host.provide(tokenOf(provider.token), provider.name, { inject, create });
    }
  };
  const config = { "~standard": { version: 1, vendor: "systole", validate } } as const;
  return { plugin: { kind: "systole.plugin", ...identity, config, register }, supervisor };
}

function tokenOf(name: PortName): Token<unknown> {
  return { ...name, id: Symbol.for(`systole.port.${name.port}@${name.contract}`) };
}

function standIn(
  { token, methods, fields }: HostedProvider,
  instance: Instance,
  supervisor: PluginSupervisor,
  plugin: string,
): object {
  const call = (method: string, ...args: readonly unknown[]): Promise<unknown> =>
    supervisor.call(instance, method, args);
  // Without `watch`, which must answer at once, the daemon asks an agent for its obstacles from time to time.
  const passed = methods.filter((method) => method !== "watch");
  const all = {
    ...fields,
    ...Object.fromEntries(passed.map((method) => [method, call.bind(undefined, method)])),
  };
  if (token.port !== ResourceAgent.port)
    return { ...all, start: async () => supervisor.use(instance), stop: () => supervisor.close() };
  /** The fault of an agent says nothing about its service, so the answer is `unknown`, and must come before the engine's time limit. */
  const check =
    (method: string) => async (resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions) => {
      const withinMs = options?.withinMs;
      const limited = withinMs === undefined ? signal : timeLimit(CHECK.abort * withinMs, signal);
      const unknown = (reason: string): OperationResult => ({
        ok: false,
        kind: "unknown",
        reason: `the plugin ${plugin} has failed: ${reason}`,
      });
      const called = call(method, resource, limited, options).catch((error: unknown) =>
        unknown(errorText(error)),
      );
      return withinMs === undefined
        ? called
        : ((await waitFor(called, { limitMs: CHECK.answer * withinMs })) ?? unknown("it does not answer"));
    };
  /** These operations are idempotent, and the process may have ended for another resource's sake. */
  const twice =
    (method: string) => (resource: ResourceSpec, signal: AbortSignal, options?: OperationOptions) =>
      call(method, resource, signal, options).catch((error: unknown) =>
        error instanceof ProcessEnded && !signal.aborted
          ? call(method, resource, signal, options)
          : Promise.reject(error),
      );
  const own = [
    ...["status", "adopt"].map((method) => [method, check(method)] as const),
    ...["start", "stop", "promote", "demote"].map((method) => [method, twice(method)] as const),
  ];
  return { ...all, ...Object.fromEntries(own.filter(([method]) => methods.includes(method))) };
}
