// Finds out what an address is at Hetzner Cloud.
import { type Cloud, CloudError, Mutex } from "@systole/sdk";
import { type Assignment, cloudOf, isInNetwork, type Machines } from "@systole/sdk/cloud";
import { AliasIp } from "./alias-ip.js";
import type { HetznerApi } from "./api.js";
import { FloatingIp, type FloatingIpEntry } from "./floating-ip.js";

export function hetznerCloud(api: HetznerApi, machines: Machines, allowed?: readonly string[]): Cloud {
  const aliasChanges = new Mutex();
  const find = async (address: string, server: string, signal: AbortSignal): Promise<Assignment> => {
    const floating = await api.find<FloatingIpEntry>(
      "floating_ips",
      ({ ip }) => isInNetwork(address, ip),
      signal,
    );
    // This also shows that the token is for the project of this server.
    const { private_net: links = [] } = await api.server(server, signal);
    if (floating !== undefined) return new FloatingIp(api, floating.id);
    for (const { network: id } of links) {
      const { network } = await api.get<{ network: { ip_range: string } }>(`/networks/${id}`, signal);
      if (isInNetwork(address, network.ip_range)) return new AliasIp(api, address, id, aliasChanges, server);
    }
    throw new CloudError(
      "refused",
      `${address} is neither a floating IP of this project, nor in a private network of the server ${server}; create the floating IP, or attach the server to the network`,
    );
  };
  return cloudOf(machines, find, allowed);
}
