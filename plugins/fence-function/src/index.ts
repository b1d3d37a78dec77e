/** Provides fence devices that call functions in a cloud, one for each configured name. @packageDocumentation */
import { Clock, definePlugin, FenceDevice, Logger } from "@systole/sdk";
import { LOCAL_KEYS } from "@systole/sdk/node";
import { FunctionConfig, FunctionDevice } from "./function-device.js";

const plugin = definePlugin({
  name: "fence-function",
  version: "1.0.0",
  runtimes: ["node"],
  config: FunctionConfig,
  register(host, { devices }) {
    for (const [name, settings] of Object.entries(devices)) {
      host.provide(FenceDevice, name, {
        inject: [Clock, Logger],
        create: (clock, log) =>
          new FunctionDevice({
            name,
            settings,
            places: LOCAL_KEYS,
            clock,
            log: log.child({ device: name }),
          }),
      });
    }
  },
});

export default plugin;
