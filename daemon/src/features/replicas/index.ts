// What operators do with the copies of a replicated resource: promote one by force, replace the data of one, and restart all in turn.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { OperationWrapper } from "../../node/peers/service.js";
import { lazyService } from "../../node/peers/lazy-providers.js";

export const replicas: Plugin = definePlugin({
  name: "replicas",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "replicas", {
      useValue: {
        commands,
        examples: { "recopy db bravo": "rebuild a replica from the primary's data" },
      },
    });
    host.provide(
      PeerService,
      "replicas",
      lazyService(async () => (await import("./replica-service.js")).replicaService),
    );
    host.provide(
      PeerService,
      "replica-test",
      lazyService(async () => (await import("./test-service.js")).testService),
    );
    host.provide(OperationWrapper, "replicas", {
      useValue: {
        wrap: async (operation, context, proceed) => {
          return operation.command === "restart" && context.handle.status().replication !== undefined
            ? (await import("./rolling-restart.js")).restartCopies(operation, context, proceed)
            : proceed();
        },
      },
    });
  },
});
