// The kernel's network for agents and transports: addresses, links, sockets, and the address guard, which removes addresses when this daemon cannot.
import { token, type Token } from "./plugin.js";

export type IpFamily = 4 | 6;

export interface NetworkInterface {
  readonly name: string;
  readonly index: number;
  /** Enabled by the administrator. */
  readonly up: boolean;
  /** The interface has a link. */
  readonly running: boolean;
  readonly loopback: boolean;
  /** `aa:bb:cc:dd:ee:ff`. Undefined: the interface has none. */
  readonly mac?: string;
  /** The size of the largest packet, in bytes. Absent: unknown. */
  readonly mtu?: number;
  /** The index of the bridge or bond whose port this is. Absent: it is none. */
  readonly master?: number;
}

export interface HeldAddress {
  /** In canonical form, without prefix length or zone. */
  readonly address: string;
  readonly family: IpFamily;
  readonly prefixLength: number;
  readonly interface: string;
  /** An alias label such as `eth0:0`; IPv4 only. */
  readonly label?: string;
  readonly broadcast?: string;
  /** IPv6 duplicate address detection has found the address on another host. */
  readonly duplicate?: boolean;
  /** Milliseconds until the kernel removes the address, rounded down to seconds. Absent: the address stays. */
  readonly lifetimeMs?: number;
  /** See `AddressSpec.addsNoRoute`. */
  readonly addsNoRoute?: boolean;
  /** Systole has added the address. Known on Linux 5.18 and later. */
  readonly owner?: "systole";
}

/** An address to add. `label` must begin with the name of the interface, and have at most 15 bytes (IFNAMSIZ). */
export interface AddressSpec {
  readonly address: string;
  readonly prefixLength: number;
  readonly interface: string;
  readonly label?: string;
  readonly broadcast?: string;
  /** The kernel removes the address after this time unless it is added again. Whole seconds, in ms. Absent: the address stays. */
  readonly lifetimeMs?: number;
  /** For IPv6: the machine has its own route to the network, to which the kernel would otherwise give the lifetime of this address. */
  readonly addsNoRoute?: boolean;
}

/**
 * What identifies an address on a host. Each interface can have the same link-local IPv6 address, so that one gets its zone: `fe80::1%eth0`. Methods
 * that take an address without an interface take this form.
 */
export function scopedAddress({
  address,
  interface: name,
}: Pick<AddressSpec, "address" | "interface">): string {
  return isLinkLocal(address) ? `${address}%${name}` : address;
}

/** Whether the address is in fe80::/10. */
export function isLinkLocal(address: string): boolean {
  return /^fe[89ab][0-9a-f]:/i.test(address);
}

/** Another host claims an address, or asks whether it may use it. */
export interface AddressClaim {
  readonly address: string;
  readonly interface: string;
  /** `aa:bb:cc:dd:ee:ff`, never an address of this host. */
  readonly mac: string;
}

export interface AnnounceOptions {
  /** How often the announcement is sent. Default: five times, and then ten times more at intervals of a second. */
  readonly repeat?: number;
  /** Interval in ms. Default 200. The promise resolves after the first announcement; the others follow by themselves. */
  readonly intervalMs?: number;
}

/** Methods may be called for many addresses side by side. They throw `ADDRESS_FAILED` with the kernel's reason, or `INTERFACE_NOT_FOUND`. */
export interface NetworkAddresses {
  list(): Promise<readonly HeldAddress[]>;
  /** As `list`, but cheap enough to be called for each address: it is the same array until an address changes, and `lifetimeMs` may be out of date. */
  snapshot?(): Promise<readonly HeldAddress[]>;
  /**
   * Adds an address. IPv6 addresses are usable at once, without waiting for duplicate detection. An address that is `present` gets the new lifetime
   * if one is given, and is not changed otherwise. New addresses are marked as Systole's where the kernel supports it.
   */
  add(spec: AddressSpec): Promise<"added" | "present">;
  /**
   * Gives addresses that the host has their lifetimes again, all at once. Resolves to those of `specs` that were not renewed, for which `add` tells
   * why. It is cheapest when it gets the same objects each time.
   */
  renew?(specs: readonly AddressSpec[]): Promise<readonly AddressSpec[]>;
  /** Also stops running announcements of the address. */
  remove(spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">): Promise<"removed" | "absent">;
  /** Sends gratuitous ARP requests and replies, or unsolicited neighbour advertisements with the override flag. */
  announce(spec: Pick<AddressSpec, "address" | "interface">, options?: AnnounceOptions): Promise<void>;
  /**
   * Asks the network segment once whether another host has the address, with an ARP probe (RFC 5227) or a neighbour solicitation, and then reports
   * every claim to the address until the returned function is called. Reports nothing on platforms without support.
   */
  watchClaims(
    spec: Pick<AddressSpec, "address" | "interface">,
    listener: (claim: AddressClaim) => void,
  ): () => void;
}

export interface Route {
  readonly interface: string;
  /** The source address that the kernel would use. */
  readonly source?: string;
  /** Prefix length of the connected network that contains the destination. Absent: it is behind a gateway. */
  readonly onLinkPrefixLength?: number;
}

export type LinkEvent =
  | { readonly kind: "link"; readonly interface: NetworkInterface }
  | { readonly kind: "address"; readonly change: "added" | "removed"; readonly held: HeldAddress };

export interface NetworkLinks {
  list(): Promise<readonly NetworkInterface[]>;
  /** The route that the kernel would use for `address` now. Undefined: there is none. */
  routeTo(address: string): Promise<Route | undefined>;
  /** Whether the administrator has turned IPv6 off on the interface. */
  isIpv6Disabled?(name: string): boolean;
  /** Reports changes in order. An interface that is removed or renamed is reported as down under its former name. Returns a function that ends this. */
  watch(listener: (event: LinkEvent) => void): () => void;
}

export interface UdpSocketOptions {
  readonly family: IpFamily;
  readonly interface: string;
  /** Local address. Default: the wildcard address. */
  readonly address?: string;
  /** 0: any free port. */
  readonly port: number;
}

export interface EchoReply {
  readonly from: string;
  readonly sequence: number;
  readonly data: Uint8Array;
}

export interface EchoSocket {
  /** Sends an ICMP echo request with `data`. The sequence number is taken modulo 65536. */
  send(address: string, sequence: number, data: Uint8Array): Promise<void>;
  onReply(listener: (reply: EchoReply) => void): void;
  close(): Promise<void>;
}

export interface NetworkSockets {
  /**
   * Opens a UDP socket that is bound to one interface and can share its address and port with others (SO_BINDTODEVICE, SO_REUSEADDR, SO_REUSEPORT).
   * Returns its file descriptor for `dgram.Socket.bind({ fd })`, which then owns it. Undefined on platforms without support: bind to the address of
   * the interface instead.
   */
  boundUdp(options: UdpSocketOptions): number | undefined;
  /** Opens a socket for ICMP or ICMPv6 echo requests. Throws `NETWORK_UNSUPPORTED` when the process lacks the permission. */
  openEcho(family: IpFamily, signal: AbortSignal): Promise<EchoSocket>;
  /**
   * Ends the TCP connections that programs of this host have to `address` from another address of this host: they fail at once, instead of waiting for a
   * host that is gone. Resolves to their number; to 0 if the kernel cannot do that. Never rejects. Absent on platforms without support.
   */
  endConnectionsTo?(address: string): Promise<number>;
  /**
   * Ends the TCP connections whose end on this host is `address`, and their other ends if these are on this host too. The peers get a reset if the host
   * still has the address. Resolves to their number; to 0 if the kernel cannot do that. Never rejects. Absent on platforms without support.
   */
  endConnectionsOf?(address: string): Promise<number>;
  /**
   * The TCP connections between `address` on this host and other hosts, each as `PEER PEER_PORT LOCAL_PORT`. Calls side by side share one look at the
   * kernel, and `MAX_LISTED_CONNECTIONS`. Throws `NETWORK_UNSUPPORTED`. Absent on platforms without support.
   */
  listConnections?(address: string): Promise<readonly string[]>;
  /**
   * Removes this host's sockets and entries of connection tracking that have the ports of `connections`, which another host has listed, and are closed
   * or have received nothing in the `heldMs` since this host took the address. They would keep a tickle from working. Absent on platforms without support.
   */
  forgetStale?(
    place: AddressPlace,
    connections: readonly string[],
    heldMs: number,
    signal: AbortSignal,
  ): Promise<void>;
  /**
   * Sends a "tickle" ACK on connections that another host has listed. The peer answers it, and gets a reset if the connection is unknown where its
   * answer arrives. Each `round` from 0 to 3 passes other stateful firewalls. Paced. Throws `ADDRESS_FAILED`. Absent on platforms without support.
   */
  tickle?(
    place: AddressPlace,
    connections: readonly string[],
    round: number,
    signal: AbortSignal,
  ): Promise<void>;
}

/** @limit Virtual IPs: Connections of one node whose clients learn of its failure at once. Further clients learn of it when they send. */
export const MAX_LISTED_CONNECTIONS = 20_000;

/** Where packets of open TCP connections go: the host that answered for the address before. */
export interface FormerOwner {
  /** Its hardware address, `aa:bb:cc:dd:ee:ff`. */
  readonly mac: string;
  /** The kernel stops passing packets on after this time, even if this process has ended. */
  readonly withinMs: number;
}

/** What the rules of an address say about its switchover. */
export interface HandoverState {
  readonly silent: boolean;
  /** Of a silent address: the host that answered for it when this host prepared to take it over. */
  readonly ownerMac?: string;
  /** Packets are still passed on, to this host and for this long. */
  readonly former?: FormerOwner;
}

type AddressPlace = Pick<AddressSpec, "address" | "interface">;

/**
 * Lets two hosts have an address during a switchover while only one of them answers for it. The other one is silent: it answers no question for the
 * address (ARP, neighbour discovery), announces nothing, and uses the address in no question of its own. Rules that another program deletes
 * are restored. Methods throw `ADDRESS_FAILED` with the reason, or `INTERFACE_NOT_FOUND`.
 */
export interface AddressHandover {
  /** Why this host cannot do all this, such as `cannot use nftables: …`. Undefined: it can. Changes nothing. */
  obstacle(place: AddressPlace): Promise<string | undefined>;
  /**
   * Sends a few ARP requests or neighbour solicitations for the address. Resolves to the hardware address that answers; undefined if none does within
   * `withinMs`, by default about a second.
   */
  ownerOf(place: AddressPlace, withinMs?: number): Promise<string | undefined>;
  /** Also stops running announcements. Call it before the address is added. `ownerMac` is stored for `recover`. */
  silence(place: AddressPlace, ownerMac?: string): Promise<void>;
  /** Ends the silence. With `former`, TCP packets of connections that did not begin on this host go to the former owner. */
  answer(place: AddressPlace, former?: FormerOwner): Promise<void>;
  /** Removes all rules for the address. Call it after a silent address was removed. */
  forget(address: string): Promise<void>;
  /** The addresses for which this host has rules, for example after a crash. */
  known(): Promise<readonly { readonly address: string; readonly silent: boolean }[]>;
  /** Reads the rules that an earlier process has left for the address, and keeps them from now on. Undefined: there are none. */
  recover?(place: AddressPlace): Promise<HandoverState | undefined>;
  /** The number of TCP connections between the address on this host and other hosts that are open, or have bytes left to deliver. */
  connections(address: string): Promise<number>;
  /** Whether a packet for the address was passed on to the former owner within the last seconds. */
  isForwarding?(address: string): Promise<boolean>;
  /**
   * Ends each of `connections` at a moment when it is between two requests. Resolves to the number of those that it has ended, as soon as none is left,
   * `withinMs` have passed or `signal` aborts; to 0 at once if this host cannot do that.
   */
  endBetweenRequests?(address: string, withinMs: number, signal: AbortSignal): Promise<number>;
}

/** The kernel's network. */
export interface Network {
  readonly addresses: NetworkAddresses;
  readonly links: NetworkLinks;
  readonly sockets: NetworkSockets;
  /** Absent where two hosts cannot have one address. */
  readonly handover?: AddressHandover;
  /** Absent where no address can outlive this process. */
  readonly guard?: AddressGuard;
}

export const Network: Token<Network> = token<Network>("network", 1);

export interface GuardedAddress extends Pick<AddressSpec, "address" | "prefixLength" | "interface"> {
  /** The address may have rules of `AddressHandover`, which must go with it. */
  readonly hasRules?: boolean;
  /** This host does not answer for the address, so it may keep the address while this process is frozen. */
  readonly silent?: boolean;
}

export interface AddressGuardView {
  /** `down`: the guard is not running, and is not about to start. */
  readonly state: "starting" | "watching" | "down";
  /** The guard removes the addresses after this much silence. */
  readonly afterMs: number;
  /** The guard's process id. */
  readonly pid?: number;
  /** How often the guard was restarted after it had ended unexpectedly. */
  readonly restarts: number;
}

/**
 * Removes addresses from this host independently of this process: when it has given no sign of life for `afterMs`, and at once when the process ends,
 * for whatever reason, unless it expects a successor. Errors are logged; no method throws or waits.
 */
export interface AddressGuard {
  /** Starts the guard, unless it is open. Called before all other methods. Guards of earlier daemons on this host leave their addresses to this one. */
  open(afterMs: number): void;
  /** Must be called before the address is added, so that the address is never without a guard. Each address may be held only once. */
  hold(address: GuardedAddress): void;
  /** Must be called after the address was removed. Has no effect for an address that is not held. */
  letGo(address: string): void;
  /** The units of systemd that are stopped whenever the addresses are removed, and killed at `afterMs`. Replaces the last list. */
  holdUnits?(names: readonly string[]): void;
  /** The sign of life: this daemon makes progress. */
  feed(): void;
  /**
   * Whether another daemon may go on where this one ends. The addresses then stay for it until `afterMs` after the last sign of life. Default: no.
   * Absent: no other daemon can go on.
   */
  expectSuccessor?(mayCome: boolean): void;
  /** Whether the guard of a daemon that has ended still watches over its addresses on this host. Also answers before `open`. */
  outlives?(): boolean;
  /** Undefined before `open` and after `close`. */
  view(): AddressGuardView | undefined;
  /** Resolves when the guard has ended. It removes all addresses that are still held. Called by the network to which it belongs when that stops. */
  close(): Promise<void>;
}
