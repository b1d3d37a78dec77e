// Tests which resources are reported as a risk in a cluster without fencing.
import type { ClusterModel } from "@systole/core";
import type { ResourceSpec } from "@systole/core/ports";
import { expect, it } from "vitest";
import { resourceRisks } from "./resource-risks.js";

const clone = { copies: 2, perNode: 1, instance: 0 };

it.each<[string, readonly string[], Partial<ResourceSpec>, readonly string[]]>([
  ["ocf", ["heartbeat", "Filesystem"], {}, ["resource-unfenced"]],
  ["ocf", ["heartbeat", "Filesystem"], { parameters: { fstype: "nfs" } }, []],
  ["heartbeat", ["Filesystem", "/dev/sdb1", "/srv", "ext4"], {}, ["resource-unfenced"]],
  ["systemd", ["postgresql@15-main.service"], {}, ["resource-unfenced"]],
  ["ocf", ["heartbeat", "redis"], { clone, promotable: { copies: 2, promoted: 1 } }, ["resource-unfenced"]],
  ["postgresql", [], { clone, promotable: { copies: 2, promoted: 1 } }, []],
  ["systemd", ["redis-server"], { clone }, []],
  ["ocf", ["heartbeat", "IPaddr2"], {}, ["resource-unguarded"]],
  ["ipaddr", ["192.0.2.10/24"], {}, []],
  ["lsb", ["apache2"], {}, []],
])("%s %j with %j has the risks %j, and none with a fence device", (agent, args, more, expected) => {
  const risks = (fenceDevices: readonly string[]) =>
    resourceRisks({
      nodes: ["alpha", "bravo"],
      groups: [{ key: "one", home: "alpha", resources: [{ name: "one", agent }] }],
      resources: [{ name: "one", args, parameters: {}, ...more }],
      providers: { membership: "heartbeat", policy: "placement", transports: [], services: {}, fenceDevices },
    } as Partial<ClusterModel> as ClusterModel).map(({ name }) => name);
  expect(risks([])).toEqual(expected);
  expect(risks(["switch"])).toEqual([]);
});
