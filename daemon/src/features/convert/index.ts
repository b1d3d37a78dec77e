// Converts the configurations of heartbeat, keepalived and Pacemaker.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";

export const convert: Plugin = definePlugin({
  name: "convert",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "convert", {
      useValue: {
        commands,
        examples: { convert: "write systole.yaml from the files of heartbeat, keepalived or Pacemaker" },
      },
    });
  },
});
