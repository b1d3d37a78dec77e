// The claims on a group that runs on many nodes: `exporter@alpha` for a copy, `db!promoted` for a promotion.
import { type GroupSpec, nameInInstance } from "../../ports/index.js";

const PROMOTED = "!promoted";

/** `place` is the number of the replica on its node, counted from 1. */
export function copyKey(group: string, node: string, place: number): string {
  return nameInInstance(`${group}@${node}`, place);
}

/** `place` is the number of the promotion, counted from 1. */
export function promotionKey(group: string, place: number): string {
  return nameInInstance(`${group}${PROMOTED}`, place);
}

/** The number of the replica on its node, counted from 1. */
export function placeOf({ key, copyOf = "", home }: Omit<GroupSpec, "resources">): number {
  const rest = key.slice(`${copyOf}@${home}.`.length);
  return rest === "" ? 1 : Number(rest);
}

/** The group that a promotion claim belongs to. Undefined for the claim on a group or copy. */
export function promotedBy(key: string): string | undefined {
  const at = key.lastIndexOf(PROMOTED);
  return at < 0 ? undefined : key.slice(0, at);
}

/** Clients are connected to the promoted instance itself, and change its data. Not so if its agents only elect a node, as `track` does. */
export function holdsData({ resources }: GroupSpec): boolean {
  return resources.some(({ canPromote, canHandOver }) => canPromote === true && canHandOver !== true);
}
