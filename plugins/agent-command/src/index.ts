/** The resource agents `command`, which runs shell commands, and `track`, which rates each node by health checks. @packageDocumentation */
import { Clock, definePlugin, Logger, Network, Processes, ResourceAgent } from "@systole/sdk";
import * as v from "valibot";
import { CommandAgent } from "./command-agent.js";
import { Shell, StateFiles } from "./shell.js";
import { TrackAgent } from "./track-agent.js";

const CommandConfig = v.optional(
  v.strictObject({
    /** Records which resources are started. It must be empty after a reboot. */
    directory: v.optional(v.pipe(v.string(), v.startsWith("/")), "/run/systole-commands"),
  }),
  {},
);

const plugin = definePlugin({
  name: "agent-command",
  version: "1.0.0",
  runtimes: ["node"],
  config: CommandConfig,
  register(host, config) {
    const states = new StateFiles(config.directory);
    host.provide(ResourceAgent, "command", {
      inject: [Processes, Logger],
      create: (processes, log) => new CommandAgent(new Shell(processes, log), states),
    });
    host.provide(ResourceAgent, "track", {
      inject: [Processes, Logger, Clock, Network],
      create: (processes, log, clock, { links }) =>
        new TrackAgent({ shell: new Shell(processes, log), states, log, clock, links }),
    });
  },
});

export default plugin;
