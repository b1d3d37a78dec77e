// Tries a failover for real, measures the gap that users see, and undoes the fault.
import { join } from "node:path";
import { definePlugin } from "@systole/sdk";
import { PeerService, Task } from "@systole/sdk/daemon";
import { CommandLine, Drills, lazyService, lazyTask, STORED } from "@systole/daemon/internal";
import { commands } from "./commands.js";

export default definePlugin({
  name: "drill",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "drill", { useValue: { commands } });
    host.provide(
      PeerService,
      "drill",
      lazyService(async () => (await import("./drill-scheduler.js")).drillService),
    );
    // A new daemon keeps the time of a planned drill.
    host.provide(
      Task,
      "drill",
      lazyTask((context) =>
        context.machine.files.blocking.exists(join(context.directories.state, STORED.plannedDrill))
          ? import("./drill-scheduler.js").then(({ schedulerOf }) => schedulerOf(context))
          : undefined,
      ),
    );
    host.provide(Drills, "drill", {
      useValue: {
        steps: async (worker, order) =>
          order.owner === worker.host.node
            ? (await import("./faults.js")).faultSteps(worker, order)
            : (await import("./observer.js")).observerSteps(worker, order),
        async ended(job, order, context) {
          const { keepReport, reportOf } = await import("./drill-report.js");
          await keepReport(reportOf(job, order), context);
        },
      },
    });
  },
});
