// Creates, tests and packs plugins, and adds them to a cluster.
import { definePlugin, type Plugin } from "@systole/sdk";
import { PeerService } from "@systole/sdk/daemon";
import { commands } from "./commands.js";
import { CommandLine } from "../../node/ports.js";
import { OperationWrapper } from "../../node/peers/service.js";
import { lazyService } from "../../node/peers/lazy-providers.js";
import { PluginQuestions } from "../../node/config/feature-settings.js";

export const plugin: Plugin = definePlugin({
  name: "plugin",
  runtimes: ["node"],
  register(host) {
    host.provide(CommandLine, "plugin", { useValue: { commands } });
    host.provide(
      PeerService,
      "stuck-groups",
      lazyService(async () => (await import("./stuck-groups.js")).stuckGroupsService),
    );
    host.provide(OperationWrapper, "plugin", {
      useValue: {
        wrap: async (operation, context, proceed) => {
          if (context.handle.plugins?.some(({ supervisor }) => supervisor !== undefined) !== true)
            return proceed();
          const why = await import("./stuck-groups.js").then(
            ({ whyStuck }) => whyStuck(operation, context),
            // The code is gone if another version was installed since the daemon started.
            () => undefined,
          );
          return why === undefined ? proceed() : { ok: false, reason: `nothing was changed: ${why}` };
        },
      },
    });
    host.provide(PluginQuestions, "plugin", {
      useValue: {
        sections: async (...about) =>
          (await import("../../node/plugins/configured-plugins.js")).checkedSections(...about),
        agents: async (...about) =>
          (await import("../../node/plugins/standalone-providers.js")).pluginAgentsOf(...about),
      },
    });
  },
});
