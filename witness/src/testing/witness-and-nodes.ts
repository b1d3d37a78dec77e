// Connects a witness and nodes in one process for tests, which can advance the time and change requests and answers.
import type { Clock } from "@systole/sdk";
import { VirtualClock } from "@systole/sdk/testkit";
import { WitnessClient } from "../client.js";
import { clusterKey, keysFrom, witness, type WitnessInit } from "../witness.js";
import { type LeaseClock, LeasesInMemory, type WitnessEvent } from "../leases.js";

export const SECRET = "one secret for all clusters of this witness";
export const URL = "https://witness.example/";
export const live = (): AbortSignal => new AbortController().signal;

type Handler = (request: Request) => Promise<Response>;

/** A witness with a virtual clock, and the connection of nodes to it. */
export class WitnessNetwork {
  /** Both the witness's wall clock and the clock by which leases end. */
  readonly clock = new VirtualClock();
  readonly store: LeasesInMemory;
  readonly events: WitnessEvent[] = [];
  readonly requests: Request[] = [];
  /** Called for each request of a node. A test can replace it, to change, delay or drop requests and answers. */
  intercept: (request: Request, forward: Handler) => Promise<Response> = (request, forward) =>
    forward(request);
  handler: Handler;

  constructor(init: Partial<WitnessInit> = {}) {
    this.store = new LeasesInMemory(this.leaseClock("test"));
    this.handler = this.createHandler(init);
  }

  /** Starts another witness, by default with the same store. */
  createHandler(init: Partial<WitnessInit> = {}): Handler {
    return witness({
      store: this.store,
      keyOf: keysFrom(SECRET),
      wallMs: () => this.clock.wallMs(),
      onEvent: (event) => this.events.push(event),
      ...init,
    });
  }

  leaseClock(name: string): LeaseClock {
    return { name, nowMs: () => this.clock.nowMs(), spreadMs: 0 };
  }

  /** Takes the place of the HTTP client. */
  readonly fetch = async (url: string | globalThis.URL, init: RequestInit = {}): Promise<Response> => {
    init.signal?.throwIfAborted();
    const request = new Request(url, init);
    this.requests.push(request.clone());
    return this.intercept(request, this.handler);
  };

  async node(cluster = "web", clock: Clock = this.clock, key?: string): Promise<WitnessClient> {
    return new WitnessClient({ url: URL, cluster, key: key ?? (await clusterKey(SECRET, cluster)), clock });
  }

  /** Makes a new cluster known to the witness, and advances the time until the witness can grant it a lease. */
  async registerCluster(cluster = "web", longestTtlMs = 60_000): Promise<void> {
    await (await this.node(cluster)).hello("observer", live());
    this.advance(longestTtlMs);
  }

  advance(forMs: number): void {
    this.clock.advance(forMs);
  }
}
