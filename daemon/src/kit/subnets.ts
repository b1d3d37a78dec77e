// Whether an address is in a network to which this machine is connected.
import { BlockList, isIPv6 } from "node:net";
import type { NetworkInterfaceInfo } from "node:os";

export function familyOf(address: string): "ipv4" | "ipv6" {
  return isIPv6(address) ? "ipv6" : "ipv4";
}

/** Whether `address` is in the network, and of the same family. */
export function holds(own: { readonly address: string; readonly prefix: number }, address?: string): boolean {
  const network = new BlockList();
  network.addSubnet(own.address, own.prefix, familyOf(own.address));
  return address !== undefined && network.check(address, familyOf(own.address));
}

/** Whether `address` is in the network of one of these addresses of an interface. */
export function isInNetworkOf(held: readonly NetworkInterfaceInfo[], address: string): boolean {
  const networks = new BlockList();
  for (const { address: own, cidr } of held)
    if (cidr !== null) networks.addSubnet(own, Number(cidr.split("/")[1]), familyOf(own));
  return networks.check(address, familyOf(address));
}
