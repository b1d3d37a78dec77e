// Commands that read the journals and show the causes of events.
import { definePlugin } from "@systole/sdk";
import { commands } from "./commands.js";
import { CommandLine } from "@systole/daemon/internal";
import { Explain } from "./port.js";

export default definePlugin({
  name: "explain",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "explain", {
      useValue: {
        commands,
        examples: {
          "explain web": "show which events brought a group where it is",
          "events --follow": "show events as they happen",
        },
      },
    });
    host.provide(Explain, "explain", { useValue: { load: () => import("./explain.js") } });
  },
});
