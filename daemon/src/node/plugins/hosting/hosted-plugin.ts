// Stands in the daemon for a packed plugin: its providers pass their calls on to the plugin's process.
import { Machine as MachinePort } from "@systole/sdk/daemon";
import { errorText } from "@systole/core/errors";
import {
  Clock,
  ClusterAccess,
  type OperationOptions,
  type OperationResult,
  type Plugin,
  type Registry,
  ResourceAgent,
  type ResourceSpec,
  token as portToken,
  type Token,
} from "@systole/core/ports";
import type { Machine } from "../../../kit/machine.js";
import { timeLimit, waitFor } from "../../../kit/time.js";
import { importPlugin } from "../import-plugin.js";
import { inOwnContext } from "../plugin-context.js";
import { descriptionOf, type HostedCode, type HostedProvider, type PortName } from "./description.js";
import { ProcessEnded } from "./host-process.js";
import { type Instance, PluginSupervisor } from "./plugin-supervisor.js";

/** Shares of the time of a check: then the agent is told to end it, and then the answer is given for it. */
const CHECK = { abort: 0.8, answer: 0.95 } as const;

/** Throws if the plugin cannot be imported. */
export async function hostedPlugin(
  machine: Machine,
  code: HostedCode,
): Promise<{ plugin: Plugin; supervisor: PluginSupervisor }> {
  const { issues, hosted, hasOthers, ...identity } = await descriptionOf(machine, code);
  const supervisor = new PluginSupervisor(machine, code);
  const inDaemon = hasOthers ? inOwnContext((await importPlugin(machine, code)) as Plugin) : undefined;
  const validate = (given: unknown) =>
    issues === undefined
      ? (inDaemon?.config?.["~standard"].validate(given) ?? { value: undefined })
      : { issues };
  const register = (host: Registry, config: never): void => {
    const provide: Registry["provide"] = (token, name, provider) => {
      if (!hosted.some((one) => one.token.port === token.port && one.name === name))
        host.provide(token, name, provider);
    };
    inDaemon?.register({ provide }, config);
    for (const provider of hosted) {
      const { index, name, borrows } = provider;
      const [token, inject] = [tokenOf(provider.token), borrows.map(tokenOf)];
      // The process has a clock and a machine of its own.
      const lent = (all: readonly unknown[]): Instance => ({
        index,
        services: inject.map(({ id }, at) =>
          id === Clock.id || id === MachinePort.id ? undefined : all[at],
        ),
      });
      if (token.id === ResourceAgent.id)
        host.provide(token, name, {
          inject: [ClusterAccess, ...inject],
          create: (cluster, ...all) =>
            agentStandIn(
              machine.clock,
              provider,
              { ...lent(all), agent: name },
              { supervisor, cluster, plugin: identity.name },
            ),
        });
      else
        host.provide(token, name, {
          inject,
          create: (...all) => partStandIn(provider, lent(all), supervisor),
        });
    }
  };
  const config = { "~standard": { version: 1, vendor: "systole", validate } } as const;
  return { plugin: { kind: "systole.plugin", ...identity, config, register }, supervisor };
}

function tokenOf(name: PortName): Token<unknown> {
  return { ...name, ...portToken(name.port, name.contract) };
}

/** Without `watch`, which must answer at once, the daemon asks an agent for its obstacles from time to time. */
function passedOn(
  { methods, fields }: HostedProvider,
  instance: Instance,
  supervisor: PluginSupervisor,
): object {
  const passed = methods.filter((method) => method !== "watch");
  const calls = passed.map(
    (method) => [method, (...args: readonly unknown[]) => supervisor.call(instance, method, args)] as const,
  );
  return { ...fields, ...Object.fromEntries(calls) };
}

function partStandIn(provider: HostedProvider, instance: Instance, supervisor: PluginSupervisor): object {
  return {
    ...passedOn(provider, instance, supervisor),
    start: async () => supervisor.use(instance),
    stop: () => supervisor.close(),
  };
}

interface AgentInit {
  readonly supervisor: PluginSupervisor;
  readonly cluster: ClusterAccess;
  readonly plugin: string;
}

type Operation = (
  resource: ResourceSpec,
  signal: AbortSignal,
  options?: OperationOptions,
) => Promise<unknown>;

function agentStandIn(
  clock: Clock,
  provider: HostedProvider,
  instance: Instance,
  { supervisor, cluster, plugin }: AgentInit,
): object {
  const call = (method: string, ...args: readonly unknown[]): Promise<unknown> =>
    supervisor.call(instance, method, args);
  const failed = (reason: unknown): string => `the plugin ${plugin} has failed: ${errorText(reason)}`;
  const unknown = (reason: unknown): OperationResult => ({
    ok: false,
    kind: "unknown",
    reason: failed(reason),
  });
  /** The fault of an agent says nothing about its service, so the answer is `unknown`, and must come before the engine's time limit. */
  const check =
    (method: string): Operation =>
    async (resource, signal, options) => {
      const withinMs = options?.withinMs;
      const limited = withinMs === undefined ? signal : timeLimit(clock, CHECK.abort * withinMs, signal);
      const called = call(method, resource, limited, options).catch((error: unknown) => {
        if (!(error instanceof ProcessEnded) && !limited.aborted) supervisor.onFault(error);
        return unknown(error);
      });
      if (withinMs === undefined) return called;
      return (
        (await waitFor(clock, called, { limitMs: CHECK.answer * withinMs })) ?? unknown("it does not answer")
      );
    };
  /** These operations are idempotent, and the process may have ended for another resource's sake. */
  const twice =
    (method: string): Operation =>
    (resource, signal, options) =>
      call(method, resource, signal, options).catch((error: unknown) =>
        error instanceof ProcessEnded && !signal.aborted
          ? call(method, resource, signal, options)
          : Promise.reject(error),
      );
  /** No group comes to a node whose agent cannot run. One that is here stays, because its stop would fail too. */
  const obstacle: Operation = async (resource, signal) => {
    supervisor.use(instance);
    const { node, groups } = cluster.view();
    const isHere = groups.some(
      ({ owner, resources }) => owner === node && resources.some(({ name }) => name === resource.name),
    );
    if (!isHere && supervisor.failure !== undefined) return failed(supervisor.failure);
    return provider.methods.includes("obstacle") ? call("obstacle", resource, signal) : undefined;
  };
  const own = [
    ...["status", "adopt"].map((method) => [method, check(method)] as const),
    ...["start", "stop", "promote", "demote"].map((method) => [method, twice(method)] as const),
  ];
  const present = own.filter(([method]) => provider.methods.includes(method));
  return { ...passedOn(provider, instance, supervisor), ...Object.fromEntries(present), obstacle };
}
