/** Pacemaker's command-line programs, as far as resource agents and the handlers of DRBD call them. @packageDocumentation */
import {
  AgentPrograms,
  Attributes,
  Clock,
  ClusterAccess,
  definePlugin,
  Logger,
  NodeProblems,
} from "@systole/sdk";
import { PacemakerPrograms, ProgramsConfig } from "./pacemaker-programs.js";

const plugin = definePlugin({
  name: "api-pacemaker",
  version: "1.0.0",
  runtimes: ["node"],
  config: ProgramsConfig,
  register(host, config) {
    host.provide(AgentPrograms, "pacemaker", {
      inject: [ClusterAccess, Attributes, NodeProblems, Clock, Logger],
      create: (cluster, attributes, problems, clock, log) =>
        new PacemakerPrograms(config, { cluster, attributes, problems, clock, log }),
    });
  },
});

export default plugin;
