// The services of agents that run without a daemon: a cluster in memory, in which only this node is alive and no group runs.
import { hostService, type ClusterModel, type HostService } from "@systole/core";
import {
  Attributes,
  Clock,
  ClusterAccess,
  ClusterValues,
  Logger,
  NodeProblems,
  Processes,
  Pulse,
  Store,
  type NodeView,
} from "@systole/core/ports";
import { MemoryAttributes, MemoryClusterValues } from "@systole/sdk";
import { silent } from "../../kit/logger.js";
import type { Machine } from "../../kit/machine.js";

/** Without a cluster there are no heartbeats, and no address has a lease. */
const NO_PULSE: Pulse = { onPulse: () => () => undefined };

/** Without a model the cluster has one node. */
export function standaloneServices(machine: Machine, model?: ClusterModel): readonly HostService[] {
  const self = model?.self ?? machine.system.hostname().toLowerCase();
  const peers = model?.nodes.filter((name) => name !== self) ?? [];
  const nodes = [nodeView(self, "active"), ...peers.map((name) => nodeView(name, "init"))];
  const attributes = new MemoryAttributes();
  const why = "the agent runs without a cluster";
  const values = new MemoryClusterValues();
  // A check of a real cluster must not take these values for the cluster's.
  if (model !== undefined) values.unavailable = "this runs outside the daemon";
  const cluster: ClusterAccess = {
    view: () => ({
      node: self,
      nodes,
      stable: true,
      why,
      groups: [],
      attributes: attributes.view(),
    }),
    watch: () => () => undefined,
    send: () => undefined,
    request: () => Promise.resolve({ ok: false, reason: why }),
  };
  return [
    hostService(Attributes, attributes),
    hostService(Clock, machine.clock),
    hostService(ClusterAccess, cluster),
    hostService(ClusterValues, values),
    hostService(Logger, silent),
    hostService(NodeProblems, { report: () => undefined }),
    hostService(Processes, machine.processes),
    hostService(Pulse, NO_PULSE),
    hostService(Store, scratchStore()),
  ];
}

/** Begins empty, as on a new node. The real one belongs to the daemon. */
function scratchStore(): Store {
  const values = new Map<string, Uint8Array>();
  return {
    read: async (name) => values.get(name),
    write: async (name, bytes) => void values.set(name, bytes),
    remove: async (name) => void values.delete(name),
  };
}

function nodeView(name: string, state: NodeView["state"]): NodeView {
  const unheard = { generation: 0, links: [], heardAtMs: undefined };
  return { name, kind: "normal", state, reason: "started", dialect: "systole", ...unheard };
}
