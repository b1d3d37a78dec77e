// Finds the standby nodes whose firewalls would keep clients out after a failover. A firewall drops a SYN, or rejects it by ICMP or with a reset.
// A stopped service causes a reset too, so that counts only if the node has a socket for the port.
import { livingPeers } from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { probedAmong } from "./ask-owners.js";
import { probedBy } from "./examine.js";
import { knownPortsOf, tcpOnes } from "./known-ports.js";

interface Route {
  readonly group: string;
  readonly owner: string;
  readonly node: string;
  readonly port: number;
}

/** The TCP ports of this node's groups that the firewall of another node blocks. */
export async function blockedPorts(context: DaemonContext): Promise<readonly Route[]> {
  const status = context.handle.status();
  const own = status.policy.groups.filter(({ owner }) => owner === status.self);
  const routes = probedAmong(own, context).flatMap(({ group, owner }) => {
    const tcp = tcpOnes(knownPortsOf(context).of(group)?.ports);
    return livingPeers(status).flatMap((node) => tcp.map((port) => ({ group, owner, node, port })));
  });
  const blocked = await Promise.all(routes.map((route) => isBlocked(route, context)));
  return routes.filter((_, at) => blocked[at]);
}

/** Firewalls may admit only the VIP, so a failure counts only if the owner does answer at its own address. */
async function isBlocked({ group, owner, node, port }: Route, context: DaemonContext): Promise<boolean> {
  const { nodeAddresses = {} } = context.model();
  const [theirs, ours] = [nodeAddresses[node]?.[0], nodeAddresses[owner]?.[0]];
  if (theirs === undefined || ours === undefined) return false;
  const result = await context.machine.sockets.probe(theirs, port);
  if (result === "open" || result === "unknown") return false;
  if (result === "refused") {
    const listens = await context.call(node, "reachability", { ask: "listens", address: theirs, port });
    if (!listens.ok || listens.value !== true) return false;
  }
  const targets = [{ address: ours, ports: [port] }];
  const probed = await probedBy(node, { ask: "probe", group, targets }, context);
  return probed?.some(({ results }) => results.includes("open")) === true;
}
