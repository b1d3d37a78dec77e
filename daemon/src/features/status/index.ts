// Shows the state of the cluster.
import { definePlugin } from "@systole/sdk/define";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import type { Plugin } from "@systole/core/ports";

export const status: Plugin = definePlugin({
  name: "status",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "status", {
      useValue: {
        commands,
        examples: {
          status: "show problems first, then nodes, groups, and why each group is where it is",
          "status --check": "show only the problems, with an exit code for scripts",
          monitor: "show a live view of the cluster",
        },
      },
    });
  },
});

export const loadStatus = () => import("./status.js");
