// What the examples use of the lab: hosts made of network namespaces, a cluster on them, a client, and the six acts of the walk-through.
export { ACTS, type Act } from "./acts.js";
export { runAct, type ActResult } from "./acts.js";
export { namesOf, type Attempt } from "./answer-log.js";
export { CLUSTER_ADDRESS, GATEWAY, NODE_NAMES, nginxConf, page, type NodeName } from "./cluster-files.js";
export { Host } from "./host.js";
export { writeEnterProgram } from "./enter-program.js";
export type { Lab } from "./lab.js";
export { openPair } from "./pair.js";
export { LastingConnections } from "./lasting-connections.js";
export { LabBroker } from "./lab-broker.js";
export { startWeb, type LabWeb } from "./lab-web.js";
export { DIRECTORY_PREFIX, labParent, removeAbandoned, requireAbility } from "./requirements.js";
export { LAUNCHER, OWN_DIRECTORIES, OWN_FILES, PROGRAMS, type Implementation } from "./programs.js";
export { HostView, type ViewFile } from "./host-view.js";
export { LabError, monotonicMs, pause, waitFor } from "./wait.js";
