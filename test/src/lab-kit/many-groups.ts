// A lab whose nodes share many groups of one resource each.
import { existsSync, readdirSync } from "node:fs";
import type { LabNode } from "./lab-node.js";
import { Lab } from "./lab.js";
import { memberLines, yamlFiles, MARK_SCRIPT, MARKS } from "./machine-files.js";

function configurationOf(homes: readonly string[], groups: number, more: string): string {
  const names = Array.from({ length: groups }, (_, index) => `g${String(index)}`);

  return [
    "cluster: many-groups",
    "timings: { keepalive: 200ms, deadtime: 2s }",
    memberLines(homes),
    "groups:",
    ...names.map(
      (name, index) =>
        `  ${name}: { resources: [r-${name}], prefer: [${String(homes[index % homes.length])}], failback: auto }`,
    ),
    "resources:",
    ...names.map((name) => `  r-${name}: { agent: "heartbeat:mark", arguments: [${name}] }`),
    more,
  ].join("\n");
}

/** No daemon runs yet. `more`: further lines of systole.yaml. */
export function openManyGroups(nodes: readonly string[], groups: number, more = ""): Promise<Lab> {
  return Lab.withFiles({ nodes, files: [...yamlFiles(configurationOf(nodes, groups, more)), MARK_SCRIPT] });
}

/** How many groups run on the node. */
export function runningOn(node: LabNode): number {
  const directory = `/proc/${String(node.host.pid)}/root${MARKS}`;
  return existsSync(directory) ? readdirSync(directory).length : 0;
}
