/** Provides fence devices that run programs of the package `fence-agents`, one for each configured name. @packageDocumentation */
import { ClusterAccess, definePlugin, FenceDevice, Logger, Processes } from "@systole/sdk";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import { AgentDevice } from "./agent-device.js";
import { AgentsConfig } from "./agents-config.js";

const plugin = definePlugin({
  name: "fence-agents",
  version: "1.0.0",
  runtimes: ["node"],
  config: AgentsConfig,
  register(host, { devices, descriptions, directory }) {
    for (const [name, settings] of Object.entries(devices)) {
      const description = descriptions.get(settings.agent);
      if (description === undefined) continue;
      host.provide(FenceDevice, name, {
        inject: [Processes, ClusterAccess, Logger],
        create: (processes, cluster, log) =>
          new AgentDevice({
            name,
            settings,
            description,
            directory,
            places: LOCAL_SECRETS,
            processes,
            cluster,
            log: log.child({ device: name }),
          }),
      });
    }
  },
});

export default plugin;
