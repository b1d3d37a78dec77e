/** Adds, announces and removes IP addresses: the resource agent `ipaddr`. @packageDocumentation */
import {
  AgentCatalogue,
  type AgentDescription,
  Clock,
  Cloud,
  ClusterAccess,
  definePlugin,
  named,
  Network,
  type PluginHost,
  Pulse,
  ResourceAgent,
  type Startable,
  token,
} from "@systole/sdk";
import { AddressAgent } from "./address-agent.js";
import { ADDRESS_LIMITS, AddressOptions, withTimes } from "./address-timing.js";
import { AddressKeeper, Keeper } from "./address-keeper.js";
import { CloudAddressAgent } from "./cloud-address-agent.js";
import { Log, SummaryLog } from "./summary-log.js";
import { Tickles } from "./tickles.js";
import { OptionalParts, Optional } from "./optional-parts.js";

export type { AddressOptions } from "./address-timing.js";
export { parseAddressText, type Parsed, type WantedAddress } from "./address-text.js";

const InCloud = token<Startable & { readonly agent: CloudAddressAgent }>("ipaddr-cloud", 1);

export default definePlugin({
  name: "agent-ipaddr",
  version: "1.0.0",
  runtimes: ["node"],
  config: AddressOptions,
  register(host, options) {
    host.provide(Log, "log", { useClass: SummaryLog });
    host.provide(Keeper, "keeper", {
      inject: [Network, Pulse, Clock, Log],
      create: (network, pulse, clock, log) =>
        new AddressKeeper({ network, pulse, clock, log, config: withTimes(options, pulse.timings) }),
    });
    host.provide(AgentCatalogue, "ipaddr", { useValue: addressCatalogue });
    if (options.cloud !== undefined) return provideForCloud(host, options.cloud, options);
    host.provide(Optional, "parts", { useClass: OptionalParts });
    host.provide(ResourceAgent, "ipaddr", { useClass: AddressAgent });
  },
});

function provideForCloud(
  host: PluginHost,
  name: string,
  { tickle, drainMs = ADDRESS_LIMITS.drainMs }: AddressOptions,
): void {
  host.provide(InCloud, "cloud", {
    inject: [named(Cloud, name), ClusterAccess, Network, Keeper, Log, Clock],
    create(cloud, cluster, network, keeper, log, clock) {
      const tickles =
        tickle === false ? undefined : new Tickles({ network, keeper, moves: undefined, clock, log });
      const node = (): string => cluster.view().node;
      const agent = new CloudAddressAgent({ cloud, node, network, keeper, tickles, clock, log, drainMs });
      return { agent, start: () => Promise.resolve(), stop: async () => agent.close() };
    },
  });
  host.provide(ResourceAgent, "ipaddr", { inject: [InCloud], create: ({ agent }) => agent });
}

const parameter = (name: string, title: string, required = false) => ({
  name,
  required,
  type: "string",
  title,
  text: "",
});

const DESCRIPTION: AgentDescription = {
  title: "A virtual IP on an interface, announced to the network",
  text: "Written as ADDRESS/PREFIX/INTERFACE:LABEL/BROADCAST; only ADDRESS is required.\nIPaddr, IPaddr2 and IPv6addr are other names of this agent.",
  parameters: [
    parameter("ip", "the address, IPv4 or IPv6", true),
    parameter(
      "cidr_netmask",
      "the prefix length or a netmask; by default that of the interface's own network",
    ),
    parameter(
      "nic",
      "the interface, optionally with a label as in eth0:0; by default the one that is in the address's network",
    ),
    parameter("broadcast", "the broadcast address; by default the last address of the network"),
  ],
  actions: ["start", "stop", "status", "announce", "elsewhere"].map((name) => ({ name })),
};

const addressCatalogue: AgentCatalogue = {
  list: () => Promise.resolve(["native:ipaddr"]),
  describe: () => Promise.resolve({ ok: true, description: DESCRIPTION }),
};
