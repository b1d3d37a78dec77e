// What stays behind when another copy becomes the primary, although no commit is lost.
import type { Replication } from "./replication-schema.js";

export interface SwitchoverCost {
  readonly of: "subscribers" | "unreplicated";
  /** It continues "a failover would". */
  readonly effect: string;
}

/** `successors`: the nodes of which one would take over. */
export function switchoverCosts(
  { primary, copies }: Replication,
  successors: readonly string[],
): readonly SwitchoverCost[] {
  const { subscribers = [], unreplicated } = copies.find(({ node }) => node === primary) ?? {};
  const next = copies.filter(({ node }) => node !== primary && successors.includes(node));
  const cut = subscribers.filter((name) => next.some((copy) => copy.subscribers?.includes(name) !== true));
  const costs: SwitchoverCost[] = [];
  if (cut.length > 0)
    costs.push({
      of: "subscribers",
      effect: `cut off the subscribers of the ${cut.length > 1 ? "slots" : "slot"} ${cut.join(", ")}`,
    });
  if (next.length > 0 && unreplicated !== undefined)
    costs.push({ of: "unreplicated", effect: `lose ${unreplicated}` });
  return costs;
}

export function switchoverText(group: string, { effect }: SwitchoverCost): string {
  return `a switchover of ${group} would ${effect}`;
}
