// The plugins for OCF agents, composed with a cluster of one node in memory.
import agentOcf from "@systole/agent-ocf";
import apiPacemaker from "@systole/api-pacemaker";
import { composePlugins, hostService } from "@systole/core";
import { NodeClock, NodeProcesses } from "@systole/core/node";
import {
  AgentCatalogue,
  AgentPrograms,
  Attributes,
  Clock,
  ClusterAccess,
  Logger,
  NodeProblems,
  Processes,
  ResourceAgent,
  type NodeView,
} from "@systole/core/ports";
import {
  MemoryAttributes,
  MemoryClusterAccess,
  MemoryNodeProblems,
  RecordingLogger,
} from "@systole/sdk/testkit";

export interface ComposedAgents {
  readonly agent: ResourceAgent;
  readonly catalogue: AgentCatalogue;
  readonly programs: AgentPrograms;
  readonly attributes: MemoryAttributes;
}

interface Settings {
  readonly temporaryDirectory?: string;
  readonly policy?: "placement" | "haresources";
  readonly processes?: Processes;
}

/** The node is called alpha. Nothing is started, so nothing needs to be stopped. */
export async function composeAgents(settings: Settings = {}): Promise<ComposedAgents> {
  const { temporaryDirectory, policy = "placement", processes = new NodeProcesses() } = settings;
  const attributes = new MemoryAttributes();
  const cluster = new MemoryClusterAccess();
  cluster.situation = {
    ...cluster.situation,
    node: "alpha",
    nodes: [{ name: "alpha", kind: "normal", state: "active" } as NodeView],
    ...(policy === "placement" && { attributes: attributes.view() }),
  };
  const composed = await composePlugins({
    runtime: "node",
    plugins: [
      { plugin: agentOcf, with: { temporaryDirectory, programs: "pacemaker" } },
      { plugin: apiPacemaker },
    ],
    required: [{ port: ResourceAgent }, { port: AgentCatalogue }],
    services: {},
    hostServices: [
      hostService(Attributes, attributes),
      hostService(Clock, new NodeClock()),
      hostService(ClusterAccess, cluster),
      hostService(Logger, new RecordingLogger()),
      hostService(NodeProblems, new MemoryNodeProblems()),
      hostService(Processes, processes),
    ],
  });
  return {
    agent: composed.get(ResourceAgent),
    catalogue: composed.get(AgentCatalogue),
    programs: composed.get(AgentPrograms),
    attributes,
  };
}
