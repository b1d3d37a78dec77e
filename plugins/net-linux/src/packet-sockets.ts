// Sends announcements and questions for addresses, and hears the hosts that claim them. One socket sends all frames, and one for each interface and
// family receives. They stay open until `close`, because closing a packet socket blocks for more than 10 ms.
import type { AddressClaim, IpFamily, Logger, NetworkInterface } from "@systole/sdk";
import { Batches, settleAll } from "./batches.js";
import type { HostMirror } from "./host-mirror.js";
import { type CheckedAddress, formatIp, type IpAddress, isIpv6Set } from "./ip-address.js";
import {
  AF_PACKET,
  enlargeReceiveBuffer,
  enlargeSendBuffer,
  type Libc,
  packetSocketAddress,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
} from "./libc.js";
import { formatMac, parseMac } from "./netlink-messages.js";
import { addressFailed, Errno, errnoText } from "./network-errors.js";
import {
  addressProbe,
  type AddressPattern,
  claimFilter,
  decodeClaim,
  ETHERTYPE_ARP,
  ETHERTYPE_IPV6,
  gratuitousArp,
  neighbourRequest,
  unsolicitedAdvertisement,
  widenPattern,
} from "./packet-formats.js";

const ETHERTYPE = { 4: ETHERTYPE_ARP, 6: ETHERTYPE_IPV6 } as const;
const MAX_FRAMES_AT_ONCE = 256;
/** Larger than the part of a frame that is read. */
const BUFFER_BYTES = 256;
const MAC_BYTES = 6;

/** What a frame needs of its interface. A raw socket takes the destination from the frame, so `to` has none. */
interface LinkBytes {
  readonly mac: Buffer;
  readonly to: Buffer;
}

interface Watch {
  /** Hosts that only ask whether they may use the address count too. */
  readonly hearsProbes: boolean;
  readonly listener: (mac: string) => void;
}

export class PacketSockets {
  readonly #libc: Libc;
  readonly #mirror: HostMirror;
  readonly #log: Logger;
  /** By name of the interface and family. */
  readonly #receivers = new Map<string, ClaimSocket>();
  /** Questions leave in portions, so that their answers are read in between. */
  readonly #questions = new Batches<() => void, void>((jobs) => settleAll(jobs, (ask) => ask()));
  /** Bound to no protocol, so it receives nothing. */
  #sender: number | undefined;
  #hasWarned = false;
  readonly #bytes = {
    4: new WeakMap<NetworkInterface, LinkBytes>(),
    6: new WeakMap<NetworkInterface, LinkBytes>(),
  };

  constructor(libc: Libc, mirror: HostMirror, log: Logger) {
    this.#libc = libc;
    this.#mirror = mirror;
    this.#log = log;
  }

  /** Returns a function that sends gratuitous ARP, or an unsolicited neighbour advertisement. Both throw `ADDRESS_FAILED`. */
  announcer(link: NetworkInterface, { ip, address }: CheckedAddress): () => void {
    const { mac, to } = this.#linkBytes(link, ip.family);
    const frames =
      ip.family === 4
        ? [gratuitousArp("request", mac, ip.bytes), gratuitousArp("reply", mac, ip.bytes)]
        : [unsolicitedAdvertisement(mac, ip.bytes, isIpv6Set(link.name, "forwarding"))];
    const fd = this.#openSender();
    return () => {
      for (const frame of frames) {
        const sent = this.#libc.send(fd, frame, to);
        // A full queue loses the frame as a busy network would, and the announcement is repeated.
        if (sent < 0 && sent !== -Errno.EAGAIN && sent !== -Errno.ENOBUFS)
          throw addressFailed(`announce ${address} on ${link.name}`, errnoText(-sent));
      }
    };
  }

  /** Sends one query for the owner of the address. Resolves to the hardware address that answers within `withinMs`. Throws `INTERFACE_NOT_FOUND`. */
  askOwner(address: CheckedAddress, sender: IpAddress, withinMs: number): Promise<string | undefined> {
    return new Promise((resolve) => {
      const settle = (mac?: string): void => {
        clearTimeout(timer);
        end();
        resolve(mac);
      };
      const end = this.watch(address, ({ mac }) => settle(mac), sender);
      // In a process that has waited for the processor, timers run before the answer is read.
      const timer = setTimeout(() => setImmediate(settle), withinMs);
    });
  }

  /**
   * Begins with a probe. With `sender` it begins with an ordinary request, and reports no probes. Throws `INTERFACE_NOT_FOUND`. Without permission to
   * open a packet socket, no claim is reported, and a warning is logged.
   */
  watch(place: CheckedAddress, listener: (claim: AddressClaim) => void, sender?: IpAddress): () => void {
    const { ip, address, interface: name } = place;
    const link = this.#mirror.findInterface(name);
    const socket = link.mac === undefined ? undefined : this.#receiver(place, link.index);
    if (socket === undefined) return () => undefined;
    const watch: Watch = {
      hearsProbes: sender === undefined,
      listener: (claimant) => listener({ address, interface: name, mac: claimant }),
    };
    socket.add(place, watch);
    void this.#questions.ask(() => {
      if (!socket.has(address, watch)) return;
      const { mac, to } = this.#linkBytes(link, ip.family);
      // A failure is ignored: on an interface that is down, no host would answer.
      socket.send(sender === undefined ? addressProbe(mac, ip) : neighbourRequest(mac, ip, sender), to);
    });
    return () => socket.delete(address, watch);
  }

  close(): void {
    for (const socket of this.#receivers.values()) socket.close();
    this.#receivers.clear();
    if (this.#sender !== undefined) this.#libc.close(this.#sender);
    this.#sender = undefined;
  }

  #linkBytes(link: NetworkInterface, family: IpFamily): LinkBytes {
    const bytes = this.#bytes[family].get(link) ?? {
      mac: parseMac(link.mac ?? ""),
      to: packetSocketAddress(link.index, ETHERTYPE[family]),
    };
    this.#bytes[family].set(link, bytes);
    return bytes;
  }

  #openSender(): number {
    const fd = this.#sender ?? openPacketSocket(this.#libc);
    if (fd < 0) throw addressFailed("open a packet socket for announcements", errnoText(-fd));
    return (this.#sender = fd);
  }

  #receiver({ ip, address, interface: name }: CheckedAddress, index: number): ClaimSocket | undefined {
    const key = `${name} ${ip.family}`;
    const known = this.#receivers.get(key);
    if (known?.bindTo(index) === true) return known;
    known?.close();
    this.#receivers.delete(key);
    const fd = openReceiver(this.#libc, index, ip.family);
    if (fd < 0) {
      if (!this.#hasWarned)
        this.#log.warn("network.claims-unheard", { address, interface: name, reason: errnoText(-fd) });
      this.#hasWarned = true;
      return undefined;
    }
    // Interfaces of this host may receive each other's frames.
    const isOwn = (mac: string): boolean => this.#mirror.current().interfaces.some((one) => one.mac === mac);
    const socket = new ClaimSocket(this.#libc, fd, ip.family, isOwn);
    this.#receivers.set(key, socket);
    return socket;
  }
}

/** The watches of one interface and family. A filter in the kernel drops frames for other networks, and all frames while there is no watch. */
class ClaimSocket {
  readonly #libc: Libc;
  readonly #fd: number;
  readonly #family: IpFamily;
  readonly #isOwn: (mac: string) => boolean;
  readonly #buffer = Buffer.alloc(BUFFER_BYTES);
  /** By address. */
  readonly #watches = new Map<string, Set<Watch>>();
  #pattern: AddressPattern | undefined;
  #stopPolling: (() => void) | undefined;

  constructor(libc: Libc, fd: number, family: IpFamily, isOwn: (mac: string) => boolean) {
    this.#libc = libc;
    this.#fd = fd;
    this.#family = family;
    this.#isOwn = isOwn;
  }

  /** The kernel unbinds the socket from an interface that is removed, even if the next one gets the same index. Costs nothing while it is bound. */
  bindTo(index: number): boolean {
    return this.#libc.bind(this.#fd, packetSocketAddress(index, ETHERTYPE[this.#family])) >= 0;
  }

  add({ ip, address }: CheckedAddress, watch: Watch): void {
    // Frames that are left from earlier watches answer no question of this one.
    while (this.#watches.size === 0 && this.#libc.receive(this.#fd, this.#buffer) > 0);
    this.#watches.set(address, (this.#watches.get(address) ?? new Set<Watch>()).add(watch));
    this.#filterBy(widenPattern(this.#pattern, ip));
    this.#stopPolling ??= this.#libc.whenReadable(this.#fd, () => this.#read());
  }

  has(address: string, watch: Watch): boolean {
    return this.#watches.get(address)?.has(watch) === true;
  }

  delete(address: string, watch: Watch): void {
    const watches = this.#watches.get(address);
    if (watches?.delete(watch) !== true || watches.size > 0) return;
    this.#watches.delete(address);
    if (this.#watches.size > 0) return;
    this.#filterBy(undefined);
    this.#endPolling();
  }

  send(frame: Buffer, to: Buffer): void {
    this.#libc.send(this.#fd, frame, to);
  }

  close(): void {
    this.#watches.clear();
    this.#endPolling();
    this.#libc.close(this.#fd);
  }

  #endPolling(): void {
    this.#stopPolling?.();
    this.#stopPolling = undefined;
  }

  #filterBy(pattern: AddressPattern | undefined): void {
    if (pattern !== this.#pattern) this.#libc.attachFilter(this.#fd, claimFilter(this.#family, pattern));
    this.#pattern = pattern;
  }

  /** A host that claims an address several times at once is reported once. */
  #read(): void {
    const heard = new Map<string, { readonly address: string; readonly mac: string; isProbe: boolean }>();
    for (let frames = 0; frames < MAX_FRAMES_AT_ONCE; frames += 1) {
      const received = this.#libc.receive(this.#fd, this.#buffer);
      if (received < 0) break;
      const claim = decodeClaim(this.#family, this.#buffer.subarray(0, received));
      const address = claim && formatIp(claim.address);
      if (claim === undefined || address === undefined || !this.#watches.has(address)) continue;
      const mac = formatMac(this.#buffer.subarray(MAC_BYTES, 2 * MAC_BYTES));
      const key = `${address} ${mac}`;
      heard.set(key, { address, mac, isProbe: claim.isProbe && heard.get(key)?.isProbe !== false });
    }
    for (const { address, mac, isProbe } of heard.values()) {
      if (this.#isOwn(mac)) continue;
      for (const watch of Array.from(this.#watches.get(address) ?? []))
        if (watch.hearsProbes || !isProbe) watch.listener(mac);
    }
  }
}

/** Returns the socket, or the negated errno. */
function openPacketSocket(libc: Libc): number {
  const fd = libc.socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd >= 0) enlargeSendBuffer(libc, fd);
  return fd;
}

/** Returns a socket that accepts nothing yet, or the negated errno. */
function openReceiver(libc: Libc, interfaceIndex: number, family: IpFamily): number {
  const fd = openPacketSocket(libc);
  if (fd < 0) return fd;
  enlargeReceiveBuffer(libc, fd);
  const filtered = libc.attachFilter(fd, claimFilter(family, undefined));
  const place = packetSocketAddress(interfaceIndex, ETHERTYPE[family]);
  const bound = filtered < 0 ? filtered : libc.bind(fd, place);
  if (bound >= 0) return fd;
  libc.close(fd);
  return bound;
}
