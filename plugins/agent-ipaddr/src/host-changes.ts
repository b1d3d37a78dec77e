// What a change that another program has made to the host means for the addresses that this node holds.
import type { HeldAddress, NetworkInterface } from "@systole/sdk";
import { subnetOf } from "./address-placement.js";
import { ADDRESS_LIMITS } from "./address-timing.js";

type LossVerdict =
  | { readonly kind: "put-back"; readonly lossesMs: readonly number[] }
  | { readonly kind: "give-up" };

/** Decides whether an address that another program has removed is restored. `lossesMs` are the times of earlier removals. */
export function judgeLoss(lossesMs: readonly number[], nowMs: number): LossVerdict {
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
 * The cluster's addresses that come before the machine's own one in the IPv4 subnet of `changed`. The kernel sends from the first address of a subnet.
 * Were that the cluster's, the node's connections would break when it moves, and the next owner would drop the node's status messages.
 */
export function aheadOfOwnAddress(
  changed: HeldAddress,
  all: readonly HeldAddress[],
  isOfCluster: (held: HeldAddress) => boolean,
): readonly HeldAddress[] {
  const subnet = subnetOf(changed);
  const isAlike = ({ address, family, prefixLength, interface: name }: HeldAddress): boolean =>
    family === 4 &&
    name === changed.interface &&
    prefixLength === changed.prefixLength &&
    subnet.check(address);
  const own = all.findIndex((one) => !isOfCluster(one) && isAlike(one));
  return own < 0 ? [] : all.slice(0, own).filter(isAlike);
}
