// The network of the lab: one bridge on a host of its own, with a port for an interface of each host. Like a tunnel it carries only small packets,
// and no IP fragments.
import { GATEWAY } from "./cluster-files.js";
import type { Host } from "./host.js";

interface Attachment {
  readonly host: Host;
  /** In a network of 24 bits. */
  readonly address: string;
}

interface NetworkOptions {
  /** Default `eth0`. */
  readonly device?: string;
  /** An ordinary Ethernet, as heartbeat needs it. Default false. */
  readonly carriesFragments?: boolean;
}

/** The smallest that IPv6 permits. */
const SMALL_MTU = 1280;
/** Without memory for fragments, the kernel drops them. The limits belong to the host's own network namespace. */
const DROP_FRAGMENTS = `for limit in ipv4/ipfrag_low ipv4/ipfrag_high ipv6/ip6frag_low ipv6/ip6frag_high; do
  [ ! -d /proc/sys/net/\${limit%/*} ] || echo 0 > /proc/sys/net/\${limit}_thresh || exit
done`;

/** Ends a fault. */
export type Undo = () => Promise<unknown>;

export class LabNetwork {
  /** A host is listed once for each reason for which it has no carrier. */
  private readonly unplugged: string[] = [];
  private readonly removed = new Set<string>();
  private tables = 0;

  private constructor(
    private readonly switchHost: Host,
    readonly attachments: readonly Attachment[],
    readonly device: string,
    private readonly carriesFragments: boolean,
  ) {}

  /** Creates the bridge and connects every host through `device`. Resolves when every carrier is up. */
  static async build(
    switchHost: Host,
    attachments: readonly Attachment[],
    { device = "eth0", carriesFragments = false }: NetworkOptions = {},
  ): Promise<LabNetwork> {
    const network = new LabNetwork(switchHost, attachments, device, carriesFragments);
    await batch(switchHost, [
      "link add name br0 type bridge stp_state 0 mcast_snooping 0",
      "link set br0 up",
    ]);
    await network.connect(attachments);
    if (!carriesFragments)
      await Promise.all(attachments.map(({ host }) => host.must(["sh", "-c", DROP_FRAGMENTS])));
    return network;
  }

  private async connect(attachments: readonly Attachment[]): Promise<void> {
    const { device, carriesFragments } = this;
    const mtu = `mtu ${carriesFragments ? 1500 : SMALL_MTU}`;
    const plan = attachments.flatMap(({ host }) => [
      `link add name ${port(host.name)} ${mtu} type veth peer name ${device} ${mtu} netns ${String(host.pid)}`,
      `link set ${port(host.name)} master br0 ${this.carrierOf(host.name)}`,
    ]);
    // `netns PID` uses the machine's process numbers, so only the network namespace of the switch is entered.
    await batch(this.switchHost, plan);
    await Promise.all(attachments.map((one) => configure(one, device)));
  }

  /** The host loses its carrier. */
  async pullCable(name: string): Promise<Undo> {
    this.unplugged.push(name);
    await this.setPort(name, "down");
    return () => {
      this.unplugged.splice(this.unplugged.indexOf(name), 1);
      return this.setPort(name, this.carrierOf(name));
    };
  }

  /** The interface returns with another index and another hardware address. */
  async removeInterface(name: string): Promise<Undo> {
    this.removed.add(name);
    await batch(this.switchHost, [`link del ${port(name)}`]);
    return async () => {
      await this.connect(this.attachments.filter(({ host }) => host.name === name));
      this.removed.delete(name);
    };
  }

  /** A fault beyond the switch: the host keeps its carrier and reaches no other host. */
  async isolate(name: string): Promise<Undo> {
    await this.setPort(name, "nomaster");
    return () => this.setPort(name, "master br0");
  }

  /** The other hosts no longer hear this one, but it hears them. */
  mute(name: string): Promise<Undo> {
    return this.drop([name], ["*"]);
  }

  /** The host no longer hears the others, but they hear it. */
  deafen(name: string): Promise<Undo> {
    return this.drop(["*"], [name]);
  }

  /** The switch drops this share of the frames from any of the senders to any of the receivers. */
  async drop(senders: readonly string[], receivers: readonly string[], share = 1): Promise<Undo> {
    const table = `table bridge fault${(this.tables += 1)}`;
    const verdict = share < 1 ? `numgen random mod 1000 < ${Math.round(share * 1000)} drop` : "drop";
    const rules = senders.flatMap((from) =>
      receivers.map((to) => `iifname "${port(from)}" oifname "${port(to)}" ${verdict};`),
    );
    await this.switchHost.must([
      "nft",
      `${table} { chain frames { type filter hook forward priority 0; ${rules.join(" ")} }; }`,
    ]);
    return () => this.switchHost.must(["nft", `delete ${table}`]);
  }

  private carrierOf(name: string): "up" | "down" {
    return this.unplugged.includes(name) ? "down" : "up";
  }

  private async setPort(name: string, setting: string): Promise<void> {
    if (!this.removed.has(name)) await batch(this.switchHost, [`link set ${port(name)} ${setting}`]);
  }
}

async function configure({ host, address }: Attachment, device: string): Promise<void> {
  const lines = [`address add ${address}/24 broadcast + dev ${device}`, `link set ${device} up`];
  if (device === "eth0" && address !== GATEWAY) lines.push(`route add default via ${GATEWAY} dev eth0`);
  await host.must(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
}

/** The host's port on the bridge. Interface names have at most 15 characters. */
function port(name: string): string {
  return `to-${name}`;
}

async function batch(host: Host, lines: readonly string[]): Promise<void> {
  await host.mustOutsidePids(["ip", "-batch", "-"], `${lines.join("\n")}\n`);
}

/** Drops ICMP on a host, as the walk-through does with iptables. */
export async function dropIcmp(host: Host): Promise<Undo> {
  const rule = ["INPUT", "-p", "icmp", "-j", "DROP"];
  if ((await host.run(["iptables", "-I", ...rule])).code === 0)
    return () => host.must(["iptables", "-D", ...rule]);
  // Without iptables, a routing rule that discards the host's ICMP does the same.
  await batch(host, [
    "rule add pref 20 lookup local",
    "rule del pref 0",
    "rule add pref 10 ipproto icmp blackhole",
  ]);
  return () => batch(host, ["rule add pref 0 lookup local", "rule del pref 10", "rule del pref 20"]);
}
