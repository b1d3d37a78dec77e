// The silence of this daemon: the time since the engine's last sign of life. When it grows too long, the guard or the kernel removes the addresses,
// and then a peer takes them over.
import { type AddressGuard, type Clock, type Logger, pause } from "@systole/sdk";
import { ADDRESS_LIMITS, type AddressConfig } from "./address-timing.js";

interface SilenceInit {
  readonly clock: Clock;
  readonly log: Logger;
  readonly config: AddressConfig;
}

export class Silence {
  readonly #init: SilenceInit;
  #guard: AddressGuard | undefined;
  #lastPulseMs: number | undefined;
  /** All addresses share one wait for as long as the guard is starting, so a guard that hangs delays a group once. */
  #wait: { readonly untilMs: number; isLogged: boolean } | undefined;

  constructor(init: SilenceInit) {
    this.#init = init;
  }

  /** Removes the addresses if this process cannot. Undefined: there is none. */
  get guard(): AddressGuard | undefined {
    return this.#guard;
  }

  /** Starts the guard, if the configuration asks for one. */
  openGuard(guard: AddressGuard | undefined): void {
    const { guardMs } = this.#init.config;
    if (guardMs === undefined) return;
    this.#guard = guard;
    if (guard === undefined) this.#init.log.warn("address.unguarded", { guardMs });
    else guard.open(guardMs);
  }

  /** Without a lease, waits for a guard that is still starting. It would act late, and a busy machine can take seconds to start it. */
  async untilGuarded(signal: AbortSignal): Promise<void> {
    const { clock, log, config } = this.#init;
    const { guardStartMs, guardPollMs } = ADDRESS_LIMITS;
    while (config.leaseMs === undefined && this.#isGuardStarting() && !signal.aborted) {
      this.#wait ??= { untilMs: clock.nowMs() + guardStartMs, isLogged: false };
      if (clock.nowMs() >= this.#wait.untilMs) {
        if (!this.#wait.isLogged) log.warn("address.guard-late", { waitedMs: guardStartMs });
        this.#wait.isLogged = true;
        return;
      }
      await pause(clock, guardPollMs, signal);
    }
  }

  /** Passes a sign of life to the guard, and returns how long the silence before it was. */
  end(nowMs: number): number {
    const silentMs = nowMs - (this.#lastPulseMs ?? nowMs);
    this.#lastPulseMs = nowMs;
    this.#guard?.feed();
    if (this.#wait !== undefined && !this.#isGuardStarting()) this.#wait = undefined;
    return silentMs;
  }

  /** After a silence of this length, the guard has removed the addresses or is about to. */
  mayBeRemoved(silentMs: number): boolean {
    const { guardMs } = this.#init.config;
    return (
      this.#guard !== undefined && guardMs !== undefined && silentMs >= guardMs - ADDRESS_LIMITS.earlyGuardMs
    );
  }

  /** After a silence of this length, a peer may have the addresses, and this node must not keep them. */
  forfeits(silentMs: number): boolean {
    return silentMs >= this.#init.config.deadMs && this.#removedAfterMs() !== undefined;
  }

  /** Whether the peers have heard this node recently enough not to take over its addresses. */
  isOwnerForPeers(): boolean {
    const { clock, config } = this.#init;
    return clock.nowMs() - (this.#lastPulseMs ?? clock.nowMs()) < (this.#removedAfterMs() ?? config.deadMs);
  }

  #isGuardStarting(): boolean {
    return this.#guard?.view()?.state === "starting";
  }

  /** After this long without signs of life, the kernel or the guard removes the addresses. Undefined: never. */
  #removedAfterMs(): number | undefined {
    const { leaseMs = Number.POSITIVE_INFINITY, guardMs = Number.POSITIVE_INFINITY } = this.#init.config;
    const afterMs = Math.min(leaseMs, this.#guard === undefined ? Number.POSITIVE_INFINITY : guardMs);
    return Number.isFinite(afterMs) ? afterMs : undefined;
  }
}
