/** The resource agent `ocf`, which runs agents of the Open Cluster Framework unchanged. @packageDocumentation */
import {
  AgentCatalogue,
  AgentPrograms,
  Attributes,
  ClusterAccess,
  definePlugin,
  Logger,
  Processes,
  ResourceAgent,
} from "@systole/sdk";
import { OcfCatalogue } from "./ocf-catalogue.js";
import { OcfConfig } from "./ocf-environment.js";
import { OcfAgent } from "./ocf-agent.js";

const plugin = definePlugin({
  name: "agent-ocf",
  version: "1.0.0",
  runtimes: ["node"],
  config: OcfConfig,
  register(host, config) {
    host.provide(ResourceAgent, "ocf", {
      inject: [Processes, AgentPrograms, ClusterAccess, Attributes, Logger],
      create: (processes, programs, cluster, attributes, log) =>
        new OcfAgent(config, { processes, programs, cluster, attributes, log }),
    });
    host.provide(AgentCatalogue, "ocf", {
      inject: [Processes, AgentPrograms],
      create: (processes, programs) => new OcfCatalogue(config, { processes, programs }),
    });
  },
});

export default plugin;
