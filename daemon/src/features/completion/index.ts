// Completes commands in a shell.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";

export const completion: Plugin = definePlugin({
  name: "completion",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "completion", { useValue: { commands } });
  },
});
