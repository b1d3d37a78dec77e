// The parts of a daemon, each with the parts that it needs. The container creates them; run.ts starts and stops them.
import { resolve } from "node:path";
import { errorText } from "@systole/core/errors";
import { loggerOf } from "@systole/core/ports";
import type { ClusterModel } from "@systole/core";
import { newEvent, logEvent } from "@systole/core/events";
import { definePart } from "@systole/core/parts";
import type { Machine } from "../kit/machine.js";
import { secretNames } from "../kit/secret-names.js";
import { storeIn } from "../kit/stored.js";
import { ownToken } from "../kit/token.js";
import type { ComposeOptions } from "./compose.js";
import type { MachineFacts } from "./config/machine-facts.js";
import type { GoodConfig } from "./config/read-config.js";
import type { ClusterHandle } from "./control/cluster-handle.js";
import type { DaemonHost } from "./host/daemon-host.js";
import { GroupNames } from "./journal/group-names.js";
import { Journal, teeToJournal } from "./journal/journal.js";
import { Outbox, type Receiver } from "./journal/outbox.js";
import { journalDirectory } from "./journal/read-journal.js";
import { type KnownPlugins, loadPlugins } from "./plugins/load-plugins.js";
import { PluginGuard } from "./plugins/plugin-guard.js";
import { runningBy, type ExamineRequest } from "./reconfigure/configuration-change.js";
import { Examinations } from "./reconfigure/examine-subprocess.js";
import { Reloads } from "./reconfigure/reload.js";
import { RunningConfiguration } from "./reconfigure/running-configuration.js";
import { type Directories, SecretFiles } from "./reconfigure/secret-files.js";
import type { StartingConfiguration } from "./reconfigure/starting-configuration.js";
import { Receivers } from "@systole/sdk/daemon";
import { type Lookup, Providers, registerConfigured } from "./plugins/daemon-providers.js";

export interface RunOptions {
  readonly haDir: string;
  readonly stateDir: string;
  readonly runDir: string;
  readonly node?: string;
  /** Accepts the authentication method crc. */
  readonly insecure?: boolean;
  /** False: programs for heartbeat cannot connect. There is one socket for them on a machine. */
  readonly clientApi?: boolean;
}

/** The configuration with which a daemon starts. `model` has the links to the secret files, and `written` the operator's paths. */
export type Started = GoodConfig & Omit<StartingConfiguration, "loaded"> & { readonly written: ClusterModel };

/** The daemon's machine, and what a program that embeds it may replace. */
export interface Environment {
  readonly machine: Machine;
  readonly host: DaemonHost;
  readonly compose?: (model: ClusterModel, options: ComposeOptions) => Promise<ClusterHandle>;
  /** With these, a configuration is examined in the daemon's own process. */
  readonly facts?: MachineFacts | undefined;
}

export const Environment = ownToken<Environment>("environment");
export const Options = ownToken<RunOptions>("options");
export const Started = ownToken<Started>("started");

const Names = definePart([], () => new GroupNames());

export const LogPart = definePart(
  [Environment, Started, Names],
  ({ machine, host }, { logging, model }, names) => {
    const opened = host.openLog(logging, model.self, (entry) => names.named(entry, new Set()));
    return {
      ...opened,
      log: loggerOf((level, name, fields) => opened.log[level](name, secretNames(machine).masked(fields))),
    };
  },
);

export const GuardPart = definePart(
  [Environment, LogPart],
  ({ machine }, { log }) => new PluginGuard(machine, log),
);

/** Only the daemon that holds the control socket writes to it. */
export const JournalPart = definePart(
  [Environment, Options, Started, LogPart, Names],
  ({ machine, host }, { stateDir }, { model }, { log }, names) => {
    const journal = new Journal(machine, {
      directory: journalDirectory(stateDir),
      node: model.self,
      clock: machine.clock,
      log,
    });
    // The first entry, and one after each change of the configuration, has the resources of every group.
    journal.recent.listen((entry) => void names.learn(entry));
    journal.recent.listen(({ name }) => host.tuning?.noteEvent(name));
    return journal;
  },
);

/** Writes to the log and the journal. */
export const EventsPart = definePart([JournalPart, LogPart], (journal, { log }) =>
  teeToJournal(journal, log),
);

/** Delivers the journal's events to their receivers. */
export const OutboxPart = definePart(
  [Environment, Options, Started, JournalPart, EventsPart],
  ({ machine }, { stateDir }, { model }, { recent }, log) =>
    new Outbox(machine, {
      node: model.self,
      recent,
      journalDirectory: journalDirectory(stateDir),
      store: storeIn(machine.files, stateDir),
      clock: machine.clock,
      log,
    }),
);

/** The plugins of the program, and after `load` the configured ones too. The node starts with the same `known` plugins. */
export const PluginsPart = definePart([Environment, Started], ({ machine }, { model }) => {
  const all = machine.installation.plugins.map((one) => new Providers(one));
  const known: KnownPlugins = new Map();
  const load = async (): Promise<void> => {
    const plugins = model.plugins.filter(({ from }) => from !== undefined);
    const { loaded } = await loadPlugins(machine, { ...model, plugins }, known);
    for (const { plugin, configuredAs } of loaded.filter(({ sdkRange }) => sdkRange !== undefined))
      await registerConfigured(plugin, plugins.find(({ use }) => use === configuredAs)?.with).then(
        (registered) => all.push(new Providers(registered)),
        // The start of the node reports a plugin that fails here.
        () => undefined,
      );
  };
  return { all, known, load };
});

/** The model that is in effect, and what follows it. */
export const InEffect = definePart(
  [Environment, Started, PluginsPart, LogPart],
  ({ machine }, { model }, plugins, { log }) => {
    const current = {
      model,
      changed: (): void => undefined,
      receivers: (): readonly Receiver[] =>
        plugins.all.flatMap((providers) => {
          try {
            return receiversOf(
              providers,
              providers.lookup(machine, () => current.model),
            );
          } catch (error) {
            log.error("daemon.service.failed", { service: providers.plugin.name, reason: errorText(error) });
            return [];
          }
        }),
    };
    return current;
  },
);

function receiversOf(providers: Providers, lookup: Lookup): readonly Receiver[] {
  return providers
    .of(Receivers)
    .flatMap((one) => providers.get<Receivers>(one, lookup).list())
    .map((one) => ({
      ...one,
      kind: "alert",
      // The methods of a class are not copied.
      wants: one.wants.bind(one),
      send: one.send.bind(one),
      ...(one.isSuperseded && { isSuperseded: one.isSuperseded.bind(one) }),
    }));
}

export const ExaminationsPart = definePart([Environment], ({ machine }) => new Examinations(machine));

export const ReloadsPart = definePart(
  [Environment, Options, Started, JournalPart, OutboxPart, EventsPart, InEffect, ExaminationsPart],
  ({ machine, host, facts }, options, loaded, journal, outbox, log, current, examinations) => {
    const configuration = new RunningConfiguration(machine, {
      options: loadOptions(options),
      running: { ...runningBy(loaded), model: loaded.written, start: loaded.start },
      revision: loaded.revision,
      secrets: loaded.start && new SecretFiles(machine.files, directoriesOf(options)),
      examine: async (request) =>
        facts === undefined
          ? examinations.examine(request)
          : (await import("./reconfigure/examine.js")).examine(machine, request, facts),
      log,
      holds: (model) => {
        logConfigured(journal, model, "daemon.groups");
        current.model = model;
        host.tuning?.noteResources(model.resources.length);
        outbox.use(model, current.receivers());
        current.changed();
      },
    });
    return new Reloads(machine, log, loaded, configuration);
  },
);

export function logConfigured(
  journal: Journal,
  model: ClusterModel,
  name: "daemon.configured" | "daemon.groups" = "daemon.configured",
): void {
  const groups = model.groups.map(({ key, home, resources }) => {
    return { key, home, resources: resources.map(({ name }) => name) };
  });
  logEvent(journal.logger, newEvent(name, { nodes: model.nodes, groups }));
}

export function loadOptions({ haDir, node, insecure }: RunOptions): ExamineRequest["options"] {
  return {
    haDirectory: haDir,
    ...(node !== undefined && { node }),
    ...(insecure === true && { insecure: true }),
  };
}

export function directoriesOf({ haDir, stateDir, runDir }: RunOptions): Directories {
  return { ha: resolve(haDir), state: resolve(stateDir), run: resolve(runDir) };
}
