/** The model of a cluster, and the runtime that drives it. @packageDocumentation */
export {
  asciiJson,
  everyNodeBut,
  firstOnes,
  unsupportedRelease,
  contradictionsIn,
  type Contradiction,
  meets,
  DEFAULT_FENCING_RULES,
  predecessors,
  undisturbed,
  readSavedNodes,
  RECOVERY_DEFAULTS,
  savedNodes,
  type ClusterView,
  Forecaster,
  type GroupForecast,
  type Loss,
  type LocalView,
  type RulesPath,
  type SavedNode,
  type SavedNodes,
} from "./engine/index.js";
export { SECRET_WORDS, secretsIn } from "./ports/masking.js";
export { HANDOVER_WAIT_MS, type OperationView } from "./runtime/agent-operations.js";
export { blueprintOf, type Blueprint, type EngineLife } from "./runtime/blueprint.js";
export { HOST_SDK_VERSION, inspectComposition, isPlugin, ofCluster } from "./runtime/check-plugins.js";
export * from "./runtime/cluster-model.js";
export { DELIVERY_LIMITS, DeliveryQueue, type Delivered, type Recipient } from "./runtime/delivery-queue.js";
export type { NotifierQueue, QueuedEvent } from "./runtime/notifications.js";
export { createCluster } from "./runtime/cluster.js";
export type { Cluster } from "./runtime/cluster-api.js";
export { REPORT_PREFIX } from "./runtime/replication/cluster-facts.js";
export { permitCopy } from "./runtime/replication/saved-note.js";
export type { TransportRenewal } from "./runtime/running-transports.js";
export { agentsAlone, checkCluster, composeAlone, composePlugins } from "./runtime/compose-node.js";
export type { ComposedPlugins } from "./runtime/compose-plugins.js";
export {
  hostService,
  type Composition,
  type HostService,
  type PluginEntry,
  type PluginProblem,
  type RequiredPort,
} from "./runtime/composition.js";
export type { Answer } from "./runtime/engine-driver.js";
export type { ClusterEnd } from "./runtime/cluster-end.js";
export { EventLog } from "./runtime/event-log.js";
export type { FenceStep } from "./runtime/fencing/fence-devices.js";
export type { FenceRecord } from "./runtime/fencing/fence-history.js";
export {
  defaultWatchdogMs,
  FENCING_LIMITS,
  fencingBy,
  type FenceHook,
  type FenceLevel,
  type FencingConfig,
} from "./runtime/fencing/fencing-config.js";
export type { WatchdogDevice } from "./runtime/fencing/watchdog-driver.js";
export type {
  DeviceReport,
  DeviceTest,
  FenceDesk,
  FencingOfNode,
  NodeTest,
} from "./runtime/fencing/node-fencing.js";
export { isFragment, isWide } from "./message/index.js";
export { Framing, mayReach, type Carrier, type FramingInit, type Opened } from "./runtime/framing.js";
export type { Counters } from "./runtime/media.js";
export { messageCodec } from "./runtime/node-parts.js";
export type { ClusterHost, ClusterObserver } from "./runtime/node-services.js";
export { type StartProblems, startProblemsOf } from "./runtime/obstacles.js";
export { predecessorOf, type Succession } from "./runtime/succession.js";
export {
  isSameData,
  isSameResource,
  obstaclesBetween,
  type Obstacle,
} from "./runtime/running-configuration.js";
