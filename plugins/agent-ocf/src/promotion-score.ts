// The score that decides which copy of a resource is promoted. Agents set it as an attribute of a node, with crm_attribute or crm_master.
import type { ResourceSpec } from "@systole/sdk";
import { instanceName } from "./ocf-environment.js";

export function promotionAttribute({ name, args: [, type = ""] }: ResourceSpec): string {
  return `master-${instanceName(name, type)}`;
}
