// Examines in the background whether this node could take over, and reports each change of the list of problems as an event.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService, Task } from "@systole/sdk/daemon";
import { lazyService, lazyTask } from "../../node/peers/lazy-providers.js";

export const readiness: Plugin = definePlugin({
  name: "readiness",
  runtimes: ["node"],
  register(host) {
    host.provide(
      PeerService,
      "readiness",
      lazyService(async () => (await import("./readiness.js")).readinessService),
    );
    host.provide(
      Task,
      "readiness",
      lazyTask((context) => import("./readiness.js").then(({ startReadiness }) => startReadiness(context))),
    );
  },
});
