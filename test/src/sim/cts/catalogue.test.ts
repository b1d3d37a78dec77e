// Every class of heartbeat's and Pacemaker's test suites has a test in the simulator, or a reason why it has none.
import { expect, it } from "vitest";
import { ABSENT_CLASSES, SIM_CLASSES } from "./catalogue.js";

/** As in cts/CTStests.py of the package heartbeat 3.0.6, without the word Test. */
const HEARTBEATS: readonly string[] =
  "Stop Start Flip Restart Stonith Stonithd IPaddr StartOnebyOne SimulStart SimulStop StopOnebyOne RestartOnebyOne PartialStart Standby Standby2 Fastdetection Bandwidth RedundantPath DRBD Split_brain ResourceRecover ComponentFail Split_brain2 Memory ElectionMemory SpecialTest1 NearQuorumPoint BSC_AddResource SimulStopLite SimulStartLite Logging".split(
    " ",
  );

/** As in Pacemaker's cts-lab, in its order. */
const PACEMAKERS: readonly string[] =
  "Cibsecret Flip Restart Stonithd StartOnebyOne SimulStart SimulStop StopOnebyOne RestartOnebyOne PartialStart Standby MaintenanceMode ResourceRecover ComponentFail SplitBrain Reattach ResyncCIB NearQuorumPoint RemoteBasic RemoteStonithd RemoteMigrate RemoteRscFailure".split(
    " ",
  );

it.each([
  ["heartbeat", HEARTBEATS],
  ["Pacemaker", PACEMAKERS],
] as const)("the catalogue has each class of %s once", (suite, names) => {
  const own = [...SIM_CLASSES, ...ABSENT_CLASSES].filter(({ of }) => of === suite || of === "both");
  expect(own.map(({ name }) => name).toSorted()).toEqual(names.toSorted());
});
