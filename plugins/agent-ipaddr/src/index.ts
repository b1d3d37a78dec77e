/** Adds, announces and removes IP addresses: the resource agent `ipaddr`. @packageDocumentation */
import {
  AgentCatalogue,
  type AgentDescription,
  Clock,
  Cloud,
  ClusterAccess,
  definePlugin,
  Logger,
  named,
  Network,
  type PluginHost,
  Pulse,
  ResourceAgent,
  type Startable,
  token,
} from "@systole/sdk";
import { AddressAgent } from "./address-agent.js";
import { ADDRESS_LIMITS, AddressConfig } from "./address-timing.js";
import { AddressKeeper, Keeper } from "./address-keeper.js";
import { CloudAddressAgent } from "./cloud-address-agent.js";
import { PlannedMoves } from "./planned-move.js";
import { SummaryLog } from "./summary-log.js";
import { Tickles } from "./tickles.js";

export type { AddressConfig } from "./address-timing.js";
export { parseAddressText, type Parsed, type WantedAddress } from "./address-text.js";

/** A part of its own, so that it is stopped with the daemon. It has no `moves` where addresses are not handed over. */
const Moves = token<Startable & { readonly moves: PlannedMoves | undefined }>("ipaddr-moves", 1);

const InCloud = token<Startable & { readonly agent: CloudAddressAgent }>("ipaddr-cloud", 1);

const Log = token<SummaryLog>("ipaddr-log", 1);

const agentIpaddr = definePlugin({
  name: "agent-ipaddr",
  version: "1.0.0",
  runtimes: ["node"],
  config: AddressConfig,
  register(host, config) {
    host.provide(Log, "log", { inject: [Logger, Clock], create: (log, clock) => new SummaryLog(log, clock) });
    host.provide(Keeper, "keeper", {
      inject: [Network, Pulse, Clock, Log],
      create: (network, pulse, clock, log) => new AddressKeeper({ network, pulse, clock, log, config }),
    });
    host.provide(Moves, "moves", {
      inject: [Network, Keeper, Log, Clock],
      create: ({ handover }, keeper, log, clock) => {
        const { drainMs = ADDRESS_LIMITS.drainMs } = config;
        const moves =
          handover && drainMs > 0 ? new PlannedMoves({ handover, keeper, clock, log, drainMs }) : undefined;
        return { moves, start: () => Promise.resolve(), stop: async () => await moves?.close() };
      },
    });
    host.provide(AgentCatalogue, "ipaddr", { inject: [], create: () => addressCatalogue });
    if (config.cloud !== undefined) return provideForCloud(host, config.cloud, config);
    host.provide(ResourceAgent, "ipaddr", {
      inject: [Network, Keeper, Log, Clock, Moves],
      create: (network, keeper, log, clock, { moves }) => {
        const tickles =
          config.tickle === false ? undefined : new Tickles({ network, keeper, moves, clock, log });
        return new AddressAgent(
          network,
          keeper,
          log,
          config.probe === false ? undefined : clock,
          moves,
          tickles,
        );
      },
    });
  },
});

export default agentIpaddr;

function provideForCloud(
  host: PluginHost,
  name: string,
  { tickle, drainMs = ADDRESS_LIMITS.drainMs }: AddressConfig,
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
  title: "An IP address on an interface, announced to the network",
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
