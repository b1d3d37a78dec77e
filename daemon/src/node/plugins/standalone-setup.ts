// Finds the agents that take part in `init`, `add`, `join` and `leave`.
import { type ClusterModel, specOf } from "@systole/core";
import { type ResourceAgent, type ResourceSpec, type ServiceProposal } from "@systole/core/ports";
import type { Machine } from "../../kit/machine.js";
import { timeLimit } from "../../kit/time.js";
import { isBuiltIn } from "./load-plugins.js";
import { agentsOf, builtInAgent } from "./standalone-providers.js";

/** Time limit of a hook. `release` may start a database that has much to recover. */
export const HOOK_MS = 600_000;

/** A service of the command line, as its agent has found it on this machine. */
export interface Proposal extends ServiceProposal {
  /** As the operator has named it. */
  readonly service: string;
  readonly agent: string;
  /** The name of its resource. */
  readonly name: string;
  /** The built-in plugin that the configuration must name. Undefined: it has the agent already. */
  readonly plugin: string | undefined;
  readonly isReplicated: boolean;
}

export interface ManagedResource {
  readonly group: string;
  readonly spec: ResourceSpec;
  readonly agent: ResourceAgent;
}

/** `NAME` or `NAME@INSTANCE`. Both are undefined for other forms, such as `systemd:UNIT`. */
export function agentAndInstance(service: string): readonly (string | undefined)[] {
  return /^([\w-]+)(?:@(.+))?$/.exec(service)?.slice(1) ?? [];
}

/** The agent of this name: that of a configured plugin, or else that of the built-in plugin `agent-NAME`. */
export async function agentCalled(
  machine: Machine,
  name: string,
  model?: ClusterModel,
): Promise<{ readonly agent: ResourceAgent; readonly plugin?: string } | undefined> {
  const configured = model && (await agentsOf(machine, model, [name])).get(name);
  if (configured !== undefined) return { agent: configured };
  const plugin = `agent-${name}`;
  const agent = isBuiltIn(machine, plugin) ? await builtInAgent(machine, plugin, name) : undefined;
  return agent && { agent, plugin };
}

/** For those of the services whose agents have `propose`. Rejects as that does. */
export async function proposalsFor(
  machine: Machine,
  services: readonly string[],
  model?: ClusterModel,
): Promise<readonly Proposal[]> {
  const proposals: Proposal[] = [];
  for (const service of new Set(services)) {
    const [name = "", instance] = agentAndInstance(service);
    const { agent, plugin } = (await agentCalled(machine, name, model)) ?? {};
    if (agent?.propose === undefined) continue;
    const isReplicated = agent.supports.replication === true;
    const proposal = await agent.propose(instance, timeLimit(machine.clock, HOOK_MS));
    proposals.push({ ...proposal, service, agent: name, name, plugin, isReplicated });
  }
  const replicated = proposals.filter(({ isReplicated }) => isReplicated).map(({ service }) => service);
  if (replicated.length < 2) return proposals;
  throw new Error(
    `${replicated.join(" and ")} each need a virtual IP of their own; name one, and the other later with \`systole add\``,
  );
}

/** The resources of a configuration with their agents. One whose agent cannot be created is left out. */
export async function managedIn(machine: Machine, model: ClusterModel): Promise<readonly ManagedResource[]> {
  const members = model.groups.flatMap(({ key, resources }) => resources.map((one) => ({ ...one, key })));
  const agents = await agentsOf(machine, model, [...new Set(members.map(({ agent }) => agent))]);
  return members
    .filter((member, index) => members.findIndex(({ name }) => name === member.name) === index)
    .flatMap(({ key: group, name, agent: provider }) => {
      const [spec, agent] = [specOf(model, name), agents.get(provider)];
      return spec === undefined || agent === undefined ? [] : { group, spec, agent };
    });
}

export async function replicatedIn(
  machine: Machine,
  model: ClusterModel,
): Promise<readonly ManagedResource[]> {
  if (model.resources.every(({ promotable }) => promotable === undefined)) return [];
  return (await managedIn(machine, model)).filter(({ agent }) => agent.supports.replication === true);
}
