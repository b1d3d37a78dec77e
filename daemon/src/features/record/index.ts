// Shows the cluster state and how the nodes agree on it, and ends its conflicts.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService } from "../../node/peers/lazy-providers.js";

export const record: Plugin = definePlugin({
  name: "record",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "record", { useValue: { commands } });
    host.provide(
      PeerService,
      "record",
      lazyService(async () => (await import("./record-service.js")).recordService),
    );
  },
});
