// Lets the copies of a resource start one at a time, by the one-bit algorithm of Burns and Lamport. The bit of a node is an attribute in the cluster
// record, because all other nodes have such a write when it has succeeded. Bits of dead nodes do not count.
import { setTimeout as pause } from "node:timers/promises";
import { type Attributes, type ClusterAccess, type FailedOperation, timeLimit } from "@systole/sdk";

const LOOK_EVERY_MS = 200;
const RELEASE_WITHIN_MS = 4000;

interface Services {
  readonly cluster: ClusterAccess;
  readonly attributes: Attributes;
}

export class StartLock {
  readonly #services: Services;
  readonly #name: string;

  constructor(resource: string, services: Services) {
    this.#services = services;
    this.#name = `starting-${resource}`;
  }

  /** The time of waiting counts for `signal`. */
  async during<Result>(signal: AbortSignal, start: () => Promise<Result>): Promise<Result | FailedOperation> {
    try {
      await this.#acquire(signal);
      return await start();
    } catch (cause) {
      const why = signal.aborted ? "another instance is still starting" : (cause as Error).message;
      const reason = `its instances start one at a time, and this one has not had its turn: ${why}`;
      return { ok: false, kind: signal.aborted ? "timeout" : "error", reason };
    } finally {
      await this.release();
    }
  }

  /** Also for a bit that a daemon has left when it crashed. Never rejects. */
  async release(): Promise<void> {
    const { cluster, attributes } = this.#services;
    if (attributes.view().forever[cluster.view().node]?.[this.#name] === undefined) return;
    await this.#set(false, timeLimit(RELEASE_WITHIN_MS)).catch(() => undefined);
  }

  async #acquire(signal: AbortSignal): Promise<void> {
    const { node } = this.#services.cluster.view();
    const hasEarlier = (): boolean => this.#rivals().some((name) => name < node);
    do {
      await this.release();
      while (hasEarlier()) await pause(LOOK_EVERY_MS, undefined, { signal });
      await this.#set(true, signal);
    } while (hasEarlier());
    while (this.#rivals().some((name) => name > node)) await pause(LOOK_EVERY_MS, undefined, { signal });
  }

  #rivals(): readonly string[] {
    const { forever } = this.#services.attributes.view();
    const { nodes } = this.#services.cluster.view();
    return nodes.flatMap(({ name, state }) => (state !== "dead" && forever[name]?.[this.#name] ? name : []));
  }

  async #set(on: boolean, signal: AbortSignal): Promise<void> {
    const { cluster, attributes } = this.#services;
    const change = { node: cluster.view().node, lifetime: "forever", name: this.#name } as const;
    const { ok, reason } = await attributes.write({ ...change, ...(on && { value: "true" }) }, signal);
    if (!ok) throw new Error(reason);
  }
}
