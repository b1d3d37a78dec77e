// Changes of attributes that wait before the cluster sees them, so that a short fault moves no group. Pacemaker calls this dampening.
import { type AttributeChange, type Attributes, type Clock, type Logger, timeLimit } from "@systole/sdk";

const WRITE_WITHIN_MS = 60_000;
/** With more, a change does not wait. */
const MAX_WAITING = 1024;

interface Services {
  readonly attributes: Attributes;
  readonly clock: Clock;
  readonly log: Logger;
}

type Target = Pick<AttributeChange, "node" | "name">;

const keyOf = ({ node, name }: Target): string => `${node} ${name}`;

export class DelayedWrites {
  readonly #services: Services;
  readonly #waiting = new Map<string, { change: AttributeChange; readonly cancel: () => void }>();

  constructor(services: Services) {
    this.#services = services;
  }

  waiting(target: Target): AttributeChange | undefined {
    return this.#waiting.get(keyOf(target))?.change;
  }

  /** The delay counts from the first change; a later one only replaces the value. False: there is no room. */
  add(change: AttributeChange, delayMs: number): boolean {
    const key = keyOf(change);
    const earlier = this.#waiting.get(key);
    if (earlier === undefined && this.#waiting.size >= MAX_WAITING) return false;
    const { clock } = this.#services;
    const cancel = earlier?.cancel ?? clock.wakeAt(clock.nowMs() + delayMs, () => void this.#write(change));
    this.#waiting.set(key, { change, cancel });
    return true;
  }

  drop(target: Target): void {
    this.#waiting.get(keyOf(target))?.cancel();
    this.#waiting.delete(keyOf(target));
  }

  close(): void {
    for (const { change } of this.#waiting.values()) this.drop(change);
  }

  async #write(first: AttributeChange): Promise<void> {
    const change = this.waiting(first) ?? first;
    this.drop(change);
    const { ok, reason } = await this.#services.attributes.write(change, timeLimit(WRITE_WITHIN_MS));
    if (!ok) this.#services.log.warn("pacemaker.attribute-not-written", { attribute: change.name, reason });
  }
}
