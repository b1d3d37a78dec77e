// Composes the cluster from the model: loads its plugins, creates and starts it, with the watchdog and the programs that accompany it.
import {
  createCluster,
  predecessorOf,
  type Cluster,
  type ClusterEnd,
  type ClusterModel,
  type ClusterObserver,
  type NotifierQueue,
} from "@systole/core";
import { errorText } from "@systole/core/errors";
import { isOfPlugin } from "@systole/core/events";
import { loggerOf, type Clock, type Logger, type OperatorRequest, type Plugin } from "@systole/core/ports";
import { EXIT_CODES } from "../kit/exit-codes.js";
import type { Machine } from "../kit/machine.js";
import { storeIn } from "../kit/stored.js";
import { orUndefined } from "../kit/or-undefined.js";
import { withoutSettings } from "./config/feature-settings.js";
import type { ClusterHandle, Review } from "./control/cluster-handle.js";
import { ClientSupervisor } from "./heartbeat/client-programs.js";
import { HeartbeatState } from "./heartbeat/saved-state.js";
import type { DaemonHost, MachineWatchdog } from "./host/daemon-host.js";
import { FoundCopies } from "./host/found-copies.js";
import { GuardedUnits } from "./host/guarded-units.js";
import { clearLeftovers } from "./host/leftover-addresses.js";
import { NewcomerFile } from "./reconfigure/newcomer-file.js";
import { SuccessionFile } from "./host/succession-file.js";
import type { Systemd } from "./host/systemd.js";
import type { Journal } from "./journal/journal.js";
import { JournalWatcher } from "./journal/journal-watcher.js";
import { journalDirectory } from "./journal/read-journal.js";
import { loadEveryPlugin, type KnownPlugins, type LoadedPlugin } from "./plugins/load-plugins.js";
import type { PluginGuard } from "./plugins/plugin-guard.js";
import { AskedChecks, type KeptPlace } from "./status/asked-checks.js";
import { ForecastWatch } from "./status/forecast-watch.js";
import { ReplicationWatch } from "./status/replication-watch.js";
import type { ClusterStatus } from "./status/status-document.js";

export interface ComposeOptions {
  readonly machine: Machine;
  readonly host: Pick<DaemonHost, "self" | "watchdog">;

  /** Where generation, uuid and claims survive a restart, e.g. `/var/lib/systole`. May be missing yet. */
  readonly stateDirectory: string;
  /** Where this daemon leaves its groups to the next one, e.g. `/run/systole`. Absent: it does not. */
  readonly runDirectory?: string;
  /** Where a heartbeat on this machine kept its generation, uuid and list of nodes, e.g. `/var/lib/heartbeat`. May be missing. */
  readonly heartbeatDirectory: string;
  readonly log: Logger;
  /** Aborts when the daemon must stop before its start is complete: give up, and release what was opened. */
  readonly signal: AbortSignal;
  /** Files of the log. */
  readonly logFiles: readonly string[];
  /** Absent: systemd has not started this process. */
  readonly systemd?: Systemd | undefined;
  /** Plugins that are loaded already. */
  readonly known?: KnownPlugins;
  /** Absent: events are not kept. */
  readonly journal?: Journal;
  /** Absent: events for notifiers are queued in memory. */
  readonly notifications?: NotifierQueue;
  /** Gets the loaded plugins before any of them starts, and their faults. */
  readonly guard?: PluginGuard;
}

/** Resolves when every part has started. Throws a `SystoleError` otherwise, with nothing left open. */
export async function composeCluster(model: ClusterModel, options: ComposeOptions): Promise<ClusterHandle> {
  const { known = new Map() } = options;
  const { loaded, model: named } = await loadEveryPlugin(options.machine, model, known);
  options.guard?.watch(loaded);
  const plugins = loaded.map(({ plugin }) => plugin);
  const { machine, runDirectory, stateDirectory } = options;
  const { clock } = machine;
  const succession =
    runDirectory === undefined ? undefined : new SuccessionFile(machine, runDirectory, model);
  const isFirst = predecessorOf(succession, clock) === undefined;
  if (isFirst) await clearLeftovers(options.machine, options.log);
  else options.log.info("daemon.continues", { why: "the last daemon has left its groups running" });
  const companions = new Companions(model, clock, options.log, options);
  const watcher = new JournalWatcher(options.machine, options.journal, clock, model.self);
  const found = new FoundCopies();
  if (isFirst && new NewcomerFile(machine.files, stateDirectory).awaitsPeers()) found.expect(model);
  const hooks: Hooks = {
    reviews: new Set([found.review]),
    beforeHandovers: new Set(),
    portProbes: new Set(),
  };
  try {
    const cluster = await startCluster(
      named,
      plugins,
      clock,
      companions,
      // A daemon that is stopped while it starts must still stop the groups of its predecessor.
      { ...options, succession, ...hooks, ...(!isFirst && { signal: new AbortController().signal }) },
      watcher,
    );
    companions.attach(cluster);
    const checks = new AskedChecks(options.machine, {
      clock,
      places: placesOf(options),
      checkQuorums: () => cluster.checkQuorums(),
    });
    const replication = new ReplicationWatch(cluster.replicas, clock);
    const forecasts = new ForecastWatch(cluster, clock);
    let current = model;
    const status = (): ClusterStatus => ({
      ...replication.addedTo(statusOf(cluster, watcher, checks), current),
      ...(current.cluster !== undefined && { cluster: current.cluster }),
      forecasts,
      silences: silencesOf(cluster, model, clock.nowMs()),
    });
    const reconfigure: ClusterHandle["reconfigure"] = async (next, agreed) => {
      const { loaded: all, model: withNames } = await loadEveryPlugin(options.machine, next, known);
      found.expect(next, current);
      const used = all.map(({ plugin }) => plugin);
      await cluster.reconfigure(withoutSettings(machine.installation, withNames), used, agreed);
      succession?.configured(next);
      current = next;
    };
    const units =
      runDirectory === undefined ? undefined : new GuardedUnits(machine.files, runDirectory, cluster, named);
    const parts = {
      status,
      reconfigure,
      ...hooks,
      guardUnits: (names: readonly string[]) => units?.set(names),
    };
    const handle = handleOf(machine, cluster, companions, watcher, checks, parts);
    return withPlugins({ ...handle, composed: cluster.composed }, loaded, options.guard);
  } catch (error) {
    await closePlugins(loaded);
    companions.abandon();
    throw error;
  }
}

type Hooks = Pick<ClusterHandle, "reviews" | "beforeHandovers" | "portProbes">;

const AWAITS_PEERS =
  "this node is joining, or was removed from its cluster, so it serves nothing until it has reached all its peers; to let it start without them, delete";

async function startCluster(
  model: ClusterModel,
  plugins: readonly Plugin[],
  clock: Clock,
  companions: Companions,
  options: ComposeOptions & Hooks & { readonly succession: SuccessionFile | undefined },
  watcher: JournalWatcher,
): Promise<Cluster> {
  const newcomer = new NewcomerFile(options.machine.files, options.stateDirectory);
  const [awaitsPeers, mayBeDeleted] = [newcomer.awaitsPeers(), newcomer.isInDoubt()];
  if (awaitsPeers) options.log.warn("daemon.awaits-peers", { advice: `${AWAITS_PEERS} ${newcomer.path}` });
  const active = (): void => {
    if (awaitsPeers || mayBeDeleted) newcomer.remove();
    companions.observer.active?.();
  };
  const cluster = await createCluster(withoutSettings(options.machine.installation, model), plugins, {
    runtime: "node",
    clock,
    logger: loggerOf((level, name, fields) => {
      options.log[level](name, fields);
      if (isOfPlugin({ name, fields })) options.journal?.record({ level, name, fields });
    }),
    store: new HeartbeatState(
      options.machine.files,
      storeIn(options.machine.files, options.stateDirectory, (path) => {
        const advice = `the value before it is used; check the disk. The damaged file is kept as ${path}.damaged`;
        options.log.warn("state.damaged", { path, advice });
      }),
      options.heartbeatDirectory,
      // heartbeat keeps its list of nodes only with `autojoin`.
      model.autoJoin === "other" || model.autoJoin === "any",
      (path, reason) => options.log.warn("heartbeat.state-unusable", { path, reason }),
    ),
    processes: options.machine.processes,
    randomBytes: (count) => options.machine.system.randomBytes(count),
    observer: watcher.addedTo({ ...companions.observer, active }),
    awaitsPeers,
    mayBeDeleted,
    self: options.host.self,
    requestProblem: options.machine.sockets.requestProblem,
    review: inTurn(options.reviews, options.log),
    beforeHandover: (resource) => Promise.all([...options.beforeHandovers].map((step) => step(resource))),
    answersOnPorts: async (resource, withinMs) =>
      (await Promise.all([...options.portProbes].map((probe) => probe(resource, withinMs)))).includes(true),
    onLateMedium: (plugin, problem) =>
      problem === undefined ? options.guard?.recovered(plugin) : options.guard?.report(plugin, problem),
    selfReset: { stopFeeding: (reason) => companions.watchdog.stopFeeding(reason) },
    watchdog: companions.watchdog,
    ...(options.notifications !== undefined && { notifications: options.notifications }),
    ...(options.succession !== undefined && { succession: options.succession }),
  });
  watcher.watch(cluster);
  companions.useWatchdog(cluster.feedsWatchdog);
  await cluster.start(options.signal);
  return cluster;
}

function inTurn(reviews: ReadonlySet<Review>, log: Logger): Review {
  const failed = (error: unknown): void =>
    log.error("daemon.service.failed", { service: "review", reason: errorText(error) });
  return async (answered, operation) => {
    let result = answered;
    for (const review of reviews) result = (await review(result, operation).catch(failed)) ?? result;
    return result;
  };
}

function placesOf({ stateDirectory, runDirectory, logFiles }: ComposeOptions): readonly KeptPlace[] {
  return [
    { holds: "state", path: stateDirectory },
    { holds: "journal", path: journalDirectory(stateDirectory) },
    ...(runDirectory === undefined ? [] : [{ holds: "runtime files", path: runDirectory } as const]),
    ...logFiles.map((path) => ({ holds: "log", path }) as const),
  ];
}

const MOVES: readonly OperatorRequest["kind"][] = ["standby", "takeover", "move", "cleanup", "record"];

async function prepareMove(
  cluster: Cluster,
  request: OperatorRequest,
  steps: ClusterHandle["beforeMoves"],
): Promise<void> {
  const hasObstacles = cluster.view().groups.some(({ obstacles }) => obstacles !== undefined);
  await Promise.all([...steps].map((prepare) => prepare(request, hasObstacles)));
}

async function leave(
  cluster: Cluster,
  companions: Companions,
  steps: ClusterHandle["beforeMoves"],
): ReturnType<Cluster["request"]> {
  companions.leaving();
  // No error may prevent a stop.
  await prepareMove(cluster, { kind: "stop" }, steps).catch(() => undefined);
  return cluster.request({ kind: "stop" });
}

function handleOf(
  machine: Machine,
  cluster: Cluster,
  companions: Companions,
  watcher: JournalWatcher,
  checks: AskedChecks,
  { status, reconfigure, ...hooks }: Hooks & Pick<ClusterHandle, "status" | "reconfigure" | "guardUnits">,
): ClusterHandle {
  let leaving: Promise<unknown> | undefined;
  const done = endOf(cluster, companions);
  const problemSources: ClusterHandle["problemSources"] = new Set();
  const beforeMoves: ClusterHandle["beforeMoves"] = new Set();
  const obstacles = new Map<string, ReadonlyMap<string, string>>();
  return {
    spans: watcher.spans,

    status: () => withAlerts(status(), problemSources),
    problemSources,
    beforeMoves,
    ...hooks,
    setObstacles(reasons, feature) {
      obstacles.set(feature, reasons);
      cluster.setObstacles(new Map(obstacles.values().flatMap((all) => all)));
    },
    look: (options) => (options?.onlyDisks === true ? checks.lookAtDisks() : checks.look(options?.anew)),
    request: async (request) => {
      if (request.kind === "stop") return leave(cluster, companions, beforeMoves);
      if (MOVES.includes(request.kind)) await prepareMove(cluster, request, beforeMoves);
      return cluster.request(request);
    },
    fencing: cluster.fencing,
    replicas: cluster.replicas,
    agent: (name) => cluster.agent(name),
    editNodes: (request) => cluster.editNodes(request),
    preview: (placement) => cluster.preview(placement),
    planRequest: (request) => cluster.plan(request),
    reconfigure,
    onRecord: (listener) => {
      cluster.onRecord(() => void machine.process.nextTurn().then(listener));
      watcher.on("configuration.agreed", listener);
    },
    onExpelled: (listener) => {
      watcher.on("node.expelled", listener);
      watcher.on("frame.refused", () => {
        if ("own-key-revoked" in cluster.view().counters.framesRefused) listener();
      });
    },
    access: cluster.access,
    renewKeys: (use) => cluster.renewAuthenticator(use),
    renewTransports: (renewal) => cluster.renewTransports(renewal),
    sendAlsoTo: (node, address) => cluster.media.sendAlsoTo(node, address),
    changeKeys: (request) => cluster.changeKeys(request),
    depart: (how) => cluster.depart(how),
    stop: async () => {
      leaving ??= leave(cluster, companions, beforeMoves);
      await leaving;
      await done;
    },
    done,
  };
}

function closePlugins(loaded: readonly LoadedPlugin[], how?: { atOnce: boolean }): Promise<unknown> {
  return Promise.all(loaded.map(async ({ supervisor }) => supervisor?.close(how)));
}

/** Shows the faults of plugins, and ends their processes with the daemon. */
function withPlugins(
  handle: ClusterHandle,
  loaded: readonly LoadedPlugin[],
  guard: PluginGuard | undefined,
): ClusterHandle {
  handle.problemSources.add(() => guard?.alerts() ?? []);
  const done = handle.done.finally(() => closePlugins(loaded));
  return {
    ...handle,
    done,
    plugins: loaded.map(({ plugin: { name }, configuredAs, supervisor }) => ({
      name,
      configuredAs,
      supervisor,
    })),
    async depart(how) {
      const answer = await handle.depart(how);
      // The next daemon starts processes of its own, which must not work beside these.
      if (answer.ok) await closePlugins(loaded, { atOnce: true });
      return answer;
    },
  };
}

/** Decisions read the status too, so a source that throws would end the daemon. */
function withAlerts(status: ClusterStatus, sources: ClusterHandle["problemSources"]): ClusterStatus {
  return { ...status, alerts: [...sources].flatMap((source) => orUndefined(() => source(status)) ?? []) };
}

function statusOf(cluster: Cluster, watcher: JournalWatcher, { disks, quorums }: AskedChecks): ClusterStatus {
  const { node, nodes, problems, counters, operations, self: health, ...policy } = cluster.view();
  const [keys, addressGuard] = [cluster.keys(), cluster.addressGuard()];
  const sendsFrom = cluster.media.otherAddresses(policy.unheardBy ?? []);
  const observed = { lateBeats: watcher.lateBeats, unserved: watcher.unserved(), disks, quorums };
  const optional = {
    ...(health && { health }),
    ...(keys && { keys }),
    ...(addressGuard && { addressGuard }),
  };
  return { self: node, nodes, policy, problems, counters, sendsFrom, operations, ...observed, ...optional };
}

/** Only with heartbeat's membership is every node heard all the time. */
function silencesOf(
  cluster: Cluster,
  { self, timings, providers }: ClusterModel,
  nowMs: number,
): ReadonlyMap<string, number> {
  const late = cluster
    .view()
    .nodes.flatMap(({ name, state, heardAtMs = nowMs }) =>
      name !== self && state === "active" && nowMs - heardAtMs > timings.warnMs
        ? [[name, Math.round(nowMs - heardAtMs)] as const]
        : [],
    );
  return new Map(providers.membership === "heartbeat" ? late : []);
}

async function endOf({ ended }: Cluster, companions: Companions): ClusterHandle["done"] {
  const { kind, reason, failed } = await companions.end(await ended);
  return { exitCode: failed ? EXIT_CODES.error : exitCodeOfEnd(kind), reason };
}

function exitCodeOfEnd(kind: ClusterEnd["kind"]): number {
  switch (kind) {
    case "left":
      return EXIT_CODES.ok;
    case "stuck":
      return EXIT_CODES.error;
    case "halted":
      return EXIT_CODES.software;
  }
}

/** The watchdog, the programs of ha.cf and the notifications to systemd. They start and end with the node. */
export class Companions {
  readonly observer: ClusterObserver;
  private readonly supervisor: ClientSupervisor;
  readonly watchdog: MachineWatchdog;
  private readonly systemd: Systemd | undefined;
  private cluster: Cluster | undefined;
  private fatalReason: string | undefined;
  private isLeaving = false;
  private isWatchdogPlain = false;

  /** The programs start when the node becomes active. */
  constructor(
    private readonly model: ClusterModel,
    clock: Clock,
    log: Logger,
    {
      machine,
      host,
      systemd,
      runDirectory,
      stateDirectory,
    }: Pick<ComposeOptions, "machine" | "host"> & Partial<ComposeOptions>,
  ) {
    this.systemd = systemd;
    this.watchdog = host.watchdog(model.watchdog?.device, log, runDirectory, stateDirectory);
    this.supervisor = new ClientSupervisor(machine, {
      clients: model.clients ?? [],
      environment: model.clientEnvironment ?? {},
      clock,
      log,
      fatal: (reason) => this.fail(reason),
    });
    const { keepaliveMs } = model.timings;
    warnOfShortDeadtime(this.systemd?.watchdogMs, keepaliveMs, log);
    this.observer = {
      pulsed: () => {
        this.feedWatchdog();
        this.systemd?.pulsed(clock.nowMs(), keepaliveMs, () => this.sentence());
        if (this.isLeaving && this.cluster?.view().operations.length !== 0)
          this.systemd?.stopProgressed(clock.nowMs(), keepaliveMs);
      },
      active: () => this.supervisor.start(),
      // Nothing feeds the device from now on, and the plugins may take longer to end than its timeout.
      left: () => this.watchdog.close(this.fatalReason === undefined),
    };
  }

  /** Called before the node starts. `fences`: the engine decides when the watchdog is fed. Otherwise each pulse feeds it, if one is configured. */
  useWatchdog(fences: boolean): void {
    this.watchdog.fences = fences;
    this.isWatchdogPlain = !fences;
    this.watchdog.disarmLeftover(fences || this.model.watchdog !== undefined);
    this.feedWatchdog();
  }

  private feedWatchdog(): void {
    const { watchdog: use } = this.model;
    if (use !== undefined && this.isWatchdogPlain) this.watchdog.feed(use.timeoutSeconds * 1000);
  }

  /** The cluster, which a failing `failfast` program stops. */
  attach(cluster: Cluster): void {
    this.cluster = cluster;
    this.systemd?.ready();
    if (this.fatalReason !== undefined) void cluster.request({ kind: "stop" });
  }

  /** The node is about to leave. */
  leaving(): void {
    this.isLeaving = true;
    this.systemd?.stopping();
    this.supervisor.leaving();
  }

  /** Ends the programs and closes the watchdog. Returns the end of the cluster, or of the program that failed. */
  async end(end: ClusterEnd): Promise<ClusterEnd & { readonly failed: boolean }> {
    await this.supervisor.stop();
    const failed = this.fatalReason !== undefined;
    this.watchdog.close(end.kind === "left" && !failed);
    return { ...end, reason: this.fatalReason ?? end.reason, failed };
  }

  /** The cluster did not start. A watchdog on which the peers count stays as the last daemon has left it, whose groups may still run. */
  abandon(): void {
    if (this.isWatchdogPlain) this.watchdog.close(true);
  }

  /** What this node does, for `systemctl status`. */
  private sentence(): string {
    const view = this.cluster?.view();
    if (view === undefined) return "starting";
    const own = view.groups
      .filter(({ owner, state }) => owner === view.node && state === "started")
      .map(({ key }) => key);
    return `serves ${own.join(", ") || "nothing"}; ${view.why}`;
  }

  private fail(reason: string): void {
    this.fatalReason = reason;
    this.leaving();
    void this.cluster?.request({ kind: "stop" });
  }
}

/** WatchdogSec must have room for at least two heartbeats. */
function warnOfShortDeadtime(watchdogMs: number | undefined, keepaliveMs: number, log: Logger): void {
  if (watchdogMs === undefined || watchdogMs >= 2 * keepaliveMs) return;
  const advice = `set WatchdogSec to ${Math.ceil((4 * keepaliveMs) / 1000)} or more, or make keepalive shorter`;
  log.warn("systemd.watchdog-hasty", { watchdogMs, keepaliveMs, advice });
}
