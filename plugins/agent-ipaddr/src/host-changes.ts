// What a change that another program has made to the host means for the addresses that this node holds.
import type { HeldAddress, NetworkInterface } from "@systole/sdk";
import { ADDRESS_LIMITS } from "./address-timing.js";

type LossDecision =
  | { readonly kind: "put-back"; readonly lossesMs: readonly number[] }
  | { readonly kind: "give-up" };

/** Decides whether an address that another program has removed is restored. `lossesMs` are the times of earlier removals. */
export function judgeLoss(lossesMs: readonly number[], nowMs: number): LossDecision {
  const recent = [...lossesMs.filter((atMs) => nowMs - atMs < ADDRESS_LIMITS.putBackWindowMs), nowMs];
  return recent.length > ADDRESS_LIMITS.putBacks
    ? { kind: "give-up" }
    : { kind: "put-back", lossesMs: recent };
}

/**
 * `returned`: the interface is up again, or another one has its name, so addresses may be missing. `reconnected`: it has a link again, possibly to
 * another switch. `readdressed`: it has another hardware address. Undefined: there is nothing to do.
 */
export function judgeLink(
  before: NetworkInterface,
  now: NetworkInterface,
): "returned" | "reconnected" | "readdressed" | undefined {
  if (!now.up) return undefined;
  if (!before.up || before.index !== now.index) return "returned";
  if (!now.running) return undefined;
  if (!before.running) return "reconnected";
  return before.mac === now.mac ? undefined : "readdressed";
}

/**
 * The cluster's addresses that come before the machine's own one in their IPv4 subnet. The kernel sends from the first address of a subnet.
 * Were that the cluster's, the node's connections would break when it moves, and the next owner would drop the node's heartbeats.
 */
export function aheadOfOwnAddresses(
  all: readonly HeldAddress[],
  isOfCluster: (held: HeldAddress) => boolean,
): readonly HeldAddress[] {
  const subnets = all.filter(({ family }) => family === 4).map((held) => ({ held, subnet: subnetOf(held) }));
  const firstOwn = new Map<string, number>();
  for (const [index, { held, subnet }] of subnets.entries())
    if (!isOfCluster(held) && !firstOwn.has(subnet)) firstOwn.set(subnet, index);
  return subnets.flatMap(({ held, subnet }, index) => (index < (firstOwn.get(subnet) ?? 0) ? held : []));
}

function subnetOf({ address, prefixLength, interface: name }: HeldAddress): string {
  const bits = address.split(".").reduce((sum, octet) => sum * 256 + Number(octet), 0);
  return `${Math.floor(bits / 2 ** (32 - prefixLength))}/${prefixLength} ${name}`;
}
