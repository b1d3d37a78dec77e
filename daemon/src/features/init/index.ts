// Makes the first node of a cluster, or a first configuration.
import { definePlugin, type Plugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";

export const init: Plugin = definePlugin({
  name: "init",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "init", {
      useValue: { commands, examples: { init: "make this machine the first node of a cluster" } },
    });
  },
});

/** What `add` needs to treat addresses and services as `init` does. */
export const loadResourceRules = () => import("./resource-rules.js");
