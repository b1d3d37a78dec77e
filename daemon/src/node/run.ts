// `systole run`: runs the daemon in the foreground, from reading the configuration to the last line of the log.
import { dirname, join, resolve } from "node:path";
import type { ClusterModel } from "@systole/core";
import { Parts } from "@systole/core/parts";
import { logEvent, newEvent } from "@systole/core/events";
import type { Logger } from "@systole/core/ports";
import { EXIT_CODES } from "../kit/exit-codes.js";
import type { Machine } from "../kit/machine.js";
import type { Terminal } from "../kit/terminal.js";
import { currentBuild } from "../kit/version.js";
import { migrateState } from "../migrate/migrate.js";
import { composeCluster } from "./compose.js";
import { CLIENT_API } from "./config/model-plugins.js";
import { refuseConfiguration } from "./config/problem-text.js";
import { isGood, type GoodConfig, type LoadedConfig } from "./config/read-config.js";
import type { Answer, ClusterHandle, DaemonRequests, Restart } from "./control/cluster-handle.js";
import { ControlSockets } from "./control/control-server.js";
import { controlSocketPath } from "./control/run-directory.js";
import { refuseWhenRunning } from "./control/socket-claim.js";
import type { OpenLog } from "./host/daemon-host.js";
import { answerToStop, StopSignals } from "./host/daemon-stop.js";

import { NewcomerFile } from "./reconfigure/newcomer-file.js";
import { isSucceeded, replaceDaemon } from "./host/replace-daemon.js";
import { Systemd } from "./host/systemd.js";
import type { Journal } from "./journal/journal.js";
import {
  type RunOptions,
  Environment,
  LogPart,
  JournalPart,
  EventsPart,
  ExaminationsPart,
  ReloadsPart,
  OutboxPart,
  Started,
  Options,
  logConfigured,
  InEffect,
  GuardPart,
  loadOptions,
  PluginsPart,
  directoriesOf,
} from "./parts.js";
import { newAlert } from "./problems/problems.js";
import { DaemonServices } from "./daemon-services.js";
import type { Reloads } from "./reconfigure/reload.js";
import { SecretFiles } from "./reconfigure/secret-files.js";
import { startingConfiguration } from "./reconfigure/starting-configuration.js";
import type { DaemonContext } from "./peers/service.js";

function logWarnings({ problems }: LoadedConfig, log: Logger): void {
  for (const { code, file, line, message } of problems)
    log.warn("config.warning", { code, file, line, message });
}

interface SignalActions {
  readonly log: () => Logger;
  readonly stop: () => void;
  readonly reload: () => void;
}

/** SIGTERM and SIGINT stop the daemon. SIGHUP reopens the log files and reads the configuration again. */
function listenToSignals(
  machine: Machine,
  opened: OpenLog,
  { log, stop, reload }: SignalActions,
): () => void {
  const stopAt = (signal: "SIGTERM" | "SIGINT") => () => {
    logEvent(log(), newEvent("daemon.signal", { signal }));
    stop();
  };
  const ends = [
    machine.process.onSignal("SIGTERM", stopAt("SIGTERM")),
    machine.process.onSignal("SIGINT", stopAt("SIGINT")),
    machine.process.onSignal("SIGHUP", () => {
      opened.reopen();
      logEvent(log(), newEvent("daemon.signal", { signal: "SIGHUP" }));
      reload();
    }),
  ];
  return () => ends.forEach((end) => end());
}

function modelToRun({ model }: GoodConfig, { clientApi }: RunOptions): ClusterModel {
  if (clientApi !== false) return model;
  const companions = model.providers.companions?.filter((name) => name !== CLIENT_API) ?? [];
  return {
    ...model,
    plugins: model.plugins.filter(({ use }) => use !== CLIENT_API),
    providers: { ...model.providers, companions },
  };
}

async function serve(parts: Parts): Promise<number> {
  const { machine, host } = parts.get(Environment);
  const [opened, journal, log, reloads] = [
    parts.get(LogPart),
    parts.get(JournalPart),
    parts.get(EventsPart),
    parts.get(ReloadsPart),
  ];
  const [stopping, stopSignals] = [new AbortController(), new StopSignals(machine.clock)];
  let handle: ClusterHandle | undefined;
  const succession = (running: ClusterHandle, how?: Restart) => successionOf(running, reloads, journal, how);
  const leave = () => handle && stopCluster(machine, handle, systemd && succession(handle), log);
  const stop = () => {
    stopSignals.received();
    stopping.abort();
    void leave();
  };
  const environment = { ...machine.process.env };
  // Not to the journal, where an entry before its `begin` would look like the last one of a daemon that has died.
  const systemd = Systemd.find(machine, host, opened.log);
  let services: DaemonServices | undefined;
  let reloadWanted = false;
  const reload = () => {
    if (handle === undefined) return void (reloadWanted = true);
    systemd?.reloading();
    void reloads.all(handle).then(() => systemd?.ready());
  };
  let sockets: ControlSockets | undefined;
  const signalLog = () => (sockets === undefined ? opened.log : log);
  const endListening = listenToSignals(machine, opened, { log: signalLog, stop, reload });
  let result: Answer | undefined;
  try {
    sockets = await openSockets(parts);
    const running = (handle = await startNode(parts, systemd, stopping.signal));
    const restart = (how?: Restart) =>
      replaceDaemon(machine, host, { ...succession(running, how), environment });
    services = attach(parts, sockets, running, restart);
    if (stopping.signal.aborted) void leave();
    else if (reloadWanted) reload();
    const end = await stopSignals.endOf(running);
    logEvent(log, newEvent("daemon.stopped", { ...end }));
    result = answerToStop(running.status(), end);
    return end.exitCode;
  } catch (error) {
    if (stopping.signal.aborted && handle === undefined && sockets !== undefined) return stoppedEarly(log);
    if (sockets !== undefined) journal.record(newEvent("daemon.failed", { reason: String(error) }));
    throw error;
  } finally {
    await services?.close();
    // While this daemon still holds the socket, because the next daemon resumes the pending alerts.
    await parts.get(OutboxPart).close();
    await journal.close();
    await sockets?.close(result);
    await parts.get(ExaminationsPart).close();
    systemd?.close();
    endListening();
  }
}

/** Opens the control sockets first and then the journal: until this daemon holds the socket, another one may be writing to the journal. */
async function openSockets(parts: Parts): Promise<ControlSockets> {
  const { machine } = parts.get(Environment);
  const { model, security } = parts.get(Started);
  const { runDir: runDirectory, haDir } = parts.get(Options);
  const [journal, log, version] = [
    parts.get(JournalPart),
    parts.get(EventsPart),
    machine.installation.version(),
  ];
  const { readers, operators } = security;
  const sockets = await ControlSockets.open(machine, {
    runDirectory,
    version,
    build: currentBuild(machine.installation),
    log,
    readers,
    operators,
    events: journal.recent,
  });
  journal.begin();
  // `systole explain` reads only the journal, so the nodes and groups are written into it.
  logConfigured(journal, model);
  const fields = {
    node: model.self,
    version,
    pid: machine.process.pid,
    haDir,
    runDir: resolve(runDirectory),
  };
  logEvent(log, newEvent("daemon.starting", fields));
  await parts.get(PluginsPart).load();
  parts.get(OutboxPart).begin(model, parts.get(InEffect).receivers());
  return sockets;
}

function startNode(parts: Parts, systemd: Systemd | undefined, signal: AbortSignal): Promise<ClusterHandle> {
  const { machine, host, compose = composeCluster } = parts.get(Environment);
  const [options, loaded, { log }] = [parts.get(Options), parts.get(Started), parts.get(LogPart)];
  host.tuning?.start(loaded.model, log);
  return compose(modelToRun(loaded, options), {
    machine,
    host,
    log,
    systemd,
    signal,
    stateDirectory: options.stateDir,
    runDirectory: options.runDir,
    // Heartbeat's directory is a sibling of the state directory: /var/lib/heartbeat beside /var/lib/systole.
    heartbeatDirectory: join(dirname(resolve(options.stateDir)), "heartbeat"),
    logFiles: [loaded.logging.logFile, loaded.logging.debugFile].filter((path) => path !== undefined),
    journal: parts.get(JournalPart),
    notifications: parts.get(OutboxPart).notifiers,
    guard: parts.get(GuardPart),
    known: parts.get(PluginsPart).known,
  });
}

/** From now on commands and peers are answered. */
function attach(
  parts: Parts,
  sockets: ControlSockets,
  handle: ClusterHandle,
  restart: DaemonRequests["restart"],
): DaemonServices {
  const { machine } = parts.get(Environment);
  const directories = directoriesOf(parts.get(Options));
  const [outbox, reloads, log] = [parts.get(OutboxPart), parts.get(ReloadsPart), parts.get(EventsPart)];
  handle.problemSources.add(() =>
    outbox
      .refusing()
      .map(({ name, reason }) => newAlert("alerts-not-delivered", [name], { receiver: name, reason })),
  );
  const model = () => reloads.configuration.model;

  const { reload, ...others } = reloads.requests(
    handle,
    new NewcomerFile(machine.files, directories.state),
    directories.state,
    (): DaemonContext => services.context,
  );
  const requests: DaemonRequests = {
    ...others,
    restart,
    reload: () => {
      parts.get(LogPart).reopen();
      outbox.forgetPermanentRefusals();
      return reload();
    },
  };
  const daemon = {
    machine,
    parts,
    handle,
    requests,
    model,
    directories,
    log,
    events: parts.get(JournalPart).recent,
  };
  const services = new DaemonServices(daemon, parts.get(PluginsPart).all, () => reloads.crcWatch());
  parts.get(InEffect).changed = () => services.configured();
  sockets.attach(handle, requests, services);
  return services;
}

function stoppedEarly(log: Logger): number {
  logEvent(log, newEvent("daemon.stopped", { reason: "stopped while starting" }));
  return EXIT_CODES.ok;
}

/** `succession`: systemd may start another daemon, which adopts the groups. This process then ends at once. */
async function stopCluster(
  machine: Machine,
  handle: ClusterHandle,
  succession: ReturnType<typeof successionOf> | undefined,
  log: Logger,
): Promise<void> {
  if (succession !== undefined && (await isSucceeded(machine, succession, log)))
    return machine.process.exit(EXIT_CODES.ok);
  await handle.stop().catch((error: unknown) => log.error("daemon.stop.failed", { error }));
}

/** What this daemon needs to hand over to its successor. */
function successionOf(handle: ClusterHandle, reloads: Reloads, journal: Journal, how: Restart = {}) {
  return {
    depart: () => reloads.depart(handle, how),
    writeFinalEntry: () => journal.writeFinalEntry(newEvent("daemon.replaced", {})),
  };
}

/** Resolves to the exit code when the daemon has ended. Throws a `SystoleError` when it cannot start. */
export async function runNode(around: Environment, options: RunOptions, terminal: Terminal): Promise<number> {
  const { machine, host, facts } = around;
  const load = { ...loadOptions(options), facts };
  const [directories, environment] = [directoriesOf(options), { ...machine.process.env }];
  const expectUnused = (): Promise<unknown> => refuseWhenRunning(machine, controlSocketPath(options.runDir));
  await migrateState(machine.files, options.stateDir, { haDirectory: directories.ha, expectUnused });
  const { loaded, ...shared } = await startingConfiguration(machine, load, directories, expectUnused);
  if (!isGood(loaded))
    return refuseConfiguration(loaded, terminal.err, "the daemon was not started, because ");
  const model = shared.start
    ? new SecretFiles(machine.files, directories).linked(loaded.model)
    : loaded.model;
  const parts = new Parts()
    .with(Environment, around)
    .with(Options, options)
    .with(Started, { ...loaded, ...shared, model, written: loaded.model });
  const [opened, guard] = [parts.get(LogPart), parts.get(GuardPart)];
  const leftOpen = host.countOpen();
  const endCatching = host.onCrash((error) => {
    if (guard.survives(error)) return;
    opened.log.error("daemon.crashed", { error, stack: error.stack });
    parts.get(JournalPart).writeFinalEntry(newEvent("daemon.crashed", { reason: String(error) }));
    terminal.err.write(`${error.stack ?? String(error)}\n`);
    machine.process.exit(EXIT_CODES.software);
  });
  try {
    logWarnings(loaded, opened.log);
    const exitCode = await serve(parts);
    const thirdParty = guard.plugins.flatMap(({ sdkRange, plugin }) =>
      sdkRange === undefined ? [] : plugin.name,
    );
    const resources = await leftOpen();
    // The process ends in any case.
    if (Object.keys(resources).length > 0)
      opened.log.warn("daemon.left-open", { resources, outsidePlugins: thirdParty });
    return exitCode;
  } catch (error) {
    opened.log.error("daemon.failed", { error });
    // The next daemon finds the mark of the candidate, and starts with the current revision.
    if (shared.probation?.isStarted === true && shared.probation.failure === undefined)
      host.execute(environment);
    throw error;
  } finally {
    endCatching();
    await opened.close();
  }
}
