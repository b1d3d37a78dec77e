// Resource agents for scripts: `heartbeat` for those in resource.d and `lsb` for init scripts.
import { AgentCatalogue, Config, definePlugin, inject, Logger, Processes, ResourceAgent } from "@systole/sdk";
import { InitAgent } from "./init-agent.js";
import { LsbConfig, ScriptAgent, ScriptCatalogue, scriptEnvironment } from "./script-agent.js";
import { heartbeatConvention } from "./status-rule.js";

/** Runs the scripts in resource.d. */
class HeartbeatAgent extends ScriptAgent {
  constructor(
    @inject(Config) config: LsbConfig,
    @inject(Processes) processes: Processes,
    @inject(Logger) log: Logger,
  ) {
    super(config.resourceDirectory, heartbeatConvention, scriptEnvironment(config), processes, log);
  }
}

export default definePlugin({
  name: "agent-lsb",
  version: "1.0.0",
  runtimes: ["node"],
  config: LsbConfig,
  register(host, { resourceDirectory, initDirectory }) {
    host.provide(ResourceAgent, "heartbeat", { useClass: HeartbeatAgent });
    host.provide(ResourceAgent, "lsb", { useClass: InitAgent });
    host.provide(AgentCatalogue, "heartbeat", {
      useValue: new ScriptCatalogue("heartbeat", resourceDirectory),
    });
    host.provide(AgentCatalogue, "lsb", { useValue: new ScriptCatalogue("lsb", initDirectory) });
  },
});
