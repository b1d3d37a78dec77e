// The parts of a row of docs/explanation/safety.md: what is done to the cluster, what Systole promises, and what was measured.
import { NODE_NAMES, type NodeName, type Variant } from "../../lab-kit/cluster-files.js";
import type { Lab } from "../../lab-kit/lab.js";
import type { SetUp, SetUpId } from "./set-up.js";

/** What a row works with. When a scenario begins, the cluster runs and `master` serves. */
export interface Stage {
  readonly lab: Lab;
  readonly setUp: SetUp;
}

export interface Promised {
  /** The nodes that may answer at the end: one of these, e.g. `cluster1`, `both`, `neither`. */
  readonly ends: readonly Ending[];
  /** Users cannot be served: no node has the address, or users do not reach the node that has it. */
  readonly unserved?: boolean;
  /** Longest time with two answering owners, on a slow machine; absent: as long as the fault lasts. */
  readonly twoOwnersMs?: number;
  /** Longest time that a client may be without answers; absent: not limited. */
  readonly gapMs?: number;
}

export type Ending = NodeName | "both" | "neither";

export interface Row {
  readonly id: string;
  readonly title: string;
  /** Causes the fault, and waits until its consequences must have begun. */
  readonly perform: (stage: Stage) => Promise<void>;
  /** What Systole promises for each set-up. */
  readonly promised: (setUp: SetUpId) => Promised;
}

/** Rows that are performed one after the other on the same cluster. */
export interface Scenario {
  readonly id: string;
  readonly rows: readonly Row[];
  readonly setUps: readonly SetUpId[];
  readonly variant?: Variant;
  /** Runs before the daemons are started. */
  readonly prepare?: (stage: Stage) => Promise<void>;
  /** Needs users besides root, so it cannot run in the namespace of an unprivileged user. */
  readonly needsRealRoot?: boolean;
  /** Needs the whole machine: no other scenario runs at the same time. */
  readonly alone?: boolean;
}

export interface RowResult {
  readonly row: string;
  readonly title: string;
  readonly setUp: SetUpId;
  /** Longest time in which two nodes had the address and a carrier, and answered. */
  readonly twoOwnersMs: number;
  /** Longest time in which two nodes had the address, reachable or not. */
  readonly twoConfiguredMs: number;
  /** See `longestGapMs` of the lab. */
  readonly gapMs: number;
  /** True when the client gets answers at the end. */
  readonly served: boolean;
  readonly ends: Ending;
  /** The requests that the power switch has carried out. */
  readonly switched: readonly string[];
  /** Longest time in which an observer did not look; shorter changes may have been missed. */
  readonly blindMs: number;
  readonly lastedMs: number;
}

// The promises that rows choose from. Their times hold on a slow, busy machine; `--table` prints usual times.

/** Two nodes that serve the same group agree within this time which of them keeps it. */
const MOMENT_MS = 3000;

/** Nothing moves: the other node never answers. */
export const NOTHING_MOVES: Promised = { ends: ["master"], twoOwnersMs: 0 };

/** The other node serves, and the two never do at once. Users need not wait until their neighbour entries expire. */
export const TAKEN_OVER: Promised = { ends: ["cluster1"], twoOwnersMs: 0, gapMs: 15_000 };

/** The home node is back and serves; the two never did at once. */
export const SERVES_AT_HOME: Promised = { ends: ["master"], twoOwnersMs: 0 };

/** A node that has stopped its groups may reach the ping node before it hears its peer: it waits for that before it serves. */
export const WAITS_FOR_PEER: Promised = { ends: ["master"], twoOwnersMs: 0 };

/**
 * The node that is cut off stops its groups by its own clock, and its peer takes over by its own; deadtime leaves half a second between.
 */
export const STOPPED_BY_ITSELF: Promised = { ends: ["cluster1"], twoOwnersMs: 500 };

/** The active node, which its peer does not reach, learns that the peer has taken over and stops its groups: both answer until then. */
export const YIELDS_TO_PEER: Promised = { ends: ["cluster1"], twoOwnersMs: 2000 };

/** Two owners meet again, and one of them stops its groups. */
export const ONE_STOPS: Promised = { ends: ["master"], twoOwnersMs: MOMENT_MS };

/** Both serve until the fault ends. */
export const BOTH: Promised = { ends: ["both"] };

const LOGS = ["/var/log/ha-log", "/var/log/daemon.log"];
const WORDS = [
  /node\.changed node=\S+ .*to=dead/g, // Systole
  /node (master|cluster1): is dead$/gm, // heartbeat
  /\(VI\) Entering MASTER STATE/g, // keepalived becomes master when its peer is dead
];

/** How often a node has declared its peer dead, by the logs of all three programs. */
export function deaths(lab: Lab): number {
  const text = NODE_NAMES.flatMap((name) => LOGS.map((path) => lab.node(name).read(path))).join("\n");
  return WORDS.reduce((count, word) => count + (text.match(word)?.length ?? 0), 0);
}
