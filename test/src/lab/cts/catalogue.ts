// Every class of heartbeat's and Pacemaker's test suites (CTS) by name, with its test here or the reason why there is none.
import { FAILURE_CLASSES, FENCED_FAILURE_CLASSES, MEASURE_CLASSES } from "./classes/failures.js";
import { KEY_CLASSES, OPERATOR_CLASSES } from "./classes/operators.js";
import { FENCED_PARTITION_CLASSES, PARTITION_CLASSES } from "./classes/partitions.js";
import { START_CLASSES } from "./classes/starts.js";
import type { AbsentClass, DoneClass } from "./run-classes.js";

/** As in cts/CTStests.py of the package heartbeat 3.0.6, without the word Test. */
export const HEARTBEATS: readonly string[] =
  "Stop Start Flip Restart Stonith Stonithd IPaddr StartOnebyOne SimulStart SimulStop StopOnebyOne RestartOnebyOne PartialStart Standby Standby2 Fastdetection Bandwidth RedundantPath DRBD Split_brain ResourceRecover ComponentFail Split_brain2 Memory ElectionMemory SpecialTest1 NearQuorumPoint BSC_AddResource SimulStopLite SimulStartLite Logging".split(
    " ",
  );

/** As in Pacemaker's cts-lab, in its order. */
export const PACEMAKERS: readonly string[] =
  "Cibsecret Flip Restart Stonithd StartOnebyOne SimulStart SimulStop StopOnebyOne RestartOnebyOne PartialStart Standby MaintenanceMode ResourceRecover ComponentFail SplitBrain Reattach ResyncCIB NearQuorumPoint RemoteBasic RemoteStonithd RemoteMigrate RemoteRscFailure".split(
    " ",
  );

/**
 * For the cluster without a power switch: the switch would start nodes that a class has stopped. Keys are changed here because only this
 * cluster seals its frames.
 */
export const PLAIN_CLASSES: readonly DoneClass[] = [
  ...START_CLASSES,
  ...FAILURE_CLASSES,
  ...PARTITION_CLASSES,
  ...KEY_CLASSES,
];

export const FENCED_CLASSES: readonly DoneClass[] = [
  ...FENCED_FAILURE_CLASSES,
  ...FENCED_PARTITION_CLASSES,
  ...MEASURE_CLASSES,
  ...OPERATOR_CLASSES,
];

/** Run on the cluster of five-node.lab.test.ts: policy `haresources`, which the others use, has no maintenance. */
export const FIVE_NODE_CLASSES: readonly Omit<DoneClass, "perform">[] = [
  {
    name: "MaintenanceMode",
    source: "Pacemaker",
    what: "the whole cluster is in maintenance, and a service ends by itself: nothing is started or stopped; after the maintenance the service starts again on the same node",
  },
];

const NO_REMOTE =
  "Systole has no remote nodes: every machine that runs resources is a full member of the cluster";

export const ABSENT_CLASSES: readonly AbsentClass[] = [
  {
    name: "DRBD",
    source: "heartbeat",
    why: "it needs the kernel's DRBD, so `npm run test:machines` tests the replicated disk in virtual machines",
  },
  {
    name: "Reattach",
    source: "Pacemaker",
    why: "it stops all daemons for a while and leaves the resources running. A new daemon adopts them only before a peer may take over, which `test:lab -- restart` tests",
  },
  { name: "RemoteBasic", source: "Pacemaker", why: NO_REMOTE },
  { name: "RemoteStonithd", source: "Pacemaker", why: NO_REMOTE },
  { name: "RemoteMigrate", source: "Pacemaker", why: NO_REMOTE },
  { name: "RemoteRscFailure", source: "Pacemaker", why: NO_REMOTE },
];
