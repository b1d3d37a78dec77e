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
  /** On the configured interface, or on any if none is configured. Several entries if the address has several prefixes. */
  readonly here: readonly HeldAddress[];
  /** On other interfaces but loopback. Empty for a link-local address, which is another address there. */
  readonly moved: readonly HeldAddress[];
  /** It is also on a loopback interface, where the real servers of a load balancer have it on purpose. */
  readonly isOnLoopback: boolean;
}

export function findAddress(wanted: WantedAddress, host: HostView): AddressPlaces {
  const held = entriesOf(wanted.address, host.addresses);
  const isHere = (one: HeldAddress): boolean =>
    wanted.interface === undefined || one.interface === wanted.interface;
  const elsewhere = isLinkLocal(wanted.address) ? [] : held.filter((one) => !isHere(one));
  const isLoopback = (name: string): boolean =>
    host.interfaces.some((link) => link.name === name && link.loopback);
  const moved = elsewhere.filter((one) => !isLoopback(one.interface));
  return { here: held.filter(isHere), moved, isOnLoopback: moved.length < elsewhere.length };
}

/** `reason` tells the operator why this node cannot hold the address. */
export type Placement =
  | { readonly ok: true; readonly spec: AddressSpec; readonly link: NetworkInterface }
  | { readonly ok: false; readonly reason: string };

/** Completes the interface and prefix length that the configuration leaves open, from the route to the address. */
export function placeAddress(wanted: WantedAddress, host: HostView, route: Route | undefined): Placement {
  const onLink = route?.onLinkPrefixLength === undefined ? undefined : route;
  const name = wanted.interface ?? onLink?.interface;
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
  const prefixLength = wanted.prefixLength ?? routed;
  if (prefixLength === undefined) {
    return {
      ok: false,
      reason: `interface ${name} is not in the network of ${wanted.address}; write the prefix length, such as ${wanted.address}/24/${name}`,
    };
  }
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
      ...(wanted.label !== undefined && { label: wanted.label }),
      ...(broadcast !== undefined && { broadcast }),
    },
  };
}

/**
 * True for an address on which the machine's own network depends: Systole has not added it, it is not an alias, and its interface has no other
 * address in the same subnet. Such an address is never removed, whatever the configuration says.
 */
export function isOfMachine(held: HeldAddress, all: readonly HeldAddress[]): boolean {
  if (held.owner === "systole" || held.label !== undefined) return false;
  const type = held.family === 4 ? "ipv4" : "ipv6";
  const subnet = new BlockList();
  subnet.addSubnet(held.address, held.prefixLength, type);
  return !all.some(
    ({ address, interface: name, family }) =>
      address !== held.address &&
      name === held.interface &&
      family === held.family &&
      subnet.check(address, type),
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
}: AddressSpec): AddressSpec {
  return {
    address,
    prefixLength,
    interface: name,
    ...(label !== undefined && { label }),
    ...(broadcast !== undefined && { broadcast }),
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
