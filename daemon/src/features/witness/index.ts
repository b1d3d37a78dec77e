// Runs a third vote for clusters of two nodes.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService } from "../../node/peers/lazy-providers.js";

export const witness: Plugin = definePlugin({
  name: "witness",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "witness", {
      useValue: { commands, examples: { "witness --help": "run a third vote for a cluster of two nodes" } },
    });
    host.provide(
      PeerService,
      "witness",
      lazyService(async () => (await import("./witness-service.js")).witnessService),
    );
  },
});
