// Which agents are refused, and why. Most of it follows from an agent's description; the lists have what only its source shows.
import type { AgentDescription } from "@systole/sdk";
import type { OcfAgentFile } from "./ocf-environment.js";

/** Agents that can be promoted, but are also useful as plain resources. */
const USEFUL_WITHOUT_PROMOTION: ReadonlySet<string> = new Set([
  "heartbeat:SAPInstance",
  "heartbeat:db2",
  "heartbeat:mysql",
  "heartbeat:pgsql",
  "heartbeat:portblock",
]);

/** Agents that serve nobody unless one of their copies is promoted. */
const NEED_PROMOTION: ReadonlySet<string> = new Set([
  "heartbeat:Stateful",
  "heartbeat:conntrackd",
  "heartbeat:galera",
  "heartbeat:mariadb",
  "heartbeat:mpathpersist",
  "heartbeat:pgsqlms",
  "heartbeat:redis",
  "heartbeat:sg_persist",
  "linbit:drbd",
  "pacemaker:Stateful",
]);

const WRITES_PAGE = "it runs crm_mon to write a page; use `systole web`";
const STANDBY = "it puts nodes into standby through Pacemaker's scheduler";
const LOCK_MANAGER = "it needs the process groups of corosync";

/** Agents that cannot work with Systole, with the reason. */
export const UNSUPPORTED: ReadonlyMap<string, string> = new Map([
  ["heartbeat:ClusterMon", WRITES_PAGE],
  ["heartbeat:NodeUtilization", "Systole does not place groups by utilization"],
  ["heartbeat:azure-events", STANDBY],
  ["heartbeat:azure-events-az", STANDBY],
  ["heartbeat:pingd", "it starts a daemon of Pacemaker 1; use ocf:pacemaker:ping"],
  [
    "heartbeat:rabbitmq-server-ha",
    "it calls Pacemaker's programs in fixed places; use ocf:heartbeat:rabbitmq-cluster",
  ],
  ["pacemaker:ClusterMon", WRITES_PAGE],
  ["pacemaker:controld", LOCK_MANAGER],
  ["pacemaker:o2cb", LOCK_MANAGER],
  ["pacemaker:remote", "Systole has no remote nodes"],
]);

/** Agents that cannot work without attributes, even as plain resources. */
export const NEED_ATTRIBUTES: ReadonlySet<string> = new Set([
  "heartbeat:SysInfo",
  "heartbeat:ethmonitor",
  "heartbeat:lxd-info",
  "heartbeat:machine-info",
  "heartbeat:openstack-cinder-volume",
  "heartbeat:openstack-floating-ip",
  "heartbeat:openstack-info",
  "heartbeat:openstack-virtual-ip",
  "heartbeat:ovsmonitor",
  "heartbeat:rabbitmq-cluster",
  "heartbeat:storage-mon",
  "linbit:drbd-attr",
  "pacemaker:HealthCPU",
  "pacemaker:HealthIOWait",
  "pacemaker:HealthSMART",
  "pacemaker:SysInfo",
  "pacemaker:attribute",
  "pacemaker:ifspeed",
  "pacemaker:ping",
]);

/** Agents whose copies would each found a cluster of their own if they started at the same time. Pacemaker needs `ordered=true` for them. */
export const ONE_AT_A_TIME: ReadonlySet<string> = new Set(["heartbeat:rabbitmq-cluster"]);

/** Agents that add an address to the interface in their parameter `nic`. */
export const ADD_ADDRESS: ReadonlySet<string> = new Set([
  "heartbeat:IPaddr",
  "heartbeat:IPaddr2",
  "heartbeat:IPv6addr",
]);

/** Agents whose `validate-all` exits with 5 where the addresses of their group are missing. */
export const NEED_ADDRESSES: ReadonlySet<string> = new Set([
  "heartbeat:IPsrcaddr",
  "heartbeat:Route",
  "heartbeat:ipsec",
]);

/** Scripts of bash that call one of Pacemaker's programs by this path. */
export const FIXED_PATHS: ReadonlyMap<string, string> = new Map([
  ["heartbeat:storage-mon", "/usr/sbin/attrd_updater"],
]);

interface Use {
  /** The group of the resource is promotable. */
  readonly promotable: boolean;
  readonly hasAttributes: boolean;
  readonly hasPrograms: boolean;
}

/** Returns why the agent cannot be used, or undefined. Without a description only its name counts. */
export function refusalOf(
  { provider, type }: Pick<OcfAgentFile, "provider" | "type">,
  description: Pick<AgentDescription, "actions"> | undefined,
  { promotable, hasAttributes, hasPrograms }: Use,
): string | undefined {
  const name = `${provider}:${type}`;
  if (UNSUPPORTED.has(name)) return `ocf:${name} cannot be used: ${UNSUPPORTED.get(name)}`;
  if (NEED_ATTRIBUTES.has(name) && !hasAttributes)
    return `ocf:${name} needs attributes of nodes, which the policy of this cluster does not have`;
  if ((NEED_ATTRIBUTES.has(name) || promotable) && !hasPrograms)
    return `ocf:${name} calls Pacemaker's programs: add the plugin api-pacemaker, and give agent-ocf the option \`programs: pacemaker\``;
  const promotes = description?.actions.some((action) => action.name === "promote");
  if (promotable && promotes === false)
    return `ocf:${name} cannot be promoted: move it to another group, which starts after this one`;
  if (!promotable && promotes === true && NEED_PROMOTION.has(name))
    return `ocf:${name} is useful only when one of its instances is promoted: make its group promotable`;
  return undefined;
}

/** A warning for an agent that offers a promotion and runs without. It is not refused, because an upgrade may add the action to an agent in use. */
export function unpromotedRemark(
  name: string,
  { actions }: Pick<AgentDescription, "actions">,
): string | undefined {
  const isKnown = USEFUL_WITHOUT_PROMOTION.has(name) || NEED_PROMOTION.has(name);
  return !isKnown && actions.some((action) => action.name === "promote")
    ? `ocf:${name} can be promoted, and may serve nobody until it is; if so, make its group promotable`
    : undefined;
}
