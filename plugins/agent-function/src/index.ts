/** Resource agents and clouds that call functions, each under its name from the configuration. @packageDocumentation */
import { AgentCatalogue, Clock, Cloud, definePlugin, Logger, ResourceAgent } from "@systole/sdk";
import { functionClient } from "@systole/sdk/functions/settings";
import { AgentFunctionConfig, FunctionAgent, FunctionCatalogue } from "./function-agent.js";
import { functionCloud } from "./function-cloud.js";

const plugin = definePlugin({
  name: "agent-function",
  version: "1.0.0",
  runtimes: ["node"],
  config: AgentFunctionConfig,
  register(host, { agents, clouds }) {
    for (const [name, settings] of Object.entries(clouds))
      host.provide(Cloud, name, {
        inject: [Clock, Logger],
        create: (clock, log) => functionCloud(functionClient(settings, clock, log), settings.withinMs),
      });
    for (const [name, settings] of Object.entries(agents)) {
      host.provide(ResourceAgent, name, {
        inject: [Clock, Logger],
        create(clock, log) {
          const agentLog = log.child({ agent: name });
          return new FunctionAgent(functionClient(settings, clock, agentLog), settings, clock, agentLog);
        },
      });
      host.provide(AgentCatalogue, name, {
        inject: [Clock, Logger],
        create: (clock, log) => new FunctionCatalogue(name, functionClient(settings, clock, log), settings),
      });
    }
  },
});

export default plugin;
