// The network of the lab: one bridge on a host of its own, with a port for an interface of each host. Like a tunnel it carries only small packets,
// and no IP fragments.
import { GATEWAY } from "./cluster-files.js";
import type { Host } from "./host.js";

interface Attachment {
  readonly host: Host;
  /** With prefix length, e.g. `10.10.180.221/24`. */
  readonly address: string;
}

interface NetworkOptions {
  /** Default `eth0`. */
  readonly device?: string;
  /** An ordinary Ethernet, as heartbeat and older releases need it. Default false. */
  readonly carriesFragments?: boolean;
}

/** The smallest that IPv6 permits. */
const SMALL_MTU = 1280;
/** Without memory for fragments, the kernel drops them. The limits belong to the host's own network namespace. */
const DROP_FRAGMENTS = `for limit in ipv4/ipfrag_low ipv4/ipfrag_high ipv6/ip6frag_low ipv6/ip6frag_high; do
  [ ! -d /proc/sys/net/\${limit%/*} ] || echo 0 > /proc/sys/net/\${limit}_thresh || exit
done`;

export class LabNetwork {
  private constructor(
    private readonly switchHost: Host,
    private readonly attachments: readonly Attachment[],
    private readonly options: Required<NetworkOptions>,
  ) {}

  /** Creates the bridge and connects every host through `device`. Resolves when every carrier is up. */
  static async build(
    switchHost: Host,
    attachments: readonly Attachment[],
    { device = "eth0", carriesFragments = false }: NetworkOptions = {},
  ): Promise<LabNetwork> {
    const network = new LabNetwork(switchHost, attachments, { device, carriesFragments });
    await batch(switchHost, [
      "link add name br0 type bridge stp_state 0 mcast_snooping 0",
      "link set br0 up",
    ]);
    await network.connect(attachments);
    if (!carriesFragments)
      await Promise.all(attachments.map(({ host }) => host.must(["sh", "-c", DROP_FRAGMENTS])));
    return network;
  }

  /** Deletes the host's interface. */
  async removeCard(host: Host): Promise<void> {
    await batch(this.switchHost, [`link del ${port(host)}`]);
  }

  /** Makes the interface again, with another index and another hardware address. */
  insertCard(host: Host): Promise<void> {
    return this.connect(this.attachments.filter((one) => one.host === host));
  }

  private async connect(attachments: readonly Attachment[]): Promise<void> {
    const { device, carriesFragments } = this.options;
    const mtu = `mtu ${carriesFragments ? 1500 : SMALL_MTU}`;
    const plan = attachments.flatMap(({ host }) => [
      `link add name ${port(host)} ${mtu} type veth peer name ${device} ${mtu} netns ${String(host.pid)}`,
      `link set ${port(host)} master br0 up`,
    ]);
    // `netns PID` uses the machine's process numbers, so only the network namespace of the switch is entered.
    await batch(this.switchHost, plan);
    await Promise.all(attachments.map((one) => configure(one, device)));
  }

  /** Pulls the cable: the host loses its carrier. */
  async pullCable(host: Host): Promise<void> {
    await batch(this.switchHost, [`link set ${port(host)} down`]);
  }

  async plugCable(host: Host): Promise<void> {
    await batch(this.switchHost, [`link set ${port(host)} up`]);
  }

  /** A fault beyond the switch: the host keeps its carrier and reaches no other host. */
  async cutBeyondSwitch(host: Host): Promise<void> {
    await batch(this.switchHost, [`link set ${port(host)} nomaster`]);
  }

  async mendBeyondSwitch(host: Host): Promise<void> {
    await batch(this.switchHost, [`link set ${port(host)} master br0`]);
  }

  /** The other hosts no longer hear this one, but it hears them, and keeps its carrier. */
  async mute(host: Host): Promise<void> {
    // A locked port accepts only frames from known addresses, and without learning the bridge knows none.
    await this.setPort(host, "locked on learning off");
  }

  /** The host no longer hears the others, but they hear it, and it keeps its carrier. */
  async deafen(host: Host): Promise<void> {
    // Without a known address behind it and without flooding, the bridge sends nothing to this port.
    await this.setPort(host, "learning off flood off mcast_flood off bcast_flood off");
  }

  /** Ends `mute` and `deafen`. */
  async mendHalf(host: Host): Promise<void> {
    await this.setPort(host, "locked off learning on flood on mcast_flood on bcast_flood on");
  }

  /** These hosts no longer hear each other; all other hosts still hear them. */
  async separate(hosts: readonly Host[]): Promise<void> {
    await batch(
      this.switchHost,
      hosts.map((host) => `link set dev ${port(host)} type bridge_slave isolated on`),
    );
  }

  async rejoin(hosts: readonly Host[]): Promise<void> {
    await batch(
      this.switchHost,
      hosts.map((host) => `link set dev ${port(host)} type bridge_slave isolated off`),
    );
  }

  /** Sets flags of the host's port, and clears the addresses that the bridge has learned there. */
  private async setPort(host: Host, flags: string): Promise<void> {
    await this.switchHost.mustOutsidePids(["bridge", "link", "set", "dev", port(host), ...flags.split(" ")]);
    await batch(this.switchHost, [`link set ${port(host)} type bridge_slave fdb_flush`]);
  }
}

async function configure({ host, address }: Attachment, device: string): Promise<void> {
  const lines = [`address add ${address} broadcast + dev ${device}`, `link set ${device} up`];
  if (device === "eth0" && !address.startsWith(`${GATEWAY}/`))
    lines.push(`route add default via ${GATEWAY} dev eth0`);
  await host.must(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
}

/** The host's port on the bridge. Interface names have at most 15 characters. */
function port(host: Host): string {
  return `to-${host.name}`;
}

async function batch(switchHost: Host, lines: readonly string[]): Promise<void> {
  await switchHost.mustOutsidePids(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
}

/** Drops ICMP on a host, as the walk-through does with iptables. Returns the method that worked. */
export async function dropIcmp(host: Host): Promise<"iptables" | "ip rule"> {
  const dropped = await host.run(["iptables", "-I", "INPUT", "-p", "icmp", "-j", "DROP"]);
  if (dropped.code === 0) return "iptables";
  // Without iptables, a routing rule that discards the host's ICMP does the same.
  await host.must(
    ["ip", "-batch", "-"],
    "rule add pref 20 lookup local\nrule del pref 0\nrule add pref 10 ipproto icmp blackhole\n",
  );
  return "ip rule";
}

/** Ends `dropIcmp`. */
export async function allowIcmp(host: Host, how: "iptables" | "ip rule"): Promise<void> {
  if (how === "iptables") {
    await host.must(["iptables", "-D", "INPUT", "-p", "icmp", "-j", "DROP"]);
    return;
  }
  await host.must(
    ["ip", "-batch", "-"],
    "rule add pref 0 lookup local\nrule del pref 10\nrule del pref 20\n",
  );
}
