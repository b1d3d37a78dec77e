/** The resource agent `ocf`, which runs agents of the Open Cluster Framework unchanged. @packageDocumentation */
import {
  AgentCatalogue,
  AgentPrograms,
  Attributes,
  ClusterAccess,
  definePlugin,
  Logger,
  named,
  Processes,
  ResourceAgent,
} from "@systole/sdk";
import { OcfCatalogue } from "./ocf-catalogue.js";
import { OcfConfig } from "./ocf-environment.js";
import { OcfAgent } from "./ocf-agent.js";
import { NO_PROGRAMS } from "./run-script.js";

const plugin = definePlugin({
  name: "agent-ocf",
  version: "1.0.0",
  runtimes: ["node"],
  config: OcfConfig,
  register(host, config) {
    const offered = named(AgentPrograms, config.programs ?? "none");
    if (config.programs === undefined)
      host.provide(AgentPrograms, "none", { inject: [], create: () => NO_PROGRAMS });
    host.provide(ResourceAgent, "ocf", {
      inject: [Processes, offered, ClusterAccess, Attributes, Logger],
      create: (processes, programs, cluster, attributes, log) =>
        new OcfAgent(config, { processes, programs, cluster, attributes, log }),
    });
    host.provide(AgentCatalogue, "ocf", {
      inject: [Processes, offered],
      create: (processes, programs) => new OcfCatalogue(config, { processes, programs }),
    });
  },
});

export default plugin;
