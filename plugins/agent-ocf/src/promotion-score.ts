// The score that decides which copy of a resource is promoted. Agents set it as an attribute of a node, with crm_attribute or crm_master.
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Attributes, ClusterAccess, ResourceSpec } from "@systole/sdk";
import { instanceName, type OcfConfig } from "./ocf-environment.js";

export function promotionAttribute({ name, args: [, type = ""] }: ResourceSpec): string {
  return `master-${instanceName(name, type)}`;
}

/** Release 1.0.0 kept the score in a file. A copy that it has started keeps that score, unless its agent has set another one since. */
export async function takeOverScore(
  resource: ResourceSpec,
  { temporaryDirectory }: OcfConfig,
  { cluster, attributes }: { readonly cluster: ClusterAccess; readonly attributes: Attributes },
  signal: AbortSignal,
): Promise<void> {
  const [, type = ""] = resource.args;
  const file = join(temporaryDirectory, "systole-promotion", instanceName(resource.name, type));
  const value = await readFile(file, "latin1").then(
    (text) => text.trim(),
    () => undefined,
  );
  if (value === undefined) return;
  const { node } = cluster.view();
  const name = promotionAttribute(resource);
  const { reboot, forever } = attributes.view();
  const isSet = (reboot[node]?.[name] ?? forever[node]?.[name]) !== undefined;
  if (isSet || (await attributes.write({ node, lifetime: "reboot", name, value }, signal)).ok)
    await rm(file, { force: true });
}
