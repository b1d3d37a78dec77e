// What a program can do with the node that it has created.
import type { ClusterView, Forecaster, LocalView } from "../engine/index.js";
import type {
  AddressGuardView,
  ClusterAccess,
  KeyReport,
  KeyRequest,
  NodeRequest,
  OperatorRequest,
  PlacementRules,
  PlannedAction,
  Plugin,
  QuorumCheck,
  RequestPlan,
  ResourceAgent,
} from "../ports/index.js";
import type { OperationView } from "./agent-operations.js";
import type { ClusterEnd } from "./cluster-end.js";
import type { ClusterModel, PluginUse } from "./cluster-model.js";
import type { Answer } from "./engine-driver.js";
import type { FenceDesk } from "./fencing/node-fencing.js";
import type { Counters, Media } from "./media.js";
import type { ReplicaDesk } from "./replication/replicas.js";
import type { TransportRenewal } from "./running-transports.js";
import type { Departure } from "./succession.js";
import type { ComposedPlugins } from "./compose-plugins.js";

/** A running node, as the program that created it uses it. */
export interface Cluster {
  /** Opens the media and starts the engine. Throws `SystoleError`, and then has released everything. */
  start(signal: AbortSignal): Promise<void>;
  /** `operations`: running operations of agents, the oldest first. */
  view(): ClusterView & { readonly counters: Counters; readonly operations: readonly OperationView[] };
  /** Resolves when the request was completed or refused. */
  request(request: OperatorRequest): Promise<Answer>;
  /** Changes the list of nodes, or the weight or site of a node, on all nodes. Resolves when that was completed or refused. */
  editNodes(request: NodeRequest): Promise<Answer>;
  /** The services of the host, and the providers that were created. */
  readonly composed: Pick<ComposedPlugins, "get">;
  /** The agent of that name, which a group must use. */
  agent(name: string): ResourceAgent;
  /** Why this node cannot serve some resources, by their names, as far as the host has found that out. Replaces the last call. */
  setObstacles(reasons: ReadonlyMap<string, string>): void;
  /** Information about fence devices and past fences. */
  readonly fencing: FenceDesk;
  /** The copies of replicated resources. */
  readonly replicas: ReplicaDesk;
  /** A fence can end in the watchdog, so the engine feeds it, and nothing else may. */
  readonly feedsWatchdog: boolean;
  /** The actions that would follow from these rules. Changes nothing. Undefined: the groups are not placed by rules. */
  preview(placement: PlacementRules): readonly PlannedAction[] | undefined;
  /** As `PolicyMachine.plan`. */
  plan(request: OperatorRequest): RequestPlan | undefined;
  /** Tells what losses would cost as things are now. `fenceFailures`: by node, why its fence would fail. `told`: by peers. Undefined: the policy cannot tell. */
  forecaster(
    fenceFailures?: ReadonlyMap<string, string>,
    told?: readonly LocalView[],
  ): Forecaster | undefined;
  /**
   * Applies a configuration with other groups, resources or rules of placement. Unchanged resources keep running. Throws a `SystoleError` with
   * `details.obstacles` when the change requires a restart of the node; then nothing has changed. `agreed`: the text in the cluster state that is
   * applied.
   */
  reconfigure(model: ClusterModel, plugins: readonly Plugin[], agreed?: string): Promise<void>;
  /** Calls `listener` whenever the cluster state may have changed. Returns a function that ends that. */
  onRecord(listener: () => void): () => void;
  /** Access to the cluster as for a companion. */
  readonly access: ClusterAccess;
  /**
   * Replaces the authenticator by one with the configuration in `use`. Throws a `SystoleError` when that is not possible; then nothing has changed.
   */
  renewAuthenticator(use: PluginUse): Promise<void>;
  /** Replaces the transports of one plugin. Throws a `SystoleError` when that is not possible; then nothing has changed. */
  renewTransports(renewal: TransportRenewal): Promise<void>;
  readonly media: Pick<Media, "otherAddresses" | "sendAlsoTo">;
  /** The state of the address guard. Undefined: there is none. */
  addressGuard(): AddressGuardView | undefined;
  /** Asks every quorum whether it would answer, even if no node needs it now. Never rejects. */
  checkQuorums(): Promise<readonly QuorumCheck[]>;
  /** The keys that seal frames. Undefined: frames are only signed. */
  keys(): KeyReport | undefined;
  /** Resolves when the change was completed, begun or refused. */
  changeKeys(request: KeyRequest): Promise<Answer>;
  /**
   * Ends the work of this daemon without stopping its groups, which the next one adopts. After an answer that is ok the process must end at once.
   * Otherwise nothing has changed.
   */
  depart(how?: Departure): Promise<Answer>;
  /** Resolves when the node has left the cluster and closed everything, after a `stop` request or a violated invariant. */
  readonly ended: Promise<ClusterEnd>;
}
