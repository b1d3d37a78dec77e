// A lab whose nodes share many groups of one resource each.
// The benchmarks time the first start of all groups on all nodes at once, so the nodes get a finished file.
import { existsSync, readdirSync } from "node:fs";
import type { LabNode } from "./lab-node.js";
import { Lab } from "./lab.js";
import { memberLines, yamlFiles, MARK_SCRIPT, MARKS } from "./machine-files.js";

export const MANY_GROUPS_TIMINGS = "timings: { keepalive: 200ms, deadtime: 2s }";

/** The keys `groups` and `resources`. The nodes need `MARK_SCRIPT`. */
export function manyGroups(homes: readonly string[], groups: number): string {
  const names = Array.from({ length: groups }, (_, index) => `g${String(index)}`);

  return [
    "groups:",
    ...names.map(
      (name, index) =>
        `  ${name}: { resources: [r-${name}], prefer: [${String(homes[index % homes.length])}], failback: auto }`,
    ),
    "resources:",
    ...names.map((name) => `  r-${name}: { agent: "heartbeat:mark", arguments: [${name}] }`),
  ].join("\n");
}

/** No daemon runs yet. `more`: further lines of systole.yaml. */
export function openManyGroups(nodes: readonly string[], groups: number, more = ""): Promise<Lab> {
  const lines = [
    "cluster: many-groups",
    MANY_GROUPS_TIMINGS,
    memberLines(nodes),
    manyGroups(nodes, groups),
    more,
  ];
  return Lab.withFiles({ nodes, files: [...yamlFiles(lines.join("\n")), MARK_SCRIPT] });
}

/** How many groups run on the node. */
export function runningOn(node: LabNode): number {
  const directory = `/proc/${String(node.host.pid)}/root${MARKS}`;
  return existsSync(directory) ? readdirSync(directory).length : 0;
}
