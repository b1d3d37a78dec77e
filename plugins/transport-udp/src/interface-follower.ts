// Reads the state of one interface for all media on it: at the start, after each change, and repeatedly while a medium cannot work. That is the interface
// of `carrierOf`, which need not be the configured one.
import type { HeldAddress, LinkEvent, Network, NetworkInterface } from "@systole/sdk";
import { carrierOf, firstAddress, type InterfaceFacts } from "./socket-plans.js";

/** Pauses between two attempts while a medium cannot work. Each pause is twice as long as the previous one, up to `lastMs`. */
export interface RetryPauses {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** A medium that uses the interface. */
export interface InterfaceUser {
  /** This node's address on it. Undefined: unknown. */
  readonly source?: string | undefined;
  /** Adapts the medium to the state of the interface. Resolves to true if the medium can work now. Never rejects. */
  fit(facts: InterfaceFacts): Promise<boolean>;
  /** Called when the state of the interface could not be read. */
  unreadable(error: Error): void;
}

export class InterfaceFollower {
  readonly #name: string;
  readonly #network: Network;
  readonly #pauses: RetryPauses;
  readonly #parts = new Set<InterfaceUser>();
  #unwatch: (() => void) | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #pauseMs: number;
  #fitting: Promise<void> | undefined;
  #lookAgain = false;
  #fitted = true;
  #flaps = 0;
  #carrierLost = false;
  #facts: InterfaceFacts | undefined;

  constructor(name: string, network: Network, pauses: RetryPauses) {
    this.#name = name;
    this.#network = network;
    this.#pauses = pauses;
    this.#pauseMs = pauses.firstMs;
  }

  get idle(): boolean {
    return this.#parts.size === 0;
  }

  /** Adapts the medium now and after each change of the interface. Resolves when it was adapted for the first time. */
  async join(part: InterfaceUser): Promise<void> {
    this.#parts.add(part);
    this.#unwatch ??= this.#network.links.watch((event) => this.#onEvent(event));
    await this.#fitAll();
  }

  leave(part: InterfaceUser): void {
    this.#parts.delete(part);
    if (!this.idle) return;
    this.#unwatch?.();
    this.#unwatch = undefined;
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /**
   * Reads the interface again after a pause, because a medium does not work. Does nothing if this is already planned. The pauses grow until the
   * kernel reports a change or all media work.
   */
  retryLater(): void {
    if (this.#timer !== undefined || this.idle) return;
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      void this.#fitAll();
    }, this.#pauseMs);
    this.#pauseMs = Math.min(this.#pauseMs * 2, this.#pauses.lastMs);
  }

  #onEvent(event: LinkEvent): void {
    if (event.kind === "link") {
      const { name } = event.interface;
      if (name !== this.#name && name !== this.#facts?.name) return;
      if (name === (this.#facts?.name ?? name)) this.#noteCarrier(event.interface);
    } else {
      if (event.held.interface !== this.#facts?.name && !this.#mayMoveTo(event.held)) return;
      if (event.change === "removed" && this.#isFirstAddress(event.held)) this.#flaps += 1;
    }
    this.#pauseMs = this.#pauses.firstMs;
    void this.#fitAll();
  }

  #isFirstAddress(held: HeldAddress): boolean {
    return this.#facts !== undefined && firstAddress(this.#facts, held.family)?.address === held.address;
  }

  #noteCarrier(link: NetworkInterface | undefined): void {
    if (link?.up !== true || !link.running) this.#carrierLost = true;
    else if (this.#carrierLost) {
      this.#carrierLost = false;
      this.#flaps += 1;
    }
  }

  /** Whether this address on another interface may make that one the carrier. */
  #mayMoveTo({ address, interface: name }: HeldAddress): boolean {
    const isSource = this.#parts.values().some(({ source }) => source === address);
    return isSource || name === this.#name || this.#facts?.link?.master !== undefined;
  }

  async #look(): Promise<InterfaceFacts> {
    const { addresses: table } = this.#network;
    const [links, held] = await Promise.all([this.#network.links.list(), table.snapshot?.() ?? table.list()]);
    const sources = [...this.#parts].flatMap(({ source }) => source ?? []);
    const name = carrierOf(this.#name, sources, links, held);
    const link = links.find((one) => one.name === name);
    this.#noteCarrier(link);
    const addresses = held.filter((one) => one.interface === name);
    this.#facts = { name, link, addresses, flaps: this.#flaps };
    return this.#facts;
  }

  /**
   * Reads the interface and adapts all media. Calls that arrive meanwhile cause one further round. Resolves after a round that began after this call.
   */
  #fitAll(): Promise<void> {
    this.#lookAgain = true;
    this.#fitting ??= this.#fitWhileAsked();
    return this.#fitting;
  }

  async #fitWhileAsked(): Promise<void> {
    let fitted = true;
    while (this.#lookAgain && !this.idle) {
      this.#lookAgain = false;
      fitted = await this.#fitOnce();
    }
    this.#fitting = undefined;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (fitted && !this.#fitted) this.#pauseMs = this.#pauses.firstMs;
    this.#fitted = fitted;
    if (!fitted) this.retryLater();
  }

  async #fitOnce(): Promise<boolean> {
    try {
      const facts = await this.#look();
      const outcomes = await Promise.all([...this.#parts].map((part) => part.fit(facts)));
      return outcomes.every(Boolean);
    } catch (error) {
      for (const part of this.#parts)
        part.unreadable(error instanceof Error ? error : new Error(String(error)));
      return false;
    }
  }
}
