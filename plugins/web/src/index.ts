// Answers browsers, load balancers and Prometheus.
import { join } from "node:path";
import { definePlugin } from "@systole/sdk";
import { PeerService, Settings, Task } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { settings } from "./settings.js";
import { CommandLine, GiveBack, lazyService, lazyTask } from "@systole/daemon/internal";

export default definePlugin({
  name: "web",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "web", {
      useValue: {
        commands,
        examples: { "web enable": "serve the web UI, health checks and metrics on every node" },
      },
    });
    host.provide(Settings, "web", { useValue: settings });
    host.provide(
      PeerService,
      "page",
      lazyService(async () => (await import("./ui-service.js")).uiService),
    );
    host.provide(
      PeerService,
      "page-setup",
      lazyService(async () => (await import("./ui-keeper.js")).setupService),
    );
    // The folder is left of a web UI that was disabled while this daemon did not run.
    host.provide(
      Task,
      "web",
      lazyTask((context) =>
        context.model().web !== undefined ||
        context.machine.files.blocking.exists(join(context.directories.run, "web"))
          ? import("./ui-keeper.js").then(({ taskOf }) => taskOf(context))
          : undefined,
      ),
    );
    host.provide(GiveBack, "web", {
      useValue: {
        giveBack: (machine, { haDir, runDir }) =>
          import("./ui-unit.js").then(({ UiUnit }) =>
            new UiUnit(machine, { ha: haDir, run: runDir }).remove(),
          ),
      },
    });
  },
});
