// The VIPs through which clients reach a replicated resource. Those of unrelated groups may be on a network that must not reach it.
import type { NodeCondition } from "../../ports/index.js";
import { type ClusterModel, specOf } from "../cluster-model.js";

/**
 * The addresses in the resource's group, in groups whose rules ask for its promotion score, and in those that are placed together with any of these.
 * Only its agent knows what a resource is, so this has the first argument or the `ip` of each, without a prefix length.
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
  // A set's iterator also visits what is added meanwhile.
  for (const group of related)
    for (const other of pairs.filter((pair) => pair.includes(group)).flat()) related.add(other);
  return groups
    .flatMap(({ key, resources }) => (related.has(key) ? resources : []))
    .flatMap(({ name }) => specOf(model, name) ?? [])
    .flatMap(({ args, parameters }) => (parameters["ip"] ?? args[0])?.split("/", 1) ?? []);
}
