// The network between the nodes fails, in one or both directions, with or without the carrier, and heals.
import { NODE_NAMES, type Variant } from "../../../lab-kit/cluster-files.js";
import { type LabFault, cutsBetween } from "../../../lab-kit/faults.js";
import { pause } from "../../../lab-kit/wait.js";
import {
  BOTH,
  YIELDS_TO_PEER,
  SERVES_AT_HOME,
  STOPPED_BY_ITSELF,
  WAITS_FOR_PEER,
  ONE_STOPS,
  TAKEN_OVER,
  NOTHING_MOVES,
  type Promised,
  type Row,
  type Scenario,
  type Stage,
} from "../row.js";
import type { SetUpId } from "../set-up.js";

const EVERYWHERE: readonly SetUpId[] = ["plain", "ping", "witness", "fenced", "heartbeat", "keepalived"];
const WITH_LEASE: readonly SetUpId[] = [
  "plain",
  "lease",
  "ping",
  "witness",
  "fenced",
  "heartbeat",
  "keepalived",
];
/** Several times deadtime. */
const CUT_MS = 6000;
const HEALED_MS = 2000;

/** Cuts the nodes off from each other and heals the cut; `promised` holds in between. */
function partition(
  id: string,
  title: string,
  faults: readonly LabFault[],
  promised: (setUp: SetUpId) => Promised,
  more: {
    readonly afterwards?: Row["promised"];
    readonly variant?: Variant;
    readonly setUps?: readonly SetUpId[];
  } = {},
): Scenario {
  const { afterwards = afterHeal, variant = {}, setUps = EVERYWHERE } = more;
  const fault: Row = {
    id,
    title,
    perform: async ({ lab }: Stage) => {
      await lab.inject(...faults);
      await pause(CUT_MS);
    },
    promised,
  };
  const healed: Row = {
    id: `${id}-healed`,
    title: "… heal",
    perform: async ({ lab }: Stage) => {
      await lab.inject({ kind: "mend" });
      await pause(HEALED_MS);
    },
    promised: afterwards,
  };
  return { id, rows: [fault, healed], setUps, variant };
}

/** With broadcasts: unicast needs answers to ARP requests, so a cut in one direction would soon be one in both. */
const HALF = { variant: { medium: "bcast" } } as const;

/** The active node learns that its peer has taken over, and stops its groups. */
function whenUnheard(setUp: SetUpId): Promised {
  return setUp === "fenced" ? TAKEN_OVER : YIELDS_TO_PEER;
}

/** Less than the witness's lease, for which the active node would stop if the idle one won it. */
const UNINTERRUPTED: Promised = { ...NOTHING_MOVES, gapMs: 1500 };

/** Without a ping node the idle node cannot know that it is the one that does not reach. */
function whenIdleIsDeaf(setUp: SetUpId): Promised {
  if (setUp === "ping" || setUp === "witness" || setUp === "fenced") return UNINTERRUPTED;
  return { ...YIELDS_TO_PEER, unserved: true };
}

/** A node that hears neither its peer nor the ping node stops its groups, and reports it. */
function whenDeaf(setUp: SetUpId): Promised {
  return setUp === "plain" ? { ...NOTHING_MOVES, unserved: true } : TAKEN_OVER;
}

function whenCutOff(setUp: SetUpId): Promised {
  if (setUp === "ping" || setUp === "witness") return STOPPED_BY_ITSELF;
  return setUp === "fenced" ? TAKEN_OVER : BOTH;
}

/** Both reach the ping node. With a witness the active node asks first; with fencing it has a head start. */
function whenBothReachPing(setUp: SetUpId): Promised {
  if (setUp === "witness") return NOTHING_MOVES;
  return setUp === "fenced" ? SERVES_AT_HOME : BOTH;
}

/** A node that was switched off stays off. */
function afterHeal(setUp: SetUpId): Promised {
  if (setUp === "ping" || setUp === "witness") return WAITS_FOR_PEER;
  return setUp === "fenced" ? TAKEN_OVER : ONE_STOPS;
}

/** For faults in which no node is fenced, because the ping node decides. */
function afterHealWithoutFence(setUp: SetUpId): Promised {
  return setUp === "plain" ? ONE_STOPS : WAITS_FOR_PEER;
}

export const NETWORK_SCENARIOS: readonly Scenario[] = [
  partition(
    "cable",
    "cable of the active node pulled",
    [{ kind: "pull-cable", node: "master" }],
    () => TAKEN_OVER,
  ),
  partition(
    "both-cables",
    "cables of both nodes pulled",
    NODE_NAMES.map((node) => ({ kind: "pull-cable", node })),
    () => ({ ends: ["neither"], unserved: true, twoOwnersMs: 0 }),
    { afterwards: afterHealWithoutFence },
  ),
  partition(
    "unheard",
    "half a cable: the active node is unreachable",
    [{ kind: "mute", node: "master" }],
    whenUnheard,
    {
      ...HALF,
      afterwards: (setUp) => (setUp === "fenced" ? TAKEN_OVER : SERVES_AT_HOME),
      setUps: WITH_LEASE,
    },
  ),
  partition(
    "deaf",
    "half a cable: the active node does not reach",
    [{ kind: "deafen", node: "master" }],
    whenDeaf,
    { ...HALF, afterwards: afterHealWithoutFence },
  ),
  partition(
    "deaf-idle",
    "half a cable: the idle node does not reach",
    [{ kind: "deafen", node: "cluster1" }],
    whenIdleIsDeaf,
    { ...HALF, afterwards: () => SERVES_AT_HOME },
  ),
  partition(
    "beyond-switch",
    "active node cut off beyond the switch, carrier stays",
    [{ kind: "isolate", node: "master" }],
    whenCutOff,
  ),
  partition(
    "between-nodes",
    "the nodes do not reach each other, users reach both",
    cutsBetween(NODE_NAMES),
    whenBothReachPing,
    { afterwards: (setUp) => (setUp === "plain" || setUp === "ping" ? ONE_STOPS : SERVES_AT_HOME) },
  ),
];
