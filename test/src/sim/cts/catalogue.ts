// The classes of heartbeat's and Pacemaker's test suites (CTS) that run on simulated clusters, and the reason for each that does not.
import { FAILURES } from "./failures.js";
import { OPERATORS } from "./operators.js";
import { PARTITIONS } from "./partitions.js";
import type { SimClass } from "./run-class.js";
import { STARTS } from "./starts.js";

export const SIM_CLASSES: readonly SimClass[] = [...STARTS, ...FAILURES, ...PARTITIONS, ...OPERATORS];

const NO_REMOTE =
  "Systole has no remote nodes: every machine that runs resources is a full member of the cluster";

export const ABSENT_CLASSES: readonly (Pick<SimClass, "name" | "of"> & { readonly why: string })[] = [
  {
    name: "DRBD",
    of: "heartbeat",
    why: "`npm run test:machines` tests the kernel's DRBD in virtual machines",
  },
  {
    name: "Logging",
    of: "heartbeat",
    why: "simulated nodes write no log; `npm run test:long -- explain` reads the logs of whole daemons",
  },
  {
    name: "Reattach",
    of: "Pacemaker",
    why: "a new daemon adopts resources only before a peer may take over, which `npm run test:lab -- restart` tests",
  },
  { name: "RemoteBasic", of: "Pacemaker", why: NO_REMOTE },
  { name: "RemoteStonithd", of: "Pacemaker", why: NO_REMOTE },
  { name: "RemoteMigrate", of: "Pacemaker", why: NO_REMOTE },
  { name: "RemoteRscFailure", of: "Pacemaker", why: NO_REMOTE },
];
