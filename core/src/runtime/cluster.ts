// A running node of a cluster. Connects the engine with the configured media, agents, fence devices, quorums, notifiers and stores.
import {
  DEFAULT_FENCING_RULES,
  type ClusterView,
  type Engine,
  Forecaster,
  type LocalView,
} from "../engine/index.js";
import { typed } from "../events/index.js";
import {
  Notifier,
  textField,
  type AddressGuard,
  type AddressGuardView,
  type ClusterAccess,
  type EngineEvent,
  type KeyReport,
  type KeyRequest,
  type NodeRequest,
  type OperatorRequest,
  type PlacementRules,
  type RequestPlan,
  type Plugin,
  type Sealer,
  ResourceAgent,
} from "../ports/index.js";
import { Operations, stopAllResources } from "./agent-operations.js";
import type { Cluster } from "./cluster-api.js";
import { type ClusterEnd, leftCleanly, leftStuck } from "./cluster-end.js";
import type { ClusterModel, PluginUse } from "./cluster-model.js";
import { composeNode, renewedAuthenticator } from "./compose-node.js";
import type { ComposedPlugins } from "./compose-plugins.js";
import type { Recipient } from "./delivery-queue.js";
import { Driver, type Answer } from "./engine-driver.js";
import { EventLog } from "./event-log.js";
import { fencingBy } from "./fencing/fencing-config.js";
import { NodeFencing, type FenceDesk } from "./fencing/node-fencing.js";
import { WatchdogDriver } from "./fencing/watchdog-driver.js";
import type { Media, Outgoing } from "./media.js";
import {
  composeEngine,
  fenceDevicesOf,
  mediaOf,
  mediumNames,
  networkOf,
  quorumsOf,
  resourcesOf,
  restoredFrom,
  SEED_BYTES,
  sealerOf,
  storeOf,
  type Restored,
} from "./node-parts.js";
import type { ClusterHost, NodeServices } from "./node-services.js";
import { QueueInMemory, recipientOf, type NotifierQueue, type QueuedEvent } from "./notifications.js";
import { Obstacles } from "./obstacles.js";
import { Quorums } from "./quorums.js";
import { attributesOf, valuesOf } from "./record-services.js";
import { Replicas } from "./replication/replicas.js";
import { ResultBatches } from "./result-batches.js";
import { RunningAgents, RunningConfiguration } from "./running-configuration.js";
import { RunningTransports } from "./running-transports.js";
import { nextIdentity, StateWriter, type Identity } from "./saved-state.js";
import { SelfWatch } from "./self-watch.js";
import { CANNOT_DEPART, type Departure, predecessorOf, Successor, type Predecessor } from "./succession.js";
import { UnwelcomeSenders } from "./unwelcome-senders.js";

/** Composes a node. Throws a `SystoleError` with all problems in `details.problems`. Opens nothing yet. */
export async function createCluster(
  model: ClusterModel,
  plugins: readonly Plugin[],
  host: ClusterHost,
): Promise<Cluster> {
  const { composed, services } = await composeNode(model, plugins, host);
  const nameForUuid = model.uuidFrom === "nodename" ? model.self : undefined;
  const store = storeOf(model, composed);
  const predecessor = predecessorOf(host.succession, host.clock);
  const identity = await nextIdentity(
    store,
    host.clock.wallMs(),
    host.randomBytes,
    nameForUuid,
    predecessor?.generation,
  );
  const restored = await restoredFrom(store);
  return new RunningCluster(model, plugins, host, composed, identity, restored, services, predecessor);
}

class RunningCluster implements Cluster {
  readonly ended: Promise<ClusterEnd>;
  readonly access: ClusterAccess;
  readonly onRecord: Cluster["onRecord"] = (listener) => this.services.access.onRecord(listener);
  readonly checkQuorums: Cluster["checkQuorums"] = () => this.quorums.check();
  readonly setObstacles: Cluster["setObstacles"] = (reasons) => this.obstacles.setOfHost(reasons);
  readonly renewTransports: Cluster["renewTransports"] = (renewal) => this.transports.renew(renewal);
  private readonly engine: Engine;
  private readonly driver: Driver;
  private readonly successor: Successor;
  readonly media: Media;
  readonly replicas: Replicas;
  private readonly transports: RunningTransports;
  private readonly sealer: Sealer | undefined;
  private readonly agents: RunningAgents;
  private readonly configuration: RunningConfiguration;
  private readonly operations: Operations;
  private readonly fencingOthers: NodeFencing;
  private readonly watchdog: WatchdogDriver | undefined;
  private readonly quorums: Quorums;
  private readonly selfWatch: SelfWatch;
  private readonly obstacles: Obstacles;
  private readonly notifications: NotifierQueue;
  private readonly notifiers: readonly Recipient<QueuedEvent>[];
  private readonly state: StateWriter;
  private readonly nodeState: StateWriter;
  private readonly events: EventLog;
  private readonly unwelcome = new UnwelcomeSenders();
  /** Names of all normal nodes, this one included. */
  private nodeNames: ReadonlySet<string>;
  private end: (end: ClusterEnd) => void = () => undefined;

  constructor(
    private readonly model: ClusterModel,
    private readonly plugins: readonly Plugin[],
    private readonly host: ClusterHost,
    readonly composed: ComposedPlugins,
    identity: Identity,
    restored: Restored,
    private readonly services: NodeServices,
    predecessor: Predecessor | undefined,
  ) {
    this.ended = new Promise((resolve) => (this.end = resolve));
    this.events = new EventLog(host.logger, host.clock);
    this.state = new StateWriter(storeOf(model, composed), "policy", host.logger, host.clock);
    this.nodeState = new StateWriter(storeOf(model, composed), "nodes", host.logger, host.clock);
    this.engine = composeEngine({
      model,
      composed,
      identity,
      restored,
      predecessor,
      awaitsPeers: host.awaitsPeers,
      mayBeDeleted: host.mayBeDeleted,
      fits: (message, whole) => this.media.fits(message, whole),
      seedBytes: host.randomBytes(SEED_BYTES),
      quorums: quorumsOf(model, composed),
      confirmsSaves: true,
    });
    this.successor = this.composeSuccessor(identity);
    this.nodeNames = namesOf(this.engine.view());
    this.agents = new RunningAgents(composed, host, services);
    this.replicas = this.composeReplicas();
    this.configuration = new RunningConfiguration(model, this.agents, host, this.replicas);
    this.operations = this.composeOperations();
    this.fencingOthers = this.composeFencing(restored.fencing);
    this.watchdog = this.composeWatchdog();
    this.quorums = this.composeQuorums();
    this.selfWatch = this.watchOverSelf();
    this.obstacles = this.watchObstacles();
    this.notifications = host.notifications ?? new QueueInMemory(model.self, host.clock, host.logger);
    this.notifiers = (model.providers.notifiers ?? []).map((name) =>
      recipientOf(name, composed.get(Notifier, name), host.clock),
    );
    this.sealer = sealerOf(model, composed);
    this.media = this.composeMedia();
    this.transports = new RunningTransports({ model, plugins, host, composed, services, media: this.media });
    this.driver = this.composeDriver();
    services.access.open(this.engine, this.driver, this);
    this.access = services.access;
    host.logger.info("node.identity", { node: model.self, generation: identity.generation });
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.composed.start(signal);
    await this.transports.reach(this.model, this.plugins);
    this.notifications.open(this.notifiers);
    this.driver.start();
    this.watchdog?.start();
    await this.selfWatch.start();
    this.obstacles.follow(resourcesOf(this.model, this.agents));
  }

  agent(name: string): ResourceAgent {
    return this.agents.get(ResourceAgent, name);
  }

  view(): ReturnType<Cluster["view"]> {
    const { operations } = this;
    const view = this.engine.view();
    const reported = this.services.problems.sentences();
    return {
      ...view,
      nodes: this.media.withPossibleLinks(view.nodes),
      ...(reported.length > 0 && { problems: [...(view.problems ?? []), ...reported] }),
      counters: this.media.counters(),
      // There may be a thousand, and most callers want the groups.
      get operations() {
        return operations.views();
      },
    };
  }

  async request(request: OperatorRequest): Promise<Answer> {
    const refusal = this.configuration.refusalOf(request, this.engine.view());
    const answer = (refusal && (await refusal)) ?? (await this.driver.request(request));
    if (request.kind === "fence-confirm" && answer.ok) this.services.confirmations.confirm(request.node);
    return answer;
  }

  async depart({ mayStartAnew = false, peersKeepaliveMs }: Departure = {}): Promise<Answer> {
    await this.state.settled();
    await this.nodeState.settled();
    // The next daemon repeats checks and drains.
    const busy = this.operations.views().find(({ action }) => action !== "status" && action !== "drain");
    if (busy !== undefined)
      return {
        ok: false,
        reason: `${busy.action} ${busy.resource} is under way; try again when it has ended`,
      };
    const { node, groups } = this.engine.view();
    const isFree = mayStartAnew && groups.every(({ owner }) => owner !== node);
    if (!this.successor.prepare(undefined, peersKeepaliveMs) && !isFree)
      return { ok: false, reason: CANNOT_DEPART };
    this.driver.stop();
    return { ok: true, reason: "the groups stay as they are, and the next daemon adopts them" };
  }

  get fencing(): FenceDesk {
    return this.fencingOthers.desk;
  }

  get feedsWatchdog(): boolean {
    return this.watchdog !== undefined;
  }

  editNodes(request: NodeRequest): Promise<Answer> {
    return this.driver.editNodes(request);
  }

  preview(placement: PlacementRules): ReturnType<Cluster["preview"]> {
    return this.engine.preview(placement);
  }

  plan(request: OperatorRequest): RequestPlan | undefined {
    return this.engine.plan(request);
  }

  forecaster(
    fenceFailures: ReadonlyMap<string, string> = new Map(),
    told?: readonly LocalView[],
  ): Forecaster | undefined {
    const { engine, quorums, replicas } = this;
    const picture = engine.picture?.({
      votings: quorums.votings(),
      silence: quorums.silence(),
      fenceFailures,
    });
    return picture && new Forecaster(picture, (resource, loss) => replicas.forecast(resource, loss), told);
  }

  async reconfigure(model: ClusterModel, plugins: readonly Plugin[], agreed?: string): Promise<void> {
    const edits = this.configuration.nodeEdits(model);
    this.driver.input(await this.configuration.change(model, plugins, agreed));
    this.obstacles.follow(resourcesOf(model, this.agents));
    for (const edit of edits) await this.driver.editNodes(edit);
    await this.transports.reach(model, plugins);
  }

  async renewAuthenticator(use: PluginUse): Promise<void> {
    this.media.authenticate(await renewedAuthenticator(this.model, this.plugins, this.host, use));
  }

  addressGuard(): AddressGuardView | undefined {
    return networkOf(this.model, this.composed)?.guard?.view();
  }

  keys(): KeyReport | undefined {
    return this.sealer === undefined || this.sealer.mode === "off" ? undefined : this.sealer.keys();
  }

  changeKeys(request: KeyRequest): Promise<Answer> {
    const none = {
      ok: false,
      reason: "packets are not encrypted here; docs/guides/keys.md says how to begin",
    };
    const isPointless = this.keys() === undefined && request.kind === "rotate";
    return (isPointless ? undefined : this.sealer?.change(request)) ?? Promise.resolve(none);
  }

  private composeMedia(): Media {
    return mediaOf(this.model, this.composed, {
      received: (link, message) => this.driver.input({ kind: "frame.received", link, message }),
      hinted: (link, node) => this.driver.input({ kind: "link.hinted", link, node }),
      isNode: (name) => this.nodeNames.has(name) || name in (this.engine.view().record?.deleted ?? {}),
      unreadable: (from, reason) => {
        const input = this.unwelcome.unreadable(
          from,
          reason,
          this.configuration.model,
          this.host.clock.nowMs(),
        );
        if (input !== undefined) this.driver.input(input);
      },
      event: (event) => this.sift(event, (sifted) => this.record(sifted)),
    });
  }

  private composeSuccessor({ generation }: Identity): Successor {
    const { engine, host, model, composed } = this;
    let known: AddressGuard | undefined;
    const guard = (): AddressGuard | undefined => (known ??= networkOf(model, composed)?.guard);
    return new Successor(host.succession, generation, { engine, clock: host.clock, guard });
  }

  private composeFencing(restored: unknown): NodeFencing {
    const { model, composed, host, services } = this;
    return new NodeFencing({
      self: model.self,
      host: { ...host, store: storeOf(model, composed) },
      config: model.fencing ?? fencingBy(model.providers.fenceDevices ?? [], DEFAULT_FENCING_RULES),
      devices: fenceDevicesOf(model, composed),
      confirmations: services.confirmations,
      restored,
      nodes: () => [...namesOf(this.engine.view())].filter((name) => name !== model.self),
      isHeard: (node) =>
        this.engine.view().nodes.some(({ name, state }) => name === node && state === "active"),
      event: (event) => this.emit(event),
      report: (id, result, how) => this.driver.input({ kind: "fence.reported", id, result, how }),
    });
  }

  private composeReplicas(): Replicas {
    const { model, composed, host, services } = this;
    return new Replicas({
      clock: host.clock,
      processes: host.processes,
      store: storeOf(model, composed),
      attributes: attributesOf(services.access),
      values: valuesOf(services.access),
      model: () => this.configuration.model,
      view: () => this.engine.view(),
      event: (event) => this.emit(event),
    });
  }

  private composeWatchdog(): WatchdogDriver | undefined {
    const { model, composed, host } = this;
    return WatchdogDriver.of(model, fenceDevicesOf(model, composed), host, (input) =>
      this.driver.input(input),
    );
  }

  private composeOperations(): Operations {
    const { host, model } = this;
    const results = new ResultBatches({
      clock: host.clock,
      resourceCount: () => this.operations.resources.size,
      input: (input) => this.driver.input(input),
    });
    return new Operations({
      clock: host.clock,
      node: model.self,
      keepaliveMs: model.timings.keepaliveMs,
      resources: this.configuration.targets,
      report: (id, result, expectsMore) => results.add(id, result, expectsMore),
      done: (event) => this.record(event),
      processes: host.processes,
      review: host.review,
      beforeHandover: host.beforeHandover,
      answersOnPorts: host.answersOnPorts,
      processEnded: (resource) => this.driver.input({ kind: "process.ended", resource }),
    });
  }

  private composeDriver(): Driver {
    return new Driver(this.engine, this.host.clock, {
      send: ({ message, links, to, whole }) => {
        const type = textField(message, "t");
        if (type?.startsWith("NS_") !== true) this.successor.prepare(type);
        this.media.send(message, links, to, whole);
        if (type === "status") this.services.pulse.ring(to);
      },
      runAgent: (id, order) => this.operations.run(id, order),
      beforeTick: () => this.selfWatch.lookIfSoonDue(),
      cancelAgent: (id) => this.operations.cancel(id),
      fence: (id, node, why, terms) => this.fencingOthers.request(id, node, why, terms),
      watchdog: (effect) => this.watchdog?.perform(effect),
      askQuorum: (id, question) => this.quorums.ask(id, question),
      checkQuorum: (id) => this.quorums.checkOutside(id),
      callWitness: (witness, call) => this.quorums.witnesses.call(witness, call),
      persist: (state, onSaved) => {
        this.state.save(state, onSaved);
        if (onSaved !== undefined) this.services.access.recordChanged();
      },
      persistNodes: (state) => {
        this.nodeNames = namesOf(this.engine.view());
        this.nodeState.save(state);
      },
      event: (event) => {
        if (isOwnStart(event, this.model.self)) this.host.observer?.active?.();
        if (event.name.startsWith("message.")) this.media.countRefused(event.name.slice("message.".length));
        this.fencingOthers.hear(event);
        this.replicas.hear(event);
        this.sift(event, (sifted) => this.emit(sifted));
      },
      happened: (happening) => this.services.access.publish(happening),
      left: (clean, goodbye) =>
        void this.close(clean ? leftCleanly : leftStuck(this.engine.view().groups), goodbye),
      stepped: () => this.replicas.look(),
      halt: (violations) => void this.halt(violations),
    });
  }

  private composeQuorums(): Quorums {
    const { model, composed, host } = this;
    return new Quorums({
      clock: host.clock,
      quorums: quorumsOf(model, composed),
      deadMs: model.timings.deadMs,
      report: (id, answers) => this.driver.input({ kind: "quorum.reported", id, answers }),
      input: (input) => this.driver.input(input),
    });
  }

  private sift(event: EngineEvent, report: (event: EngineEvent) => void): void {
    const sifted = this.unwelcome.sift(event, this.host.clock.nowMs());
    if (sifted !== undefined) report(sifted);
  }

  private emit(event: EngineEvent): void {
    this.record(event);
    this.notifications.add?.(event);
  }

  private record(event: EngineEvent): void {
    this.events.write(event);
    this.host.observer?.happened?.(event);
  }

  private watchOverSelf(): SelfWatch {
    const { model, composed, host } = this;
    return new SelfWatch({
      clock: host.clock,
      log: host.logger,
      everyMs: model.timings.keepaliveMs,
      media: mediumNames(model, composed),
      probe: host.self,
      network: networkOf(model, composed),
      observed: (observed) => this.driver.input({ kind: "self.observed", observed }),
    });
  }

  private watchObstacles(): Obstacles {
    return new Obstacles({
      clock: this.host.clock,
      isCutOff: () => this.selfWatch.isCutOff(),
      input: (input) => this.driver.input(input),
      event: (event) => this.emit(event),
    });
  }

  /** The engine is in an inconsistent state, so its groups are stopped without it. */
  private async halt(violations: readonly string[]): Promise<void> {
    this.successor.renounce();
    this.host.logger.error("engine.invariant-failed", { violations });
    await stopAllResources(this.model, this.operations, this.host.logger);
    await this.close({ kind: "halted", reason: violations.join("; ") });
  }

  private async close(end: ClusterEnd, goodbye: readonly Outgoing[] = []): Promise<void> {
    this.successor.renounce();
    if (end.kind === "left") this.host.observer?.left?.();
    this.watchdog?.close();
    this.selfWatch.close();
    this.obstacles.close();
    this.operations.close();
    await this.replicas.close();
    await this.media.close(this.host.clock, goodbye);
    await this.fencingOthers.close();
    this.quorums.close();
    await this.notifications.close();
    try {
      await this.state.settled();
      await this.nodeState.settled();
      const { signal } = new AbortController();
      await this.agents.stop(signal);
      await this.transports.stop(signal);
      await this.composed.stop(signal);
    } catch (error) {
      this.host.logger.error("plugins.stop-failed", { reason: String(error) });
    }
    this.end(end);
  }
}

function namesOf({ nodes }: ClusterView): ReadonlySet<string> {
  return new Set(nodes.filter(({ kind }) => kind === "normal").map(({ name }) => name));
}

function isOwnStart(event: EngineEvent, self: string): boolean {
  const { name, fields } = typed(event);
  return name === "node.changed" && fields.node === self && fields.to === "active";
}
