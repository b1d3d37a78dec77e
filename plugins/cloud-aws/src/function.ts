/** The plugin as a function, for nodes that must not have the rights. On Lambda it uses those of its role. @packageDocumentation */
import { Clock, Cloud, definePlugin, FenceDevice, type Plugin, ResourceAgent } from "@systole/sdk";
import {
  AssignmentAgent,
  type AssignmentAgentInit,
  cloudOf,
  listedMachines,
  PowerDevice,
} from "@systole/sdk/cloud";
import { serve, type ServedFunction } from "@systole/sdk/functions";
import * as v from "valibot";
import { Addresses } from "./addresses.js";
import { API_SETTINGS, Ec2Api } from "./api.js";
import { ElasticIp } from "./elastic-ip.js";
import { PrivateAddress } from "./private-address.js";

const Config = v.strictObject({
  ...API_SETTINGS,
  region: v.pipe(v.string(), v.nonEmpty()),
  nodes: v.record(
    v.string(),
    v.strictObject({
      instance: v.pipe(v.string(), v.startsWith("i-")),
      /** For the agent `private-address`. */
      interface: v.optional(v.pipe(v.string(), v.startsWith("eni-"))),
    }),
  ),
  /** The addresses that the function may move. */
  addresses: v.optional(v.array(v.pipe(v.string(), v.ip())), []),
  /** Allocation ids of the Elastic IPs that the agent `elastic-ip` may move. */
  allocations: v.optional(v.array(v.pipe(v.string(), v.startsWith("eipalloc-"))), []),
  /** The addresses that the agent `private-address` may move. */
  privateAddresses: v.optional(v.array(v.pipe(v.string(), v.ip())), []),
});

export const plugin: Plugin = definePlugin({
  name: "aws",
  runtimes: ["node", "lambda"],
  config: Config,
  register(host, config) {
    const { region, endpoint, nodes, addresses, allocations, privateAddresses, routeTables } = config;
    const machines = new Map(Object.entries(nodes).map(([node, { instance }]) => [node, instance]));
    const interfaces = new Map(
      Object.values(nodes).flatMap((one) => (one.interface ? [[one.instance, one.interface]] : [])),
    );
    const api = new Ec2Api({ region, endpoint });
    const provideAgent = (name: string, find: AssignmentAgentInit["find"]): void =>
      host.provide(ResourceAgent, name, {
        inject: [],
        create: () => new AssignmentAgent({ machines, find }),
      });
    host.provide(Cloud, "aws", {
      inject: [],
      create: () => cloudOf(listedMachines(machines), new Addresses(api, routeTables).find, addresses),
    });
    provideAgent("elastic-ip", ({ parameters: { allocation = "" } }) =>
      allocations.includes(allocation)
        ? new ElasticIp(api, allocation)
        : "the parameter allocation must be one of allocations in the function's configuration",
    );
    provideAgent("private-address", ({ parameters: { address = "" } }) =>
      privateAddresses.includes(address) && interfaces.size === machines.size
        ? new PrivateAddress({
            api,
            address,
            interfaces,
            among: { NetworkInterfaceIds: [...interfaces.values()] },
          })
        : "the parameter address must be one of privateAddresses in the function's configuration, and each node there needs an interface",
    );
    host.provide(FenceDevice, "power", {
      inject: [Clock],
      create: (clock) => new PowerDevice(listedMachines(machines), api, clock, config.lookEveryMs),
    });
  },
});

const served: ServedFunction = serve(plugin);

export default served;
