// Lists and tests the resource agents of this machine.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";

export const agents: Plugin = definePlugin({
  name: "agents",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "agents", {
      useValue: { commands, examples: { "agents list": "show the resource agents of this machine" } },
    });
  },
});
