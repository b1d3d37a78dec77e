// Moves, stops and restarts groups, and changes nodes and attributes.
import { definePlugin } from "@systole/sdk/define";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import type { Plugin } from "@systole/core/ports";

export const operate: Plugin = definePlugin({
  name: "operate",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "operate", {
      useValue: {
        commands,
        examples: {
          "move web": "move one group to another node",
          "restart nginx": "restart one resource where it runs",
          "ban web bravo": "keep a group off a node until `systole clear web`",
          "disable web": "stop a group and its dependent groups until `systole enable web`",
          standby: "move all groups of this node to other nodes",
          "node add third": "add a node to the cluster",
        },
      },
    });
  },
});
