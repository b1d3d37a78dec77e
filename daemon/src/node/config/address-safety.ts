// Reads `addresses` of systole.yaml, and checks its lease and guard against `deadtime`.
import type { MembershipTimings } from "@systole/core/ports";
import type { ClusterSettings } from "./cluster-settings.js";
import { WHOLE_FILE, type Position, type Problems } from "./problem.js";
import type { SystoleSettings } from "./systole-yaml/parse-systole-yaml.js";
import { formatMs } from "./timings.js";
import {
  automaticGuard,
  automaticLease,
  guardTime,
  KERNEL_LATE_MS,
  leastDeadtimeMs,
  longestMs,
  MARGIN_MS,
  overheadMs,
  SECOND_MS,
  shortestMs,
} from "@systole/sdk/internal/address-times";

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
  /** How long connections may go on through the former node after a switchover. Undefined: the agent's default. */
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
  const guardMs = guard === "off" ? undefined : automaticGuard(timings);
  if (lease !== "auto" && lease !== "off")
    checkWritten(lease, timings, systoleYaml.place("addresses", "lease"), inSystoleYaml);
  const leaseMs = lease === "auto" ? automaticLease(timings) : lease === "off" ? undefined : lease;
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
  const message = `with deadtime ${formatMs(timings.deadMs)}, the virtual IPs of a stalled daemon cannot be removed before another node takes them over, so two nodes may have the same VIP for a moment; write ${remedy}\`${longer}\` or more, or ${meant}`;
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
      `is shorter than twice keepalive (${formatMs(timings.keepaliveMs)}), so the virtual IP would be removed when one renewal is late`,
    );
  else if (leaseMs > longest)
    problem(
      `is too long for deadtime ${formatMs(timings.deadMs)}, because the kernel may remove the virtual IP ${formatMs(KERNEL_LATE_MS + MARGIN_MS)} late, when another node already has it`,
    );
}
