// Sends incidents and events to programs, webhooks and mail addresses.
import { definePlugin, Logger, type Plugin, Store } from "@systole/sdk";
import {
  Command,
  Configuration,
  LocalNode,
  Machine,
  Peers,
  PeerService,
  Receivers,
  Settings,
  Task,
} from "@systole/sdk/daemon";
import type { IncidentTask } from "./incidents/incident-task.js";
import { receivers } from "./receivers.js";
import { settings, wantsIncidents } from "./settings.js";

const HELP = `
systole.yaml lists the programs, webhooks and mail addresses below \`alerts\`. docs/guides/monitoring.md is the guide.

Examples:
  systole alerts test              send a test to each, and show what it answers
  systole config explain alerts    show the keys
`;

const plugin: Plugin = definePlugin({
  name: "alerts",
  runtimes: ["node"],
  register(host) {
    // Undefined: no receiver of this node wants incidents, or the daemon is starting.
    let task: IncidentTask | undefined;
    host.provide(Settings, "alerts", { inject: [], create: () => settings });
    host.provide(Receivers, "alerts", {
      inject: [Machine, Configuration],
      create: (machine, configuration) => ({
        list: () => receivers(machine, configuration, () => task?.incidents),
      }),
    });
    host.provide(PeerService, "incidents", {
      inject: [],
      create: () => ({ answer: async (note, _signal, from) => task?.exchange(from, note) }),
    });
    host.provide(Task, "incidents", {
      inject: [Machine, Configuration, LocalNode, Peers, Store, Logger],
      create(...services) {
        const [machine, configuration, node, peers, store, log] = services;
        const follow = async (isAtStart: boolean): Promise<void> => {
          if (task !== undefined || !wantsIncidents(configuration)) return;
          const { startIncidents } = await import("./incidents/incident-task.js");
          task = await startIncidents({ machine, configuration, node, peers, store, log }, isAtStart);
        };
        return {
          start: () => follow(true),
          reconfigured: () => follow(false),
          stop: async () => task?.stop(),
        };
      },
    });
    host.provide(Command, "alerts", {
      inject: [],
      create: () => ({
        summary: "try the programs, webhooks and mail addresses that are told of events",
        help: HELP,
      }),
    });
    host.provide(Command, "alerts test", {
      inject: [Machine, Configuration],
      create: (machine, configuration) => ({
        summary: "send a harmless alert to each receiver, and show what it answers; the daemon need not run",
        run: async (call) => (await import("./test-alerts.js")).testAlerts(machine, configuration, call),
      }),
    });
  },
});

export default plugin;

export type { AlertReceiver } from "./settings.js";
