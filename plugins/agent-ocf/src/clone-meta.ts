// What Pacemaker tells the agent of a clone: the settings of the clone, and the lists of copies that take part in a transition.
import type { ResourceSpec, Transition } from "@systole/sdk";

/** Empty for a resource that runs once. Agents that must not run on two nodes look for these to refuse. */
export function cloneMeta(
  { clone, promotable }: ResourceSpec,
  notified: boolean,
): Readonly<Record<string, string>> {
  const copies = (clone ?? promotable)?.copies;
  if (copies === undefined) return {};
  const { perNode = 1, instance = 0 } = clone ?? {};
  const [promoted, promotedPerNode] = [String(promotable?.promoted), String(promotable?.perNode ?? 1)];
  return {
    clone: String(instance),
    "clone-max": String(copies),
    "clone-node-max": String(perNode),
    "globally-unique": String(perNode > 1),
    notify: String(notified),
    ...(promotable && {
      promotable: "true",
      "promoted-max": promoted,
      "promoted-node-max": promotedPerNode,
      "master-max": promoted,
      "master-node-max": promotedPerNode,
    }),
  };
}

/** `instance` is the name of the resource for its agent; `nodes` are all nodes of the cluster. */
export function transitionMeta(
  { promoted, unpromoted, ...actions }: Transition,
  { clone, promotable }: ResourceSpec,
  instance: string,
  nodes: readonly string[],
): Readonly<Record<string, string>> {
  const all = nodes.toSorted();
  const active = [...promoted, ...unpromoted].toSorted();
  const followers = promotable === undefined ? [] : unpromoted;
  const lists = { ...actions, active, promoted, unpromoted: followers, master: promoted, slave: followers };
  const copyOn = (node: string): string => `${instance}:${all.indexOf(node) * (clone?.perNode ?? 1)}`;
  const idle = all.filter((node) => !active.includes(node));
  const inactive = idle.slice(0, Math.max(0, ((clone ?? promotable)?.copies ?? 0) - active.length));
  return Object.fromEntries([
    ...Object.entries(lists).flatMap(([name, list]) => [
      [`notify-${name}-uname`, joined(list)],
      [`notify-${name}-resource`, joined(list.map(copyOn))],
    ]),
    ["notify-inactive-resource", joined(inactive.map(copyOn))],
    ["notify-available-uname", joined(all)],
    ["notify-all-uname", joined(all)],
  ]);
}

/** Agents compare a list with one blank to see whether it is empty. */
function joined(list: readonly string[]): string {
  return list.join(" ") || " ";
}
