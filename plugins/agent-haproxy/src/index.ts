/** The resource agent `haproxy`. @packageDocumentation */
import { AgentCatalogue, Clock, definePlugin, Logger, Processes, ResourceAgent } from "@systole/sdk";
import { HaproxyAgent } from "./haproxy-agent.js";
import { PARAMETERS } from "./proxy.js";

const description = {
  title: "HAProxy with tests of its configuration, reloads and switchovers that drop no connections",
  text: "Written as haproxy, haproxy::FILE or haproxy::FILE::NAME=VALUE::…; in systole.yaml by name.",
  parameters: PARAMETERS,
  actions: ["start", "stop", "status", "warm", "drain"].map((name) => ({ name })),
};

const catalogue: AgentCatalogue = {
  list: () => Promise.resolve(["native:haproxy"]),
  describe: () => Promise.resolve({ ok: true, description }),
};

const plugin = definePlugin({
  name: "agent-haproxy",
  version: "1.0.0",
  runtimes: ["node"],
  register(host) {
    host.provide(ResourceAgent, "haproxy", {
      inject: [Processes, Logger, Clock],
      create: (processes, log, clock) => new HaproxyAgent(processes, log, clock),
    });
    host.provide(AgentCatalogue, "haproxy", { inject: [], create: () => catalogue });
  },
});

export default plugin;
