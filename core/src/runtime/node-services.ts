// The services around a node: those of its host, and those that the node itself offers to its plugins.
import type { Engine } from "../engine/index.js";
import {
  Attributes,
  Clock,
  ClusterAccess,
  ClusterValues,
  Confirmations,
  Logger,
  NodeProblems,
  Processes,
  Pulse,
  SelfReset,
  Store,
  SystoleError,
  type ClusterHappening,
  type ClusterSituation,
  type EngineEvent,
  type Message,
  type OperatorRequest,
  type RuntimeName,
  type SelfObserved,
} from "../ports/index.js";
import type { MediumListener } from "./late-media.js";
import type { PluginLog } from "./agent-text.js";
import { hostService, type HostService } from "./composition.js";
import type { Answer, Driver } from "./engine-driver.js";
import { attributesOf, valuesOf } from "./record-services.js";
import type { ConfirmationDesk } from "./fencing/node-fencing.js";
import type { WatchdogDevice } from "./fencing/watchdog-driver.js";
import type { NotifierQueue } from "./notifications.js";
import type { ReportedProblems } from "./reported-problems.js";
import type { RequestProblem } from "./request-monitors.js";
import type { Succession } from "./succession.js";
import type { AnswersOnPorts, BeforeHandover, Review } from "./agent-operations.js";

/** The services of a host. */
export interface ClusterHost {
  readonly runtime: RuntimeName;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly store: Store;
  readonly processes: Processes;
  readonly randomBytes: (count: number) => Uint8Array;
  readonly observer?: ClusterObserver;
  /** Absent: a node starts only when all its media do. */
  readonly onLateMedium?: MediumListener;
  /** Absent: the machine is not observed. */
  readonly self?: SelfProbe;
  /** Absent: this host has no watchdog. */
  readonly selfReset?: SelfReset;
  readonly watchdog?: WatchdogDevice;
  /** Absent: each daemon begins anew. */
  readonly succession?: Succession;
  /** The node does not become active before it has heard every peer, however long that takes. Absent: it waits for initdead. */
  readonly awaitsPeers?: boolean;
  /** If a peer says at the start that this node was deleted, it does not leave, but waits as with `awaitsPeers`. Absent: false. */
  readonly mayBeDeleted?: boolean;
  /** Absent: events wait for notifiers in memory. */
  readonly notifications?: NotifierQueue;
  /** Absent: resources are monitored by their agents only. */
  readonly requestProblem?: RequestProblem;
  /** For a host that knows more of a service than its agent does. */
  readonly review?: Review;
  readonly beforeHandover?: BeforeHandover;
  readonly answersOnPorts?: AnswersOnPorts;
}

/** Measures the machine on which this node runs. Must not throw or wait. */
export interface SelfProbe {
  look(): Omit<SelfObserved, "carriers">;
}

/** Is informed about the state of this node. Must not throw. */
export interface ClusterObserver {
  /** The engine has sent a status message, so it makes progress. Called at least once per keepalive. */
  pulsed?(): void;
  /** This node has become active. Called once. */
  active?(): void;
  /** This node has stopped all its groups and left. Its plugins have not ended yet. */
  left?(): void;
  /** An event of this node's engine, agents or media. */
  happened?(event: EngineEvent): void;
}

/** The host's services for plugins. */
export function servicesOf(host: ClusterHost): readonly HostService[] {
  return [
    hostService(Clock, host.clock),
    hostService(Logger, host.logger),
    hostService(Store, host.store),
    hostService(Processes, host.processes),
    hostService(SelfReset, host.selfReset ?? NO_WATCHDOG),
  ];
}

const NO_WATCHDOG: SelfReset = { stopFeeding: () => undefined };

/** The services that a node offers to its plugins. They are created before the engine, because plugins are created first. */
export interface NodeServices {
  readonly access: CompanionAccess;
  readonly confirmations: ConfirmationDesk;
  readonly log: PluginLog;
  readonly problems: ReportedProblems;
  readonly pulse: EnginePulse;
}

/** All services that plugins can use: the host's and the node's. */
export function pluginServices(
  host: ClusterHost,
  { access, confirmations, log, problems, pulse }: NodeServices,
): readonly HostService[] {
  return [
    ...servicesOf({ ...host, logger: log.logger }),
    hostService(ClusterAccess, access),
    hostService(Attributes, attributesOf(access)),
    hostService(ClusterValues, valuesOf(access)),
    hostService(Confirmations, confirmations),
    hostService(NodeProblems, problems),
    hostService(Pulse, pulse),
  ];
}

interface RunningNode {
  readonly engine: Engine;
  readonly driver: Driver;
  /** Answers requests of operators. */
  readonly cluster: { request(request: OperatorRequest): Promise<Answer> };
}

type Listener = (happening: ClusterHappening) => void;

/** Gives companions access to a running cluster. Usable as soon as the engine exists. */
export class CompanionAccess implements ClusterAccess {
  private node: RunningNode | undefined;
  private readonly listeners = new Set<Listener>();
  private readonly recordListeners = new Set<() => void>();

  constructor(private readonly log: Logger) {}

  /** Called before companions start, which cannot use the access earlier. */
  open(engine: Engine, driver: Driver, cluster: RunningNode["cluster"]): void {
    this.node = { engine, driver, cluster };
  }

  publish(happening: ClusterHappening): void {
    for (const reason of tell(this.listeners, happening))
      this.log.error("companion.failed", { happening: happening.kind, reason });
  }

  /** The engine has another version of the cluster state. */
  recordChanged(): void {
    for (const reason of tell(this.recordListeners))
      this.log.error("companion.failed", { happening: "record.changed", reason });
  }

  onRecord(listener: () => void): () => void {
    this.recordListeners.add(listener);
    return () => void this.recordListeners.delete(listener);
  }

  view(): ClusterSituation {
    return this.opened().engine.view();
  }

  watch(listener: Listener): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }

  send(message: Message, to?: string): void {
    this.opened().driver.input({ kind: "client.said", message, ...(to !== undefined && { to }) });
  }

  request(request: OperatorRequest): Promise<Answer> {
    return this.opened().cluster.request(request);
  }

  private opened(): RunningNode {
    if (this.node === undefined)
      throw new SystoleError("PLUGIN_START_FAILED", "the cluster was used before its parts were started");
    return this.node;
  }
}

const RINGS_PER_KEEPALIVE = 4;

/** Informs plugins that may only continue while the engine makes progress, and the host's observer. */
export class EnginePulse implements Pulse {
  private readonly listeners = new Set<() => void>();

  private rungAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly host: Pick<ClusterHost, "clock" | "logger" | "observer">,
    readonly timings: NonNullable<Pulse["timings"]>,
  ) {}

  /** A status message was sent, to all nodes or `to` one. A ring wakes the guard, so the number of rings must not grow with that of nodes. */
  ring(to?: string): void {
    const nowMs = this.host.clock.nowMs();
    if (to !== undefined && nowMs - this.rungAtMs < this.timings.keepaliveMs / RINGS_PER_KEEPALIVE) return;
    this.rungAtMs = nowMs;
    this.host.observer?.pulsed?.();
    for (const reason of tell(this.listeners)) this.host.logger.error("pulse.listener-failed", { reason });
  }

  onPulse(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => void this.listeners.delete(listener);
  }
}

/** Calls every listener. Returns their exceptions as text, which have no other effect. */
function tell<News extends unknown[]>(listeners: Iterable<(...news: News) => void>, ...news: News): string[] {
  const failures: string[] = [];
  for (const listener of listeners) {
    try {
      listener(...news);
    } catch (error) {
      failures.push(String(error));
    }
  }
  return failures;
}
