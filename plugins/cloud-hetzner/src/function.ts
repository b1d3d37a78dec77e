/** The plugin as a function, for nodes that must not have the token. Runs on Workers, Lambda and Node.js. @packageDocumentation */
import { Clock, Cloud, definePlugin, FenceDevice, type Plugin, ResourceAgent } from "@systole/sdk";
import { AssignmentAgent, listedMachines, PowerDevice } from "@systole/sdk/cloud";
import { serve, type ServedFunction } from "@systole/sdk/functions";
import * as v from "valibot";
import { hetznerCloud } from "./addresses.js";
import { API_SETTINGS, HetznerApi } from "./api.js";
import { FloatingIp } from "./floating-ip.js";

const id = v.pipe(v.number(), v.integer());
const Config = v.strictObject({
  ...API_SETTINGS,
  /** API token of the project, with permission to write. */
  token: v.pipe(v.string("HCLOUD_TOKEN is not set"), v.nonEmpty()),
  /** Ids of the servers by node. */
  nodes: v.record(v.string(), id),
  /** The addresses that the function may move. */
  addresses: v.optional(v.array(v.pipe(v.string(), v.ip())), []),
  /** Ids of the floating IPs that the agent `floating-ip` may move. */
  floatingIps: v.optional(v.array(id), []),
});

export const plugin: Plugin = definePlugin({
  name: "hetzner",
  runtimes: ["node", "lambda", "workers"],
  config: Config,
  register(host, config) {
    const apiWith = (clock: Clock): HetznerApi =>
      new HetznerApi({ ...config, token: async () => config.token, clock });
    const machines = new Map(Object.entries(config.nodes).map(([node, server]) => [node, String(server)]));
    host.provide(Cloud, "hetzner", {
      inject: [Clock],
      create: (clock) => hetznerCloud(apiWith(clock), listedMachines(machines), config.addresses),
    });
    host.provide(ResourceAgent, "floating-ip", {
      inject: [Clock],
      create: (clock) =>
        new AssignmentAgent({
          machines,
          find: ({ parameters }) =>
            config.floatingIps.includes(Number(parameters["id"]))
              ? new FloatingIp(apiWith(clock), Number(parameters["id"]))
              : "the parameter id must be one of floatingIps in the function's configuration",
        }),
    });
    host.provide(FenceDevice, "power", {
      inject: [Clock],
      create: (clock) => new PowerDevice(listedMachines(machines), apiWith(clock), clock, config.lookEveryMs),
    });
  },
});

const served: ServedFunction = serve(plugin, {
  config: ({ SYSTOLE_CONFIG, HCLOUD_TOKEN }) => ({
    ...(JSON.parse(String(SYSTOLE_CONFIG)) as object),
    token: HCLOUD_TOKEN,
  }),
});

export default served;
