// Calculates how long after a failure of the daemon its addresses are removed: by the kernel, which keeps an address only for a lease, and by the
// address guard, a separate process. That must happen before another node takes over, but not because the daemon is slightly late. docs/explanation/virtual-ips.md
// has the measurements.

export interface Timings {
  readonly keepaliveMs: number;
  readonly deadMs: number;
}

/** The kernel checks leases once a second, so an address may remain this long after its lease has ended. */
export const KERNEL_LATE_MS = 1000;
/** Tolerance for a kernel that checks late. */
export const MARGIN_MS = 200;
/** The kernel counts leases in whole seconds. */
export const SECOND_MS = 1000;

/**
 * The time that must be left between the end of the lease and `deadtime`. It includes one keepalive, because the peers may have missed the last
 * status message and count from the one before.
 */
export function overheadMs({ keepaliveMs }: Timings): number {
  return KERNEL_LATE_MS + MARGIN_MS + keepaliveMs;
}

/** The shortest useful lease: a renewal that is one keepalive late must not remove the address. */
export function shortestMs({ keepaliveMs }: Timings): number {
  return Math.ceil((2 * keepaliveMs) / SECOND_MS) * SECOND_MS;
}

/** The longest safe lease, in whole seconds. If it is shorter than `shortestMs`, no lease is possible. */
export function longestMs(timings: Timings): number {
  return Math.floor((timings.deadMs - overheadMs(timings)) / SECOND_MS) * SECOND_MS;
}

/** The longest safe lease. Undefined: `deadtime` is too short for one. */
export function automaticLease(timings: Timings): number | undefined {
  const longest = longestMs(timings);
  return longest >= shortestMs(timings) ? longest : undefined;
}

/** Tolerance for a guard that is late on a busy machine: a fifth of deadtime, within these limits. */
const SHORTEST_MARGIN_MS = 50;
const LONGEST_MARGIN_MS = 200;
const MARGIN_SHARE = 0.2;
/**
 * Where deadtime is too short for a guard that acts in time, it acts after this many deadtimes: late, but not for a daemon that is only slightly late.
 */
const DEADTIMES_OF_LATE_GUARD = 2;
/** The guard waits at least this many keepalives, so that one late sign of life does not remove the address. */
const SIGNS_OF_LIFE = 2;

function marginMs(deadMs: number): number {
  return Math.min(LONGEST_MARGIN_MS, Math.max(SHORTEST_MARGIN_MS, Math.round(deadMs * MARGIN_SHARE)));
}

/**
 * Returns the time after which the guard acts, in milliseconds. Undefined: `deadtime` is too short for that. One keepalive is subtracted, because
 * the peers may have missed the last status message and count from the one before.
 */
export function guardTime({ deadMs, keepaliveMs }: Timings): number | undefined {
  const afterMs = deadMs - keepaliveMs - marginMs(deadMs);
  return afterMs >= SIGNS_OF_LIFE * keepaliveMs ? afterMs : undefined;
}

/** The shortest deadtime with which a guard can work. */
export function leastDeadtimeMs({ keepaliveMs }: Pick<Timings, "keepaliveMs">): number {
  const neededMs = (SIGNS_OF_LIFE + 1) * keepaliveMs;
  const byShare = Math.ceil(neededMs / (1 - MARGIN_SHARE));
  return Math.min(Math.max(byShare, neededMs + SHORTEST_MARGIN_MS), neededMs + LONGEST_MARGIN_MS);
}

export const automaticGuard = (timings: Timings): number =>
  guardTime(timings) ?? DEADTIMES_OF_LATE_GUARD * timings.deadMs;
