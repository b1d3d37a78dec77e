// Finds the standby nodes whose firewalls would keep clients out after a failover. A stopped service refuses a connection; a firewall drops it.
import * as v from "valibot";
import { checked, livingPeers, PROBE_MS } from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { probedAmong } from "./ask-owners.js";
import { knownPortsOf } from "./known-ports.js";
import { MAX_PROBED, Probed } from "./verdict.js";

interface Route {
  readonly group: string;
  readonly owner: string;
  readonly node: string;
  readonly port: number;
}

/** The TCP ports of this node's groups to which another node drops packets. */
export async function blockedPorts(context: DaemonContext): Promise<readonly Route[]> {
  const status = context.handle.status();
  const own = status.policy.groups.filter(({ owner }) => owner === status.self);
  const routes = probedAmong(own, context).flatMap(({ group, owner }) => {
    const { ports = [] } = knownPortsOf(context).of(group) ?? {};
    const tcp = ports.filter((port) => port.endsWith("/tcp")).slice(0, MAX_PROBED);
    return livingPeers(status).flatMap((node) =>
      tcp.map((port) => ({ group, owner, node, port: Number.parseInt(port) })),
    );
  });
  const blocked = await Promise.all(routes.map((route) => isBlocked(route, context)));
  return routes.filter((_, at) => blocked[at]);
}

/** Firewalls may admit only the VIP, so silence counts only if the owner does answer at its own address. */
async function isBlocked({ group, owner, node, port }: Route, context: DaemonContext): Promise<boolean> {
  const { nodeAddresses = {} } = context.model();
  const [theirs, ours] = [nodeAddresses[node]?.[0], nodeAddresses[owner]?.[0]];
  if (theirs === undefined || ours === undefined) return false;
  if ((await context.machine.sockets.probe(theirs, port)) !== "silent") return false;
  const question = { ask: "probe", group, targets: [{ address: ours, ports: [port] }] };
  const answer = await context.call(node, "reachability", question, { timeoutMs: PROBE_MS + 1500 });
  const probed = checked(answer, v.array(Probed));
  return probed.ok && probed.value.some(({ results }) => results.includes("open"));
}
