// One host that is pinged. Chooses its address, and decides when its name must be resolved again. It has no timers: it acts only when a frame is
// sent.
import { isIP, SocketAddress } from "node:net";
import { type IpFamily, type Logger, errorText } from "@systole/sdk";

/** Resolves a host name to its addresses, the best one first. */
export type Resolve = (host: string) => Promise<readonly string[]>;

/** Pause after resolving a name. It doubles each time, from the first to the last, until the host answers. */
const FIRST_PAUSE_MS = 1000;
const LAST_PAUSE_MS = 60_000;
/** Number of unanswered frames after which the name is resolved again, because its address may have changed. */
const UNANSWERED_BEFORE_RESOLVING = 5;

/** Returns the standard spelling of an address, without its zone. */
export function canonical(address: string): string {
  if (isIP(address) !== 6) return address;
  return new SocketAddress({ address: address.split("%")[0] ?? address, family: "ipv6" }).address;
}

export interface Endpoint {
  readonly address: string;
  readonly family: IpFamily;
}

export class HostTarget {
  readonly host: string;
  readonly #resolve: Resolve;
  readonly #log: Logger;
  readonly #named: boolean;
  #addresses: readonly string[];
  #chosen = 0;
  #unanswered = 0;
  #resolving: Promise<void> | undefined;
  #resolveAgainAtMs = -Infinity;
  #pauseMs = FIRST_PAUSE_MS;

  constructor(host: string, resolve: Resolve, log: Logger) {
    this.host = host;
    this.#resolve = resolve;
    this.#log = log;
    this.#named = isIP(host) === 0;
    this.#addresses = this.#named ? [] : [host];
  }

  /** The address to which frames are sent. Undefined while the name has not been resolved. */
  get endpoint(): Endpoint | undefined {
    const address = this.#addresses[this.#chosen % Math.max(1, this.#addresses.length)];
    return address === undefined ? undefined : { address, family: isIP(address) === 6 ? 6 : 4 };
  }

  is(address: string): boolean {
    return this.endpoint !== undefined && canonical(this.endpoint.address) === canonical(address);
  }

  answered(): void {
    this.#unanswered = 0;
    this.#pauseMs = FIRST_PAUSE_MS;
  }

  /** Call this before each frame. Resolves the name again if the address is unknown or the host is silent, at a limited rate. */
  sending(nowMs: number): void {
    this.#unanswered += 1;
    if (this.#addresses.length === 0 || this.#unanswered > UNANSWERED_BEFORE_RESOLVING)
      void this.locate(nowMs);
  }

  /** Resolves the name, unless that is in progress or the last pause has not ended. Never rejects. */
  locate(nowMs: number): Promise<void> {
    if (!this.#named || nowMs < this.#resolveAgainAtMs) return this.#resolving ?? Promise.resolve();
    this.#resolving ??= this.#resolveName(nowMs).finally(() => {
      this.#resolving = undefined;
    });
    return this.#resolving;
  }

  async #resolveName(nowMs: number): Promise<void> {
    const againInMs = this.#pauseMs;
    this.#resolveAgainAtMs = nowMs + againInMs;
    this.#pauseMs = Math.min(againInMs * 2, LAST_PAUSE_MS);
    try {
      const found = await this.#resolve(this.host);
      if (found.length === 0) throw new Error("the name has no address");
      // If the addresses have not changed, the next one is tried, because the last one was silent.
      this.#chosen = found.join() === this.#addresses.join() ? this.#chosen + 1 : 0;
      this.#addresses = found;
      this.#unanswered = 0;
      this.#log.debug("ping.resolved", { host: this.host, addresses: found });
    } catch (error) {
      const reason = errorText(error);
      this.#log.warn("ping.unresolved", { host: this.host, reason, againInMs });
    }
  }
}
