// The name of this node.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import type { SelfName } from "./check-cluster.js";
import { readConfigFile, splitLines } from "./config-file.js";
import type { MachineFacts } from "./machine-facts.js";

/** Returns this node's name and its source. `nodes`: their addresses by name. Other tools change host names, so one that is no node's yields to the address. */
export function selfName(
  files: Files,
  haDirectory: string,
  option: string | undefined,
  facts: MachineFacts,
  nodes: Readonly<Record<string, readonly string[]>> = {},
): SelfName {
  if (option !== undefined) return { name: option.toLowerCase(), source: "option" };
  const nodeInfo = readConfigFile(files, join(haDirectory, "nodeinfo"));
  const firstLine = nodeInfo.ok ? splitLines(nodeInfo.text)[0]?.trim() : undefined;
  if (firstLine) return { name: firstLine.toLowerCase(), source: "nodeinfo" };
  const hostname = facts.hostname().toLowerCase();
  const all = Object.entries(nodes).map(([name, addresses]) => ({ name: name.toLowerCase(), addresses }));
  const [here, twin] = all.some(({ name }) => name === hostname)
    ? []
    : all.filter(({ addresses }) => addresses.some((address) => facts.hasAddress(address)));
  return here && !twin ? { name: here.name, source: "address" } : { name: hostname, source: "hostname" };
}
