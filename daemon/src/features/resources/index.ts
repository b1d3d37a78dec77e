// Adds addresses and services to a running cluster, and removes them.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService } from "../../node/peers/lazy-providers.js";

export const resources: Plugin = definePlugin({
  name: "resources",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "resources", { useValue: { commands } });
    host.provide(
      PeerService,
      "losses",
      lazyService(async () => (await import("./losses-of-nodes.js")).lossesService),
    );
    host.provide(
      PeerService,
      "used-data",
      lazyService(async () => (await import("./used-data.js")).usedDataService),
    );
  },
});

export type { ChangeOptions, FileChange } from "./file-change.js";
export const loadFileChange = () => import("./file-change.js");
