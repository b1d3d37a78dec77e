// Runs the contracts on the providers of a plugin, which is registered, composed and started as in the daemon.
import { declarationsOf } from "@systole/core/plugin-alone";
import { Clock, type Plugin, Processes, ResourceAgent } from "@systole/core/ports";
import { service } from "../functions/host-services.js";
import { RealClock } from "../real-clock.js";
import { CASE_TIMEOUT_MS } from "./case-limit.js";
import { type Provide, runCase, type SubjectSource } from "./contract.js";
import { type ContractPort, contractFor, hasContract, type PluginSubjects } from "./contracts.js";
import { TestHost } from "./test-host.js";

/** `test` of vitest or of `node:test`. */
export type TestFunction = (
  name: string,
  options: { readonly timeout: number },
  run: (context: { skip(reason?: string): unknown }) => Promise<void>,
) => unknown;

export interface ContractOptions extends Partial<PluginSubjects> {
  /** Of the resource with which an agent is tested that has no entry in `subjects`. */
  readonly parameters?: Readonly<Record<string, string>>;
}

/** Declares a test for each case of the contract of each provider: `await testContract(test, lamp, { parameters: { watts: "40" } })`. */
export async function testContract(
  test: TestFunction,
  plugin: Plugin,
  options: ContractOptions = {},
): Promise<void> {
  const { subjects = {}, parameters = {} } = options;
  for (const { token, name } of await declarationsOf({ plugin, with: options.config })) {
    if (!hasContract(token.port)) continue;
    const agent: SubjectSource<unknown> = {
      open: async (provide) => ({ agent: await provide(token), resource: { name, args: [], parameters } }),
    };
    const written = subjects[token.port]?.[name] ?? (token.id === ResourceAgent.id ? agent : undefined);
    if (written === undefined)
      throw new Error(`${token.port} "${name}" cannot be tested; add it to \`subjects\``);
    const [contract, source] = [contractFor(token.port), withPlugin(written, plugin, name, options)];
    // Opening, starting, the case and closing each have the time limit.
    const timeout = 4 * (source.timeoutMs ?? CASE_TIMEOUT_MS);
    for (const one of contract.cases)
      test(`${token.port} ${name} ${one.name}`, { timeout }, async (context) => {
        const { outcome, reason } = await runCase<unknown>(contract, one, source);
        if (outcome === "failed") throw new Error(reason);
        if (outcome === "not-applicable") context.skip(reason);
      });
  }
}

/** The same subjects, whose `provide` takes its providers from `plugin`. For `runSubjects`. */
export function subjectsWith(plugin: Plugin, all: PluginSubjects): PluginSubjects {
  const ports = Object.entries(all.subjects) as [ContractPort, Record<string, SubjectSource<unknown>>][];
  const subjects = ports.map(([port, sources]) => [
    port,
    Object.fromEntries(
      Object.entries(sources).map(([name, one]) => [name, withPlugin(one, plugin, name, all)]),
    ),
  ]);
  return { ...all, subjects: Object.fromEntries(subjects) as PluginSubjects["subjects"] };
}

function withPlugin(
  source: SubjectSource<unknown>,
  plugin: Plugin,
  ownName: string,
  { config, realProcesses }: Omit<ContractOptions, "subjects">,
): SubjectSource<unknown> {
  const hosts: TestHost[] = [];
  const provide: Provide = async (port, { name = ownName, services = [], ...options } = {}) => {
    const real = realProcesses
      ? [service(Processes, new (await import("@systole/core/node")).NodeProcesses())]
      : [];
    const all = [...services, ...real, service(Clock, new RealClock())];
    const host = await TestHost.boot(plugin, { config, ...options, services: all });
    hosts.push(host);
    const provider = host.get(port, name);
    // Its contract starts it.
    await host.start(provider);
    return provider;
  };
  return {
    ...(source.timeoutMs !== undefined && { timeoutMs: source.timeoutMs }),
    unavailable: () => source.unavailable?.(),
    open: () => source.open(provide),
    async close(subject) {
      const ends = await Promise.allSettled(hosts.splice(0).map((host) => host.close()));
      await source.close?.(subject);
      for (const end of ends) if (end.status === "rejected") throw end.reason;
    },
  };
}
