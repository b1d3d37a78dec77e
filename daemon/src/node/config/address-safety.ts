// Calculates how long after a failure of the daemon its addresses are removed: by the kernel, which keeps an address only for a lease, and by the
// address guard, a separate process. That must happen before another node takes over, but not because the daemon is slightly late. docs/addresses.md
// has the measurements.
import type { MembershipTimings } from "@systole/core/ports";
import type { ClusterSettings } from "./cluster-settings.js";
import { WHOLE_FILE, type Position, type Problems } from "./problem.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import { formatMs } from "./timings.js";

/** The kernel checks leases once a second, so an address may remain this long after its lease has ended. */
const KERNEL_LATE_MS = 1000;
/** Tolerance for a kernel that checks late. */
const MARGIN_MS = 200;
/** The kernel counts leases in whole seconds. */
const SECOND_MS = 1000;

/**
 * The time that must be left between the end of the lease and `deadtime`. It includes one keepalive, because the peers may have missed the last
 * status message and count from the one before.
 */
function overheadMs({ keepaliveMs }: MembershipTimings): number {
  return KERNEL_LATE_MS + MARGIN_MS + keepaliveMs;
}

/** The shortest useful lease: a renewal that is one keepalive late must not remove the address. */
function shortestMs({ keepaliveMs }: MembershipTimings): number {
  return Math.ceil((2 * keepaliveMs) / SECOND_MS) * SECOND_MS;
}

/** The longest safe lease, in whole seconds. If it is shorter than `shortestMs`, no lease is possible. */
function longestMs(timings: MembershipTimings): number {
  return Math.floor((timings.deadMs - overheadMs(timings)) / SECOND_MS) * SECOND_MS;
}

interface SafetyParts {
  readonly cluster: ClusterSettings;
  readonly systoleYaml: SystoleSettings;
  /** Whether at least one resource is an address. */
  readonly hasAddresses: boolean;
}

export interface AddressSafety {
  /** Time from the last renewal until the kernel removes the address. Undefined: it does not. */
  readonly leaseMs: number | undefined;
  /** The operator has written the time, so many addresses do not make it longer. */
  readonly exactLease?: boolean;
  /** Time from the daemon's last sign of life until the guard removes the address; it may be longer than deadtime. Undefined: there is no guard. */
  readonly guardMs: number | undefined;
  /** Whether an isolated node asks the network for other owners of an address before it takes the address for the first time. */
  readonly probe: boolean;
  /** Whether the next owner of an address ends the connections that clients had to the former one. Absent: it does. */
  readonly tickle?: false;
  /** How long connections may go on through the former node after a planned move. Undefined: the agent's default. */
  readonly drainMs: number | undefined;
  readonly cloud?: string;
}

/** Each problem is reported in the file that causes it. */
export function addressSafety(
  { cluster, systoleYaml, hasAddresses }: SafetyParts,
  timings: MembershipTimings,
  inSettings: Problems,
  inSystoleYaml: Problems,
): AddressSafety {
  const {
    lease = "auto",
    guard = "auto",
    probe = "on",
    tickle,
    drain,
    cloud,
  } = systoleYaml.settings.addresses ?? {};
  const inTimeMs = guard === "off" ? undefined : guardTime(timings);
  const guardMs = guard === "off" ? undefined : (inTimeMs ?? DEADTIMES_OF_LATE_GUARD * timings.deadMs);
  if (lease !== "auto" && lease !== "off")
    checkWritten(lease, timings, systoleYaml.place("addresses", "lease"), inSystoleYaml);
  const leaseMs = lease === "auto" ? automatic(timings) : lease === "off" ? undefined : lease;
  // An impossible deadtime is reported elsewhere.
  const works = timings.deadMs > 2 * timings.keepaliveMs;
  const isMeant = lease === "off" && guard === "off";
  if (leaseMs === undefined && inTimeMs === undefined && hasAddresses && works && !isMeant)
    warnOfNone(cluster, timings, guard, inSettings);
  return {
    leaseMs,
    exactLease: typeof lease === "number",
    guardMs,
    probe: probe === "on",
    ...(tickle === "off" && { tickle: false }),
    drainMs: drain,
    ...(cloud !== undefined && { cloud }),
  };
}

function automatic(timings: MembershipTimings): number | undefined {
  const longest = longestMs(timings);
  return longest >= shortestMs(timings) ? longest : undefined;
}

function warnOfNone(
  { times, writtenIn }: ClusterSettings,
  timings: MembershipTimings,
  guard: "auto" | "off",
  problems: Problems,
): void {
  const least = guard === "off" ? shortestMs(timings) + overheadMs(timings) : leastDeadtimeMs(timings);
  const remedy = guard === "off" ? "`guard: auto` below `addresses` in systole.yaml, or " : "";
  const meant = "`addresses: { lease: off, guard: off }` in systole.yaml to accept that";
  const longer = writtenIn === "ha.cf" ? `deadtime ${least}ms` : `deadtime: ${least}ms`;
  const message = `with deadtime ${formatMs(timings.deadMs)}, the addresses of a daemon that stands still cannot be removed before another node takes them over, so two nodes may have the same address for a moment; write ${remedy}\`${longer}\` or more, or ${meant}`;
  problems.warning(times.deadtime?.at ?? WHOLE_FILE, "deadtime.no-lease", message);
}

function checkWritten(leaseMs: number, timings: MembershipTimings, at: Position, problems: Problems): void {
  const shortest = shortestMs(timings);
  const longest = longestMs(timings);
  const instead =
    longest >= shortest
      ? `write \`${longest / SECOND_MS}s\`, or \`auto\``
      : `write \`off\`, or in ha.cf \`deadtime ${shortest + overheadMs(timings)}ms\` or more`;
  const lease = formatMs(leaseMs);
  const problem = (reason: string): void =>
    problems.error(at, "lease.does-not-fit", `a lease of ${lease} ${reason}; ${instead}`);
  if (leaseMs % SECOND_MS !== 0) problem("is not possible, because the kernel counts whole seconds");
  else if (leaseMs < shortest)
    problem(
      `is shorter than twice keepalive (${formatMs(timings.keepaliveMs)}), so the address would be lost when one renewal is late`,
    );
  else if (leaseMs > longest)
    problem(
      `is too long for deadtime ${formatMs(timings.deadMs)}: the kernel may remove the address ${formatMs(KERNEL_LATE_MS + MARGIN_MS)} late, when another node already has it`,
    );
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
export function guardTime({ deadMs, keepaliveMs }: MembershipTimings): number | undefined {
  const afterMs = deadMs - keepaliveMs - marginMs(deadMs);
  return afterMs >= SIGNS_OF_LIFE * keepaliveMs ? afterMs : undefined;
}

/** The shortest deadtime with which a guard can work. */
function leastDeadtimeMs({ keepaliveMs }: Pick<MembershipTimings, "keepaliveMs">): number {
  const neededMs = (SIGNS_OF_LIFE + 1) * keepaliveMs;
  const byShare = Math.ceil(neededMs / (1 - MARGIN_SHARE));
  return Math.min(Math.max(byShare, neededMs + SHORTEST_MARGIN_MS), neededMs + LONGEST_MARGIN_MS);
}
