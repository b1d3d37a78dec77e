// Resources that two nodes may run at once after a fault, with harm: data without fencing, and addresses that nothing removes when the daemon dies.
import type { ClusterModel } from "@systole/core";
import { writtenName, type ResourceSpec } from "@systole/core/ports";

/** Agents, scripts and units of addresses. Only Systole's own agent has a guard. */
export const ADDRESS = /^(?:IPaddr2?|IPv6addr)$/;
/** Those of disks and virtual machines. */
export const DISK =
  /^(?:Filesystem|LVM|LVM-activate|drbd|drbddisk|drbdupper|Raid1|mdraid|ZFS|iSCSILogicalUnit|VirtualDomain|Xen)$|\.mount$/;
const DATABASE =
  /^(?:pgsql|pgsqlms|postgresql|mysqld?|mariadb|galera|redis|redis-server|mongod|db2|oracle|ids|sybaseASE|SAPDatabase|rabbitmq-[\w-]+)(?:@[\w.-]+|\.service)?$/;
const SHARED_FILE_SYSTEM = /^(?:nfs4?|cifs|glusterfs|ceph|gfs2|ocfs2|tmpfs)$/;

/** The name of the agent, script or unit. */
export function typeOf(agent: string, args: readonly string[]): string {
  return args[agent === "ocf" ? 1 : 0] ?? "";
}

/** Whether it mounts a file system that several nodes may have at once. */
export function isShared({ args, parameters }: Pick<ResourceSpec, "args" | "parameters">): boolean {
  return SHARED_FILE_SYSTEM.test(parameters["fstype"] ?? args[3] ?? "");
}

export interface ResourceRisk {
  readonly resource: string;
  readonly name: "unfenced" | "unguarded";
  readonly text: string;
  /** What may happen, and what to do, each as a sentence. */
  readonly matters: string;
  readonly advice: string;
}

/** With fencing there are none: a node whose daemon is silent is switched off before its groups start elsewhere. */
export function resourceRisks({
  fencing,
  groups,
  nodes,
  providers,
  resources,
}: ClusterModel): readonly ResourceRisk[] {
  if (fencing?.byWatchdog === true || (providers.fenceDevices ?? []).length > 0 || nodes.length < 2)
    return [];
  const agents = new Map(
    groups.flatMap((one) => one.resources.map(({ name, agent }) => [writtenName(name), agent])),
  );
  return resources.flatMap((spec): readonly ResourceRisk[] => {
    const { name: resource, clone, promotable } = spec;
    const agent = agents.get(resource);
    // The copies of a plain clone are meant to run at the same time.
    if (agent === undefined || agent === "ipaddr" || (clone && !promotable)) return [];
    const type = typeOf(agent, spec.args);
    if (ADDRESS.test(type))
      return [
        {
          resource,
          name: "unguarded",
          text: `the address ${resource} has no guard, and the cluster has no fence device`,
          matters: "if the daemon dies or hangs, the address stays while another node adds it",
          advice: "write it as ADDRESS/PREFIX/INTERFACE, so that Systole's own agent manages it",
        },
      ];
    if (!(DISK.test(type) || DATABASE.test(type)) || isShared(spec)) return [];
    return [
      {
        resource,
        name: "unfenced",
        text: `${resource} holds data, and the cluster has no fence device`,
        matters: "a node that only seems dead goes on writing while another one takes over, which loses data",
        advice: "add a fence device, or fence by watchdog, as docs/fencing.md describes",
      },
    ];
  });
}
