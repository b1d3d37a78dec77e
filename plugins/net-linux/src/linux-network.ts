// The Network port on Linux, through system calls.
import {
  type AddressGuard,
  type EchoSocket,
  type IpFamily,
  type Logger,
  type Network,
  type NetworkAddresses,
  type NetworkLinks,
  type NetworkSockets,
  type Startable,
  type UdpSocketOptions,
} from "@systole/sdk";
import { connectionEnders } from "./end-connections.js";
import { ProcessGuard } from "./guard/process-guard.js";
import { loadLibc } from "./libc.js";
import { type HandoverKernel, LinuxHandover } from "./address-handover.js";
import { BetweenRequests } from "./between-requests.js";
import { watchTables } from "./nft.js";
import { Announcements } from "./announcements.js";
import { HostMirror } from "./host-mirror.js";
import { NativeAddresses } from "./native-addresses.js";
import { PacketSockets } from "./packet-sockets.js";
import { type NativeEcho, openBoundUdp, openEchoSocket } from "./sockets.js";
import { NativeLinks } from "./links.js";
import { Rtnetlink } from "./rtnetlink.js";
import { connectionLister } from "./list-connections.js";
import { staleConnectionRemover } from "./stale-connections.js";
import { Tickler } from "./tickle.js";
import { listTranslations } from "./translated-connections.js";

/** The open sockets to the kernel, and what is built on them. */
interface Kernel extends HandoverKernel {
  readonly sockets: NetworkSockets;
  /** Ends all announcements and watches, and closes all sockets. */
  close(): Promise<void>;
}

/** Opens nothing before `start` or the first use. If it is used after `stop`, it opens its sockets again. */
export class LinuxNetwork implements Network, Startable {
  readonly guard: AddressGuard;
  readonly handover: LinuxHandover;
  readonly #log: Logger;
  #opened: Kernel | undefined;

  constructor(log: Logger) {
    this.#log = log;
    this.guard = new ProcessGuard(log);
    this.handover = new LinuxHandover(() => this.#kernel(), log);
  }

  get addresses(): NetworkAddresses {
    return this.#kernel().addresses;
  }

  get links(): NetworkLinks {
    return this.#kernel().links;
  }

  get sockets(): NetworkSockets {
    return this.#kernel().sockets;
  }

  /** Throws `NETWORK_UNSUPPORTED` if koffi does not load, or netlink cannot be used. */
  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    this.#kernel();
  }

  async stop(): Promise<void> {
    await this.guard.close();
    await this.handover.close();
    const opened = this.#opened;
    this.#opened = undefined;
    await opened?.close();
  }

  #kernel(): Kernel {
    this.#opened ??= openKernel(this.#log);
    return this.#opened;
  }
}

/** Throws `NETWORK_UNSUPPORTED`. */
function openKernel(log: Logger): Kernel {
  const libc = loadLibc();
  const rtnetlink = new Rtnetlink(libc);
  const renewals = new Rtnetlink(libc);
  const mirror = new HostMirror(libc, rtnetlink, log, renewals.port());
  const packets = new PacketSockets(libc, mirror, log);
  const announcements = new Announcements(log);
  const addresses = new NativeAddresses({ rtnetlink, renewals, mirror, packets, announcements });
  const betweenRequests = new BetweenRequests(libc);
  const indexOf = (name: string): number => mirror.findInterface(name).index;
  const tickler = new Tickler(libc, indexOf);
  const echoes = new Set<NativeEcho>();
  return {
    announcements,
    addresses,
    links: new NativeLinks(rtnetlink, mirror),
    askOwner: (address, sender, withinMs) => packets.askOwner(address, sender, withinMs),
    watchTables: (listener) => watchTables(libc, listener),
    endBetweenRequests: (ip, withinMs, signal) => betweenRequests.end(ip, withinMs, signal),
    translations: (wanted) => listTranslations(wanted, libc),
    sockets: {
      boundUdp: (options: UdpSocketOptions) => openBoundUdp(libc, rtnetlink, options),
      openEcho: async (family: IpFamily, signal: AbortSignal): Promise<EchoSocket> => {
        signal.throwIfAborted();
        const echo = openEchoSocket(libc, family, log, (closed) => echoes.delete(closed));
        echoes.add(echo);
        return echo;
      },
      ...connectionEnders(),
      listConnections: connectionLister(libc, addresses),
      forgetStale: staleConnectionRemover(libc, indexOf),
      tickle: (...round) => tickler.send(...round),
    },
    close: async () => {
      announcements.close();
      await addresses.idle();
      await Promise.all([...echoes].map((echo) => echo.close()));
      echoes.clear();
      packets.close();
      mirror.close();
      renewals.close();
      rtnetlink.close();
    },
  };
}
