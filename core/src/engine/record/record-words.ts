// The record in words, for people: what a change does, and which settings it has.
import type { ClusterRecord, RecordChange, RecordedWish } from "../../ports/index.js";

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

export function settingTexts(record: ClusterRecord): string[] {
  const { modes, maintenance, wishes, attributes, failures, clusterAttributes = {}, disabled = [] } = record;
  const leftAlone = maintenance === "cluster" ? ["the cluster"] : maintenance;
  return [
    ...Object.entries(modes).map(([node, mode]) => `${node} is in ${mode}`),
    ...leftAlone.map((name) => `${name} is in maintenance`),
    ...wishes.map(wishText),
    ...disabled.map((group) => `${group} is disabled`),
    ...Object.entries(clusterAttributes).map(([name, value]) => `${name} of the cluster is ${value}`),
    ...pairs(attributes).map(([node, name, value]) => `${name} of ${node} is ${value}`),
    ...pairs(failures).map(([node, resource, times]) => `${resource} failed on ${node}: ${times}`),
  ];
}

function pairs<Item>(
  named: Readonly<Record<string, Readonly<Record<string, Item>>>>,
): readonly (readonly [string, string, Item])[] {
  return Object.entries(named).flatMap(([node, entries]) =>
    Object.entries(entries).map(([name, item]) => [node, name, item] as const),
  );
}
