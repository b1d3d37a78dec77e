// Resource agents for scripts: `heartbeat` for those in resource.d and `lsb` for init scripts.
import { AgentCatalogue, Clock, definePlugin, Logger, Processes, ResourceAgent } from "@systole/sdk";
import { SystemdUnits } from "@systole/sdk/node";
import { InitAgent } from "./init-agent.js";
import { LsbConfig, ScriptAgent, ScriptCatalogue, scriptEnvironment } from "./script-agent.js";
import { heartbeatConvention, lsbConvention } from "./status-rule.js";

const plugin = definePlugin({
  name: "agent-lsb",
  version: "1.0.0",
  runtimes: ["node"],
  config: LsbConfig,
  register(host, config) {
    const environment = scriptEnvironment(config);
    host.provide(ResourceAgent, "heartbeat", {
      inject: [Processes, Logger],
      create: (processes, log) =>
        new ScriptAgent(config.resourceDirectory, heartbeatConvention, environment, processes, log),
    });
    host.provide(ResourceAgent, "lsb", {
      inject: [Processes, Logger, Clock],
      create: (processes, log, clock) => {
        const scripts = (variables = {}): ScriptAgent =>
          new ScriptAgent(
            config.initDirectory,
            lsbConvention,
            { ...environment, ...variables },
            processes,
            log,
          );
        const unredirected = scripts({ SYSTEMCTL_SKIP_REDIRECT: "1" });
        return new InitAgent(
          config.initDirectory,
          scripts(),
          unredirected,
          new SystemdUnits(processes, clock, log),
        );
      },
    });
    host.provide(AgentCatalogue, "heartbeat", {
      inject: [],
      create: () => new ScriptCatalogue("heartbeat", config.resourceDirectory),
    });
    host.provide(AgentCatalogue, "lsb", {
      inject: [],
      create: () => new ScriptCatalogue("lsb", config.initDirectory),
    });
  },
});

export default plugin;
