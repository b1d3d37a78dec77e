// Changes the configuration of a running cluster.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService, Task } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { lazyService, lazyTask } from "../../node/peers/lazy-providers.js";

export const apply: Plugin = definePlugin({
  name: "apply",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "apply", {
      useValue: {
        commands,
        examples: { "plan new.yaml": "show what a changed file would do; `systole apply` applies it" },
      },
    });
    host.provide(
      PeerService,
      "revisions",
      lazyService(async () => (await import("./service.js")).revisionsService),
    );
    host.provide(
      Task,
      "apply",
      lazyTask((context, isAtStart) =>
        // Each change of a plugin starts a new daemon.
        isAtStart && context.model().plugins.some(({ from }) => from?.digest !== undefined)
          ? import("./plugin-folders.js").then(({ copyFoldersTask }) => copyFoldersTask(context))
          : undefined,
      ),
    );
  },
});

export const loadApply = () => import("./plan-and-apply.js");
export const loadRequestApply = () => import("./request-apply.js");
