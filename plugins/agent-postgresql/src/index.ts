/** The resource agent `postgresql`. @packageDocumentation */
import { AgentCatalogue, Clock, definePlugin, Logger, Processes, ResourceAgent } from "@systole/sdk";
import { PARAMETERS } from "./installation.js";
import { postgresqlAgent } from "./postgresql-agent.js";

const description = {
  title:
    "PostgreSQL 15 or later, with synchronous replication and a failover that loses no acknowledged commit",
  text: "For a group with `promotable`. `systole init --service postgresql` writes all that it needs.",
  parameters: PARAMETERS,
  actions: ["start", "stop", "status", "promote", "demote"].map((name) => ({ name })),
};

const catalogue: AgentCatalogue = {
  list: () => Promise.resolve(["postgresql"]),
  describe: () => Promise.resolve({ ok: true, description }),
};

const plugin = definePlugin({
  name: "agent-postgresql",
  version: "1.0.0",
  runtimes: ["node"],
  register(host) {
    host.provide(ResourceAgent, "postgresql", {
      inject: [Processes, Logger, Clock],
      create: (processes, log, clock) => postgresqlAgent({ processes, log, clock }),
    });
    host.provide(AgentCatalogue, "postgresql", { inject: [], create: () => catalogue });
  },
});

export default plugin;
