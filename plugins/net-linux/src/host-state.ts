// Remembers the interfaces and addresses that were reported last, and returns the events that follow from new data.
import type { AddressSpec, HeldAddress, LinkEvent, NetworkInterface } from "@systole/sdk";
import { placeKey } from "./ip-address.js";

export class HostState {
  /** How many addresses were removed so far. */
  removals = 0;
  readonly #links = new Map<number, NetworkInterface>();
  readonly #held = new Map<string, { readonly held: HeldAddress; readonly rank: number }>();
  #additions = 0;
  #interfaces: readonly NetworkInterface[] | undefined;
  #named: ReadonlyMap<string, NetworkInterface> | undefined;
  #addresses: readonly HeldAddress[] | undefined;

  /** The same array until an interface changes. */
  get interfaces(): readonly NetworkInterface[] {
    return (this.#interfaces ??= [...this.#links.values()]);
  }

  /** The same array until an address changes. A new lifetime is no change. */
  get addresses(): readonly HeldAddress[] {
    return (this.#addresses ??= Array.from(this.#held.values(), ({ held }) => held));
  }

  /** The name of the interface with this index, if known. */
  interfaceName(index: number): string | undefined {
    return this.#links.get(index)?.name;
  }

  interfaceNamed(name: string): NetworkInterface | undefined {
    return (this.#named ??= new Map(this.interfaces.map((link) => [link.name, link]))).get(name);
  }

  /** Greater for an address that was added later. Undefined: the host does not have it. */
  rankOf(place: Pick<AddressSpec, "address" | "prefixLength" | "interface">): number | undefined {
    return this.#held.get(placeKey(place))?.rank;
  }

  link(seen: NetworkInterface): LinkEvent[] {
    const before = this.#links.get(seen.index);
    if (before !== undefined && sameLink(before, seen)) return [];
    this.#links.set(seen.index, seen);
    this.#interfaces = this.#named = undefined;
    const renamed = before === undefined || before.name === seen.name ? [] : [goneEvent(before)];
    return [...renamed, { kind: "link", interface: seen }];
  }

  /** Reports the removal of the interface's addresses, then the interface as down. */
  linkRemoved(index: number): LinkEvent[] {
    const before = this.#links.get(index);
    if (before === undefined) return [];
    this.#links.delete(index);
    this.#interfaces = this.#named = undefined;
    const held = this.addresses.filter((one) => one.interface === before.name);
    return [...held.flatMap((one) => this.address("removed", one)), goneEvent(before)];
  }

  address(change: "added" | "removed", held: HeldAddress): LinkEvent[] {
    const key = placeKey(held);
    const before = this.#held.get(key);
    if (change === "removed") {
      if (before === undefined) return [];
      this.#held.delete(key);
      this.#addresses = undefined;
      this.removals += 1;
      return [{ kind: "address", change, held: before.held }];
    }
    if (before !== undefined && sameAddress(before.held, held)) return [];
    this.#held.set(key, { held, rank: before?.rank ?? (this.#additions += 1) });
    this.#addresses = undefined;
    const isNews = before === undefined || before.held.duplicate !== held.duplicate;
    return isNews ? [{ kind: "address", change, held }] : [];
  }

  /** Replaces the state by a complete list, and returns the changes. */
  replace(links: readonly NetworkInterface[], held: readonly HeldAddress[]): LinkEvent[] {
    const indexes = new Set(links.map((link) => link.index));
    const gone = [...this.#links.keys()].filter((index) => !indexes.has(index));
    const keys = new Set(held.map(placeKey));
    const lost = this.addresses.filter((one) => !keys.has(placeKey(one)));
    return [
      ...gone.flatMap((index) => this.linkRemoved(index)),
      ...lost.flatMap((one) => this.address("removed", one)),
      ...links.flatMap((link) => this.link(link)),
      ...held.flatMap((one) => this.address("added", one)),
    ];
  }
}

function goneEvent(link: NetworkInterface): LinkEvent {
  return { kind: "link", interface: { ...link, up: false, running: false } };
}

function sameLink(a: NetworkInterface, b: NetworkInterface): boolean {
  return (["name", "up", "running", "mac", "mtu", "master"] as const).every((key) => a[key] === b[key]);
}

function sameAddress(a: HeldAddress, b: HeldAddress): boolean {
  return (["duplicate", "owner", "label", "broadcast", "addsNoRoute"] as const).every(
    (key) => a[key] === b[key],
  );
}
