/** Provides fence devices that use heartbeat's STONITH plugins, one for each configured name. @packageDocumentation */
import { ClusterAccess, definePlugin, FenceDevice, Logger, Processes } from "@systole/sdk";
import { LOCAL_SECRETS } from "@systole/sdk/node";
import { StonithConfig } from "./stonith-config.js";
import { StonithDevice } from "./stonith-device.js";

const plugin = definePlugin({
  name: "fence-stonith",
  version: "1.0.0",
  runtimes: ["node"],
  config: StonithConfig,
  register(host, { devices, types, ...programs }) {
    for (const [name, settings] of Object.entries(devices)) {
      host.provide(FenceDevice, name, {
        inject: [Processes, ClusterAccess, Logger],
        create: (processes, cluster, log) =>
          new StonithDevice({
            name,
            settings,
            type: types[name],
            programs,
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
