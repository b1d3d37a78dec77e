// What an operator can do about a group that is down. `remedyFor` decides, and `adviceOf` phrases.
import { advised } from "@systole/core/command-lines";
import type { StatusDocument } from "./status-schema.js";

type Seen = Pick<StatusDocument, "nodes" | "agreement" | "isolation" | "record" | "fencing" | "health">;
type Group = StatusDocument["groups"][number];

export type Remedy =
  | { readonly kind: "link" | "quorum" | "cleanup" | "clear" }
  | { readonly kind: "fence" | "online" | "start" | "move"; readonly node: string };

/** What blocks most comes first. Undefined: no command is known to help. */
export function remedyFor(instances: readonly Group[], hasFailed: boolean, status: Seen): Remedy | undefined {
  const { nodes, isolation, record, fencing = [], health } = status;
  if (health?.cutOff === true) return { kind: "link" };
  if (isolation?.serves === false) return { kind: "quorum" };
  if (fencing[0] !== undefined) return { kind: "fence", node: fencing[0].node };
  if (hasFailed) return { kind: "cleanup" };
  const paused = instances.find((one) => one.paused === true);
  if (paused?.owner) return { kind: "move", node: paused.owner };
  const isOfGroup = (name: string): boolean => instances.some(({ key, copyOf = key }) => copyOf === name);
  const canRun = (name: string): boolean => nodes.some((one) => one.name === name && one.state === "active");
  if (record?.wishes.some(({ kind, group, node }) => kind === "ban" && isOfGroup(group) && canRun(node)))
    return { kind: "clear" };
  const resting = Object.keys(record?.modes ?? {}).find(canRun);
  if (resting !== undefined) return { kind: "online", node: resting };
  const offline = nodes.find(({ kind, state }) => kind === "normal" && state === "dead");
  return offline && { kind: "start", node: offline.name };
}

export function adviceOf(remedy: Remedy, group: string, status: Seen): string {
  switch (remedy.kind) {
    case "link":
      return "Check this node's cables, and run `systole status` on another node.";
    case "quorum":
      return wayToQuorum(status);
    case "fence":
      return `If you are sure that ${remedy.node} is off, run ${advised`systole fence confirm ${remedy.node}`}.`;
    case "cleanup":
      return `Fix the cause, then run ${advised`systole cleanup ${group}`}.`;
    case "move":
      return `End that on ${remedy.node}, or run ${advised`systole move ${group}`}.`;
    case "clear":
      return `Run ${advised`systole clear ${group}`} to end its bans.`;
    case "online":
      return `Run ${advised`systole node online ${remedy.node}`}.`;
    case "start":
      return `Run \`systemctl start systole\` on ${remedy.node}.`;
  }
}

export function offlineMembers(nodes: Seen["nodes"]): readonly string[] {
  return nodes.flatMap(({ name, kind, state }) => (kind !== "ping" && state === "dead" ? name : []));
}

/** A forced deletion needs no quorum, if it names all members that are offline. */
export function wayToQuorum({ nodes, agreement }: Seen): string {
  const missing = offlineMembers(nodes);
  if (missing.length === 0)
    return "Start the missing nodes, or repair the network to them or to the witness.";
  const start = `Start ${missing.join(" or ")}, or repair the network.`;
  if (agreement?.by !== "consensus") return start;
  const areGone = `${missing.join(" and ")} ${missing.length > 1 ? "are" : "is"} off for good`;
  return `${start} Only if ${areGone}, run ${advised`systole node delete ${missing} --force`}.`;
}
