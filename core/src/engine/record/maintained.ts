// Whether the record puts a group in maintenance. `group` is its name in the configuration, not the key of a copy.
import type { ClusterRecord } from "../../ports/index.js";
import { isAmong } from "../lookups.js";

type Settings = Pick<ClusterRecord, "maintenance" | "modes">;

/** On every node, by itself or with the whole cluster. */
export function isMaintained(group: string, { maintenance }: Settings): boolean {
  return maintenance === "cluster" || isAmong(group, maintenance);
}

export function isMaintainedOn(node: string, group: string, record: Settings): boolean {
  return record.modes[node] === "maintenance" || isMaintained(group, record);
}

/** Only the node is in maintenance, so the group may run on others. */
export function isMaintainedOnlyOn(node: string, group: string, record: Settings): boolean {
  return record.modes[node] === "maintenance" && !isMaintained(group, record);
}
