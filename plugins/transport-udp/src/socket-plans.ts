// Decides which sockets the media of an interface need, given the interface's present state. A socket whose plan has changed is replaced.
import { isIPv4, isIPv6 } from "node:net";
import { advised, type HeldAddress, type IpFamily, isLinkLocal, type NetworkInterface } from "@systole/sdk";
import { withoutZone, type Medium } from "./media-config.js";

/** The state of an interface at one moment. */
export interface InterfaceFacts {
  readonly name: string;
  /** Undefined if the interface does not exist. */
  readonly link: NetworkInterface | undefined;
  /** The addresses of this interface, in the kernel's order. */
  readonly addresses: readonly HeldAddress[];
  /** How often the interface has lost its carrier or its first address. After each loss, multicast groups must be joined again. */
  readonly flaps: number;
}

/** How a socket is limited to an interface: `device` by SO_BINDTODEVICE, `address` by binding to an address of the interface. */
export type Binding = "device" | "address";

export interface GroupMembership {
  readonly group: string;
  /** Selects the interface: its address for IPv4, `::%eth0` for IPv6. */
  readonly on: string;
}

export interface SocketPlan {
  readonly binding: Binding;
  readonly family: IpFamily;
  readonly interface: string;
  /** The interface's index in the kernel. An interface that was deleted and created again has another one, and needs new sockets. */
  readonly index: number;
  /** Undefined: the socket is bound to all addresses. */
  readonly address?: string;
  readonly port: number;
  /** Whether other sockets may bind to the same port. True only if each of them then receives every frame. */
  readonly shared: boolean;
  readonly memberships: readonly GroupMembership[];
  /** The interface's `flaps` if the socket has joined multicast groups, otherwise 0. */
  readonly flaps: number;
  readonly broadcast: boolean;
  readonly multicast?: { readonly ttl: number; readonly loop: boolean; readonly via?: string };
}

export function familyOf(medium: Medium): IpFamily {
  if (medium.kind === "bcast") return 4;
  return isIPv6(medium.kind === "ucast" ? medium.address : medium.group) ? 6 : 4;
}

export function sourceOf(medium: Medium): string | undefined {
  return medium.kind === "mcast" ? undefined : medium.source;
}

/**
 * The interface that carries the traffic of the configured one. A port of a bridge or bond receives nothing itself, and an interface that has given the
 * node's address to a VLAN no longer gets its packets. `sources`: that address, if the configuration has it.
 */
export function carrierOf(
  name: string,
  sources: readonly string[],
  links: readonly NetworkInterface[],
  held: readonly HeldAddress[],
): string {
  const own = held.filter(({ owner, address }) => owner === undefined && !isLinkLocal(address));
  const isLoopback = (one: HeldAddress): boolean =>
    links.some((link) => link.loopback && link.name === one.interface);
  const holders = own.filter((one) => sources.includes(one.address) && !isLoopback(one));
  const isAddressed = (device: string): boolean =>
    own.some((one) => one.interface === device && (holders[0]?.family ?? one.family) === one.family);
  const masterOf = (link: NetworkInterface | undefined) => links.find(({ index }) => index === link?.master);
  const master = masterOf(links.find((link) => link.name === name));
  // A bond may be the port of a bridge in turn.
  const upwards = [masterOf(master)?.name, master?.name, name].filter((device) => device !== undefined);
  const isHolder = (device: string): boolean => holders.some((one) => one.interface === device);
  return upwards.find(isHolder) ?? upwards.find(isAddressed) ?? holders[0]?.interface ?? name;
}

function zoned(address: string, name: string): string {
  return `${withoutZone(address)}%${name}`;
}

/** The interface's first address that is not an alias such as `eth0:0`: aliases come and go with resources. */
export function firstAddress(facts: InterfaceFacts, family: IpFamily): HeldAddress | undefined {
  const isUsable = (one: HeldAddress): boolean => one.family === family && one.duplicate !== true;
  const { addresses } = facts;
  return (
    addresses.find((one) => isUsable(one) && !(one.label ?? "").includes(":")) ?? addresses.find(isUsable)
  );
}

function bits(address: string): number {
  return address.split(".").reduce((sum, octet) => sum * 256 + Number(octet), 0);
}

function inSubnet(address: string, held: HeldAddress): boolean {
  const hostSize = 2 ** (32 - held.prefixLength);
  return Math.floor(bits(address) / hostSize) === Math.floor(bits(held.address) / hostSize);
}

/** The interface's own address to which the peer sends its frames. */
function addressTowards(peer: string, facts: InterfaceFacts): string | undefined {
  if (isIPv4(peer)) {
    const held = facts.addresses.filter((one) => one.family === 4);
    return (held.find((one) => inSubnet(peer, one)) ?? firstAddress(facts, 4))?.address;
  }
  const linkLocal = isLinkLocal(peer);
  const own = facts.addresses.find((one) => one.family === 6 && isLinkLocal(one.address) === linkLocal);
  if (own === undefined) return undefined;
  return linkLocal ? zoned(own.address, facts.name) : own.address;
}

/** The interface's IPv4 broadcast address: the configured one, otherwise the last address of its network. */
export function broadcastAddress(facts: InterfaceFacts): string | undefined {
  const held = firstAddress(facts, 4);
  if (held === undefined || held.broadcast !== undefined) return held?.broadcast;
  if (held.prefixLength > 30) return undefined;
  const hostSize = 2 ** (32 - held.prefixLength);
  const last = (Math.floor(bits(held.address) / hostSize) + 1) * hostSize - 1;
  return [24, 16, 8, 0].map((shift) => Math.floor(last / 2 ** shift) % 256).join(".");
}

/** The address to which a medium sends. Undefined while the interface has no broadcast address. */
export function destination(medium: Medium, facts: InterfaceFacts): string | undefined {
  if (medium.kind === "bcast") return broadcastAddress(facts);
  const address = medium.kind === "ucast" ? medium.address : medium.group;
  const needsZone = isLinkLocal(address) || /^ff.[12]:/i.test(address);
  return needsZone ? zoned(address, facts.name) : address;
}

function membershipOf(medium: Medium, facts: InterfaceFacts): GroupMembership | undefined {
  if (medium.kind !== "mcast") return undefined;
  const on = familyOf(medium) === 6 ? `::%${facts.name}` : firstAddress(facts, 4)?.address;
  return on === undefined ? undefined : { group: withoutZone(medium.group), on };
}

/** The address to which the medium's reader binds if the platform cannot bind sockets to an interface. */
function readerAddress(medium: Medium, facts: InterfaceFacts): string | undefined {
  if (medium.kind === "ucast") return addressTowards(medium.address, facts);
  if (medium.kind === "bcast") return broadcastAddress(facts);
  const group = withoutZone(medium.group);
  return familyOf(medium) === 6 ? zoned(group, facts.name) : group;
}

/** Why a medium cannot work now, and what to do, as part of a sentence. Undefined if no reason is known. */
export function whyUnusable(medium: Medium, facts: InterfaceFacts, binding: Binding): string | undefined {
  if (facts.link === undefined)
    return `interface ${facts.name} does not exist; check its name with "ip link"`;
  if (!facts.link.up)
    return `interface ${facts.name} is down; enable it with ${advised`ip link set ${facts.name} up`}`;
  if (!facts.link.running) return `interface ${facts.name} has no carrier; check its cable and the switch`;
  if (destination(medium, facts) === undefined) {
    return `interface ${facts.name} has no IPv4 address with a broadcast address; give it one, or use unicast`;
  }
  const family = familyOf(medium);
  const lacksGroup = medium.kind === "mcast" && membershipOf(medium, facts) === undefined;
  const lacksAddress =
    binding === "address" && (readerAddress(medium, facts) ?? firstAddress(facts, family)) === undefined;
  return lacksGroup || lacksAddress
    ? `interface ${facts.name} has no IPv${family} address; give it one`
    : undefined;
}

/**
 * The sockets that receive for all `media` of one interface, family and port. Bound to the device, this is a single socket: with two, the kernel
 * would deliver each unicast datagram to only one of them.
 */
export function readerPlans(
  media: readonly Medium[],
  facts: InterfaceFacts,
  binding: Binding,
): readonly SocketPlan[] {
  const [first] = media;
  if (first === undefined || facts.link === undefined) return [];
  const base = {
    binding,
    family: familyOf(first),
    interface: facts.name,
    index: facts.link.index,
    port: first.port,
    broadcast: false,
  };
  const plan = (heard: readonly Medium[], shared: boolean): SocketPlan => {
    const memberships = distinct(heard.map((medium) => membershipOf(medium, facts)));
    return { ...base, shared, memberships, flaps: memberships.length === 0 ? 0 : facts.flaps };
  };
  if (binding === "device") return [plan(media, true)];
  return distinct(media.map((medium) => readerAddress(medium, facts))).map((address) => {
    const heard = media.filter((medium) => readerAddress(medium, facts) === address);
    return {
      ...plan(
        heard,
        heard.every(({ kind }) => kind !== "ucast"),
      ),
      address,
    };
  });
}

function distinct<T>(values: readonly (T | undefined)[]): readonly T[] {
  const byText = new Map<string, T>();
  for (const value of values) if (value !== undefined) byText.set(JSON.stringify(value), value);
  return [...byText.values()];
}

/** The socket from which a medium sends. Undefined while the interface lacks the address that the socket needs. */
export function writerPlan(medium: Medium, facts: InterfaceFacts, binding: Binding): SocketPlan | undefined {
  if (facts.link === undefined) return undefined;
  const family = familyOf(medium);
  const plan: SocketPlan = {
    binding,
    family,
    interface: facts.name,
    index: facts.link.index,
    port: 0,
    shared: binding === "device",
    memberships: [],
    flaps: 0,
    broadcast: medium.kind === "bcast",
  };
  const source = facts.addresses.find(
    (one) => one.family === family && one.address === sourceOf(medium),
  )?.address;
  if (binding === "device")
    return {
      ...plan,
      ...(source && { address: source }),
      ...outgoing(medium, family === 6 ? `::%${facts.name}` : undefined),
    };
  if (family === 6 && medium.kind === "mcast") return { ...plan, ...outgoing(medium, `::%${facts.name}`) };
  const own =
    medium.kind === "ucast" ? addressTowards(medium.address, facts) : firstAddress(facts, 4)?.address;
  return own === undefined ? undefined : { ...plan, address: own, ...outgoing(medium, own) };
}

function outgoing(medium: Medium, via: string | undefined): Pick<SocketPlan, "multicast"> {
  if (medium.kind !== "mcast") return {};
  const { ttl, loop } = medium;
  return { multicast: via === undefined ? { ttl, loop } : { ttl, loop, via } };
}
