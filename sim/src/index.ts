/** Simulates whole clusters in one thread on a virtual clock. @packageDocumentation */
export { SimulatedCluster, USERS } from "./cluster.js";
export {
  designedPlan,
  GUARDED_AGENT,
  PROMOTING_AGENT,
  SIM_LIMITS,
  type ClusterPlan,
  type Design,
  type NodeEngine,
  type NodeLife,
  type NodePlan,
  type SimulatedQuorum,
} from "./cluster-plan.js";
export type { AgentTrouble, SwitchBehaviour } from "./effects.js";
export { NO_IMPAIRMENT, frameOf, type Frame, type Origin, type Impairment } from "./network.js";
export type { SimNode } from "./node.js";
export type { Observed, Observer } from "./observer.js";
export { majorityOf, reachedOf, SimulatedWitness, type WitnessTimings } from "./quorums.js";
export { DISK, type WatchdogBehaviour, WATCHDOG_BEHAVIOURS } from "./watchdog.js";
export { Random } from "./random.js";
export { Timeline } from "./timeline.js";
export { allChecks } from "./checks/all-checks.js";
export { Complaints, type Complaint } from "./checks/complaints.js";
export { unrest } from "./checks/liveness.js";
export { Outages, type GroupTimes, type Span } from "./checks/outages.js";
export { createHeartbeat } from "./heartbeat-node/heartbeat-node.js";
export type { HeartbeatInit } from "./heartbeat-node/heartbeat-settings.js";
export {
  befall,
  type Fault,
  type FaultKind,
  type TimedFault,
  isRareKind,
  type RareFault,
} from "./lives/fault.js";
export { live, type Life, type LifeInit } from "./lives/life.js";
export { endFaults, leaveInPeace } from "./lives/peace.js";
export {
  clusterOf,
  rulesOf,
  type GroupPlace,
  type Scene,
  type ScenePlacement,
  type Stage,
  type Protection,
  SPECIALITIES,
  type Speciality,
  watchdogMsOf,
  rulesIn,
  TIMINGS,
} from "./lives/scene.js";
export { randomSchedule, recordMakers } from "./lives/schedule.js";
export { faultLine, spanText, BROKEN, UNITS_MS } from "./script/fault-lines.js";
export { Narrator, type Happening } from "./script/narrator.js";
export { NEIGHBOURS } from "./lives/forged-frames.js";
