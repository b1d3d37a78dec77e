// Compares and copies the files of services.
import { definePlugin } from "@systole/sdk";
import { PeerService, Settings, Task } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { settings } from "./settings.js";
import { CommandLine, lazyService, lazyTask, Sync } from "@systole/daemon/internal";

export default definePlugin({
  name: "sync",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "sync", { useValue: { commands } });
    host.provide(Settings, "sync", { useValue: settings });
    host.provide(
      PeerService,
      "sync",
      lazyService(async () => (await import("./sync-service.js")).syncService),
    );
    host.provide(
      Task,
      "sync",
      lazyTask(
        (context) =>
          context.model().sync &&
          import("./sync-service.js").then(({ syncTaskOf }) => {
            // `systole diff` or `doctor` may have created the task while the configuration had no `sync`.
            const task = syncTaskOf(context);
            task.reconfigured();
            return task;
          }),
      ),
    );
    host.provide(Sync, "sync", { useValue: { load: () => import("./for-host.js") } });
  },
});
