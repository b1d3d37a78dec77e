// Decides from the sockets of a group's services, and from what a peer has got, whether a client would get an answer. Pure.
//
//   the services listen              the peer gets                     verdict
//   only on other addresses          anything                          unreachable
//   anywhere, or it is not known     no answer to ARP                  unreachable
//   on TCP ports of the address      an answer from one                reached
//   on TCP ports of the address      silence or refusals               unreachable
//   on UDP only, or it is not known  a refusal from a closed port      reached
//   on UDP only, or it is not known  silence, as behind any firewall   unknown
//
// A peer outside the network of the address may have no way there, so its failure counts only if it has had an answer before.
import { isIPv6 } from "node:net";
import * as v from "valibot";
import { PROBE_RESULTS } from "@systole/daemon/internal/host";
import { FIRST_RANDOM_PORT, type Listener } from "./listeners.js";

/** @limit Resources: Virtual IPs of a group, and ports of each, that peers probe. Further ones are not probed. */
export const MAX_PROBED = 8;
/** `discard`, on which nothing listens. */
const CLOSED_PORT = 9;

export const Target = v.object({
  address: v.string(),
  ports: v.pipe(v.array(v.number()), v.maxLength(MAX_PROBED)),
});
export type Target = v.InferOutput<typeof Target>;

export const GroupTarget = v.object({ ...Target.entries, group: v.string() });
export type GroupTarget = v.InferOutput<typeof GroupTarget>;

/** One result for each port. `isDirect`: the peer is in the network of the address, or has reached it before. */
export const Probed = v.object({ results: v.array(v.picklist(PROBE_RESULTS)), isDirect: v.boolean() });
export type Probed = v.InferOutput<typeof Probed>;

export const ReachResult = v.object({
  /** `starting`: its services have no socket yet, unlike on the node before. */
  state: v.picklist(["reached", "unreachable", "starting", "unknown"]),
  /** Such as `80/tcp`: where the services listen on the addresses of the group. */
  ports: v.array(v.string()),
  reason: v.optional(v.string()),
  advice: v.optional(v.string()),
});
export type ReachResult = v.InferOutput<typeof ReachResult>;

export interface Observation {
  readonly node: string;
  readonly addresses: readonly string[];
  readonly listeners: readonly Listener[] | undefined;
  /** The provider of a cloud assigns the addresses. */
  readonly isInCloud: boolean;
  /** Services without a socket are not starting any more. */
  readonly opensAtStart?: boolean;
  /** By peer: one entry for each address. */
  readonly probed: ReadonlyMap<string, readonly Probed[]>;
  /** The ports on which the group has served, and where. */
  readonly former: { readonly node: string; readonly ports: readonly string[] } | undefined;
}

export function listenersOn(address: string, listeners: readonly Listener[] = []): readonly Listener[] {
  const covering = [address, "::", ...(isIPv6(address) ? [] : ["0.0.0.0"])];
  return listeners.filter((one) => covering.includes(one.address));
}

/** Without those that the kernel has chosen. */
export function portsOn(addresses: readonly string[], listeners: Observation["listeners"]): string[] {
  const open = addresses.flatMap((address) => listenersOn(address, listeners));
  const fixed = open.filter(({ port }) => port < FIRST_RANDOM_PORT);
  return [...new Set(fixed.map(({ port, protocol }) => `${port}/${protocol}`))].toSorted();
}

export function targetsOf({ addresses, listeners }: Pick<Observation, "addresses" | "listeners">): Target[] {
  return addresses.map((address) => {
    const tcp = listenersOn(address, listeners).flatMap(({ protocol, port }) =>
      protocol === "tcp" ? port : [],
    );
    const ports = [...new Set(tcp)].toSorted((one, other) => one - other).slice(0, MAX_PROBED);
    return { address, ports: ports.length > 0 ? ports : [CLOSED_PORT] };
  });
}

/** Whether a service listens on the ports of this target. */
export const isOfService = ({ ports }: Target): boolean => ports[0] !== CLOSED_PORT;

const SAME_FILES = "Run `systole diff`, and give the service the same configuration on all nodes.";
const SWITCH_OFF = "If only the other nodes are kept out, set `reachability: off`.";

/** Says where the services listen, if that is on none of the addresses. */
function listensElsewhere({
  addresses,
  listeners = [],
}: Pick<Observation, "addresses" | "listeners">): string | undefined {
  if (listeners.length === 0 || addresses.some((one) => listenersOn(one, listeners).length > 0))
    return undefined;
  const places = listeners.map(
    ({ address, port }) => `${isIPv6(address) ? `[${address}]` : address}:${port}`,
  );
  return `its service listens only on ${[...new Set(places)].slice(0, MAX_PROBED).join(", ")}`;
}

export function verdictOf(seen: Observation): ReachResult {
  const { node, addresses, listeners, former } = seen;
  const ports = portsOn(addresses, listeners);
  const unreachable = (reason: string, advice: string): ReachResult => ({
    state: "unreachable",
    ports,
    reason,
    advice,
  });
  const elsewhere = listensElsewhere(seen);
  if (elsewhere !== undefined)
    return unreachable(
      elsewhere,
      "Let it listen on all addresses. If its files do that already, restart it with `systole restart`.",
    );
  const before = listeners === undefined ? [] : (former?.ports ?? []);
  if (before.length > 0 && !before.some((port) => ports.includes(port))) {
    const verdict = unreachable(
      `its service does not listen on ${before.join(", ")}, as it did ${former?.node === node ? "before" : `on ${former?.node}`}`,
      SAME_FILES,
    );
    return listeners?.length === 0 && !seen.opensAtStart ? { ...verdict, state: "starting" } : verdict;
  }
  const states = targetsOf(seen).map((target, at) => judged(target, at, seen));
  const failed = states.find((one) => typeof one === "object");
  if (failed === undefined) return { state: states.includes("reached") ? "reached" : "unknown", ports };
  const { peer, target, isAbsent } = failed;
  const inCloud = seen.isInCloud
    ? `Check that the provider has assigned ${target.address} to ${node}, and that its firewalls let it pass. ${SWITCH_OFF}`
    : undefined;
  return isAbsent
    ? unreachable(
        `${peer} finds no host with the address ${target.address}`,
        inCloud ??
          `Let the network pass the VIP to ${node}. Clouds and port security block it by default (docs/recipes/clouds.md).`,
      )
    : unreachable(
        `${peer} gets no connection to ${target.address} on port ${target.ports.join(", ")}`,
        inCloud ?? `Open that port in the firewall of ${node}. ${SWITCH_OFF}`,
      );
}

interface Failure {
  readonly peer: string;
  readonly target: Target;
  readonly isAbsent: boolean;
}

/** Whether one peer's results speak against a target. */
export function hasFailed(target: Target, { results, isDirect }: Probed): boolean {
  if (!isDirect || results.includes("open")) return false;
  return results.includes("absent") || (isOfService(target) && !results.includes("unknown"));
}

/** One peer with an answer is enough. */
function judged(target: Target, at: number, { probed }: Observation): "reached" | "unknown" | Failure {
  const isClosed = !isOfService(target);
  const answers = [...probed].flatMap(([peer, all]) =>
    all.slice(at, at + 1).map((one) => ({ peer, ...one })),
  );
  if (answers.some(({ results }) => results.includes("open") || (isClosed && results.includes("refused"))))
    return "reached";
  const failed = answers.find((one) => hasFailed(target, one));
  return failed ? { peer: failed.peer, target, isAbsent: failed.results.includes("absent") } : "unknown";
}
