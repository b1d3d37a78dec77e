// Adds a member in a cloud function, which only votes.
import { definePlugin, type Plugin } from "@systole/sdk";
import { Task } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyTask } from "../../node/peers/lazy-providers.js";

export const arbiter: Plugin = definePlugin({
  name: "arbiter",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "arbiter", { useValue: { commands } });
    host.provide(
      Task,
      "arbiter",
      lazyTask((context) => {
        const { arbiter: first } = context.model();
        return (
          first && import("./key-file.js").then(({ deleteFormerKeys }) => deleteFormerKeys(first, context))
        );
      }),
    );
  },
});
