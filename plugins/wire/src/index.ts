// Decodes the messages of the cluster.
import { definePlugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "@systole/daemon/internal";

export default definePlugin({
  name: "wire",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "wire", {
      useValue: { commands, examples: { "wire sniff eth0": "show the cluster's messages on an interface" } },
    });
  },
});
