/** Resource agents that call cloud functions, each under its name from the configuration. @packageDocumentation */
import { AgentCatalogue, Clock, definePlugin, Logger, ResourceAgent } from "@systole/sdk";
import { functionClient } from "@systole/sdk/functions/settings";
import { AgentFunctionConfig, FunctionAgent, FunctionCatalogue } from "./function-agent.js";

const plugin = definePlugin({
  name: "agent-function",
  version: "1.0.0",
  runtimes: ["node"],
  config: AgentFunctionConfig,
  register(host, { agents }) {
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
