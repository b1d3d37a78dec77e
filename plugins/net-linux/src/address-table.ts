// Changes the kernel's table of addresses through rtnetlink, many addresses with one system call. This is all that the address guard needs.
import type { AddressSpec, HeldAddress, NetworkInterface } from "@systole/sdk";
import { Batches, type Job, nextTurn, settle, slices } from "./batches.js";
import { checkAddress, type CheckedAddress, lostNeighbours, promoteSecondaries } from "./ip-address.js";
import {
  encodeDeleteAddress,
  encodeNewAddress,
  NLM_F_CREATE_EXCLUSIVE,
  NLM_F_REPLACE,
  RTM_DELADDR,
  RTM_NEWADDR,
} from "./netlink-messages.js";
import { addressFailed, Errno } from "./network-errors.js";
import { findInterface, listAddresses, type Refusal, type Request, type Rtnetlink } from "./rtnetlink.js";

/**
 * The most changes in one turn of the event loop. For each change the kernel walks the interface's addresses; of a thousand that takes 5 to 15 µs with
 * IPv4, and 100 to 400 µs with IPv6.
 */
export const CHANGES_PER_TURN = { 4: 64, 6: 16 } as const;

/** What is known of the host without a request to the kernel. */
export interface KnownAddresses {
  /** Throws `INTERFACE_NOT_FOUND`. */
  findInterface(name: string): NetworkInterface;
  /** Greater for an address that was added later. Undefined: the host does not have it. */
  rankOf(address: CheckedAddress): number | undefined;
  /** Called after an address was added. */
  added(address: CheckedAddress): void;
}

export interface AddressChange {
  readonly kind: "add" | "remove";
  readonly address: CheckedAddress;
}

/** The result tells whether the change was needed. */
export type ChangeJob = Job<AddressChange, boolean>;

export class AddressTable {
  readonly #rtnetlink: Rtnetlink;
  readonly #known: KnownAddresses | undefined;
  readonly #changes = new Batches<AddressChange, boolean>((jobs) => this.#perform(jobs));

  /** Without `known`, addresses are removed in the order of the calls. See `#inOrderOfRemoval`. */
  constructor(rtnetlink: Rtnetlink, known?: KnownAddresses) {
    this.#rtnetlink = rtnetlink;
    this.#known = known;
  }

  async list(): Promise<readonly HeldAddress[]> {
    return listAddresses(this.#rtnetlink);
  }

  async add(spec: AddressSpec): Promise<"added" | "present"> {
    return (await this.#changes.ask({ kind: "add", address: checkAddress(spec) })) ? "added" : "present";
  }

  async remove(
    spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  ): Promise<"removed" | "absent"> {
    return (await this.#changes.ask({ kind: "remove", address: checkAddress(spec) })) ? "removed" : "absent";
  }

  /** Resolves when all changes are done. */
  idle(): Promise<void> {
    return this.#changes.idle();
  }

  async #perform(jobs: readonly ChangeJob[]): Promise<void> {
    for (const { kind, family, name, alike } of groupChanges(jobs)) {
      const promotes = family === 6 || promoteSecondaries(name);
      const ordered = kind === "add" ? alike : this.#inOrderOfRemoval(alike);
      for (const some of slices(ordered, CHANGES_PER_TURN[family])) {
        try {
          const { index } = this.#known?.findInterface(name) ?? findInterface(this.#rtnetlink, name);
          if (kind === "add") this.#add(some, index);
          else this.#remove(some, index, promotes);
        } catch (error) {
          for (const job of some) job.reject(error);
        }
        await nextTurn();
      }
    }
  }

  /** The latest first: when the first IPv4 address of a subnet goes, the kernel makes the routes of all others again. */
  #inOrderOfRemoval(jobs: readonly ChangeJob[]): readonly ChangeJob[] {
    const ranked = jobs.map((job) => ({ job, rank: this.#known?.rankOf(job.item.address) ?? 0 }));
    return ranked.toSorted((a, b) => b.rank - a.rank).map(({ job }) => job);
  }

  #add(jobs: readonly ChangeJob[], index: number): void {
    const send = (some: readonly ChangeJob[], flags: number): ReadonlyMap<ChangeJob, Refusal> =>
      this.#rtnetlink.changeAll(some, ({ item }) => newAddress(item.address, index, flags));
    const unknown = new Set(jobs.filter(({ item }) => this.#known?.rankOf(item.address) === undefined));
    const notAdded = send([...unknown], NLM_F_CREATE_EXCLUSIVE);
    const isPresent = (job: ChangeJob): boolean =>
      !unknown.has(job) || notAdded.get(job)?.errno === Errno.EEXIST;
    const leased = jobs.filter((job) => isPresent(job) && job.item.address.lifetimeSeconds !== undefined);
    const notRenewed = send(leased, NLM_F_REPLACE);
    for (const job of jobs) {
      settle(job, ({ address }) => {
        const [verb, refusal] = isPresent(job) ? ["renew", notRenewed.get(job)] : ["add", notAdded.get(job)];
        if (refusal !== undefined) throw changeFailed(verb, address, refusal.reason);
        if (!isPresent(job)) this.#known?.added(address);
        return !isPresent(job);
      });
    }
  }

  /** `promotes`: the kernel keeps the other addresses of a subnet when the first one goes. */
  #remove(jobs: readonly ChangeJob[], index: number, promotes: boolean): void {
    const before = promotes ? [] : listAddresses(this.#rtnetlink);
    const refusals = this.#rtnetlink.changeAll(jobs, ({ item }) => ({
      type: RTM_DELADDR,
      flags: 0,
      body: encodeDeleteAddress(item.address, index),
    }));
    const removed = jobs.map(({ item }) => item.address);
    const lost = promotes ? [] : lostNeighbours(removed, before, listAddresses(this.#rtnetlink));
    for (const some of slices(lost, CHANGES_PER_TURN[4])) this.#restore(some, index);
    for (const job of jobs) {
      settle(job, ({ address }) => {
        const refusal = refusals.get(job);
        if (refusal === undefined || refusal.errno === Errno.EADDRNOTAVAIL) return refusal === undefined;
        throw changeFailed("remove", address, refusal.reason);
      });
    }
  }

  #restore(lost: readonly HeldAddress[], index: number): void {
    const refusals = this.#rtnetlink.changeAll(lost, (held) => ({
      type: RTM_NEWADDR,
      flags: NLM_F_CREATE_EXCLUSIVE,
      body: encodeNewAddress(checkAddress(held), index, held.owner),
    }));
    for (const [held, refusal] of refusals)
      if (refusal.errno !== Errno.EEXIST) throw changeFailed("add", held, refusal.reason);
  }
}

export function newAddress(address: CheckedAddress, interfaceIndex: number, flags: number): Request {
  return { type: RTM_NEWADDR, flags, body: encodeNewAddress(address, interfaceIndex, "systole") };
}

/** Changes of the same kind, family and interface. A change never passes one of the other kind. */
export function* groupChanges(jobs: readonly ChangeJob[]) {
  let run = 0;
  const groups = Map.groupBy(jobs.entries(), ([at, { item }]) => {
    if (item.kind !== jobs[at - 1]?.item.kind) run += 1;
    return `${run} ${item.address.ip.family} ${item.address.interface}`;
  });
  for (const entries of groups.values()) {
    const alike = entries.map(([, job]) => job);
    const first = alike[0]?.item;
    if (first !== undefined)
      yield { kind: first.kind, family: first.address.ip.family, name: first.address.interface, alike };
  }
}

export function changeFailed(
  verb: string,
  { address, prefixLength, interface: name }: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  reason: string,
): Error {
  return addressFailed(`${verb} ${address}/${prefixLength} on ${name}`, reason);
}
