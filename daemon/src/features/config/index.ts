// Explains the keys of systole.yaml, and shows their values.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";

export const config: Plugin = definePlugin({
  name: "config",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "config", {
      useValue: { commands, examples: { "config explain KEY": "show what a key of systole.yaml means" } },
    });
  },
});
