// One Ethernet segment, 192.0.2.0/24, and the card of each machine on it.
import { EventEmitter } from "node:events";
import type { NetworkInterfaceInfo } from "node:os";
import type { HeldAddress, NetworkInterface } from "@systole/sdk";
import type { World } from "./world.js";

export const TRAVEL_MS = 0.3;

export class Lan {
  readonly cards: Card[] = [];
  /** Larger datagrams are lost, as on a path that drops IP fragments. */
  largestDatagramBytes = Infinity;
  /** Each drops some packets. `port` is the receiver's, such as `udp/694`, or `arp`. */
  readonly filters = new Set<(from: string, to: string, port: string) => boolean>();
  /** By origin: web servers outside the cluster, such as the receiver of a webhook. */
  readonly servers = new Map<
    string,
    (url: URL, body: string, from: string) => Response | Promise<Response>
  >();

  /** Separates the machines with these names from those, until the returned function is called. */
  cut(these: readonly string[], those: readonly string[]): () => void {
    return this.drop(
      (from, to) =>
        (these.includes(from) && those.includes(to)) || (those.includes(from) && these.includes(to)),
    );
  }

  drop(filter: (from: string, to: string, port: string) => boolean): () => void {
    this.filters.add(filter);
    return () => void this.filters.delete(filter);
  }

  reaches(from: Card, to: Card, port: string): boolean {
    if (from === to) return true;
    if (!from.isUp || !to.isUp) return false;
    for (const drops of this.filters) if (drops(from.name, to.name, port)) return false;
    return true;
  }

  /** Those that answer ARP for the address. */
  holders(address: string): readonly Card[] {
    return this.cards.filter((card) => card.isUp && card.answers(address));
  }

  /** The card that gets what `from` sends to the address. */
  receiver(from: Card, address: string): Card | undefined {
    if (from.has(address)) return from;
    const isNear = (card: Card): boolean => card.has(address) && this.reaches(from, card, "arp");
    // In a switchover nobody answers ARP for a moment, and hosts go on by their caches.
    return this.holders(address).find(isNear) ?? this.cards.find(isNear);
  }
}

/** Emits `link` with a `LinkEvent`, `claim` with an `AddressClaim`, and `udp/PORT` with a datagram and its sender. */
export class Card extends EventEmitter {
  hasPower = false;
  /** The name of the interface. Set it while the machine is off. */
  device = "eth0";
  /** An interface on a second segment, which carries only unicast datagrams and never fails. Set it while the machine is off. */
  second: { readonly interface: string; readonly address: string } | undefined;
  /** The open connections of clients. */
  readonly connections = new Set<{ readonly address: string }>();
  held: readonly HeldAddress[] = [];
  /** Addresses of switchovers, for which it answers no ARP. */
  readonly silent = new Set<string>();
  readonly mac: string;
  private hasCarrier = true;
  private readonly expiries = new Map<string, () => void>();

  constructor(
    private readonly world: World,
    readonly name: string,
    public address: string,
  ) {
    super();
    this.setMaxListeners(0);
    this.mac = `02:00:00:00:00:${Number(address.split(".")[3]).toString(16).padStart(2, "0")}`;
  }

  get isUp(): boolean {
    return this.hasPower && this.hasCarrier;
  }

  get link(): NetworkInterface {
    return {
      name: this.device,
      index: 2,
      up: true,
      running: this.hasCarrier,
      loopback: false,
      mac: this.mac,
      mtu: 1500,
    };
  }

  boot(): void {
    this.hasPower = true;
    this.silent.clear();
    this.held = [
      { address: "127.0.0.1", family: 4, prefixLength: 8, interface: "lo" },
      { address: this.address, family: 4, prefixLength: 24, interface: this.device },
      ...(this.second ? [{ ...this.second, family: 4, prefixLength: 24 } as const] : []),
    ];
  }

  plug(isPlugged: boolean): void {
    this.hasCarrier = isPlugged;
    this.emit("link", { kind: "link", interface: this.link });
  }

  answers(address: string): boolean {
    return this.has(address) && !this.silent.has(address);
  }

  has(address: string): boolean {
    return this.held.some((one) => one.address === address);
  }

  add(held: HeldAddress): "added" | "present" {
    const { address, lifetimeMs = Infinity } = held;
    this.expiries.get(address)?.();
    this.expiries.set(
      address,
      this.world.after(lifetimeMs, () => this.remove(address)),
    );
    if (this.has(address)) return "present";
    this.held = [...this.held, held];
    this.emit("link", { kind: "address", change: "added", held });
    return "added";
  }

  remove(address: string): "removed" | "absent" {
    const held = this.held.find((one) => one.address === address);
    if (held === undefined) return "absent";
    this.held = this.held.filter((one) => one !== held);
    this.emit("link", { kind: "address", change: "removed", held });
    return "removed";
  }

  /** As `os.networkInterfaces`. */
  interfaces(): NodeJS.Dict<NetworkInterfaceInfo[]> {
    const found: NodeJS.Dict<NetworkInterfaceInfo[]> = {};
    for (const { address, prefixLength, interface: name, label = name } of this.held) {
      const [internal, cidr] = [name === "lo", `${address}/${prefixLength}`];
      const netmask = [0, 8, 16, 24]
        .map((at) => 256 - 2 ** (8 - Math.min(8, Math.max(0, prefixLength - at))))
        .join(".");
      if (name !== this.device || this.hasCarrier)
        (found[label] ??= []).push({ address, cidr, netmask, internal, family: "IPv4", mac: this.mac });
    }
    return found;
  }
}
