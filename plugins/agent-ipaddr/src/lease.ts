// The lease of an address: how long it is, when it is renewed, and when it ends.
import type { AddressSpec, IpFamily, Logger } from "@systole/sdk";
import { ADDRESS_LIMITS, type AddressConfig } from "./address-timing.js";
import { reportTo } from "./events.js";

const SECOND_MS = 1000;

/** An address that this process has added. */
export interface Leased {
  /** With the lifetime that the kernel was given last. */
  spec: AddressSpec;
  /** When the lease was last renewed. */
  renewedMs: number;
  /** The change of this address that is in progress. */
  change?: Promise<void> | undefined;
}

export interface Lease {
  readonly lifetimeMs: number;
  /** It is renewed with the first sign of life after this time. */
  readonly renewAfterMs: number;
}

/**
 * The lease of each address on a host that has `counts` of them. For each renewal the kernel walks all addresses of the interface, so the cost of a
 * round grows with the square of their number. Rounds become rarer, up to a quarter of the lease. If they would still take too much of a processor, and
 * `mayGrow`, the lease becomes longer by whole seconds.
 */
export function leaseFor(
  leaseMs: number,
  counts: Readonly<Record<IpFamily, number>>,
  mayGrow: boolean,
): Lease {
  const { roundOfThousandMs, renewalsPerLease, cheapShare, largestShare } = ADDRESS_LIMITS;
  const roundMs =
    roundOfThousandMs[4] * (counts[4] / 1000) ** 2 + roundOfThousandMs[6] * (counts[6] / 1000) ** 2;
  const wantedMs = roundMs / cheapShare;
  const spareMs = leaseMs / 4;
  const grows = mayGrow && roundMs / spareMs > largestShare;
  const extraMs = grows ? Math.floor((wantedMs - spareMs) / SECOND_MS) * SECOND_MS : 0;
  return {
    lifetimeMs: leaseMs + extraMs,
    renewAfterMs: Math.max(leaseMs / renewalsPerLease, Math.min(wantedMs, spareMs + extraMs)),
  };
}

/** The addresses that are on this host, or are being added, and the lease that follows from their number. Addresses are scoped. */
export class PresentAddresses {
  readonly #config: AddressConfig;
  readonly #log: Logger;
  readonly #present: Readonly<Record<IpFamily, Set<string>>> = { 4: new Set(), 6: new Set() };
  /** The length of the lease that was logged last. */
  #loggedMs: number | undefined;

  constructor(config: AddressConfig, log: Logger) {
    this.#config = config;
    this.#log = log;
  }

  /** Those of the same family as `address`. */
  like(address: string): Set<string> {
    return this.#present[address.includes(":") ? 6 : 4];
  }

  /** A longer lease ends after a peer may have taken over, so it needs a guard that acts in time. */
  lease(isGuarded: boolean): Lease | undefined {
    const { leaseMs, exactLease = false, guardMs = Number.POSITIVE_INFINITY, deadMs } = this.#config;
    const counts = { 4: this.#present[4].size, 6: this.#present[6].size };
    return leaseMs === undefined
      ? undefined
      : leaseFor(leaseMs, counts, !exactLease && isGuarded && guardMs < deadMs);
  }

  /** Logs a lease of another length than the last one. */
  logLease(lease: Lease | undefined): void {
    if (lease === undefined || lease.lifetimeMs === this.#loggedMs) return;
    const leaseMs = (this.#loggedMs = lease.lifetimeMs);
    if (leaseMs === this.#config.leaseMs) return this.#log.info("address.leases", { leaseMs });
    reportTo(this.#log)("address.lease-extended", {
      leaseMs,
      addresses: this.#present[4].size + this.#present[6].size,
      why: "the kernel needs too long to renew so many virtual IPs, so only the guard removes them before a peer takes over; write a time for addresses.lease to keep it short",
    });
  }
}

/** The same object if it has that lifetime already. */
export function withLease(spec: AddressSpec, lifetimeMs: number | undefined): AddressSpec {
  return lifetimeMs === undefined || spec.lifetimeMs === lifetimeMs ? spec : { ...spec, lifetimeMs };
}

/** When the kernel removes the address. */
export function endOf({ spec, renewedMs }: Leased): number {
  return renewedMs + (spec.lifetimeMs ?? Number.POSITIVE_INFINITY);
}

/** The address may have got its lease when there were fewer addresses, or more. */
export function isDue(leased: Leased, lease: Lease | undefined, nowMs: number): boolean {
  if (lease === undefined) return false;
  const renewedMs = Math.min(leased.renewedMs, endOf(leased) - lease.lifetimeMs);
  return nowMs - renewedMs >= lease.renewAfterMs;
}
