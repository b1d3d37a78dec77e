// Keeps which node served each group when, and shows it.
import { definePlugin } from "@systole/sdk";
import { PeerService, Task } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine, lazyService, lazyTask } from "@systole/daemon/internal";
import { History } from "./port.js";

export default definePlugin({
  name: "history",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "history", {
      useValue: {
        commands,
        examples: { history: "show which node served when, and what happened in the last day" },
      },
    });
    host.provide(
      PeerService,
      "history",
      lazyService(async () => (await import("./history-service.js")).historyService),
    );
    host.provide(
      Task,
      "history",
      lazyTask((context) => import("./history-service.js").then(({ taskOf }) => taskOf(context))),
    );
    host.provide(History, "history", { useValue: { load: () => import("./history-document.js") } });
  },
});
