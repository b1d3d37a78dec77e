// Adds, removes and announces addresses through system calls, and reports other hosts that claim them. A change takes microseconds.
import { readFileSync } from "node:fs";
import type {
  AddressClaim,
  AddressSpec,
  AnnounceOptions,
  HeldAddress,
  Logger,
  NetworkAddresses,
} from "@systole/sdk";
import {
  checkAddress,
  type CheckedAddress,
  formatIp,
  type IpAddress,
  lostNeighbours,
  promoteSecondaries,
} from "./ip-address.js";
import { announcementKey, type Announcements } from "./announcements.js";
import { findInterface, listAddresses, listInterfaces, type Rtnetlink } from "./rtnetlink.js";
import {
  addressProbe,
  claimFilter,
  ETHERTYPE_ARP,
  ETHERTYPE_IPV6,
  gratuitousArp,
  neighbourRequest,
  unsolicitedAdvertisement,
} from "./packet-formats.js";
import {
  encodeDeleteAddress,
  encodeNewAddress,
  formatMac,
  NLM_F_CREATE_EXCLUSIVE,
  NLM_F_REPLACE,
  parseMac,
  RTM_DELADDR,
  RTM_NEWADDR,
} from "./netlink-messages.js";
import { addressFailed, Errno, errnoText } from "./network-errors.js";
import { AF_PACKET, type Libc, packetSocketAddress, SOCK_CLOEXEC, SOCK_NONBLOCK, SOCK_RAW } from "./libc.js";

/** The kernel's table of addresses. This is all that the address guard needs. */
export class AddressTable {
  readonly #rtnetlink: Rtnetlink;

  constructor(rtnetlink: Rtnetlink) {
    this.#rtnetlink = rtnetlink;
  }

  async list(): Promise<readonly HeldAddress[]> {
    return listAddresses(this.#rtnetlink);
  }

  async add(spec: AddressSpec): Promise<"added" | "present"> {
    const address = checkAddress(spec);
    if (address.ip.family === 4) promoteSecondaries(address.interface);
    return this.#add(address, findInterface(this.#rtnetlink, address.interface).index, "systole");
  }

  async remove(
    spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  ): Promise<"removed" | "absent"> {
    const address = checkAddress(spec);
    const { index } = findInterface(this.#rtnetlink, address.interface);
    if (address.ip.family === 4) promoteSecondaries(address.interface);
    const before = address.ip.family === 4 ? listAddresses(this.#rtnetlink) : [];
    const answer = this.#rtnetlink.change(RTM_DELADDR, 0, encodeDeleteAddress(address, index));
    if (!answer.ok) {
      if (answer.errno === Errno.EADDRNOTAVAIL) return "absent";
      throw addressFailed(`remove ${text(address)}`, answer.reason);
    }
    if (before.length > 0) {
      for (const lost of lostNeighbours(address, before, listAddresses(this.#rtnetlink))) {
        this.#add(checkAddress(lost), index, lost.owner);
      }
    }
    return "removed";
  }

  #add(address: CheckedAddress, interfaceIndex: number, owner: "systole" | undefined): "added" | "present" {
    const body = encodeNewAddress(address, interfaceIndex, owner);
    const answer = this.#rtnetlink.change(RTM_NEWADDR, NLM_F_CREATE_EXCLUSIVE, body);
    if (answer.ok) return "added";
    if (answer.errno !== Errno.EEXIST) throw addressFailed(`add ${text(address)}`, answer.reason);
    if (address.lifetimeSeconds === undefined) return "present";
    const renewal = this.#rtnetlink.change(RTM_NEWADDR, NLM_F_REPLACE, body);
    if (!renewal.ok) throw addressFailed(`renew ${text(address)}`, renewal.reason);
    return "present";
  }
}

function text(address: CheckedAddress): string {
  return `${address.address}/${address.prefixLength} on ${address.interface}`;
}

/** The addresses of this host, with their announcements and the claims of other hosts. */
export class NativeAddresses extends AddressTable implements NetworkAddresses {
  readonly #rtnetlink: Rtnetlink;
  readonly #announcer: AnnounceSocket;
  readonly #announcements: Announcements;
  readonly #claims: ClaimWatches;

  constructor(
    rtnetlink: Rtnetlink,
    announcer: AnnounceSocket,
    announcements: Announcements,
    claims: ClaimWatches,
  ) {
    super(rtnetlink);
    this.#rtnetlink = rtnetlink;
    this.#announcer = announcer;
    this.#announcements = announcements;
    this.#claims = claims;
  }

  override async remove(
    spec: Pick<AddressSpec, "address" | "prefixLength" | "interface">,
  ): Promise<"removed" | "absent"> {
    this.#announcements.cancel(announcementKey(checkAddress(spec)));
    return super.remove(spec);
  }

  async announce(spec: Pick<AddressSpec, "address" | "interface">, options?: AnnounceOptions): Promise<void> {
    const { ip, address, interface: name } = checkAddress({ ...spec, prefixLength: 0 });
    const link = findInterface(this.#rtnetlink, name);
    const { mac } = link;
    if (mac === undefined) return;
    await this.#announcements.begin(announcementKey({ address, interface: name }), options, async () => {
      this.#announcer.send({ ...link, mac }, ip);
    });
  }

  watchClaims(
    spec: Pick<AddressSpec, "address" | "interface">,
    listener: (claim: AddressClaim) => void,
  ): () => void {
    return this.#claims.watch(checkAddress({ ...spec, prefixLength: 0 }), listener);
  }
}

interface EthernetInterface {
  readonly name: string;
  readonly index: number;
  readonly mac: string;
}

/**
 * Sends gratuitous ARP and unsolicited neighbour advertisements. The packet socket is opened at the first use. It is bound to no protocol, and
 * therefore receives nothing.
 */
export class AnnounceSocket {
  readonly #libc: Libc;
  #fd: number | undefined;

  constructor(libc: Libc) {
    this.#libc = libc;
  }

  /** Throws `ADDRESS_FAILED`. */
  send(link: EthernetInterface, ip: IpAddress): void {
    const mac = parseMac(link.mac);
    const frames =
      ip.family === 4
        ? [gratuitousArp("request", mac, ip.bytes), gratuitousArp("reply", mac, ip.bytes)]
        : [unsolicitedAdvertisement(mac, ip.bytes, forwardsIpv6(link.name))];
    const etherType = ip.family === 4 ? ETHERTYPE_ARP : ETHERTYPE_IPV6;
    for (const frame of frames) {
      const to = packetSocketAddress(link.index, etherType, frame.subarray(0, 6));
      const sent = this.#libc.send(this.#open(), frame, to);
      if (sent < 0) throw addressFailed(`announce ${formatIp(ip.bytes)} on ${link.name}`, errnoText(-sent));
    }
  }

  close(): void {
    if (this.#fd !== undefined) this.#libc.close(this.#fd);
    this.#fd = undefined;
  }

  #open(): number {
    if (this.#fd !== undefined) return this.#fd;
    const fd = this.#libc.socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) throw addressFailed("open a packet socket for announcements", errnoText(-fd));
    this.#fd = fd;
    return fd;
  }
}

function forwardsIpv6(interfaceName: string): boolean {
  try {
    return readFileSync(`/proc/sys/net/ipv6/conf/${interfaceName}/forwarding`, "latin1").trim() === "1";
  } catch {
    return false;
  }
}

const MAX_FRAMES_AT_ONCE = 64;
/** Larger than any frame that the filter accepts. */
const BUFFER_BYTES = 256;
const MAC_BYTES = 6;

/** Reports hosts that claim an address. Each address has a packet socket with a kernel filter that accepts only such packets. */
export class ClaimWatches {
  readonly #libc: Libc;
  readonly #rtnetlink: Rtnetlink;
  readonly #log: Logger;
  readonly #open = new Set<() => void>();

  constructor(libc: Libc, rtnetlink: Rtnetlink, log: Logger) {
    this.#libc = libc;
    this.#rtnetlink = rtnetlink;
    this.#log = log;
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
      const timer = setTimeout(settle, withinMs);
    });
  }

  /**
   * Begins with a probe. With `sender` it begins with an ordinary request, and reports no probes. Throws `INTERFACE_NOT_FOUND`. Without permission to open a packet socket, no claim
   * is reported, and a warning is logged.
   */
  watch(address: CheckedAddress, listener: (claim: AddressClaim) => void, sender?: IpAddress): () => void {
    const link = findInterface(this.#rtnetlink, address.interface);
    const { mac } = link;
    if (mac === undefined) return () => undefined;
    const fd = this.#openSocket(address, link.index, parseMac(mac), sender);
    if (fd < 0) {
      const { address: text, interface: name } = address;
      this.#log.warn("network.claims-unheard", { address: text, interface: name, reason: errnoText(-fd) });
      return () => undefined;
    }
    const stopPolling = this.#libc.whenReadable(fd, () => {
      for (const claimant of this.#claimants(fd)) {
        listener({ address: address.address, interface: address.interface, mac: claimant });
      }
    });
    const end = (): void => {
      if (!this.#open.delete(end)) return;
      stopPolling();
      this.#libc.close(fd);
    };
    this.#open.add(end);
    return end;
  }

  close(): void {
    for (const end of this.#open) end();
  }

  /** Returns the socket, or the negated errno. The socket is bound before the probe is sent, so that no answer is missed. */
  #openSocket({ ip }: CheckedAddress, interfaceIndex: number, mac: Buffer, sender?: IpAddress): number {
    const libc = this.#libc;
    const etherType = ip.family === 4 ? ETHERTYPE_ARP : ETHERTYPE_IPV6;
    const fd = libc.socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return fd;
    const filtered = libc.attachFilter(fd, claimFilter(ip, sender === undefined ? "all" : "owners"));
    const bound =
      filtered < 0 ? filtered : libc.bind(fd, packetSocketAddress(interfaceIndex, etherType, mac));
    if (bound < 0) {
      libc.close(fd);
      return bound;
    }
    const probe = sender === undefined ? addressProbe(mac, ip) : neighbourRequest(mac, ip, sender);
    // A failure is ignored: on an interface that is down, no host would answer.
    libc.send(fd, probe, packetSocketAddress(interfaceIndex, etherType, probe.subarray(0, MAC_BYTES)));
    return fd;
  }

  /** The senders' hardware addresses, without those of this host, whose interfaces may receive each other's frames. */
  #claimants(fd: number): readonly string[] {
    const heard: string[] = [];
    const buffer = Buffer.alloc(BUFFER_BYTES);
    for (let frames = 0; frames < MAX_FRAMES_AT_ONCE; frames += 1) {
      const received = this.#libc.receive(fd, buffer);
      if (received < 2 * MAC_BYTES) break;
      heard.push(formatMac(buffer.subarray(MAC_BYTES, 2 * MAC_BYTES)));
    }
    if (heard.length === 0) return [];
    const own = new Set(listInterfaces(this.#rtnetlink).map(({ mac }) => mac));
    return [...new Set(heard)].filter((mac) => !own.has(mac));
  }
}
