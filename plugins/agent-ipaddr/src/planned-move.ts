// An address in a switchover. For a while two nodes have it: the next owner before it answers for the address, and the former owner until its open
// connections have ended. A node that has the address and does not answer for it (ARP, neighbour discovery) is silent. Rules of nftables silence it, because
// `arp_ignore` applies to a whole interface, and a killed daemon would leave it changed.
//
// | state    | the node                                        | left by                | for      |
// |----------|-------------------------------------------------|------------------------|----------|
// | absent   | does not have the address                       | `prepare`              | prepared |
// |          |                                                 | `takeOverFrom`         | serving  |
// | prepared | is silent, and knows the owner                  | `answer`               | serving  |
// |          |                                                 | `removed`              | absent   |
// | serving  | answers for the address                         | `release`              | released |
// |          |                                                 | `removed`              | absent   |
// | released | is silent; `drain` waits for its connections    | `removed`              | absent   |
// |          |                                                 | `answer`: no next node | serving  |
// |          |                                                 | `prepare`: a move back | prepared |
//
// On its way to `serving` the node begins to forward packets of older connections to the former owner. That has its own time limit and goes on
// in every state, because the address may move to a third node while the first one still drains.
//
// Invariants:
// - The rules that keep the address silent are there before it is added, and go after it is removed.
// - Whatever a new daemon must know is in the rules, and `recover` reads it.
// - Changes of one address run one after another, so that the end of one move does not undo the silence of the next.
// - A handover that does not happen is logged as `address.not-handed-over`.
import {
  type AddressHandover,
  type AddressSpec,
  type Clock,
  type FormerOwner,
  type Logger,
  errorText,
  pause,
  scopedAddress,
} from "@systole/sdk";
import type { AddressKeeper } from "./address-keeper.js";
import { ADDRESS_LIMITS } from "./address-timing.js";
import { reportTo } from "./events.js";

export interface PlannedMovesInit {
  readonly handover: AddressHandover;
  readonly keeper: AddressKeeper;
  readonly clock: Clock;
  readonly log: Logger;
  readonly drainMs: number;
}

interface Move {
  spec: AddressSpec;
  state: "absent" | "prepared" | "serving" | "released";
  /** In `prepared`: the hardware address of the node that answers. */
  ownerMac?: string | undefined;
  forwarding?: { readonly toMac: string; readonly cancelEnd: () => void } | undefined;
  lastChange: Promise<unknown>;
}

export class PlannedMoves {
  readonly #init: PlannedMovesInit;
  /** By scoped address, which is also what the methods take. */
  readonly #moves = new Map<string, Move>();

  constructor(init: PlannedMovesInit) {
    this.#init = init;
  }

  /** Removes the rules of addresses that are gone. Those of other addresses are left to the guard, or to a new daemon. */
  async close(): Promise<void> {
    for (const move of this.#moves.values()) move.forwarding?.cancelEnd();
    const absent = [...this.#moves.values()].filter(({ state }) => state === "absent");
    await Promise.all(absent.map((move) => this.#inTurn(move.spec, () => this.#endForwarding(move))));
  }

  isSilent(address: string): boolean {
    const state = this.#moves.get(address)?.state;
    return state === "prepared" || state === "released";
  }

  /** Whether this host may have rules for the address. */
  hasRules(address: string): boolean {
    return this.isSilent(address) || this.#moves.get(address)?.forwarding !== undefined;
  }

  /** Called for an address that this process has not added: an earlier daemon may have ended in the middle of a switchover. */
  async recover(spec: AddressSpec): Promise<void> {
    const known = this.#moves.get(scopedAddress(spec));
    if (known !== undefined) return void (await known.lastChange);
    await this.#inTurn(spec, async (move) => {
      const found = await this.#attempt(spec, async () => await this.#init.handover.recover?.(spec));
      move.state = "serving";
      if (found?.former !== undefined) this.#forwardFor(move, found.former);
      if (found?.silent !== true) return;
      move.ownerMac = found.ownerMac;
      move.state = found.ownerMac === undefined ? "released" : "prepared";
      await this.#attempt(spec, () => this.#holdSilently(spec));
    });
  }

  /** Prepares this node to take the address over. Returns false and changes nothing if it can only take the address when the owner has removed it. */
  prepare(spec: AddressSpec): Promise<boolean> {
    const { handover, keeper } = this.#init;
    return this.#inTurn(spec, async (move) => {
      const wasSilent = this.isSilent(scopedAddress(spec));
      const owner = await this.#attempt(spec, async () => ({ mac: await handover.ownerOf(spec) }));
      if (owner?.mac === undefined) {
        if (owner !== undefined && !wasSilent) this.logObstacle(spec, noOwner(spec));
        return wasSilent;
      }
      const isPrepared = await this.#attempt(spec, async () => {
        await handover.silence(spec, owner.mac);
        await this.#holdSilently(spec);
        return true;
      });
      if (isPrepared === true) {
        move.state = "prepared";
        move.ownerMac = owner.mac;
      } else if (!wasSilent) {
        // The rules would keep the address silent after an ordinary start.
        keeper.removed(scopedAddress(spec));
        await this.#forget(move).catch(() => undefined);
      }
      return isPrepared === true;
    });
  }

  /** Stops answering for an address, and keeps its connections. If that is not possible, this node answers as before. */
  release(spec: AddressSpec): Promise<void> {
    const { handover, keeper } = this.#init;
    return this.#inTurn(spec, async (move) => {
      await keeper.stopDefending(scopedAddress(spec));
      const isSilent = await this.#attempt(spec, () => handover.silence(spec).then(() => true));
      if (isSilent !== true) return void (await keeper.hold(spec, this.hasRules(scopedAddress(spec))));
      move.state = "released";
      // Without a longer lease its connections end early, which is no reason to answer again.
      await this.#attempt(spec, () => this.#holdSilently(spec));
    });
  }

  /** Called when this node holds the address as its owner, before it announces it. Throws the network's errors. */
  answer(spec: AddressSpec): Promise<void> {
    const { handover, drainMs } = this.#init;
    if (!this.#moves.has(scopedAddress(spec))) return Promise.resolve();
    return this.#inTurn(spec, async (move) => {
      const withinMs = drainMs + ADDRESS_LIMITS.drainBeginsWithinMs;
      const former = move.ownerMac === undefined ? undefined : { mac: move.ownerMac, withinMs };
      const forwards =
        former && (await this.#attempt(spec, () => handover.answer(spec, former).then(() => former)));
      if (forwards !== undefined) this.#forwardFor(move, forwards);
      // Where forwarding has failed, older connections are cut, but the address works.
      else if (this.isSilent(scopedAddress(spec))) await handover.answer(spec);
      move.state = "serving";
      move.ownerMac = undefined;
    });
  }

  /** An early takeover: the owner has not released the address, and may be alive. Called before the address is added. Throws the network's errors. */
  async takeOverFrom(spec: AddressSpec, ownerMac: string): Promise<void> {
    await this.#inTurn(spec, async (move) => void (move.ownerMac = ownerMac));
    await this.answer(spec);
  }

  /** The former owner is dead. From now on this node resets the connections that it does not know. */
  endForwarding(spec: AddressSpec): Promise<void> {
    return this.#inTurn(spec, (move) => this.#endForwarding(move));
  }

  /**
   * Waits until the connections of a silent address have ended, `drainMs` or `withinMs` have passed, or `signal` aborts. In the last seconds it ends
   * connections that are between two requests.
   */
  async drain(address: string, signal: AbortSignal, withinMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { handover, clock, log } = this.#init;
    if (!this.isSilent(address)) return;
    const beganMs = clock.nowMs();
    const drainMs = Math.max(0, Math.min(this.#init.drainMs, withinMs));
    const closingMs = Math.min(ADDRESS_LIMITS.closingMs, drainMs / 3);
    let ended = 0;
    if (!(await this.#waitUntilUnused(address, beganMs + drainMs - closingMs, signal))) {
      ended = (await handover.endBetweenRequests?.(address, closingMs, signal)) ?? 0;
      await this.#waitUntilUnused(address, beganMs + drainMs, signal);
    }
    if (signal.aborted) return;
    const cut = await handover.connections(address);
    const fields = { address, tookMs: Math.round(clock.nowMs() - beganMs), ended };
    if (cut === 0) log.info("address.drained", fields);
    else
      reportTo(log)("address.drain-expired", {
        ...fields,
        cut,
        advice: "if they need more time, raise addresses.drain",
      });
  }

  /** Called after the address was removed. Throws the network's errors. */
  async removed(address: string): Promise<void> {
    const { handover } = this.#init;
    const spec = this.#moves.get(address)?.spec;
    if (spec === undefined) return;
    await this.#inTurn(spec, async (move) => {
      const toMac = this.isSilent(address) ? move.forwarding?.toMac : undefined;
      const ownerMac = toMac && (await handover.ownerOf(spec).catch(() => undefined));
      // A third node has the address, and reaches the first one's connections only through this one.
      if (ownerMac !== undefined && ownerMac !== toMac) await handover.answer(spec);
      else if (this.hasRules(address)) await this.#forget(move);
      move.state = "absent";
      move.ownerMac = undefined;
    });
  }

  /** Logs why a switchover of the address cuts its connections. */
  logObstacle({ address, interface: name }: Pick<AddressSpec, "address" | "interface">, error: string): void {
    reportTo(this.#init.log)("address.not-handed-over", { address, interface: name, error });
  }

  /** Resolves to true if the wait has ended before `untilMs`. Connections that this node forwards count too: it may be about to leave the cluster. */
  async #waitUntilUnused(address: string, untilMs: number, signal: AbortSignal): Promise<boolean> {
    const { handover, clock } = this.#init;
    const isUsed = async (): Promise<boolean> =>
      (await handover.connections(address)) > 0 ||
      (this.#moves.get(address)?.forwarding !== undefined &&
        (await handover.isForwarding?.(address)) === true);
    while (!signal.aborted && this.isSilent(address)) {
      const lookedMs = clock.nowMs();
      if (!(await isUsed())) break;
      const nowMs = clock.nowMs();
      if (nowMs >= untilMs) return false;
      // At least as long as the look took, so that large tables do not take the whole processor.
      const pauseMs = Math.max(ADDRESS_LIMITS.lookAgainMs, nowMs - lookedMs);
      await pause(clock, Math.min(untilMs, nowMs + pauseMs) - clock.nowMs(), signal);
    }
    return true;
  }

  /** The kernel ends the forwarding by itself. Its rules are removed then. */
  #forwardFor(move: Move, { mac, withinMs }: FormerOwner): void {
    const { clock } = this.#init;
    move.forwarding?.cancelEnd();
    const end = async (): Promise<void> => {
      if (move.forwarding === forwarding) await this.#endForwarding(move);
    };
    const cancelEnd = clock.wakeAt(clock.nowMs() + withinMs, () => void this.#inTurn(move.spec, end));
    const forwarding = { toMac: mac, cancelEnd };
    move.forwarding = forwarding;
  }

  async #endForwarding(move: Move): Promise<void> {
    if (move.forwarding === undefined) return;
    if (!this.isSilent(scopedAddress(move.spec)))
      return await this.#attempt(move.spec, () => this.#forget(move));
    // All rules go together, and those that keep the address silent are still needed.
    this.#forwardFor(move, { mac: move.forwarding.toMac, withinMs: this.#init.drainMs });
  }

  async #forget(move: Move): Promise<void> {
    await this.#init.handover.forget(scopedAddress(move.spec));
    move.forwarding?.cancelEnd();
    move.forwarding = undefined;
  }

  #holdSilently(spec: AddressSpec): Promise<void> {
    return this.#init.keeper.holdSilently(spec, this.#init.drainMs + ADDRESS_LIMITS.silentMs);
  }

  #inTurn<Result>(spec: AddressSpec, change: (move: Move) => Promise<Result>): Promise<Result> {
    const move = this.#moves.get(scopedAddress(spec)) ?? {
      spec,
      state: "absent",
      lastChange: Promise.resolve(),
    };
    this.#moves.set(scopedAddress(spec), move);
    move.spec = spec;
    const result = move.lastChange.then(() => change(move));
    move.lastChange = result.catch(() => undefined);
    return result;
  }

  /** Logs a failure, and resolves to undefined then. */
  async #attempt<Result>(spec: AddressSpec, change: () => Promise<Result>): Promise<Result | undefined> {
    try {
      return await change();
    } catch (error) {
      this.logObstacle(spec, errorText(error));
      return undefined;
    }
  }
}

function noOwner({ address, interface: name }: AddressSpec): string {
  return `no host on ${name} answers for ${address}, so its connections cannot be passed on; put the nodes into one network segment, and let ARP and neighbour discovery through`;
}
