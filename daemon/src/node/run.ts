// `systole run`: runs the daemon in the foreground, from reading the configuration to the last line of the log.
import { rmSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import type { ClusterModel } from "@systole/core";
import { logEvent, newEvent } from "@systole/core/events";
import { FileStore, NodeClock } from "@systole/core/node";
import type { Logger } from "@systole/core/ports";
import { EXIT_CODES } from "../kit/exit-codes.js";
import { orUndefined } from "../kit/or-undefined.js";
import type { Terminal } from "../kit/terminal.js";
import { currentBuild, daemonVersion } from "../kit/version.js";
import { composeCluster, type ComposeOptions } from "./compose.js";
import type { Machine } from "./config/local-machine.js";
import { CLIENT_API } from "./config/model-plugins.js";
import { refuseConfiguration } from "./config/problem-text.js";
import { isGood, readConfig, type GoodConfig, type LoadedConfig } from "./config/read-config.js";
import type { Answer, ClusterHandle, DaemonRequests, Restart } from "./control/cluster-handle.js";
import { ControlSockets } from "./control/control-server.js";
import { features } from "./feature.js";
import { answerToStop, StopSignals } from "./host/daemon-stop.js";
import { openLog, type LogOptions, type OpenLog } from "./host/log.js";
import { NewcomerFile } from "./host/newcomer-file.js";
import { keepPriority } from "./host/priority.js";
import { isSucceeded, replaceDaemon } from "./host/replace-daemon.js";
import { Systemd } from "./host/systemd.js";
import { adaptV8ToLoad, noteEvent, noteResources } from "./host/v8-settings.js";
import { GroupNames } from "./journal/group-names.js";
import { Journal, teeToJournal } from "./journal/journal.js";
import type { JournalEntry } from "./journal/journal-entry.js";
import { Outbox, type Receiver } from "./journal/outbox.js";
import { journalDirectory } from "./journal/read-journal.js";
import { newAlert } from "./problems/problems.js";
import { DaemonServices } from "./peers/daemon-services.js";
import { PluginGuard } from "./plugins/plugin-guard.js";
import { runningBy, type ExamineRequest } from "./reconfigure/configuration-change.js";
import { examineInSubprocess } from "./reconfigure/examine-subprocess.js";
import { quorumPath } from "./reconfigure/lineage.js";
import { Reloads } from "./reconfigure/reload.js";
import { RunningConfiguration } from "./reconfigure/running-configuration.js";
import { startingConfiguration, type StartingConfiguration } from "./reconfigure/starting-configuration.js";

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

type SignalName = "SIGINT" | "SIGTERM" | "SIGHUP";

/** The parts of the process that tests replace. */
export interface RunParts {
  readonly compose: (model: ClusterModel, options: ComposeOptions) => Promise<ClusterHandle>;
  readonly machine?: Machine;
  readonly logOptions?: LogOptions;
  /** The environment with systemd's variables. Default: that of the process. */
  readonly environment?: Record<string, string | undefined>;
  /** Returns a function that removes the listener. */
  readonly onSignal: (name: SignalName, listener: () => void) => () => void;
}

const PROCESS_PARTS: RunParts = {
  compose: (model, options) => {
    keepPriority(model.timings.deadMs, options.log);
    adaptV8ToLoad(model.resources.length);
    return composeCluster(model, options);
  },
  onSignal: (name, listener) => {
    process.on(name, listener);
    return () => process.off(name, listener);
  },
};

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
function listenToSignals(parts: RunParts, opened: OpenLog, { log, stop, reload }: SignalActions): () => void {
  const stopAt = (signal: SignalName) => () => {
    logEvent(log(), newEvent("daemon.signal", { signal }));
    stop();
  };
  const ends = [
    parts.onSignal("SIGTERM", stopAt("SIGTERM")),
    parts.onSignal("SIGINT", stopAt("SIGINT")),
    parts.onSignal("SIGHUP", () => {
      opened.reopen();
      logEvent(log(), newEvent("daemon.signal", { signal: "SIGHUP" }));
      reload();
    }),
  ];
  return () => ends.forEach((end) => end());
}

/** Where events are written: the log and the journal. */
interface EventOutputs {
  readonly opened: OpenLog;
  /** Only the daemon that holds the control socket writes to it. */
  readonly journal: Journal;
  /** Delivers the journal's events to their receivers. */
  readonly outbox: Outbox;
  /** The configuration in effect. */
  model: ClusterModel;
  /** Writes to log and journal. */
  readonly log: Logger;
}

function openOutputs(
  { model, logging }: GoodConfig,
  { stateDir }: RunOptions,
  parts: RunParts,
): EventOutputs {
  const names = new GroupNames();
  const journald = {
    node: model.self,
    stream: (parts.environment ?? process.env)["JOURNAL_STREAM"],
    named: (entry: JournalEntry) => names.named(entry, new Set()),
  };
  const opened = openLog(logging, { journald, ...parts.logOptions });
  const directory = journalDirectory(stateDir);
  const journal = new Journal({ directory, node: model.self, clock: new NodeClock(), log: opened.log });
  // The first entry, and one after each change of the configuration, has the resources of every group.
  journal.recent.listen((entry) => void names.learn(entry));
  journal.recent.listen(({ name }) => noteEvent(name));
  const log = teeToJournal(journal, opened.log);
  const outbox = new Outbox({
    node: model.self,
    recent: journal.recent,
    journalDirectory: directory,
    store: new FileStore(stateDir),
    clock: new NodeClock(),
    log,
  });
  return { opened, journal, outbox, log, model };
}

function receiversOf(outputs: EventOutputs): readonly Receiver[] {
  return features().flatMap(({ receivers }) => receivers?.(() => outputs.model) ?? []);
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

type Started = GoodConfig & Omit<StartingConfiguration, "loaded">;

async function serve(
  loaded: Started,
  options: RunOptions,
  parts: RunParts,
  outputs: EventOutputs,
  guard: PluginGuard,
): Promise<number> {
  const { opened, journal, log } = outputs;
  const [stopping, stopSignals] = [new AbortController(), new StopSignals()];
  let handle: ClusterHandle | undefined;
  const succession = (running: ClusterHandle, how?: Restart) => successionOf(running, reloads, journal, how);
  const leave = () => handle && stopCluster(handle, systemd && succession(handle), log);
  const stop = () => {
    stopSignals.received();
    stopping.abort();
    void leave();
  };
  const environment = { ...process.env };
  const systemd = Systemd.find(parts.environment ?? process.env, log);
  let services: DaemonServices | undefined;
  const reloads = reloadsOf(loaded, options, parts, outputs, () => services?.configured());
  let reloadWanted = false;
  const reload = () => {
    if (handle === undefined) return void (reloadWanted = true);
    systemd?.reloading();
    void reloads.all(handle).then(() => systemd?.ready());
  };
  let sockets: ControlSockets | undefined;
  const signalLog = () => (sockets === undefined ? opened.log : log);
  const endListening = listenToSignals(parts, opened, { log: signalLog, stop, reload });
  let result: Answer | undefined;
  try {
    sockets = await openSockets(loaded, options, outputs);
    const running = (handle = await parts.compose(modelToRun(loaded, options), {
      ...storageOptions(options, loaded, opened.log, journal),
      systemd,
      notifications: outputs.outbox.notifiers,
      signal: stopping.signal,
      guard,
    }));
    const restart = (how?: Restart) => replaceDaemon({ ...succession(running, how), environment });
    services = attach(sockets, running, restart, reloads, options, outputs);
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
    await closeOutputs(outputs);
    await sockets?.close(result);
    systemd?.close();
    endListening();
  }
}

function stoppedEarly(log: Logger): number {
  logEvent(log, newEvent("daemon.stopped", { reason: "stopped while starting" }));
  return EXIT_CODES.ok;
}

/** Called while this daemon still holds the socket, because the next daemon resumes the pending alerts. */
async function closeOutputs({ outbox, journal }: EventOutputs): Promise<void> {
  await outbox.close();
  await journal.close();
}

/** From now on commands and peers are answered. */
function attach(
  sockets: ControlSockets,
  handle: ClusterHandle,
  restart: DaemonRequests["restart"],
  reloads: Reloads,
  { haDir, stateDir, runDir }: RunOptions,
  { opened, journal, outbox, log }: EventOutputs,
): DaemonServices {
  handle.problemSources.add(() =>
    outbox
      .refusing()
      .map(({ name, reason }) => newAlert("alerts-not-delivered", [name], { receiver: name, reason })),
  );
  const directories = { ha: resolve(haDir), state: resolve(stateDir), run: resolve(runDir) };
  const model = () => reloads.configuration.model;
  const prepare: DaemonServices["prepare"] = (...what) => services.prepare(...what);
  const { reload, ...others } = reloads.requests(handle, new NewcomerFile(stateDir), stateDir, prepare);
  const requests: DaemonRequests = {
    ...others,
    restart,
    reload: () => {
      opened.reopen();
      outbox.forgetPermanentRefusals();
      return reload();
    },
  };
  const daemon = { handle, requests, model, directories, log, events: journal.recent };
  const services = new DaemonServices(daemon, features(), () => reloads.crcWatch());
  sockets.attach(handle, requests, services);
  return services;
}

function reloadsOf(
  loaded: Started,
  options: RunOptions,
  { machine }: RunParts,
  outputs: EventOutputs,
  reconfigured: () => void,
): Reloads {
  const { journal, outbox, log } = outputs;
  const configuration = new RunningConfiguration({
    options: loadOptions(options),
    running: { ...runningBy(loaded), agreed: loaded.agreed },
    lineage: loaded.lineage,
    stateDirectory: options.stateDir,
    examine:
      machine === undefined
        ? examineInSubprocess
        : async (request) => (await import("./reconfigure/examine.js")).examine(request, machine),
    log,
    holds: (model) => {
      logConfigured(journal, model, "daemon.groups");
      outputs.model = model;
      noteResources(model.resources.length);
      outbox.use(model, receiversOf(outputs));
      reconfigured();
    },
  });
  return new Reloads(log, loaded, configuration);
}

/** `succession`: systemd may start another daemon, which adopts the groups. This process then ends at once. */
async function stopCluster(
  handle: ClusterHandle,
  succession: ReturnType<typeof successionOf> | undefined,
  log: Logger,
): Promise<void> {
  if (succession !== undefined && (await isSucceeded(succession, log))) process.exit(EXIT_CODES.ok);
  await handle.stop().catch((error: unknown) => log.error("daemon.stop.failed", { error }));
}

/** What this daemon needs to hand over to its successor. */
function successionOf(handle: ClusterHandle, reloads: Reloads, journal: Journal, how: Restart = {}) {
  return {
    obstacle: () => reloads.obstacleToRestart(how.ignoresEdits),
    depart: async () => {
      await reloads.configuration.settled();
      const answer = await handle.depart(how);
      // Replacing the daemon is how an operator applies other quorum settings.
      if (answer.ok) orUndefined(() => rmSync(quorumPath(dirname(reloads.configuration.path))));
      return answer;
    },
    writeFinalEntry: () => journal.writeFinalEntry(newEvent("daemon.replaced", {})),
  };
}

/** Opens the control sockets first and then the journal: until this daemon holds the socket, another one may be writing to the journal. */
async function openSockets(
  { model, security }: GoodConfig,
  { runDir: runDirectory, haDir }: RunOptions,
  outputs: EventOutputs,
): Promise<ControlSockets> {
  const { journal, outbox, log } = outputs;
  const version = daemonVersion();
  const shared = {
    version,
    build: currentBuild(),
    log,
    readers: security.readers,
    operators: security.operators,
    events: journal.recent,
  };
  const sockets = await ControlSockets.open({ runDirectory, ...shared });
  journal.begin();
  // `systole explain` reads only the journal, so the nodes and groups are written into it.
  logConfigured(journal, model);
  const fields = { node: model.self, version, pid: process.pid, haDir, runDir: resolve(runDirectory) };
  logEvent(log, newEvent("daemon.starting", fields));
  outbox.begin(model, receiversOf(outputs));
  return sockets;
}

function storageOptions(
  { stateDir, runDir: runDirectory }: RunOptions,
  { logging }: GoodConfig,
  log: Logger,
  journal: Journal,
): Omit<ComposeOptions, "signal"> {
  // Heartbeat's directory is a sibling of the state directory: /var/lib/heartbeat beside /var/lib/systole.
  const heartbeatDirectory = join(dirname(resolve(stateDir)), "heartbeat");
  const logFiles = [logging.logFile, logging.debugFile].filter((path) => path !== undefined);
  return { stateDirectory: stateDir, runDirectory, heartbeatDirectory, log, logFiles, journal };
}

function logConfigured(
  journal: Journal,
  model: ClusterModel,
  name: "daemon.configured" | "daemon.groups" = "daemon.configured",
): void {
  const groups = model.groups.map(({ key, home, resources }) => {
    return { key, home, resources: resources.map(({ name }) => name) };
  });
  logEvent(journal.logger, newEvent(name, { nodes: model.nodes, groups }));
}

function loadOptions({ haDir, node, insecure }: RunOptions): ExamineRequest["options"] {
  return {
    haDirectory: haDir,
    ...(node !== undefined && { node }),
    ...(insecure === true && { insecure: true }),
  };
}

/** Resolves to the exit code when the daemon has ended. Throws a `SystoleError` when it cannot start. */
export async function run(
  options: RunOptions,
  terminal: Terminal,
  parts: RunParts = PROCESS_PARTS,
): Promise<number> {
  const load = { ...loadOptions(options), machine: parts.machine };
  // The state of a deleted node is void, and it serves nothing before its peers accept it.
  const { loaded, ...shared }: StartingConfiguration = new NewcomerFile(options.stateDir).exists()
    ? { loaded: await readConfig(load) }
    : await startingConfiguration(load, options.stateDir);
  if (!isGood(loaded))
    return refuseConfiguration(loaded, terminal.err, "the daemon was not started, because ");
  const outputs = openOutputs(loaded, options, parts);
  const { opened, journal } = outputs;
  const before = openResources();
  const guard = new PluginGuard(opened.log);
  const crashed = (error: Error) => {
    if (guard.survives(error)) return;
    opened.log.error("daemon.crashed", { error, stack: error.stack });
    journal.writeFinalEntry(newEvent("daemon.crashed", { reason: String(error) }));
    process.stderr.write(`${error.stack ?? String(error)}\n`);
    process.exit(EXIT_CODES.software);
  };
  process.on("uncaughtException", crashed);
  try {
    logWarnings(loaded, opened.log);
    const exitCode = await serve({ ...loaded, ...shared }, options, parts, outputs, guard);
    const thirdParty = guard.plugins.flatMap(({ sdkRange, plugin }) =>
      sdkRange === undefined ? [] : plugin.name,
    );
    const resources = await stayingOpen(before);
    // The process ends in any case.
    if (Object.keys(resources).length > 0)
      opened.log.warn("daemon.left-open", { resources, outsidePlugins: thirdParty });
    return exitCode;
  } catch (error) {
    opened.log.error("daemon.failed", { error });
    throw error;
  } finally {
    process.off("uncaughtException", crashed);
    await opened.close();
  }
}

/** A socket, pipe or file that is being closed needs some turns of the event loop to disappear. */
const CLOSING = { looks: 25, everyMs: 10 } as const;

/** Counts, by name, the timers and sockets that were opened since `before`, and that nothing closes. */
export async function stayingOpen(before: OpenResources): Promise<Readonly<Record<string, number>>> {
  for (let looks = 1; ; looks += 1) {
    // A timer counts as open until its callback has returned.
    await nextTurn();
    const resources = leftOpen(before, openResources());
    if (Object.keys(resources).length === 0 || looks === CLOSING.looks) return resources;
    await pause(CLOSING.everyMs);
  }
}

type OpenResources = ReadonlyMap<string, number>;

/** Counts the open resources by the names that Node.js gives them: `Timeout`, `TCPSocketWrap`. */
export function openResources(): OpenResources {
  const counts = new Map<string, number>();
  for (const kind of process.getActiveResourcesInfo()) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  return counts;
}

/** Counts, by name, the resources that were opened since `before` and are still open. */
export function leftOpen(before: OpenResources, now: OpenResources): Readonly<Record<string, number>> {
  const more = [...now].map(([kind, count]) => [kind, count - (before.get(kind) ?? 0)] as const);
  // A request to the file system ends by itself, and the log may still be writing its last line.
  return Object.fromEntries(more.filter(([kind, count]) => count > 0 && !kind.startsWith("FSReq")));
}
