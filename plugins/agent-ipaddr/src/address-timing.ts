// The timing of held addresses: the times that the daemon sets for its cluster, and fixed limits.
import type { StandardSchema } from "@systole/sdk";
import * as v from "valibot";
import { automaticGuard, automaticLease, type Timings } from "@systole/sdk/internal/address-times";

export interface AddressConfig {
  /** The kernel removes an address that was not renewed for this long. A multiple of 1000. Absent: addresses have no lease. */
  readonly leaseMs?: number;
  /** Many addresses do not get a longer lease than `leaseMs`, whatever its renewal costs. See `leaseFor`. */
  readonly exactLease?: boolean;
  /** The guard process removes the addresses if the daemon is silent for this long. Should be less than `deadMs`. Absent: there is no guard. */
  readonly guardMs?: number;
  /** If this node is silent for this long, another node may take over its addresses. The cluster's `deadtime`. */
  readonly deadMs: number;
  /** Whether to ask other hosts for an address before it is added. Default: true. */
  readonly probe?: boolean;
  /** Whether the next owner of an address ends the connections that clients had to the former one. Default: true. */
  readonly tickle?: boolean;
  /**
   * After a switchover, open TCP connections go on through the former owner for at most this long. 0: they end with the move. Default: 30 s.
   */
  readonly drainMs?: number;
  /** The provider of the port `Cloud` that delivers the addresses. Absent: they are announced on the network. */
  readonly cloud?: string;
}

const DEFAULT_DEAD_MS = 30_000;
const SECOND_MS = 1000;

// The daemon ends a drain after 60 s.
/** @limit Virtual IPs: Longest `drain` of a switchover. */
const MAX_DRAIN_MS = 50_000;

const OBJECT = "must be an object, such as { leaseMs: 1000, deadMs: 3000 }";
const POSITIVE = "must be a positive number";
const LEASE = `must be a multiple of ${SECOND_MS} ms`;
const DRAIN = `must be a number from 0 to ${MAX_DRAIN_MS}`;
const Positive = v.pipe(v.number(POSITIVE), v.finite(POSITIVE), v.gtValue(0, POSITIVE));
const Flag = v.exactOptional(v.boolean("must be true or false"));

/** As it is written. The times that it leaves out follow those of the cluster. */
export interface AddressOptions extends Omit<AddressConfig, "leaseMs" | "guardMs" | "deadMs"> {
  readonly leaseMs?: number | "off";
  readonly guardMs?: number | "off";
  readonly deadMs?: number;
}

/** `timings`: those of the cluster, if there is one. */
export function withTimes(options: AddressOptions, timings: Timings | undefined): AddressConfig {
  const {
    leaseMs = timings && automaticLease(timings),
    guardMs = timings && automaticGuard(timings),
    deadMs = timings?.deadMs ?? DEFAULT_DEAD_MS,
    ...others
  } = options;
  return {
    ...others,
    deadMs,
    ...(typeof leaseMs === "number" && { leaseMs }),
    ...(typeof guardMs === "number" && { guardMs }),
  };
}

const orOff = (time: v.GenericSchema<number>) =>
  v.exactOptional(v.lazy((written) => (written === "off" ? v.literal("off") : time)));

export const AddressOptions: StandardSchema<AddressOptions> = v.pipe(
  v.optional(v.unknown(), {}),
  // valibot takes a list for an object.
  v.check((value) => !Array.isArray(value), OBJECT),
  v.strictObject(
    {
      leaseMs: orOff(v.pipe(Positive, v.multipleOf(SECOND_MS, LEASE))),
      exactLease: Flag,
      guardMs: orOff(Positive),
      deadMs: v.exactOptional(Positive),
      probe: Flag,
      tickle: Flag,
      drainMs: v.exactOptional(
        v.pipe(v.number(DRAIN), v.minValue(0, DRAIN), v.maxValue(MAX_DRAIN_MS, DRAIN)),
      ),
      cloud: v.exactOptional(v.string("must be a name")),
    },
    ({ path }) =>
      path === undefined
        ? OBJECT
        : "is not a setting; use leaseMs, exactLease, guardMs, deadMs, probe, tickle, drainMs or cloud",
  ),
);

/** Fixed limits. */
export const ADDRESS_LIMITS = {
  /** How often, at most, a lease is renewed during its lifetime. */
  renewalsPerLease: 10,
  /** How long the kernel needs to renew a thousand addresses of each family. */
  roundOfThousandMs: { 4: 10, 6: 410 },
  /** The share of a processor that renewals should take, and the one beyond which a short lease is given up. */
  cheapShare: 0.0025,
  largestShare: 0.2,
  /** For how many addresses the watch for claims begins between two signs of life. */
  watchesPerPulse: 128,
  /** @limit Virtual IPs: Times in a minute that a removed address is restored. The resource fails. */
  putBacks: 5,
  putBackWindowMs: 60_000,
  /** The least time between two restorations. `ip address flush` repeats its removals until it finds none to do. */
  putBackPauseMs: 50,
  /** Because of rounding, a kernel may remove an address this much before its lease ends. */
  earlyExpiryMs: 100,
  /** The guard's clock may be ahead of the daemon's by this much. */
  earlyGuardMs: 10,
  /** How long addresses wait for a guard that is still starting, and how often they look. After that, service matters more. */
  guardStartMs: 5000,
  guardPollMs: 20,
  /** An address counts as free if this many questions, `questionMs` apart, get no answer. */
  questions: 3,
  questionMs: 200,
  /** A node that could not forward connections tries its rules again after this time. */
  trialAgainMs: 600_000,
  /**
   * The pause between another host's claim and the next announcement of the address, if this node still holds it. Nodes that meet again after a
   * partition agree on an owner within this time, and the node that gives up the address must not be the last one to announce it.
   */
  answerClaimAfterMs: 1000,
  /** The least time between two such announcements (DEFEND_INTERVAL of RFC 5227), and between two events of one contest. */
  answerClaimEveryMs: 10_000,
  /**
   * How many claims of one contest are answered by a series of announcements, about one per second. Each later claim gets a single announcement, so
   * that two hosts do not flood the segment.
   */
  claimSeries: 3,
  /** A contest has ended if no claim was received for this long. */
  contestOverMs: 60_000,
  /** The pause before each round of tickles. In the first, another owner can object. Linux answers one tickle of a connection in 500 ms. */
  ticklePausesMs: [200, 600, 600, 2000],
  /** Default of `drainMs`, and how often the former owner looks whether its connections have ended. */
  drainMs: 30_000,
  lookAgainMs: 250,
  /** In this last part of a drain, at most a third of it, connections are ended when they are between two requests. */
  closingMs: 3000,
  /** A drain ends this long before the time limit of its operation. */
  drainMarginMs: 1000,
  /** The former owner begins its drain when it learns that the next one serves. The next one forwards packets this much longer than `drainMs`. */
  drainBeginsWithinMs: 15_000,
  /** The lease of a silent address is this much longer than `drainMs`. */
  silentMs: 60_000,
} as const;
