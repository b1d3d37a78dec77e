// Converts operations of the control socket into requests to the policy.
import { advised } from "@systole/core/command-lines";
import type { GroupView, OperatorRequest, RecordChange } from "@systole/core/ports";
import { definedFields } from "../../kit/defined-fields.js";
import type { ClusterStatus } from "../status/status-document.js";
import { type RecordOperation, type RoutineOperation, RoutedOperation } from "./protocol.js";
import { withSwitchovers } from "./switchover.js";

interface Refusal {
  readonly refused: string;
}

/** The request to the policy for an operation, or a message that says why it is refused. */
export function policyRequest(
  operation: RecordOperation | RoutineOperation,
  status: Pick<ClusterStatus, "self" | "nodes" | "policy" | "replication">,
): OperatorRequest | Refusal {
  const named =
    operation.command === "move" ? operation.to : "node" in operation ? operation.node : undefined;
  const refused = whyNoMachine(named, status.nodes);
  if (refused !== undefined) return { refused };
  const request = requestOf(
    { ...operation, ...(named && { [operation.command === "move" ? "to" : "node"]: named.toLowerCase() }) },
    status,
  );
  return "refused" in request ? request : withSwitchovers(request, status);
}

/** Why a command for a machine cannot be for the member `name`. Undefined: it is not the arbiter. */
export function whyNoMachine(
  name: string | undefined,
  nodes: readonly Pick<ClusterStatus["nodes"][number], "name" | "kind">[],
): string | undefined {
  if (!nodes.some((node) => node.kind === "arbiter" && node.name === name?.toLowerCase())) return undefined;
  const machines = nodes.flatMap((node) => (node.kind === "normal" ? node.name : []));
  return `${name} is an arbiter, which only votes and runs no group; name one of ${machines.join(", ")}`;
}

function requestOf(
  operation: RecordOperation | RoutineOperation,
  { self, policy }: Pick<ClusterStatus, "self" | "policy">,
): OperatorRequest | Refusal {
  switch (operation.command) {
    case "move": {
      const { group, to, forMs } = operation;
      return definedFields({ kind: "move", group, to, forMs });
    }
    case "restart":
    case "cleanup":
      return localRequest(operation);
    case "standby":
    case "takeover":
      return { kind: operation.command, set: operation.set };
    case "node-mode": {
      const { mode, node = self, recordOnly = false } = operation;
      // Without a record, as beside heartbeat, this node can still give its groups away once, and take them back.
      const isOnce = node === self && policy.record === undefined;
      if (isOnce && mode === "standby") return { kind: "standby", set: "all" };
      if (isOnce && mode === "online") return { kind: "takeover", set: "local" };
      return { kind: "record", change: { kind: "mode", node, mode }, ...(recordOnly && { recordOnly }) };
    }
    default: {
      const change = recordChange(operation, policy.groups);
      return "refused" in change ? change : { kind: "record", change };
    }
  }
}

function recordChange(
  operation: Exclude<RecordOperation, { command: "node-mode" }>,
  groups: readonly GroupView[],
): RecordChange | Refusal {
  const role = operation.command.endsWith("-promotion") && ({ role: "promoted" } as const);
  switch (operation.command) {
    case "ban":
    case "ban-promotion": {
      const meant = role ? groups.filter((group) => group.role === "promoted") : groups;
      const { group, node = ownerOf(group, meant, role ? "is promoted" : "runs"), forMs } = operation;
      if (typeof node !== "string") return node;
      return { kind: "wish", wish: definedFields({ kind: "ban", group, node, ...role, forMs }) };
    }
    case "unban":
    case "unban-promotion":
      return { kind: "revoke", wish: { kind: "ban", group: operation.group, node: operation.node, ...role } };
    case "disable":
    case "enable":
      return { kind: "disable", group: operation.group, on: operation.command === "disable" };
    case "clear":
      return definedFields({ kind: "clear", group: operation.group });
    case "maintenance":
      return definedFields({ kind: "maintenance", on: operation.on, group: operation.group });
    case "node-attribute":
    case "node-attribute-until-reboot": {
      const { command, node, name, value } = operation;
      const untilReboot = command === "node-attribute" ? undefined : true;
      return definedFields({ kind: "attribute", node, name, value, untilReboot });
    }
    case "cluster-attribute":
      return definedFields({ kind: "cluster-attribute", name: operation.name, value: operation.value });
  }
}

/** The node for a ban that names none: the one that runs the group, or the group of that resource. */
function ownerOf(name: string, groups: readonly GroupView[], verb: string): string | Refusal {
  const owners = ownersOf(name, groups);
  const [owner] = owners;
  if (owner !== undefined && owners.length === 1) return owner;
  const where = owners.join(", ") || "no node";
  return {
    refused: `${name} ${verb} on ${where}, so name the node to keep it off: ${advised`systole ban ${name} NODE`}`,
  };
}

/** The nodes that run a group, its copies, or the group of a resource. */
export function ownersOf(name: string, groups: readonly GroupView[]): readonly string[] {
  const meant = groups.filter(
    ({ key, copyOf, resources }) =>
      key === name || copyOf === name || resources.some((one) => one.name === name),
  );
  return [...new Set(meant.flatMap(({ owner }) => owner ?? []))];
}

/** The request to the engine of the node that acts. */
export function localRequest({ command, name, node }: RoutedOperation): OperatorRequest {
  if (command === "restart") return { kind: command, name };
  return definedFields({ kind: command, name, onlyHere: node === undefined ? undefined : true });
}
