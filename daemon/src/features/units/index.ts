// Keeps systemd and the cluster from working against each other on the units of resources.
import { definePlugin, type Plugin } from "@systole/sdk";
import { Task } from "@systole/sdk/daemon";
import { lazyTask } from "../../node/peers/lazy-providers.js";
import { NodeChecks } from "../../node/ports.js";

export const units: Plugin = definePlugin({
  name: "units",
  runtimes: ["node"],
  register(host) {
    host.provide(
      Task,
      "units",
      lazyTask((context) => import("./unit-watch.js").then(({ UnitWatch }) => new UnitWatch(context))),
    );
    host.provide(NodeChecks, "units", {
      useValue: {
        checks: ({ machine }) => [
          {
            examine: async (signal) =>
              (await import("./replaced-programs.js")).replacedPrograms(machine, signal),
          },
        ],
      },
    });
  },
});
