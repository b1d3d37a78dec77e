// Watches over the addresses that this node holds: renews their leases, passes the engine's signs of life to the address guard, restores an address
// that another program removes, and announces it again if another host claims it.
import {
  type AddressGuard,
  type AddressSpec,
  type Clock,
  type IpFamily,
  type LinkEvent,
  type Logger,
  type Network,
  type Pulse,
  type Startable,
  token,
  type Token,
  durationText,
} from "@systole/sdk";
import { entriesOf, heldAddresses } from "./address-placement.js";
import { ADDRESS_LIMITS, type AddressConfig } from "./address-timing.js";
import { ContestedAddress } from "./contested-address.js";
import { endOf, isDue, type Lease, type Leased, leaseFor, withLease } from "./lease.js";

export const Keeper: Token<AddressKeeper> = token<AddressKeeper>("ipaddr-keeper", 1);

interface Kept extends Leased {
  readonly contested: ContestedAddress;
  lossesMs: readonly number[];
  /** Its removal was reported, and has not been dealt with. */
  isMissing: boolean;
  /** It is about to become silent, and is not announced any more. */
  isYielding: boolean;
  /** Why the address is no longer kept, for the operator. */
  givenUp?: string;
}

interface Silent extends Leased {
  /** The lifetime that a renewal gives it. */
  readonly lifetimeMs: number;
}

export interface KeeperInit {
  readonly network: Network;
  readonly pulse: Pulse;
  readonly clock: Clock;
  readonly log: Logger;
  readonly config: AddressConfig;
}

export class AddressKeeper implements Startable {
  readonly #init: KeeperInit;
  /** By address: a node has each address only once. */
  readonly #kept = new Map<string, Kept>();
  readonly #silent = new Map<string, Silent>();
  readonly #downInterfaces = new Set<string>();
  /** Addresses for which nobody listens to claims yet. */
  readonly #unwatched = new Set<Kept>();
  #watchesLeft: number = ADDRESS_LIMITS.watchesPerPulse;
  /** The addresses that are on this host, or are being added. Their number decides the lease. */
  readonly #present: Readonly<Record<IpFamily, Set<string>>> = { 4: new Set(), 6: new Set() };
  /** The length of the lease that was logged last. */
  #loggedLeaseMs: number | undefined;
  /** Removes the addresses if this process cannot. */
  #guard: AddressGuard | undefined;
  #lastPulseMs: number | undefined;
  #ends: readonly (() => void)[] = [];

  constructor(init: KeeperInit) {
    this.#init = init;
  }

  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { network, pulse, log, config } = this.#init;
    this.#ends = [network.links.watch((event) => this.#heard(event)), pulse.onPulse(() => this.#pulsed())];
    this.#logLease(this.#lease());
    if (config.guardMs === undefined) return;
    this.#guard = network.guard;
    if (this.#guard === undefined) log.warn("address.unguarded", { guardMs: config.guardMs });
    else this.#guard.open(config.guardMs);
  }

  /** Addresses that are still held are removed by the guard, or by the kernel when their lease ends. Without guard and lease they stay. */
  async stop(): Promise<void> {
    for (const end of this.#ends) end();
    this.#ends = [];
    for (const address of [...this.#kept.keys(), ...this.#silent.keys()]) await this.stopKeeping(address);
  }

  /** Adds the address with its lease, and keeps it from now on. `hasRules`: see `GuardedAddress`. Throws the network's errors. */
  async hold(place: AddressSpec, hasRules = false): Promise<"added" | "present"> {
    const silent = this.#silent.get(place.address);
    await this.stopKeeping(place.address);
    this.#guard?.hold({ ...place, hasRules });
    this.#countAs(place.address).add(place.address);
    const lease = this.#lease();
    const kept: Kept = {
      spec: withLease(place, lease?.lifetimeMs),
      renewedMs: this.#init.clock.nowMs(),
      lossesMs: [],
      isMissing: false,
      isYielding: false,
      contested: new ContestedAddress(this.#init, place, () => this.#mayServe(kept)),
    };
    // The lease of a silent address must be shortened, unless that of many addresses is even longer.
    const isShortEnough = silent !== undefined && endOf(silent) <= endOf(kept) && (await this.#isThere(kept));
    if (isShortEnough) kept.renewedMs -= endOf(kept) - endOf(silent);
    const result = isShortEnough
      ? "present"
      : await this.#init.network.addresses.add(kept.spec).catch((error: unknown) => {
          this.removed(place.address);
          throw error;
        });
    this.#kept.set(place.address, kept);
    if (this.#ends.length > 0) this.#listenSoon(kept);
    return result;
  }

  /**
   * Adds an address that is silent, or goes on with one that has become silent. It is guarded, but not announced or defended against other hosts.
   * Its lease is `withinMs`, so that its connections outlast a daemon that hangs. Throws the network's errors.
   */
  async holdSilently(place: AddressSpec, withinMs: number): Promise<void> {
    const kept = this.#kept.get(place.address);
    await this.stopKeeping(place.address);
    this.#guard?.hold({ ...place, hasRules: true, silent: true });
    this.#countAs(place.address).add(place.address);
    const { network, clock, config } = this.#init;
    if (config.leaseMs === undefined) return void (await network.addresses.add(place));
    const lifetimeMs = Math.ceil(withinMs / 1000) * 1000;
    const asItIs = kept && { spec: kept.spec, renewedMs: kept.renewedMs, lifetimeMs };
    if (asItIs !== undefined && !this.#isSilentDue(asItIs, this.#lease()) && (await this.#isThere(asItIs)))
      return void this.#silent.set(place.address, asItIs);
    const silent = { spec: withLease(place, lifetimeMs), renewedMs: clock.nowMs(), lifetimeMs };
    await network.addresses.add(silent.spec);
    this.#silent.set(place.address, silent);
  }

  /** From now on nothing announces the address again. Its lease is still renewed. */
  async stopDefending(address: string): Promise<void> {
    const kept = this.#kept.get(address);
    if (kept === undefined) return;
    kept.isYielding = true;
    this.#unwatched.delete(kept);
    kept.contested.close();
    await kept.change;
  }

  /** Stops keeping the address, without removing it. Resolves when no pending change can add it again. */
  async stopKeeping(address: string): Promise<void> {
    const silent = this.#silent.get(address);
    this.#silent.delete(address);
    if (silent?.change !== undefined) await silent.change;
    const kept = this.#kept.get(address);
    if (kept === undefined) return;
    this.#kept.delete(address);
    this.#unwatched.delete(kept);
    kept.contested.close();
    await kept.change;
  }

  /** Called when the address is not on this host any more. */
  removed(address: string): void {
    this.#guard?.letGo(address);
    this.#countAs(address).delete(address);
  }

  /** Why an address that should be held is no longer kept. Undefined if it is kept. */
  troubleOf(address: string): string | undefined {
    return this.#kept.get(address)?.givenUp;
  }

  /**
   * Called for each sign of life of the engine. After a silence so long that another node may have taken over, addresses are removed instead of
   * restored.
   */
  #pulsed(): void {
    const { clock, config } = this.#init;
    const nowMs = clock.nowMs();
    const silentMs = nowMs - (this.#lastPulseMs ?? nowMs);
    this.#lastPulseMs = nowMs;
    this.#guard?.feed();
    this.#watchesLeft = ADDRESS_LIMITS.watchesPerPulse;
    for (const kept of this.#unwatched) if (this.#watchesLeft > 0) this.#listenSoon(kept);
    const lease = this.#lease();
    this.#logLease(lease);
    this.#renewSilent(lease, nowMs);
    if (this.#removedAfterMs() === undefined) return;
    const mayBeRemoved = this.#mayBeRemoved(silentMs);
    const due: Kept[] = [];
    for (const kept of this.#kept.values()) {
      if (kept.givenUp !== undefined) continue;
      if (silentMs >= config.deadMs) this.#forfeit(kept, silentMs);
      // Lost addresses are restored when their interface is back.
      else if (kept.change !== undefined || this.#downInterfaces.has(kept.spec.interface)) continue;
      else if (mayBeRemoved || kept.isMissing || isDue(kept, lease, nowMs)) due.push(kept);
    }
    this.#renewAll(
      due,
      () => lease?.lifetimeMs,
      nowMs,
      (kept) => this.#renew(kept, nowMs, silentMs),
    );
  }

  /** Listening begins with a question to the network, which must not delay the announcements of many addresses. */
  #listenSoon(kept: Kept): void {
    if (this.#watchesLeft === 0) return void this.#unwatched.add(kept);
    this.#watchesLeft -= 1;
    this.#unwatched.delete(kept);
    kept.contested.listen();
  }

  #renewSilent(lease: Lease | undefined, nowMs: number): void {
    const due = [...this.#silent.values()].filter(
      (one) => one.change === undefined && this.#isSilentDue(one, lease),
    );
    this.#renewAll(
      due,
      ({ lifetimeMs }) => lifetimeMs,
      nowMs,
      async (silent) => {
        silent.spec = withLease(silent.spec, silent.lifetimeMs);
        silent.renewedMs = nowMs;
        await this.#init.network.addresses.add(silent.spec);
      },
    );
  }

  /** A third of its lease is always left. */
  #isSilentDue(silent: Silent, lease: Lease | undefined): boolean {
    const { lifetimeMs } = silent;
    const afterMs = Math.max(lifetimeMs / ADDRESS_LIMITS.renewalsPerLease, lease?.renewAfterMs ?? 0);
    return endOf(silent) - this.#init.clock.nowMs() <= Math.max(lifetimeMs - afterMs, lifetimeMs / 3);
  }

  /** Renews leases with one call, if the network can. `renewOne` is for the addresses that this leaves. */
  #renewAll<One extends Leased>(
    due: readonly One[],
    lifetimeOf: (one: One) => number | undefined,
    nowMs: number,
    renewOne: (one: One) => Promise<void>,
  ): void {
    const { addresses } = this.#init.network;
    const specs = due.map((one) => withLease(one.spec, lifetimeOf(one)));
    const renewal = specs[0]?.lifetimeMs === undefined ? undefined : addresses.renew?.(specs);
    if (renewal === undefined) return due.forEach((one) => this.#change(one, () => renewOne(one)));
    const finish = async (): Promise<void> => {
      const missed = new Set(await renewal.catch(() => specs));
      const others: Leased[] = [];
      for (const [index, one] of due.entries()) {
        const spec = specs[index] ?? one.spec;
        // Otherwise the address was forfeited meanwhile.
        if (one.change !== all) continue;
        one.change = undefined;
        if (missed.has(spec)) {
          this.#change(one, () => renewOne(one));
          others.push(one);
        } else Object.assign(one, { spec, renewedMs: nowMs });
      }
      await Promise.all(others.map(({ change }) => change));
    };
    const all = finish();
    for (const one of due) one.change = all;
  }

  /** A longer lease ends after a peer may have taken over, so it needs a guard that acts in time. */
  #lease(): Lease | undefined {
    const { leaseMs, exactLease = false, guardMs = Number.POSITIVE_INFINITY, deadMs } = this.#init.config;
    const mayGrow = !exactLease && this.#guard !== undefined && guardMs < deadMs;
    const counts = { 4: this.#present[4].size, 6: this.#present[6].size };
    return leaseMs === undefined ? undefined : leaseFor(leaseMs, counts, mayGrow);
  }

  #logLease(lease: Lease | undefined): void {
    const { log, config } = this.#init;
    if (lease === undefined || lease.lifetimeMs === this.#loggedLeaseMs) return;
    const leaseMs = (this.#loggedLeaseMs = lease.lifetimeMs);
    if (leaseMs === config.leaseMs) return log.info("address.leases", { leaseMs });
    log.warn("address.lease-extended", {
      leaseMs,
      addresses: this.#present[4].size + this.#present[6].size,
      why: "the kernel needs too long to renew so many addresses, so only the guard removes them before a peer takes over; write a time for addresses.lease to keep it short",
    });
  }

  #countAs(address: string): Set<string> {
    return this.#present[address.includes(":") ? 6 : 4];
  }

  /** After this long without signs of life, the kernel or the guard removes the addresses. Undefined: never. */
  #removedAfterMs(): number | undefined {
    const { leaseMs = Number.POSITIVE_INFINITY, guardMs = Number.POSITIVE_INFINITY } = this.#init.config;
    const afterMs = Math.min(leaseMs, this.#guard === undefined ? Number.POSITIVE_INFINITY : guardMs);
    return Number.isFinite(afterMs) ? afterMs : undefined;
  }

  /** Removes the address even if it is still there: while the whole machine was frozen, neither the guard nor the kernel could remove it. */
  #forfeit(kept: Kept, silentMs: number): void {
    const { log, network } = this.#init;
    log.error("address.forfeited", { ...whereOf(kept), silentMs: Math.round(silentMs) });
    kept.givenUp = `${kept.spec.address} was removed, because this node was frozen for ${durationText(silentMs)} and another node may have taken it over`;
    const before = kept.change ?? Promise.resolve();
    kept.change = undefined;
    this.#change(kept, async () => {
      await before;
      await network.addresses.remove(kept.spec);
      this.removed(kept.spec.address);
    });
  }

  async #renew(kept: Kept, nowMs: number, silentMs: number): Promise<void> {
    const { log, network } = this.#init;
    // Other renewals may have come first, and the daemon may have stood still meanwhile.
    if (this.#kept.get(kept.spec.address) !== kept || !this.#isOwnerForPeers()) return;
    const lateMs = nowMs - kept.renewedMs;
    const lapsed = this.#hasLapsed(kept) || this.#mayBeRemoved(silentMs);
    const result = await this.#add(kept, nowMs);
    if (result === "present") return;
    if (lapsed) {
      log.warn("address.lapsed", {
        ...whereOf(kept),
        renewedAfterMs: Math.round(Math.max(silentMs, lateMs)),
      });
    } else if (!this.#mayRestore(kept, nowMs)) {
      await network.addresses.remove(kept.spec);
      return;
    }
    if (!kept.isYielding) await network.addresses.announce(kept.spec);
  }

  #heard(event: LinkEvent): void {
    if (event.kind === "link") return this.#linkChanged(event.interface);
    if (event.change === "added") return;
    const { address, prefixLength, interface: name } = event.held;
    const kept = this.#kept.get(address);
    if (kept === undefined || kept.givenUp !== undefined) return;
    if (kept.spec.interface !== name || kept.spec.prefixLength !== prefixLength) return;
    kept.isMissing = true;
    // The kernel removed the address because its lease was renewed too late. The next sign of life decides whether it may be restored.
    if (this.#hasLapsed(kept) || !this.#isOwnerForPeers()) return;
    this.#change(kept, () => this.#restore(kept));
  }

  async #restore(kept: Kept): Promise<void> {
    const { clock, network } = this.#init;
    const nowMs = clock.nowMs();
    const link = (await network.links.list()).find((one) => one.name === kept.spec.interface);
    // The kernel removes IPv6 addresses from an interface that is down. `#returned` restores them.
    if (link?.up !== true || (await this.#isThere(kept)) || !this.#mayRestore(kept, nowMs)) return;
    await this.#add(kept, nowMs);
    if (!kept.isYielding) await network.addresses.announce(kept.spec);
  }

  /** An event may report the loss of an address that has been restored since. */
  async #isThere({ spec }: Leased): Promise<boolean> {
    return entriesOf(spec.address, await heldAddresses(this.#init.network)).some(
      ({ prefixLength, interface: name }) => prefixLength === spec.prefixLength && name === spec.interface,
    );
  }

  /** Records that another program has removed the address. Returns false if this has happened too often and the address is given up. */
  #mayRestore(kept: Kept, nowMs: number): boolean {
    const { log } = this.#init;
    const { address, interface: name } = kept.spec;
    const verdict = judgeLoss(kept.lossesMs, nowMs);
    if (verdict.kind === "put-back") {
      kept.lossesMs = verdict.lossesMs;
      log.warn("address.put-back", { ...whereOf(kept), times: verdict.lossesMs.length });
      return true;
    }
    const { putBacks, putBackWindowMs } = ADDRESS_LIMITS;
    kept.givenUp = `another program removed ${address} from ${name} more than ${putBacks} times within ${durationText(putBackWindowMs)}, so Systole no longer restores it; find and stop that program`;
    log.error("address.given-up", { ...whereOf(kept), putBacks });
    return false;
  }

  #linkChanged({ name, up }: { readonly name: string; readonly up: boolean }): void {
    if (!up) {
      this.#downInterfaces.add(name);
      return;
    }
    if (!this.#downInterfaces.delete(name)) return;
    for (const kept of this.#kept.values()) {
      if (kept.spec.interface !== name || !this.#mayServe(kept)) continue;
      this.#change(kept, () => this.#returned(kept));
    }
  }

  /**
   * Called when an interface is up again. Another node may have taken over meanwhile, so the address is announced only after a pause in which this
   * node would have learned that.
   */
  async #returned(kept: Kept): Promise<void> {
    const nowMs = this.#init.clock.nowMs();
    const result = await this.#add(kept, nowMs);
    this.#init.log.info("address.interface-back", { ...whereOf(kept), address: kept.spec.address, result });
    this.#listenSoon(kept);
    kept.contested.announceLater();
  }

  /** Makes one change of an address at a time. A failed change is tried again at the next sign of life. */
  #change(kept: Leased, perform: () => Promise<void>): void {
    if (kept.change !== undefined) return;
    const change = perform()
      .catch((error: unknown) =>
        this.#init.log.error("address.keep-failed", { ...whereOf(kept), error: String(error) }),
      )
      .finally(() => {
        if (kept.change === change) kept.change = undefined;
      });
    kept.change = change;
  }

  async #add(kept: Kept, nowMs: number): Promise<"added" | "present"> {
    const spec = withLease(kept.spec, this.#lease()?.lifetimeMs);
    const wasMissing = kept.isMissing;
    kept.isMissing = false;
    try {
      const result = await this.#init.network.addresses.add(spec);
      Object.assign(kept, { spec, renewedMs: nowMs });
      return result;
    } catch (error) {
      kept.isMissing ||= wasMissing;
      throw error;
    }
  }

  #mayServe(kept: Kept): boolean {
    const { address } = kept.spec;
    const isKept = this.#kept.get(address) === kept && kept.givenUp === undefined && !kept.isYielding;
    return isKept && this.#isOwnerForPeers();
  }

  #hasLapsed(kept: Kept): boolean {
    return this.#init.clock.nowMs() >= endOf(kept) - ADDRESS_LIMITS.earlyExpiryMs;
  }

  /** After this long without signs of life, the guard has removed the addresses or is about to. */
  #mayBeRemoved(silentMs: number): boolean {
    const { guardMs } = this.#init.config;
    return (
      this.#guard !== undefined && guardMs !== undefined && silentMs >= guardMs - ADDRESS_LIMITS.earlyGuardMs
    );
  }

  /** Whether the peers have heard this node recently enough not to take over its addresses. */
  #isOwnerForPeers(): boolean {
    const { clock, config } = this.#init;
    return clock.nowMs() - (this.#lastPulseMs ?? clock.nowMs()) < (this.#removedAfterMs() ?? config.deadMs);
  }
}

function whereOf({ spec }: Leased): { readonly address: string; readonly interface: string } {
  return { address: spec.address, interface: spec.interface };
}

type LossVerdict =
  | { readonly kind: "put-back"; readonly lossesMs: readonly number[] }
  | { readonly kind: "give-up" };

/** Decides whether an address that another program has removed is restored. `lossesMs` are the times of earlier removals. */
export function judgeLoss(lossesMs: readonly number[], nowMs: number): LossVerdict {
  const recent = [...lossesMs.filter((atMs) => nowMs - atMs < ADDRESS_LIMITS.putBackWindowMs), nowMs];
  return recent.length > ADDRESS_LIMITS.putBacks
    ? { kind: "give-up" }
    : { kind: "put-back", lossesMs: recent };
}
