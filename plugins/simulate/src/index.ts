// Shows what the configured cluster would do after faults.
import { definePlugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine, lazyService } from "@systole/daemon/internal";

export default definePlugin({
  name: "simulate",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "simulate", {
      useValue: {
        commands,
        examples: { "simulate --kill NODE": "show what the cluster would do if a node failed" },
      },
    });
    host.provide(
      PeerService,
      "simulate",
      lazyService(async () => (await import("./running-cluster.js")).simulateService),
    );
  },
});
