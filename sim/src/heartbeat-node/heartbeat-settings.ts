// The settings of a modelled heartbeat, as in ha.cf and haresources, and the times and limits of heartbeat 3.0.6.
import type { Failback, GroupSpec, MembershipTimings } from "@systole/core/ports";

export interface HeartbeatInit {
  readonly self: string;
  /** All nodes except ping nodes, in the order of ha.cf, including `self`. */
  readonly nodes: readonly string[];
  /** Default `eth0`. */
  readonly media?: readonly string[];
  /** The groups in the order of haresources. */
  readonly groups: readonly GroupSpec[];
  readonly failback: Failback;
  /** `pingDeadMs` is ignored, because ping nodes are not modelled. */
  readonly timings: MembershipTimings;
  /** How many hops messages may make besides one for each node. Default 1, as in heartbeat. */
  readonly hopFudge?: number;
  /** Must be higher than at every earlier start of this node. A higher generation in `restored` takes precedence. */
  readonly generation: number;
  /** 16 bytes. */
  readonly uuid: Uint8Array;
  readonly seed: number;
  /** True if a STONITH device is configured. Default false. */
  readonly fencing?: boolean;
  /** Timeout for resource scripts. Default one hour; heartbeat itself has none. */
  readonly scriptTimeoutMs?: number;
  /** The state that an earlier daemon has saved with the effect `state.persist`. */
  readonly restored?: unknown;
}

/** Returns the generation of the first daemon: higher than the saved one. */
export function firstGeneration(init: HeartbeatInit): number {
  const { restored } = init;
  if (typeof restored !== "object" || restored === null || !("generation" in restored))
    return init.generation;
  const saved = restored.generation;
  return typeof saved === "number" ? Math.max(init.generation, saved + 1) : init.generation;
}

/** The times of heartbeat 3.0.6, in milliseconds. */
export const HEARTBEAT_TIMES = {
  /** Interval at which a node looks for dead nodes and due timers. */
  pollMs: 250,
  /** For so long after its start a node advertises a deadtime that is longer by `startExtraDeadMs`. */
  startGraceMs: 5000,
  startExtraDeadMs: 2000,
  /** Added to the advertised deadtime before a node restarts itself. */
  restartExtraDeadMs: 30_000,
  /** Interval at which a starting node requests the node list (`reqnodes`) until a peer answers. */
  nodeListRetryMs: 1000,
  /** The shortest delay before a missing message is requested. The longest is `maxRetransmitDelayMs`. */
  firstRequestMinMs: 50,
  /** A message is not sent again within this time. */
  resendPauseMs: 240,
  /** The shortest time for which a message is kept, also if all nodes have acknowledged it. */
  historyKeepMs: 2500,
  /** After so long since the first `resource` message, a starting node takes its own groups in any case. */
  localTakeoverMs: 10_000,
  /** How long a node waits for the first answer to its standby request. */
  standbyAnswerMs: 10_000,
  /** How long the rest of a standby may take. */
  standbyWorkMs: 3_600_000,
  /** Pause before a failback is tried again. */
  failbackRetryMs: 1000,
  /** After so long, a node asks its peer to take a group that it could not start. */
  failedGroupStandbyMs: 30_000,
  stopRetryMs: 1000,
  fenceRetryMs: 5000,
  /** When a dead node is reachable again, heartbeat restarts itself after so long. */
  healedRestartMs: 2000,
  /** Duration of each of the two phases between the last stop of a group and the end of the daemon. */
  closingMs: 1000,
  /** After so long, a daemon that cannot finish its stop ends anyway. */
  emergencyMs: 3_600_000,
  /** How long a node that stood still reads waiting messages before it declares any node dead. */
  wakeReadMs: 20,
} as const;

/** The limits of heartbeat 3.0.6, and of the model itself. */
export const HEARTBEAT_LIMITS = {
  /** Sent messages that a node keeps, to send them again on request. */
  history: 500,
  /** Missing messages in a row that are requested. Of a larger gap none is requested. */
  lostMessages: 250,
  /** Missing messages of one peer that are requested at the same time. */
  missing: 500,
  /** Messages that are sent again for one request. */
  resendsPerRequest: 50,
  /** A node acknowledges one of so many messages. */
  ackEvery: 10,
  /** Further attempts to stop a resource after the first one has failed. */
  stopRetries: 10,
  /** Scripts and child processes that may wait. heartbeat itself has no limit. */
  jobs: 1000,
  nodes: 100,
} as const;
