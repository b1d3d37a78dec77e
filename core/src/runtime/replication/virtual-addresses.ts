// The VIPs through which clients reach a replicated resource. Other VIPs are left out, because their networks may be untrusted.
import type { NodeCondition } from "../../ports/index.js";
import { type ClusterModel, specOf } from "../cluster-model.js";

/**
 * Returns the VIPs of the related groups: the resource's own, groups whose rules use its promotion score, and groups placed together with a related group.
 * The core cannot tell which resources are VIPs, so it returns each one's `ip` or first argument, without a prefix length. The agent picks the addresses.
 */
export function virtualAddressesOf(resource: string, score: string, model: ClusterModel): readonly string[] {
  const { groups, placement } = model;
  const groupOf = (name: string): string =>
    groups.find(({ resources }) => resources.some((one) => one.name === name))?.key ?? name;
  const asks = (condition: NodeCondition | undefined): boolean =>
    condition !== undefined &&
    ("of" in condition ? [condition.of].flat().some(asks) : condition.attribute === score);
  const followers = placement?.groups.filter(({ rules = [] }) =>
    rules.some((rule) => rule.score === score || asks(rule.condition)),
  );
  const related = new Set([groupOf(resource), ...(followers ?? []).map(({ name }) => name)]);
  const pairs = (placement?.constraints ?? []).flatMap((one) =>
    one.kind === "together" && one.by === undefined ? [one.names.map(groupOf)] : [],
  );
  // The loop also visits the groups that it adds, so it follows chains of `together`.
  for (const group of related)
    for (const other of pairs.filter((pair) => pair.includes(group)).flat()) related.add(other);
  return groups
    .flatMap(({ key, resources }) => (related.has(key) ? resources : []))
    .flatMap(({ name }) => specOf(model, name) ?? [])
    .flatMap(({ args, parameters }) => (parameters["ip"] ?? args[0])?.split("/", 1) ?? []);
}
