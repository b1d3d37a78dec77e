// Shows, tests and uses the fence devices.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine, NodeChecks } from "../../node/ports.js";

export const fence: Plugin = definePlugin({
  name: "fence",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "fence", {
      useValue: {
        commands,
        examples: { "fence list": "show the fence devices, and the nodes that each can switch off" },
      },
    });
    host.provide(NodeChecks, "fence", {
      useValue: {
        checks: ({ machine, runDir }) => [
          { examine: async () => (await import("./device-check.js")).deviceFindings(machine, runDir) },
        ],
      },
    });
  },
});
