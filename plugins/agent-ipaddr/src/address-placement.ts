// Finds the interface on which an address is or would be, and tells the machine's own addresses, which the cluster must not remove.
import { BlockList } from "node:net";
import {
  type AddressSpec,
  advised,
  type HeldAddress,
  type IpFamily,
  isLinkLocal,
  type Network,
  type NetworkInterface,
  type Route,
} from "@systole/sdk";
import { broadcastOf, type WantedAddress } from "./address-text.js";

/** The interfaces and addresses of this host at one moment. */
export interface HostView {
  readonly interfaces: readonly NetworkInterface[];
  readonly addresses: readonly HeldAddress[];
}

/** The look at each network that was asked for and has not begun. */
const nextLooks = new WeakMap<Network, Promise<HostView>>();

/** Operations that go on side by side share one look. It begins after all of them have asked, so it is as recent as their own would be. */
export function lookAtHost(network: Network): Promise<HostView> {
  const look =
    nextLooks.get(network) ??
    Promise.resolve().then(async () => {
      nextLooks.delete(network);
      const [interfaces, addresses] = await Promise.all([network.links.list(), heldAddresses(network)]);
      return { interfaces, addresses };
    });
  nextLooks.set(network, look);
  return look;
}

export function heldAddresses({ addresses }: Network): Promise<readonly HeldAddress[]> {
  return addresses.snapshot?.() ?? addresses.list();
}

const indexes = new WeakMap<readonly HeldAddress[], ReadonlyMap<string, readonly HeldAddress[]>>();

/** The entries of `address` among `all`, which must not change afterwards. */
export function entriesOf(address: string, all: readonly HeldAddress[]): readonly HeldAddress[] {
  const known = indexes.get(all);
  if (known !== undefined) return known.get(address) ?? [];
  const index = new Map<string, readonly HeldAddress[]>();
  for (const one of all) index.set(one.address, index.get(one.address)?.concat(one) ?? [one]);
  indexes.set(all, index);
  return index.get(address) ?? [];
}

export interface AddressPlaces {
  /** On the configured interface or its bridge or bond, or on any if none is configured. Several entries if the address has several prefixes. */
  readonly here: readonly HeldAddress[];
  /** On other interfaces but loopback. Empty for a link-local address, which is another address there. */
  readonly moved: readonly HeldAddress[];
  /** It is also on a loopback interface, where the real servers of a load balancer have it on purpose. */
  readonly isOnLoopback: boolean;
}

export function findAddress(wanted: WantedAddress, host: HostView): AddressPlaces {
  const held = entriesOf(wanted.address, host.addresses);
  const names = wanted.interface === undefined ? undefined : withMasters(wanted.interface, host);
  const isHere = (one: HeldAddress): boolean => names?.includes(one.interface) ?? true;
  const elsewhere = isLinkLocal(wanted.address) ? [] : held.filter((one) => !isHere(one));
  const isLoopback = (name: string): boolean =>
    host.interfaces.some((link) => link.name === name && link.loopback);
  const moved = elsewhere.filter((one) => !isLoopback(one.interface));
  return { here: held.filter(isHere), moved, isOnLoopback: moved.length < elsewhere.length };
}

/** An interface, followed by the bond or bridge whose port it is. A bond may be the port of a bridge in turn. */
function withMasters(name: string, { interfaces }: HostView): readonly string[] {
  const masterOf = (link: NetworkInterface | undefined): NetworkInterface | undefined =>
    interfaces.find(({ index }) => index === link?.master);
  const master = masterOf(interfaces.find((link) => link.name === name));
  return [name, master?.name, masterOf(master)?.name].filter((one) => one !== undefined);
}

/** The first of these interfaces on which the machine has an address in the network of `address`. */
export function firstInNetwork(
  address: string,
  names: readonly string[],
  own: readonly HeldAddress[],
): string | undefined {
  const beside = own.filter((one) => one.address !== address && contains(one, address));
  return isLinkLocal(address)
    ? undefined
    : names.find((name) => beside.some((one) => one.interface === name));
}

/** `reason` tells the operator why this node cannot hold the address. */
export type Placement =
  | { readonly ok: true; readonly spec: AddressSpec; readonly link: NetworkInterface }
  | { readonly ok: false; readonly reason: string };

/** Whether the cluster has added the address. Older kernels keep no owner. */
export type IsOfCluster = (held: HeldAddress) => boolean;

/**
 * Completes the interface and prefix length that the configuration leaves open, from the route to the address. In a network of the machine the address
 * adds no route: with IPv4 it gets the machine's prefix length, and with IPv6 it says so.
 */
export function placeAddress(
  wanted: WantedAddress,
  host: HostView,
  route: Route | undefined,
  isOfCluster: IsOfCluster = ({ owner }) => owner === "systole",
): Placement {
  const onLink = route?.onLinkPrefixLength === undefined ? undefined : route;
  const ports = wanted.interface === undefined ? [] : withMasters(wanted.interface, host);
  const own = ports.length > 1 ? host.addresses.filter((one) => !isOfCluster(one)) : [];
  const name = firstInNetwork(wanted.address, ports, own) ?? wanted.interface ?? onLink?.interface;
  if (name === undefined) {
    return {
      ok: false,
      reason: `no interface of this node is in the network of ${wanted.address}; check the links, or name an interface, such as ${wanted.address}/${wanted.prefixLength ?? 24}/eth0`,
    };
  }
  const link = host.interfaces.find((one) => one.name === name);
  if (link === undefined)
    return { ok: false, reason: `this node has no interface ${name}; check its name with \`ip link\`` };
  const routed = onLink?.interface === name ? onLink.onLinkPrefixLength : undefined;
  const written = wanted.prefixLength ?? routed;
  if (written === undefined) {
    return {
      ok: false,
      reason: `interface ${name} is not in the network of ${wanted.address}; write the prefix length, such as ${wanted.address}/24/${name}`,
    };
  }
  const place = { address: wanted.address, prefixLength: written, interface: name };
  const prefixLength = fittingPrefixLength(place, host.addresses, isOfCluster);
  const isRouted = (): boolean =>
    networksOf(place, host.addresses, (one) => !isOfCluster(one)).length > 0 ||
    // As from a router's advertisement. The route of another cluster address would leave with that one.
    (routed !== undefined && networksOf(place, host.addresses, (one) => !one.addsNoRoute).length === 0);
  const broadcast =
    wanted.broadcast ??
    (wanted.family === 4 && !link.loopback ? broadcastOf(wanted.address, prefixLength) : undefined);
  return {
    ok: true,
    link,
    spec: {
      address: wanted.address,
      prefixLength,
      interface: name,
      ...(wanted.label?.startsWith(name) === true && { label: wanted.label }),
      ...(broadcast !== undefined && { broadcast }),
      ...(wanted.family === 6 && isRouted() && { addsNoRoute: true }),
    },
  };
}

type Place = Pick<AddressSpec, "address" | "prefixLength" | "interface">;

/** With another length than the machine's own address, an IPv4 address would bring its own route, and be the source of the machine's packets. */
export function fittingPrefixLength(
  place: Place,
  all: readonly HeldAddress[],
  isOfCluster: IsOfCluster,
): number {
  if (place.address.includes(":") || place.prefixLength === 32) return place.prefixLength;
  const lengths = networksOf(place, all, (one) => !isOfCluster(one)).map((one) => one.prefixLength);
  return lengths.length === 0 || lengths.includes(place.prefixLength)
    ? place.prefixLength
    : Math.max(...lengths);
}

/** The other addresses of the interface whose networks contain this one. */
function networksOf(
  place: Place,
  all: readonly HeldAddress[],
  counts: (held: HeldAddress) => boolean,
): readonly HeldAddress[] {
  const family = place.address.includes(":") ? 6 : 4;
  const isBeside = (one: HeldAddress): boolean =>
    one.family === family && one.interface === place.interface && one.address !== place.address;
  return all.filter((one) => isBeside(one) && counts(one) && contains(one, place.address));
}

function contains({ address, prefixLength, family }: HeldAddress, other: string): boolean {
  const subnet = new BlockList();
  subnet.addSubnet(address, prefixLength, `ipv${family}`);
  return subnet.check(other, `ipv${family}`);
}

/**
 * True for an address on which the machine's own network depends: Systole has not added it, it is not an alias, and its interface has no other
 * address in the same subnet. Such an address is never removed, whatever the configuration says.
 */
export function isOfMachine(held: HeldAddress, all: readonly HeldAddress[]): boolean {
  if (held.owner === "systole" || held.label !== undefined) return false;
  return !all.some(
    ({ address, interface: name, family }) =>
      address !== held.address &&
      name === held.interface &&
      family === held.family &&
      contains(held, address),
  );
}

export function placeOf(held: AddressSpec, host: HostView): Placement {
  const link = host.interfaces.find((one) => one.name === held.interface);
  if (link === undefined) return { ok: false, reason: `interface ${held.interface} no longer exists` };
  return { ok: true, spec: specOf(held), link };
}

export function specOf({
  address,
  prefixLength,
  interface: name,
  label,
  broadcast,
  addsNoRoute,
}: AddressSpec): AddressSpec {
  return {
    address,
    prefixLength,
    interface: name,
    ...(label !== undefined && { label }),
    ...(broadcast !== undefined && { broadcast }),
    ...(addsNoRoute === true && { addsNoRoute }),
  };
}

/** Below this MTU the kernel removes IPv6 from an interface. */
const IPV6_MTU = 1280;

/** Why users cannot reach an address on this interface. */
export function whyUnreachable(
  link: NetworkInterface,
  family: IpFamily,
  { links }: Network,
): string | undefined {
  const { name, up, running, mtu = IPV6_MTU } = link;
  if (!up) return isDown(name);
  if (!running) return `${name} has no link; check its cable and its switch`;
  if (family === 4) return undefined;
  if (mtu < IPV6_MTU) return `${name} has an MTU of ${mtu}, and IPv6 needs ${IPV6_MTU}; raise it`;
  if (links.isIpv6Disabled?.(name) !== true) return undefined;
  return `IPv6 is disabled on ${name}; set net.ipv6.conf.${name}.disable_ipv6 to 0`;
}

export function isDown(name: string): string {
  return `interface ${name} is down; enable it with ${advised`ip link set ${name} up`}`;
}
