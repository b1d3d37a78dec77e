// Where a group answers on this node: at the sockets of its services, at those of containers, and through rules of the firewall.
import { specOf } from "@systole/core";
import { Systemctl } from "@systole/sdk/node";
import type { GroupView } from "@systole/core/ports";
import {
  DISK,
  type Machine,
  oncePerDaemon,
  timeLimit,
  typeOf,
  writtenMembers,
} from "@systole/daemon/internal/host";
import type { DaemonContext } from "@systole/daemon/internal";
import { addressesOf, probedByPeers } from "./examine.js";
import { type Forward, readForwards } from "./forwarded-ports.js";
import { type Service, Listeners, type Listener, plainAddress, FIRST_RANDOM_PORT } from "./listeners.js";
import { portsOn, MAX_PROBED } from "./verdict.js";

/** How long the rules of the firewall are remembered: while all known ports answer, and otherwise. */
const RULES_MS = { usual: 600_000, inDoubt: 3000 } as const;
const CONTAINERS: Service = { unit: undefined, name: "containers", isContainer: true };
const UNIT_MS = 5000;

const isFixed = (port: string): boolean => Number.parseInt(port) < FIRST_RANDOM_PORT;

const listeners = oncePerDaemon(({ machine }) => new Listeners(machine.files));

const rules = oncePerDaemon((): { atMs: number; forwards?: Promise<readonly Forward[]> } => ({ atMs: 0 }));
/** Forwarded ports that this node has reached itself. Some rules hold only for packets from outside. */
const reachedHere = oncePerDaemon(() => new Set<string>());

/** A resource with its `ports`, and its `sockets` on any address. */
export type Share = Pick<OpenPorts, "ports"> & {
  readonly service: Service;
  readonly sockets: readonly Listener[];
};

export interface OpenPorts {
  /** Undefined: nothing is known. A forwarded port counts as a listener on all addresses. */
  readonly listeners: readonly Listener[] | undefined;
  /** Those of the addresses, such as `80/tcp`. */
  readonly ports: readonly string[];
  /** Known ports that certainly do not answer. */
  readonly missing: readonly string[];
  /** The `ports` for which the group's own processes have the sockets. */
  readonly own: readonly string[];
  readonly services: ReadonlyMap<string, Share>;
}

/** `addresses`: those of this node at which the group should answer. */
export async function openPortsOf(
  group: GroupView,
  addresses: readonly string[],
  known: readonly string[],
  context: DaemonContext,
): Promise<OpenPorts> {
  const services = await servicesOf(group.key, context);
  const covered = [...addresses, ...addressesOf(group.key, context.model())];
  const portsOfOne = async (one: Service): Promise<readonly string[]> =>
    portsOn(covered, (await listeners(context).of([one]))[0]);
  const sockets = await listeners(context).of(services);
  const found = sockets.flatMap((some = []) => some);
  const direct = portsOn(covered, found);
  // A service that is not known may be the one that clients call, and a unit may have started a container for that.
  const isExplained =
    (services.length > 0 && !sockets.includes(undefined)) ||
    found.some(({ address }) => !/^127\.|^::1$/.test(address));
  const isIndirect = !isExplained && services.some(({ unit }) => unit !== undefined);
  const named = services.flatMap(({ published = [] }) => published);
  const isMeant = ({ port, address, to }: Forward): boolean =>
    address === undefined
      ? isIndirect || known.includes(port) || named.includes(port) || direct.includes(to)
      : covered.includes(plainAddress(address));

  const isInDoubt = known.length === 0 || known.some((port) => !direct.includes(port));
  const rulesMs = isInDoubt ? RULES_MS.inDoubt : RULES_MS.usual;
  const forwards = (services.length === 0 ? [] : await forwardsOf(context, rulesMs)).filter(isMeant);
  const forwarded = forwards.map(({ port }) => port);
  const ofContainers = isIndirect ? await portsOfOne(CONTAINERS) : [];
  const others = [...named, ...ofContainers, ...forwarded].slice(0, MAX_PROBED);
  const isOpen = async (port: string): Promise<boolean | undefined> => {
    if (direct.includes(port) && !(forwarded.includes(port) && known.includes(port))) return true;
    if (port.endsWith("/udp"))
      return forwarded.includes(port) || (await portsOfOne({ ...CONTAINERS, ports: [port] })).length > 0;
    return answersAt(addresses, Number.parseInt(port), forwarded.includes(port) ? group : undefined, context);
  };
  const all = [...new Set([...known, ...direct, ...others.filter(isFixed)])].toSorted();
  const answers = await Promise.all(all.map(isOpen));
  const ports = all.filter((_, at) => answers[at] === true);
  const missing = all.filter((port, at) => answers[at] === false && known.includes(port));
  const indirect = ports.filter((port) => !direct.includes(port));
  const unnamed = isExplained ? [] : indirect.filter((port) => !named.includes(port));
  const shares = services.map((service, at): [string, Share] => {
    const { resource = "", published } = service;
    const own = portsOn(covered, sockets[at]);
    // Ports that no unit names belong to the units of containers, or else to all whose processes are not known.
    const hasUnnamed = services.some((one) => one.published) ? published?.length === 0 : !sockets[at];
    const through = forwards.flatMap(({ port, to }) => (own.includes(to) ? port : []));
    const its = [...own, ...through, ...(published ?? []), ...(hasUnnamed ? unnamed : [])];
    return [
      resource,
      { service, ports: ports.filter((one) => its.includes(one)), sockets: sockets[at] ?? [] },
    ];
  });
  const isKnown = isExplained || indirect.length + missing.length > 0;
  return {
    listeners: isKnown ? [...(isExplained ? found : []), ...indirect.map(onAllAddresses)] : undefined,
    ports,
    missing,
    own: direct.filter((port) => !forwarded.includes(port)),
    services: new Map(shares),
  };
}

function onAllAddresses(port: string): Listener {
  return { protocol: port.endsWith("/udp") ? "udp" : "tcp", address: "::", port: Number.parseInt(port) };
}

/** Whether a resource has lost all its `known` ports, and has no other. */
export function isSilent(share: Share, known: readonly string[], missing: readonly string[]): boolean {
  return share.ports.length === 0 && known.every((port) => missing.includes(port));
}

/** `forwarded`: the group, if a rule of the firewall has this port. Undefined: nobody can tell. */
async function answersAt(
  addresses: readonly string[],
  port: number,
  forwarded: GroupView | undefined,
  context: DaemonContext,
): Promise<boolean | undefined> {
  const key = `${addresses.join()} ${port}`;
  const results = await Promise.all(addresses.map((address) => context.machine.sockets.probe(address, port)));
  if (results.includes("open")) {
    reachedHere(context).add(key);
    return true;
  }
  if (results.every((result) => result === "unknown")) return undefined;
  if (forwarded === undefined || reachedHere(context).has(key)) return false;
  const probed = await probedByPeers(
    forwarded,
    addresses.map((address) => ({ address, ports: [port] })),
    context,
  );
  const ofPeers = [...probed.values()].flat().flatMap((one) => one.results);
  return ofPeers.includes("open") || (ofPeers.includes("refused") ? false : undefined);
}

function forwardsOf(context: DaemonContext, ageMs: number): Promise<readonly Forward[]> {
  const [last, atMs] = [rules(context), context.machine.clock.nowMs()];
  if (last.forwards !== undefined && atMs - last.atMs < ageMs) return last.forwards;
  last.atMs = atMs;
  return (last.forwards = readForwards(context.machine));
}

async function servicesOf(
  group: string,
  { machine, model, handle }: DaemonContext,
): Promise<readonly Service[]> {
  const members = writtenMembers(model(), group).filter(({ agent }) => agent !== "ipaddr");
  // The primary of a replicated resource answers on the addresses of the groups that run with it.
  const services: Service[] = (handle.status().replication ?? []).flatMap(
    ({ resource: name, boundGroups }) => {
      const pid = boundGroups.includes(group) ? handle.replicas?.pidOf(name) : undefined;
      return pid === undefined ? [] : { unit: undefined, name, pid };
    },
  );
  for (const { name, agent } of members) {
    const spec = specOf(model(), name);
    const unit = spec && (await handle.agent?.(agent).unit?.(spec, timeLimit(machine.clock, UNIT_MS)));
    if (unit?.endsWith(".socket") === true)
      services.push({ resource: name, unit, name: agent, ports: await portsOf(machine, unit) });
    // A lone service has all ports of its group.
    const published = unit && members.length > 1 ? await publishedBy(machine, unit) : undefined;
    // Disks, mounts and timers have no process.
    if (unit?.endsWith(".service") ?? !DISK.test(typeOf(agent, spec?.args ?? [])))
      services.push({ resource: name, unit, name: agent, published });
  }
  return services;
}

/** Such as `80/tcp`. */
async function portsOf(machine: Machine, socketUnit: string): Promise<readonly string[]> {
  return [
    ...(await propertyOf(machine, socketUnit, "Listen")).matchAll(/:(\d+) \((Stream|Datagram)\)$/gm),
  ].map(([, port, kind]) => `${port}/${kind === "Stream" ? "tcp" : "udp"}`);
}

/** The ports that the command of a unit publishes, as in `podman run -p 80:8080`. Undefined: it starts no container. */
async function publishedBy(machine: Machine, unit: string): Promise<readonly string[] | undefined> {
  const command = await propertyOf(machine, unit, "ExecStart");
  if (!/docker|podman|nerdctl/.test(command)) return undefined;
  const options = command.matchAll(/ (?:-p ?|--publish[ =])(?:[\d.]+:|\[[\da-f:]+\]:)?(\d+):\d+(\/udp)?/g);
  return [...options].map(([, port, protocol = "/tcp"]) => port + protocol);
}

async function propertyOf({ processes, clock }: Machine, unit: string, name: string): Promise<string> {
  const shown = await new Systemctl(processes).ask(
    ["show", `--property=${name}`, "--", unit],
    timeLimit(clock, UNIT_MS),
  );
  return shown.ok ? shown.value : "";
}

/** Whether a service was started or reloaded since then, as far as its agent can tell. */
export async function isLoadedSince(
  service: Service,
  atMs: number,
  context: DaemonContext,
): Promise<boolean> {
  const spec = specOf(context.model(), service.resource ?? "");
  const limit = timeLimit(context.machine.clock, UNIT_MS);
  const loadedAtMs = spec && (await context.handle.agent?.(service.name).loadedAtMs?.(spec, limit));
  return loadedAtMs !== undefined && (loadedAtMs === 0 || loadedAtMs > atMs);
}
