// The record in words, for people: what a change does, and which settings it has.
import type { RecordChange, RecordedWish } from "../../ports/index.js";

export function changeText(change: RecordChange): string {
  switch (change.kind) {
    case "mode":
      return `${change.node} is ${change.mode === "online" ? "online" : `in ${change.mode}`}`;
    case "maintenance":
      return `${change.group ?? "the cluster"} is ${change.on ? "" : "not "}in maintenance`;
    case "wish":
      return wishText(change.wish);
    case "clear":
      return `every move and ban of ${change.group ?? "all groups"} has ended`;
    case "attribute": {
      const { node, name, value } = change;
      return `${name} of ${node} is ${value ?? "as the configuration says"}`;
    }
    case "revoke":
      return `it has ended that ${wishText(change.wish)}`;
    case "disable":
      return `${change.group} is ${change.on ? "disabled" : "enabled"}`;
    case "cluster-attribute":
      return `${change.name} of the cluster is ${change.value ?? "deleted"}`;
    case "failures":
      return `the failures on ${change.node} are counted`;
    case "configuration":
      return "another configuration was agreed on";
    case "members":
      return "the members or their keys have changed";
    case "choose":
      return `the conflict about ${change.setting} has ended`;
    case "value":
      return `a plugin has written ${change.key}`;
    case "barrier":
      return "nothing has changed";
  }
}

function wishText({ kind, group, node, role }: RecordedWish): string {
  if (role !== undefined) return `${group} is not to be promoted on ${node}`;
  return kind === "move" ? `${group} is to run on ${node}` : `${group} is kept away from ${node}`;
}
