// The chains of acts for mixed clusters, with either program on master: one chain for each medium with each method of signing.
import type { Variant } from "../lab-kit/cluster-files.js";
import {
  COLD_START,
  command,
  freezeActive,
  killAndReboot,
  loseAFifth,
  losePing,
  plugCable,
  pullCable,
  regainPing,
  SECOND_ADDRESS,
  start,
  START_ONE_BY_ONE,
  stop,
  withSecondGroupOn,
} from "./acts.js";
import { START_TOGETHER, type Chain } from "./chain-run.js";

type Medium = NonNullable<Variant["medium"]>;
type Signature = NonNullable<Variant["auth"]>;

/** A second group, whose home node is cluster1, and the possible owners of both groups, by home node. */
const SECOND_GROUP = [`cluster1 ${SECOND_ADDRESS}/24/eth0:1`];
const AT_HOME = { master: "master", cluster1: "cluster1" } as const;
const CROSSED = { master: "cluster1", cluster1: "master" } as const;
const ON_MASTER = { master: "master", cluster1: "master" } as const;
const ON_CLUSTER1 = { master: "cluster1", cluster1: "cluster1" } as const;

/** The type requires a chain for every pair of medium and signature. */
const BY_WIRE: Readonly<Record<`${Medium} ${Signature}`, Chain>> = {
  "ucast crc": {
    name: "failback off",
    variant: { ...START_TOGETHER, autoFailback: "off" },
    acts: [
      COLD_START,
      stop("master", "cluster1"),
      start("master", "cluster1"),
      stop("cluster1", "master"),
      start("cluster1", "master"),
    ],
  },
  "ucast md5": {
    name: "loss",
    acts: [
      START_ONE_BY_ONE,
      loseAFifth(20_000, "master"),
      stop("master", "cluster1"),
      start("master", "master"),
    ],
  },
  "ucast sha1": {
    name: "two homes",
    variant: { moreGroups: SECOND_GROUP },
    acts: [
      withSecondGroupOn("cluster1", START_ONE_BY_ONE),
      withSecondGroupOn("cluster1", stop("master", "cluster1")),
      withSecondGroupOn("cluster1", start("master", "master")),
      withSecondGroupOn("master", stop("cluster1", "master")),
      withSecondGroupOn("cluster1", start("cluster1", "master")),
    ],
  },
  "bcast crc": {
    name: "commands",
    variant: { ...START_TOGETHER, autoFailback: "off", moreGroups: SECOND_GROUP },
    acts: [
      withSecondGroupOn("cluster1", COLD_START),
      command("standby", "all", "master", ON_CLUSTER1),
      command("takeover", "all", "master", ON_MASTER),
      command("standby", "foreign", "master", AT_HOME),
      command("standby", "local", "cluster1", ON_MASTER),
      command("takeover", "local", "cluster1", AT_HOME),
      command("takeover", "foreign", "cluster1", ON_CLUSTER1),
      command("takeover", "local", "master", AT_HOME),
      command("standby", "all", "cluster1", ON_MASTER),
      command("takeover", "all", "cluster1", ON_CLUSTER1),
      command("takeover", "foreign", "master", CROSSED),
      command("standby", "foreign", "cluster1", ON_MASTER),
      command("standby", "local", "master", CROSSED),
    ],
  },
  "bcast md5": {
    name: "failback legacy",
    variant: { autoFailback: "legacy" },
    acts: [
      START_ONE_BY_ONE,
      stop("master", "cluster1"),
      start("master", "master"),
      stop("cluster1", "master"),
    ],
  },
  "bcast sha1": {
    name: "cable",
    acts: [
      START_ONE_BY_ONE,
      pullCable("master"),
      plugCable("master", "master"),
      pullCable("cluster1"),
      plugCable("cluster1", "master"),
    ],
  },
  "mcast crc": {
    name: "frozen",
    acts: [START_ONE_BY_ONE, freezeActive("master")],
    // ipfail may offer groups to the frozen node. That agrees when it wakes, after heartbeat has cancelled the offer.
    allowed: [/Ignored standby message 'other'/],
  },
  "mcast md5": {
    name: "ipfail",
    acts: [
      START_ONE_BY_ONE,
      losePing("master"),
      regainPing("master", "master"),
      losePing("cluster1"),
      regainPing("cluster1", "master"),
    ],
  },
  "mcast sha1": {
    name: "killed",
    acts: [
      // A node that starts alone takes everything, and returns the groups of its peer when that starts.
      start("cluster1", "cluster1"),
      start("master", "master"),
      killAndReboot("master"),
      start("master", "master"),
      killAndReboot("cluster1"),
      start("cluster1", "master"),
    ],
  },
};

export const CHAINS: readonly Chain[] = Object.entries(BY_WIRE).map(([wire, chain]) => {
  const [medium, auth] = wire.split(" ") as [Medium, Signature];
  return { ...chain, variant: { initdeadSeconds: 3, ...chain.variant, medium, auth } };
});
