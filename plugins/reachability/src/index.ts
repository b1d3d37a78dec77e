// Lets peers ask the address of each group as a client would, and takes a switchover back after which they get no answer.
import { definePlugin } from "@systole/sdk";
import { PeerService, Settings, Task } from "@systole/sdk/daemon";
import { settings } from "./settings.js";
import { lazyService, lazyTask, OperationWrapper, Reachability } from "@systole/daemon/internal";

const askOwners = () => import("./ask-owners.js");

export default definePlugin({
  name: "reachability",
  runtimes: ["node"],
  register(host) {
    host.provide(Settings, "reachability", { useValue: settings });
    host.provide(
      PeerService,
      "reachability",
      lazyService(async () => (await import("./watch.js")).reachabilityService),
    );
    host.provide(
      Task,
      "reachability",
      lazyTask((context) => import("./watch.js").then(({ watchOf }) => watchOf(context))),
    );
    host.provide(OperationWrapper, "reachability", {
      useValue: {
        wrap: (operation, context, proceed) => {
          if (operation.command === "cleanup")
            askOwners()
              .then(({ acceptPorts }) => acceptPorts(operation.name, context))
              .catch(() => undefined);
          return ["move", "standby", "takeover", "ban", "node-mode"].includes(operation.command)
            ? import("./move-on-trial.js").then(
                ({ moveOnTrial }) => moveOnTrial(operation, context, proceed),
                // The code is gone if another version was installed since the daemon started.
                proceed,
              )
            : proceed();
        },
      },
    });
    host.provide(Reachability, "reachability", {
      useValue: {
        blockedPorts: async (context) => (await import("./blocked-ports.js")).blockedPorts(context),
        tcpPorts: async (...about) => (await import("./known-ports.js")).tcpPortsByResource(...about),
        warningsFor: async (...about) => (await askOwners()).warningsFor(...about),
        whyNotListening: async (...about) => (await askOwners()).whyNotListening(...about),
        obstacles: async (context) => (await import("./silences.js")).silencesOf(context).obstacles(),
      },
    });
  },
});
