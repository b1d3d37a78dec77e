// Whether a cloud would deliver an address to this node, which does not serve it. A missing right should be found before a failover needs it.
import { errorText, timeLimit } from "@systole/sdk";
import type { DeliveryInit } from "./cloud-delivery.js";

const TEST_MS = 10_000;
/** How long a result holds. Providers limit the rate of calls. */
const HOLDS_MS = { good: 600_000, bad: 15_000 } as const;

export class CloudFitness {
  readonly #results = new Map<string, { reason: string | undefined; untilMs: number }>();
  readonly #recovering = new Set<string>();
  readonly #watchers = new Set<() => void>();

  constructor(private readonly init: DeliveryInit) {}

  /** Why it would not. Asks the cloud now. */
  async test(address: string, signal?: AbortSignal): Promise<string | undefined> {
    const reason = await this.#ask(address, signal);
    if (signal?.aborted !== true) this.note(address, reason);
    return reason;
  }

  note(address: string, reason: string | undefined): void {
    const untilMs = this.init.clock.nowMs() + HOLDS_MS[reason === undefined ? "good" : "bad"];
    const isNews = reason !== this.#results.get(address)?.reason;
    this.#results.set(address, { reason, untilMs });
    this.#recovering.delete(address);
    if (isNews) for (const changed of this.#watchers) changed();
  }

  /** Calls `changed` when a result differs from the last one, and often enough for `last` to renew them. */
  watch(changed: () => void): () => void {
    const { clock } = this.init;
    const remind = (): (() => void) =>
      clock.wakeAt(clock.nowMs() + HOLDS_MS.bad, () => ((cancel = remind()), changed()));
    let cancel = remind();
    this.#watchers.add(changed);
    return () => {
      cancel();
      this.#watchers.delete(changed);
    };
  }

  /** The last result. One that is too old is renewed in the background. */
  last(address: string): string | undefined {
    const { reason, untilMs = -Infinity } = this.#results.get(address) ?? {};
    if (this.init.clock.nowMs() < untilMs) return reason;
    this.#results.set(address, { reason, untilMs: this.init.clock.nowMs() + HOLDS_MS.good });
    void this.#renew(address);
    return reason;
  }

  /** When an API comes back, the serving node must find that out first, or its group would leave. So it takes two successes to end an obstacle. */
  async #renew(address: string): Promise<void> {
    const outdated = this.#results.get(address);
    const reason = await this.#ask(address);
    const isOvertaken = this.#results.get(address) !== outdated;
    if (isOvertaken) return;
    const before = outdated?.reason;
    const isFirstSuccess = reason === undefined && before !== undefined && !this.#recovering.has(address);
    this.note(address, isFirstSuccess ? before : reason);
    if (isFirstSuccess) this.#recovering.add(address);
  }

  #ask(address: string, signal?: AbortSignal): Promise<string | undefined> {
    const { cloud, node } = this.init;
    const limit = timeLimit(TEST_MS, ...(signal === undefined ? [] : [signal]));
    const asked = cloud.test?.(address, node(), limit) ?? cloud.holderOf(address, node(), limit);
    return asked.then(() => undefined, errorText);
  }
}
