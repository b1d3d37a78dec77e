// Probes the known ports of a group on other nodes: on an owner that is unreachable, and on the warm standby before it is needed.
import { specOf } from "@systole/core";
import type { GroupView } from "@systole/core/ports";
import { groupOfMember, newAlert, pause, PROBE_MS, writtenMembers } from "@systole/daemon/internal/host";
import type { Alert, DaemonContext } from "@systole/daemon/internal";
import { probedBy } from "./examine.js";
import { knownPortsOf, tcpOnes } from "./known-ports.js";

/** Whether a service answers at the address of this resource, which this node does not have. A refusal proves nothing: a router may have sent it. */
export async function answersOnPorts(
  context: DaemonContext,
  resource: string,
  withinMs: number = PROBE_MS,
): Promise<boolean> {
  const { clock, sockets } = context.machine;
  const model = context.model();
  const [address = ""] = specOf(model, resource)?.args[0]?.split("/") ?? [];
  const { promise, resolve } = Promise.withResolvers<boolean>();
  for (const port of tcpOnes(knownPortsOf(context).of(groupOfMember(model, resource) ?? "")?.ports))
    void sockets.probe(address, port).then((result) => result === "open" && resolve(true));
  const ended = new AbortController();
  void pause(clock, withinMs, ended.signal).then(() => resolve(false));
  return promise.finally(() => ended.abort());
}

/** The problem of a warm standby whose own address lacks ports of the group. Firewalls may admit only the VIP, so this node's own address is the measure. */
export async function standbyAlert(
  { key: group, warmStandby }: GroupView,
  context: DaemonContext,
): Promise<Alert | undefined> {
  if (warmStandby?.state !== "started") return undefined;
  const { self, nodeAddresses = {} } = context.model();
  const { node } = warmStandby;
  const [theirs, ours] = [nodeAddresses[node]?.[0], nodeAddresses[self]?.[0]];
  if (theirs === undefined || ours === undefined) return undefined;
  const known = tcpOnes(warmPortsOf(group, context));
  const results = await Promise.all(known.map((port) => context.machine.sockets.probe(theirs, port)));
  const closed = known.filter((_, at) => results[at] !== "open" && results[at] !== "unknown");
  if (closed.length === 0) return undefined;
  const targets = closed.map((port) => ({ address: ours, ports: [port] }));
  const here = await probedBy(node, { ask: "probe", group, targets }, context);
  const ports = closed.filter((_, at) => here?.[at]?.results.includes("open") === true);
  if (ports.length === 0) return undefined;
  return newAlert("warm-unreachable", [group], { group, node, owner: self, ports: ports.join(", ") });
}

/** Only the services before the first one that must not run twice are started on the standby. */
function warmPortsOf(group: string, context: DaemonContext): readonly string[] {
  const { of = {} } = knownPortsOf(context).of(group) ?? {};
  const members = writtenMembers(context.model(), group);
  const firstCold = members.findIndex(
    ({ agent, canHandOver }) => !(canHandOver ?? context.handle.agent?.(agent)?.supports.handover),
  );
  return members.slice(0, firstCold < 0 ? undefined : firstCold).flatMap(({ name }) => of[name] ?? []);
}
