/** The resource agent `systemd`, which runs systemd units. @packageDocumentation */
import { AgentCatalogue, Clock, definePlugin, Logger, Processes, ResourceAgent } from "@systole/sdk";
import { Systemctl, SystemdUnits } from "@systole/sdk/node";
import * as v from "valibot";
import { UnitAgent, UnitCatalogue } from "./unit-agent.js";

const SystemdConfig = v.optional(
  v.strictObject({
    /** Path of `systemctl`, or a name in PATH. */
    systemctl: v.optional(v.pipe(v.string(), v.minLength(1)), "systemctl"),
  }),
  {},
);

const plugin = definePlugin({
  name: "agent-systemd",
  version: "1.0.0",
  runtimes: ["node"],
  config: SystemdConfig,
  register(host, config) {
    host.provide(ResourceAgent, "systemd", {
      inject: [Processes, Clock, Logger],
      create: (processes, clock, log) =>
        new UnitAgent(new SystemdUnits(processes, clock, log, config.systemctl), processes),
    });
    host.provide(AgentCatalogue, "systemd", {
      inject: [Processes],
      create: (processes) => new UnitCatalogue(new Systemctl(processes, config.systemctl)),
    });
  },
});

export default plugin;
