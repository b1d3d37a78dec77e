// Makes and changes a cluster as its operators do: with `systole init`, `join` and `apply`.
import { parse, stringify } from "yaml";
import { activeCount } from "./daemon-status.js";
import type { LabNode } from "./lab-node.js";
import type { Lab } from "./lab.js";
import { WEB, YAML_FILE } from "./machine-files.js";

export interface ClusterOptions {
  /** The nodes that form the cluster, of which the first runs `init`. Default: all. */
  readonly members?: readonly string[];
  /** Options of `init`. Default: `--address` with `WEB`. The preset is `vm` unless they name one. */
  readonly init?: readonly string[];
  /** YAML with keys that `apply` cannot change, such as `timings` and `fence`. They are set before the first daemon starts. */
  readonly settings?: string;
  /** YAML with keys that are applied when all have joined. */
  readonly apply?: string;
}

export async function formCluster(lab: Lab, options: ClusterOptions = {}): Promise<void> {
  const { members = lab.names, init = ["--address", WEB], settings, apply } = options;
  const [first = "", ...others] = members;
  await lab.systole(
    first,
    "init",
    "--preset",
    "vm",
    ...init,
    ...(settings === undefined ? [] : ["--no-start"]),
  );
  if (settings !== undefined) {
    editConfiguration(lab.node(first), settings);
    await lab.start([first]);
    await lab.settled("1", [first], activeCount);
  }
  for (const name of others) await joinCluster(lab, name, first);
  if (apply !== undefined) {
    editConfiguration(lab.node(first), apply);
    await lab.systole(first, "apply");
  }
  await lab.settled(String(members.length), members, activeCount);
}

export async function joinCluster(
  lab: Lab,
  name: string,
  inviter: string,
  ...options: readonly string[]
): Promise<void> {
  const { token } = JSON.parse(await lab.systole(inviter, "invite", "--json")) as { token: string };
  await lab.systole(name, "join", lab.node(inviter).address, token, ...options);
}

/** Replaces top-level keys of the node's systole.yaml, and writes the result to `path`. `plugins` are added to those that it has. */
export function editConfiguration(node: LabNode, yaml: string, path: string = YAML_FILE): void {
  const [before, edit] = [node.read(YAML_FILE), yaml].map((text) => parse(text) as { plugins?: unknown[] });
  const plugins = [...(before?.plugins ?? []), ...(edit?.plugins ?? [])];
  node.write([{ path, text: stringify({ ...before, ...edit, plugins }) }]);
}
