// Collects an archive of all nodes for support.
import { definePlugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine, lazyService } from "@systole/daemon/internal";

export default definePlugin({
  name: "report",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "report", {
      useValue: { commands, examples: { report: "write one archive of all nodes for support" } },
    });
    host.provide(
      PeerService,
      "report",
      lazyService(async () => (await import("./report-service.js")).reportService),
    );
  },
});
