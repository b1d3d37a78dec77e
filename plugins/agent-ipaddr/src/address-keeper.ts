// Watches over the addresses that this node holds: renews their leases, passes the engine's signs of life to the address guard, restores an address
// that another program removes, and announces it again if another host claims it.
import {
  type AddressGuard,
  type AddressSpec,
  type Clock,
  type LinkEvent,
  type Logger,
  type Network,
  type Pulse,
  type Startable,
  token,
  type Token,
} from "@systole/sdk";
import { ADDRESS_LIMITS, type AddressConfig } from "./address-timing.js";
import { ContestedAddress } from "./contested-address.js";

export const Keeper: Token<AddressKeeper> = token<AddressKeeper>("ipaddr-keeper", 1);

interface Kept {
  readonly spec: AddressSpec;
  readonly contested: ContestedAddress;
  /** When the lease was last renewed. */
  renewedMs: number;
  lossesMs: readonly number[];
  /** Why the address is no longer kept, for the operator. */
  givenUp?: string;
  /** The change of this address that is in progress. */
  change?: Promise<void>;
}

/** A silent address with a lease. */
type Silent = Pick<Kept, "spec" | "renewedMs" | "change">;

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
    if (config.leaseMs !== undefined) log.info("address.leases", { leaseMs: config.leaseMs });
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
  async hold(spec: AddressSpec, hasRules = false): Promise<"added" | "present"> {
    await this.stopKeeping(spec.address);
    const nowMs = this.#init.clock.nowMs();
    this.#guard?.hold({ ...spec, hasRules });
    const result = await this.#add(spec).catch((error: unknown) => {
      this.#guard?.letGo(spec.address);
      throw error;
    });
    const kept: Kept = {
      spec,
      renewedMs: nowMs,
      lossesMs: [],
      contested: new ContestedAddress(this.#init, spec, () => this.#mayServe(kept)),
    };
    this.#kept.set(spec.address, kept);
    if (this.#ends.length > 0) kept.contested.listen();
    return result;
  }

  /**
   * Adds an address that is silent, or goes on with one that has become silent. It is guarded, but not announced or defended against other hosts.
   * Its lease is `withinMs`, so that its connections outlast a daemon that hangs. Throws the network's errors.
   */
  async holdSilently(spec: AddressSpec, withinMs: number): Promise<void> {
    await this.stopKeeping(spec.address);
    this.#guard?.hold({ ...spec, hasRules: true, silent: true });
    const { network, clock, config } = this.#init;
    if (config.leaseMs === undefined) return void (await network.addresses.add(spec));
    const leased = { ...spec, lifetimeMs: Math.ceil(withinMs / 1000) * 1000 };
    await network.addresses.add(leased);
    this.#silent.set(spec.address, { spec: leased, renewedMs: clock.nowMs() });
  }

  /** Stops keeping the address, without removing it. Resolves when no pending change can add it again. */
  async stopKeeping(address: string): Promise<void> {
    const silent = this.#silent.get(address);
    this.#silent.delete(address);
    if (silent?.change !== undefined) await silent.change;
    const kept = this.#kept.get(address);
    if (kept === undefined) return;
    this.#kept.delete(address);
    kept.contested.close();
    await kept.change;
  }

  /** Tells the guard that the address was removed. */
  removed(address: string): void {
    this.#guard?.letGo(address);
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
    for (const silent of this.#silent.values()) this.#renewSilent(silent, nowMs);
    if (this.#removedAfterMs() === undefined) return;
    for (const kept of this.#kept.values()) {
      if (kept.givenUp !== undefined) continue;
      if (silentMs >= config.deadMs) this.#forfeit(kept, silentMs);
      else if (this.#isDue(kept, nowMs, silentMs))
        this.#change(kept, () => this.#renew(kept, nowMs, silentMs));
    }
  }

  #renewSilent(silent: Silent, nowMs: number): void {
    if (nowMs - silent.renewedMs < (silent.spec.lifetimeMs ?? 0) / ADDRESS_LIMITS.renewalsPerLease) return;
    silent.renewedMs = nowMs;
    this.#change(silent, async () => void (await this.#init.network.addresses.add(silent.spec)));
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
    kept.givenUp = `${kept.spec.address} was removed, because this node was frozen for ${seconds(silentMs)} and another node may have taken it over`;
    const before = kept.change ?? Promise.resolve();
    delete kept.change;
    this.#change(kept, async () => {
      await before;
      await network.addresses.remove(kept.spec);
      this.removed(kept.spec.address);
    });
  }

  /** Whether the address must be renewed now. Not while its interface is down: lost addresses are restored when the interface is back. */
  #isDue({ spec, renewedMs }: Kept, nowMs: number, silentMs: number): boolean {
    if (this.#downInterfaces.has(spec.interface)) return false;
    const { leaseMs } = this.#init.config;
    const renewal = leaseMs !== undefined && nowMs - renewedMs >= leaseMs / ADDRESS_LIMITS.renewalsPerLease;
    return renewal || this.#mayBeRemoved(silentMs);
  }

  async #renew(kept: Kept, nowMs: number, silentMs: number): Promise<void> {
    const { log, network } = this.#init;
    const lateMs = nowMs - kept.renewedMs;
    const lapsed = this.#hasLapsed(kept) || this.#mayBeRemoved(silentMs);
    const result = await this.#add(kept.spec);
    kept.renewedMs = nowMs;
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
    await network.addresses.announce(kept.spec);
  }

  #heard(event: LinkEvent): void {
    if (event.kind === "link") return this.#linkChanged(event.interface);
    if (event.change === "added") return;
    const { address, prefixLength, interface: name } = event.held;
    const kept = this.#kept.get(address);
    if (kept === undefined || kept.givenUp !== undefined) return;
    if (kept.spec.interface !== name || kept.spec.prefixLength !== prefixLength) return;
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
    await this.#add(kept.spec);
    kept.renewedMs = nowMs;
    await network.addresses.announce(kept.spec);
  }

  /** An event may report the loss of an address that has been restored since. */
  async #isThere({ spec }: Kept): Promise<boolean> {
    const held = await this.#init.network.addresses.list();
    return held.some(
      ({ address, prefixLength, interface: name }) =>
        address === spec.address && prefixLength === spec.prefixLength && name === spec.interface,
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
    kept.givenUp = `another program removed ${address} from ${name} more than ${putBacks} times within ${seconds(putBackWindowMs)}, so Systole no longer restores it; find and stop that program`;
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
    const result = await this.#add(kept.spec);
    kept.renewedMs = nowMs;
    this.#init.log.info("address.interface-back", { ...whereOf(kept), address: kept.spec.address, result });
    kept.contested.listen();
    kept.contested.announceLater();
  }

  /** Makes one change of an address at a time. A failed change is tried again at the next sign of life. */
  #change(kept: Kept | Silent, perform: () => Promise<void>): void {
    if (kept.change !== undefined) return;
    kept.change = perform()
      .catch((error: unknown) =>
        this.#init.log.error("address.keep-failed", { ...whereOf(kept), error: String(error) }),
      )
      .finally(() => delete kept.change);
  }

  #add(spec: AddressSpec): Promise<"added" | "present"> {
    const { leaseMs } = this.#init.config;
    return this.#init.network.addresses.add(leaseMs === undefined ? spec : { ...spec, lifetimeMs: leaseMs });
  }

  #mayServe(kept: Kept): boolean {
    const { address } = kept.spec;
    return this.#kept.get(address) === kept && kept.givenUp === undefined && this.#isOwnerForPeers();
  }

  #hasLapsed(kept: Kept): boolean {
    const { leaseMs } = this.#init.config;
    const goneMs = (leaseMs ?? Number.POSITIVE_INFINITY) - ADDRESS_LIMITS.earlyExpiryMs;
    return this.#init.clock.nowMs() - kept.renewedMs >= goneMs;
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

function whereOf({ spec }: Kept | Silent): { readonly address: string; readonly interface: string } {
  return { address: spec.address, interface: spec.interface };
}

function seconds(ms: number): string {
  return `${Math.round(ms / 100) / 10} s`;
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
