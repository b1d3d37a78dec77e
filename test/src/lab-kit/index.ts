// The entry point of the lab: hosts made of network namespaces, a cluster on them, a client, and the six acts of the walk-through.
export { labAbility, type LabAbility } from "./requirements.js";
export { ACTS, DAEMON_REPLACED, act, activeNode, type Act, type ActId } from "./acts.js";
export { runAct, settled, situation, type ActOptions, type ActResult } from "./acts.js";
export { AnswerLog, longestGapMs, namesOf, type Attempt } from "./answer-log.js";
export {
  CLIENT,
  CLUSTER1,
  CLUSTER_ADDRESS,
  GATEWAY,
  MASTER,
  NODE_NAMES,
  nginxConf,
  nodeFiles,
  page,
  type NodeFiles,
  type NodeName,
  type Variant,
} from "./cluster-files.js";
export { HolderLog } from "./address-holders.js";
export { Host, type CommandResult } from "./host.js";
export { writeEnterProgram } from "./enter-program.js";
export type { Lab } from "./lab.js";
export { openPair } from "./pair.js";
export { LastingConnections } from "./lasting-connections.js";
export { LabBroker } from "./lab-broker.js";
export { startWeb, type LabWeb } from "./lab-web.js";
export type { LabNode } from "./lab-node.js";
export type { HostProcess } from "./host.js";
export { DIRECTORY_PREFIX, labParent, removeAbandoned, requireAbility } from "./requirements.js";
export { LAUNCHER, OWN_DIRECTORIES, OWN_FILES, PROGRAMS, type Implementation } from "./programs.js";
export { HostView, type ViewFile } from "./host-view.js";
export { LabError, monotonicMs, pause, waitFor } from "./wait.js";
