// A lab whose nodes share many groups of one resource each.
import { existsSync, readdirSync } from "node:fs";
import type { LabNode } from "./lab-node.js";
import { ManyNodes } from "./many-nodes.js";

type Addresses = ReadonlyMap<string, string>;

/** An init script that only creates a file, so that agents take almost no time. */
export const LIGHT_SCRIPT = `#!/bin/sh
f=/run/light/$1
case $2 in
start) [ -d /run/light ] || mkdir -p /run/light; : > $f ;;
stop) rm -f $f ;;
status) if [ -e $f ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

function configurationOf(nodes: Addresses, groups: number, more: string): string {
  const names = Array.from({ length: groups }, (_, index) => `g${String(index)}`);
  const homes = [...nodes.keys()];
  return [
    "cluster: many-groups",
    "timings: { keepalive: 200ms, deadtime: 2s }",
    "nodes:",
    ...[...nodes].map(([name, address]) => `  ${name}: { address: ${address} }`),
    "media: [{ unicast: { interface: eth0 } }]",
    "authentication: { method: sha1, key: { file: cluster.key } }",
    "groups:",
    ...names.map(
      (name, index) =>
        `  ${name}: { resources: [r-${name}], prefer: [${String(homes[index % homes.length])}], failback: auto }`,
    ),
    "resources:",
    ...names.map((name) => `  r-${name}: { agent: "heartbeat:light", arguments: [${name}] }`),
    more,
  ].join("\n");
}

/** No daemon runs yet. `more`: further lines of systole.yaml. */
export async function openManyGroups(nodes: Addresses, groups: number, more = ""): Promise<ManyNodes> {
  const lab = await ManyNodes.open(nodes, configurationOf(nodes, groups, more));
  for (const node of lab.nodes.values())
    node.write([{ path: "/etc/ha.d/resource.d/light", text: LIGHT_SCRIPT, mode: 0o755 }]);
  return lab;
}

/** How many groups run on the node. */
export function runningOn(node: LabNode<string>): number {
  const directory = `/proc/${String(node.host.pid)}/root/run/light`;
  return existsSync(directory) ? readdirSync(directory).length : 0;
}
