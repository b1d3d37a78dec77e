// Watches over the addresses that this node holds: renews their leases, passes the engine's signs of life to the address guard, restores an address
// that another program removes, and announces it again if another host claims it or its interface changes. Methods take scoped addresses.
import {
  type AddressSpec,
  type Clock,
  type HeldAddress,
  type LinkEvent,
  type Logger,
  type Network,
  type NetworkInterface,
  type Pulse,
  scopedAddress,
  type Startable,
  token,
  type Token,
  durationText,
} from "@systole/sdk";
import { entriesOf, firstInNetwork, fittingPrefixLength, heldAddresses } from "./address-placement.js";
import { broadcastOf } from "./address-text.js";
import { ADDRESS_LIMITS, type AddressConfig } from "./address-timing.js";
import { ContestedAddress } from "./contested-address.js";
import { aheadOfOwnAddresses, judgeLink, judgeLoss } from "./host-changes.js";
import { endOf, isDue, type Lease, type Leased, PresentAddresses, withLease } from "./lease.js";
import { reportTo } from "./events.js";
import { Silence } from "./silence.js";

export const Keeper: Token<AddressKeeper> = token<AddressKeeper>("ipaddr-keeper", 1);

interface Kept extends Leased {
  contested: ContestedAddress;
  readonly takenAtMs: number;
  /** See `GuardedAddress`. */
  readonly hasRules: boolean;
  lossesMs: readonly number[];
  /** Its removal was reported, and has not been dealt with. */
  isMissing: boolean;
  /** It is about to become silent, and is not announced any more. */
  isYielding: boolean;
  /** The machine's own address in the same network, once that has left the interface. This address follows it, as onto a bridge. */
  follows?: string;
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
  readonly #kept = new Map<string, Kept>();
  readonly #silent = new Map<string, Silent>();
  /** The interfaces on which addresses were held, as they were reported last. */
  readonly #links = new Map<string, NetworkInterface>();
  readonly #reordered = new Set<Leased>();
  /** Events that arrive together share one look at the order of the addresses. */
  #isOrderDue = false;
  /** Addresses for which nobody listens to claims yet. */
  readonly #unwatched = new Set<Kept>();
  #watchesLeft: number = ADDRESS_LIMITS.watchesPerPulse;
  readonly #present: PresentAddresses;
  readonly #silence: Silence;
  #ends: readonly (() => void)[] = [];

  constructor(init: KeeperInit) {
    this.#init = init;
    this.#present = new PresentAddresses(init.config, init.log);
    this.#silence = new Silence(init);
  }

  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { network, pulse } = this.#init;
    this.#ends = [network.links.watch((event) => this.#heard(event)), pulse.onPulse(() => this.#pulsed())];
    this.#present.logLease(this.#lease());
    this.#silence.openGuard(network.guard);
  }

  /** Addresses that are still held are removed by the guard, or by the kernel when their lease ends. Without guard and lease they stay. */
  async stop(): Promise<void> {
    for (const end of this.#ends) end();
    this.#ends = [];
    for (const address of [...this.#kept.keys(), ...this.#silent.keys()]) await this.stopKeeping(address);
  }

  /**
   * Must be awaited before this node takes an address that two nodes must not have. An adopted address has the guard of the former daemon, and a
   * cloud delivers an address to one node only.
   */
  untilGuarded(signal: AbortSignal): Promise<void> {
    return this.#silence.untilGuarded(signal);
  }

  /** Adds the address with its lease, and keeps it from now on. `hasRules`: see `GuardedAddress`. Throws the network's errors. */
  async hold(place: AddressSpec, hasRules = false): Promise<"added" | "present"> {
    const id = scopedAddress(place);
    if (!this.#links.has(place.interface)) await this.#watchLink(place.interface);
    const silent = this.#silent.get(id);
    await this.stopKeeping(id);
    this.#silence.guard?.hold({ ...place, hasRules });
    this.#present.like(id).add(id);
    const lease = this.#lease();
    const kept: Kept = {
      spec: withLease(place, lease?.lifetimeMs),
      renewedMs: this.#init.clock.nowMs(),
      change: undefined,
      takenAtMs: this.#init.clock.nowMs(),
      hasRules,
      lossesMs: [],
      isMissing: false,
      isYielding: false,
      contested: this.#contestedAt(place, () => kept),
    };
    // The lease of a silent address must be shortened, unless that of many addresses is even longer.
    const isShortEnough = silent !== undefined && endOf(silent) <= endOf(kept) && (await this.#isThere(kept));
    if (isShortEnough) kept.renewedMs -= endOf(kept) - endOf(silent);
    const result = isShortEnough
      ? "present"
      : await this.#init.network.addresses.add(kept.spec).catch((error: unknown) => {
          this.removed(id);
          throw error;
        });
    this.#kept.set(id, kept);
    if (this.#ends.length > 0) this.#listenSoon(kept);
    return result;
  }

  /**
   * Adds an address that is silent, or goes on with one that has become silent. It is guarded, but not announced or defended against other hosts.
   * Its lease is `withinMs`, so that its connections outlast a daemon that hangs. Throws the network's errors.
   */
  async holdSilently(place: AddressSpec, withinMs: number): Promise<void> {
    const id = scopedAddress(place);
    const kept = this.#kept.get(id);
    await this.stopKeeping(id);
    this.#silence.guard?.hold({ ...place, hasRules: true, silent: true });
    this.#present.like(id).add(id);
    const { network, clock, config } = this.#init;
    if (config.leaseMs === undefined) return void (await network.addresses.add(place));
    const lifetimeMs = Math.ceil(withinMs / 1000) * 1000;
    const asItIs = kept && { spec: kept.spec, renewedMs: kept.renewedMs, lifetimeMs };
    if (asItIs !== undefined && !this.#isSilentDue(asItIs, this.#lease()) && (await this.#isThere(asItIs)))
      return void this.#silent.set(id, asItIs);
    const silent = { spec: withLease(place, lifetimeMs), renewedMs: clock.nowMs(), lifetimeMs };
    await network.addresses.add(silent.spec);
    this.#silent.set(id, silent);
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
    this.#silence.guard?.letGo(address);
    this.#present.like(address).delete(address);
  }

  readonly isOfCluster = ({ address, owner }: HeldAddress): boolean =>
    owner === "systole" || this.#present.like(address).has(address);

  placeOf(address: string): AddressSpec | undefined {
    return this.#kept.get(address)?.spec;
  }

  /** Since when this node answers for the address. Undefined: it does not, or has heard another host do so. */
  soleOwnerSinceMs(address: string): number | undefined {
    const kept = this.#kept.get(address);
    return kept && this.#isKept(kept) && !kept.contested.isContested() ? kept.takenAtMs : undefined;
  }

  /** Resolves when the change of the address that is under way has ended, such as its return after the daemon has hung. */
  async settled(address: string): Promise<void> {
    await this.#kept.get(address)?.change;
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
    const nowMs = this.#init.clock.nowMs();
    const silentMs = this.#silence.end(nowMs);
    this.#watchesLeft = ADDRESS_LIMITS.watchesPerPulse;
    for (const kept of this.#unwatched) if (this.#watchesLeft > 0) this.#listenSoon(kept);
    const lease = this.#lease();
    this.#present.logLease(lease);
    this.#renewSilent(lease, nowMs);
    const mayBeRemoved = this.#silence.mayBeRemoved(silentMs);
    const due: Kept[] = [];
    for (const kept of this.#kept.values()) {
      if (kept.givenUp !== undefined) continue;
      if (this.#silence.forfeits(silentMs)) this.#forfeit(kept, silentMs);
      // Lost addresses are restored when their interface is back.
      else if (kept.change !== undefined || this.#links.get(kept.spec.interface)?.up === false) continue;
      else if (mayBeRemoved || kept.isMissing || isDue(kept, lease, nowMs)) due.push(kept);
    }
    this.#renewAll(
      due,
      () => lease?.lifetimeMs,
      nowMs,
      (kept) => this.#renew(kept, nowMs, silentMs),
    );
  }

  async #watchLink(name: string): Promise<void> {
    for (const link of await this.#init.network.links.list())
      if (link.name === name) this.#links.set(name, link);
  }

  #contestedAt(place: AddressSpec, kept: () => Kept): ContestedAddress {
    return new ContestedAddress(
      this.#init,
      place,
      () => this.#isKept(kept()) && this.#silence.isOwnerForPeers(),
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
      const others: One[] = [];
      due.forEach((one, index) => {
        // Otherwise another change has followed meanwhile.
        if (one.change !== all) return;
        const spec = specs[index] ?? one.spec;
        one.change = undefined;
        if (missed.has(spec)) return void others.push(one);
        one.spec = spec;
        one.renewedMs = nowMs;
      });
      for (const one of others) this.#change(one, () => renewOne(one));
      await Promise.all(others.map(({ change }) => change));
    };
    const all = finish();
    for (const one of due) one.change = all;
  }

  #lease(): Lease | undefined {
    return this.#present.lease(this.#silence.guard !== undefined);
  }

  /** Removes the address even if it is still there: while the whole machine was frozen, neither the guard nor the kernel could remove it. */
  #forfeit(kept: Kept, silentMs: number): void {
    const { log, network } = this.#init;
    reportTo(log)("address.forfeited", { ...whereOf(kept), silentMs: Math.round(silentMs) });
    kept.givenUp = `${kept.spec.address} was removed, because this node was frozen for ${durationText(silentMs)} and another node may have taken it over`;
    this.#changeNext(kept, async () => {
      await network.addresses.remove(kept.spec);
      this.removed(scopedAddress(kept.spec));
    });
  }

  async #renew(kept: Kept, nowMs: number, silentMs: number): Promise<void> {
    const { log, network } = this.#init;
    // Other renewals may have come first, and the daemon may have stood still meanwhile.
    if (this.#kept.get(scopedAddress(kept.spec)) !== kept || !this.#silence.isOwnerForPeers()) return;
    const lateMs = nowMs - kept.renewedMs;
    const lapsed = this.#hasLapsed(kept) || this.#silence.mayBeRemoved(silentMs);
    const result = await this.#add(kept, nowMs);
    if (result === "present") return;
    if (lapsed) {
      reportTo(log)("address.lapsed", {
        ...whereOf(kept),
        renewedAfterMs: Math.round(Math.max(silentMs, lateMs)),
      });
      // Another node may have taken the address over early. This node learns that during the pause.
      if (this.#isKept(kept)) kept.contested.announceLater();
    } else if (!this.#mayRestore(kept, nowMs)) await network.addresses.remove(kept.spec);
    else if (!kept.isYielding) await network.addresses.announce(kept.spec);
  }

  #heard(event: LinkEvent): void {
    if (event.kind === "link") return this.#linkChanged(event.interface);
    const { prefixLength, interface: name } = event.held;
    if (!this.isOfCluster(event.held)) this.#ownAddressChanged(event.held, event.change === "added");
    if (event.change === "added") return;
    const kept = this.#kept.get(scopedAddress(event.held));
    if (kept === undefined || kept.givenUp !== undefined) return;
    if (kept.spec.interface !== name || kept.spec.prefixLength !== prefixLength) return;
    kept.isMissing = true;
    // The kernel removed the address because its lease was renewed too late. The next sign of life decides whether it may be restored.
    if (this.#hasLapsed(kept) || !this.#silence.isOwnerForPeers()) return;
    const { clock } = this.#init;
    const atMs = (kept.lossesMs.at(-1) ?? Number.NEGATIVE_INFINITY) + ADDRESS_LIMITS.putBackPauseMs;
    const restore = (): void => this.#changeNext(kept, () => this.#restore(kept));
    if (clock.nowMs() >= atMs) restore();
    else clock.wakeAt(atMs, restore);
  }

  async #restore(kept: Kept): Promise<void> {
    const { clock, network } = this.#init;
    if (this.#kept.get(scopedAddress(kept.spec)) !== kept || !this.#silence.isOwnerForPeers()) return;
    const nowMs = clock.nowMs();
    const link = (await network.links.list()).find((one) => one.name === kept.spec.interface);
    // The kernel removes IPv6 addresses from an interface that is down. `#returned` restores them.
    if (link?.up !== true || kept.givenUp !== undefined) return;
    kept.isMissing = !(await this.#isThere(kept));
    if (!kept.isMissing || !this.#mayRestore(kept, nowMs)) return;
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
      reportTo(log)("address.put-back", { ...whereOf(kept), times: verdict.lossesMs.length });
      return true;
    }
    const { putBacks, putBackWindowMs } = ADDRESS_LIMITS;
    kept.givenUp = `another program removed ${address} from ${name} more than ${putBacks} times within ${durationText(putBackWindowMs)}, so Systole no longer restores it; find and stop that program`;
    reportTo(log)("address.given-up", { ...whereOf(kept), putBacks });
    return false;
  }

  #linkChanged(link: NetworkInterface): void {
    const before = this.#links.get(link.name);
    if (before === undefined) return;
    this.#links.set(link.name, link);
    const verdict = judgeLink(before, link);
    for (const kept of verdict === undefined ? [] : this.#kept.values()) {
      if (kept.spec.interface !== link.name || !this.#isKept(kept)) continue;
      if (verdict === "returned") this.#changeNext(kept, () => this.#returned(kept));
      // Without a link, another node may have taken over. This node learns that during the pause.
      kept.contested.announceLater(verdict === "readdressed" ? 0 : undefined);
    }
  }

  async #returned(kept: Kept): Promise<void> {
    if (!this.#isKept(kept)) return;
    this.#listenSoon(kept);
    kept.isMissing = true;
    if (!this.#silence.isOwnerForPeers()) return;
    const result = await this.#add(kept, this.#init.clock.nowMs());
    this.#init.log.info("address.interface-back", { ...whereOf(kept), result });
  }

  #ownAddressChanged(own: HeldAddress, isAdded: boolean): void {
    let matters = own.family === 4 && this.#links.has(own.interface);
    for (const kept of this.#kept.values()) {
      if (!isAdded && firstInNetwork(kept.spec.address, [kept.spec.interface], [own]))
        kept.follows = own.address;
      matters ||= kept.follows === own.address;
    }
    if (matters && !this.#isOrderDue) this.#fitToOwnAddresses().catch(() => undefined);
  }

  /**
   * Adds the cluster's addresses again where they have come before the machine's own, as when a DHCP client has replaced that, changed its mask, or
   * moved it to another interface.
   */
  async #fitToOwnAddresses(): Promise<void> {
    const { network, log } = this.#init;
    const { isOfCluster } = this;
    this.#isOrderDue = true;
    const all = await heldAddresses(network).finally(() => (this.#isOrderDue = false));
    const ahead = new Set(aheadOfOwnAddresses(all, isOfCluster).map(({ address }) => address));
    const own = all.filter((held) => !isOfCluster(held));
    for (const [address, one] of [...this.#kept, ...this.#silent]) {
      const kept = this.#kept.get(address);
      const followed = own.flatMap((held) => (held.address === kept?.follows ? held.interface : []));
      const name =
        firstInNetwork(one.spec.address, [one.spec.interface, ...followed], own) ?? one.spec.interface;
      const prefixLength = fittingPrefixLength({ ...one.spec, interface: name }, own, isOfCluster);
      const fits = name === one.spec.interface && prefixLength === one.spec.prefixLength;
      if (this.#reordered.has(one) || (fits && !ahead.has(address))) continue;
      this.#reordered.add(one);
      this.#changeNext(one, async () => {
        try {
          if (kept?.givenUp !== undefined || !this.#silence.isOwnerForPeers()) return;
          const before = one.spec;
          one.spec = onInterface(withPrefixLength(before, prefixLength), name);
          await network.addresses.remove(before);
          this.#silence.guard?.letGo(address);
          this.#silence.guard?.hold({ ...one.spec, hasRules: kept?.hasRules ?? true, silent: !kept });
          await network.addresses.add(one.spec);
          if (kept !== undefined && name !== before.interface) await this.#arrived(kept);
        } finally {
          this.#reordered.delete(one);
        }
        log.info("address.reordered", whereOf(one));
        // The removal has ended its announcements.
        kept?.contested.announceLater(0);
      });
    }
  }

  async #arrived(kept: Kept): Promise<void> {
    await this.#watchLink(kept.spec.interface);
    if (!this.#isKept(kept)) return;
    kept.contested.close();
    kept.contested = this.#contestedAt(kept.spec, () => kept);
    this.#listenSoon(kept);
  }

  /** As `#change`, but after the change that is in progress. */
  #changeNext(one: Leased, perform: () => Promise<void>): void {
    const before = one.change ?? Promise.resolve();
    one.change = undefined;
    this.#change(one, () => before.then(perform));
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

  #isKept(kept: Kept): boolean {
    return (
      this.#kept.get(scopedAddress(kept.spec)) === kept && kept.givenUp === undefined && !kept.isYielding
    );
  }

  #hasLapsed(kept: Kept): boolean {
    return this.#init.clock.nowMs() >= endOf(kept) - ADDRESS_LIMITS.earlyExpiryMs;
  }
}

/** A label must begin with the name of its interface. */
function onInterface(spec: AddressSpec, name: string): AddressSpec {
  const { label: _label, ...others } = spec;
  return name === spec.interface ? spec : { ...others, interface: name };
}

/** A broadcast address that the operator has written stays. */
function withPrefixLength(spec: AddressSpec, prefixLength: number): AddressSpec {
  const { broadcast: before, ...others } = spec;
  const isDerived = before === broadcastOf(spec.address, spec.prefixLength);
  const broadcast = isDerived ? broadcastOf(spec.address, prefixLength) : before;
  return { ...others, prefixLength, ...(broadcast !== undefined && { broadcast }) };
}

function whereOf({ spec }: Leased): { readonly address: string; readonly interface: string } {
  return { address: spec.address, interface: spec.interface };
}
