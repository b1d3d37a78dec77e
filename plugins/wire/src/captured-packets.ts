// Reads packets from the output of `tcpdump -w -`, and joins IPv4 fragments to UDP datagrams, because a large message is sent in many fragments.
import { isIPv6, SocketAddress } from "node:net";

export interface Datagram {
  /** As `address:port`, with an IPv6 address in brackets. */
  readonly from: string;
  readonly to: string;
  readonly ports: readonly [number, number];
  readonly payload: Uint8Array;
}

const UDP = 17;
const UDP_HEAD_BYTES = 8;
const IPV6_HEAD_BYTES = 40;
const MAX_IP_BYTES = 65_535;
/** Largest number of incomplete datagrams. One more replaces the oldest. */
const MAX_PENDING = 16;

/** A datagram of which some fragments are missing. */
interface Pending {
  readonly bytes: Uint8Array;
  received: number;
  total: number | undefined;
}

export class Datagrams {
  readonly #pending = new Map<string, Pending>();

  /** Returns the datagram of a packet, or undefined if fragments are missing or the packet is invalid. Never throws. */
  take(packet: Uint8Array): Datagram | undefined {
    const version = (packet[0] ?? 0) >> 4;
    if (version === 4) return this.#takeIpv4(packet);
    if (version !== 6 || packet.length < IPV6_HEAD_BYTES || packet[6] !== UDP) return undefined;
    const end = Math.min(packet.length, IPV6_HEAD_BYTES + word(packet, 4));
    return datagram(ipv6(packet, 8), ipv6(packet, 24), packet.subarray(IPV6_HEAD_BYTES, end));
  }

  #takeIpv4(packet: Uint8Array): Datagram | undefined {
    const headBytes = ((packet[0] ?? 0) & 15) * 4;
    if (headBytes < 20 || packet.length < headBytes || packet[9] !== UDP) return undefined;
    const from = packet.subarray(12, 16).join(".");
    const to = packet.subarray(16, 20).join(".");
    // The length is zero if the interface splits large packets itself.
    const length = word(packet, 2) || packet.length;
    const body = packet.subarray(headBytes, Math.max(headBytes, Math.min(packet.length, length)));
    const flags = word(packet, 6);
    const hasMore = (flags & 0x2000) !== 0;
    const offset = (flags & 0x1fff) * 8;
    if (!hasMore && offset === 0) return datagram(from, to, body);
    const whole = this.#assemble(`${from}>${to}#${word(packet, 4)}`, body, offset, hasMore);
    return whole && datagram(from, to, whole);
  }

  #assemble(key: string, fragment: Uint8Array, offset: number, hasMore: boolean): Uint8Array | undefined {
    if (offset + fragment.length > MAX_IP_BYTES) return undefined;
    let pending = this.#pending.get(key);
    if (pending === undefined) {
      const [oldest] = this.#pending.keys();
      if (this.#pending.size >= MAX_PENDING && oldest !== undefined) this.#pending.delete(oldest);
      pending = { bytes: new Uint8Array(MAX_IP_BYTES), received: 0, total: undefined };
      this.#pending.set(key, pending);
    }
    pending.bytes.set(fragment, offset);
    pending.received += fragment.length;
    if (!hasMore) pending.total = offset + fragment.length;
    if (pending.total === undefined || pending.received < pending.total) return undefined;
    this.#pending.delete(key);
    return pending.bytes.subarray(0, pending.total);
  }
}

function datagram(from: string, to: string, udp: Uint8Array): Datagram | undefined {
  if (udp.length < UDP_HEAD_BYTES) return undefined;
  const ports = [word(udp, 0), word(udp, 2)] as const;
  const payload = udp.subarray(UDP_HEAD_BYTES, Math.max(UDP_HEAD_BYTES, word(udp, 4)));
  return { from: withPort(from, ports[0]), to: withPort(to, ports[1]), ports, payload };
}

function withPort(address: string, port: number): string {
  return isIPv6(address) ? `[${address}]:${port}` : `${address}:${port}`;
}

function ipv6(packet: Uint8Array, at: number): string {
  const groups = Array.from({ length: 8 }, (_, index) => word(packet, at + index * 2).toString(16));
  return new SocketAddress({ address: groups.join(":"), family: "ipv6" }).address;
}

function word(bytes: Uint8Array, at: number): number {
  return ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);
}

interface CapturedPacket {
  readonly wallMs: number;
  /** The packet from its IP header on. */
  readonly packet: Uint8Array;
}

const HEAD_BYTES = 24;
const RECORD_BYTES = 16;
const MAX_RECORD_BYTES = 512 * 1024;
const MICROSECONDS = 0xa1b2c3d4;
const NANOSECONDS = 0xa1b23c4d;

const ETHERNET = 1;
const ETHERNET_BYTES = 14;
const VLAN_TAGS = new Set([0x8100, 0x88a8]);
/** Bytes before the IP header by link type. In this order: null, raw (with two numbers), Linux cooked, loop, Linux cooked v2. */
const PLAIN_LINKS: ReadonlyMap<number, number> = new Map([
  [0, 4],
  [12, 0],
  [101, 0],
  [108, 4],
  [113, 16],
  [276, 20],
]);

interface Head {
  readonly littleEndian: boolean;
  readonly fractionsPerMs: number;
  readonly linkType: number;
}

/** Splits the output of tcpdump into packets. */
export class PcapStream {
  /** Bytes that are not processed yet. */
  #kept: Uint8Array = new Uint8Array();
  #head: Head | undefined;

  /** Whether the file header has been read, so that packets can follow. */
  get hasBegun(): boolean {
    return this.#head !== undefined;
  }

  /** Adds bytes, and returns the packets that are complete now. Throws an `Error` if the bytes are not a supported capture. */
  push(chunk: Uint8Array): readonly CapturedPacket[] {
    this.#kept = this.#kept.length === 0 ? chunk : new Uint8Array(Buffer.concat([this.#kept, chunk]));
    let at = 0;
    if (this.#head === undefined) {
      if (this.#kept.length < HEAD_BYTES) return [];
      this.#head = readHead(this.#kept);
      at = HEAD_BYTES;
    }
    const head = this.#head;
    const packets: CapturedPacket[] = [];
    const view = viewOf(this.#kept);
    while (this.#kept.length - at >= RECORD_BYTES) {
      const length = view.getUint32(at + 8, head.littleEndian);
      if (length > MAX_RECORD_BYTES)
        throw new Error(`a captured packet has an impossible length of ${length} bytes`);
      const start = at + RECORD_BYTES;
      if (this.#kept.length - start < length) break;
      const seconds = view.getUint32(at, head.littleEndian);
      const fraction = view.getUint32(at + 4, head.littleEndian);
      const frame = this.#kept.subarray(start, start + length);
      const packet = frame.subarray(networkOffset(frame, head.linkType));
      packets.push({ wallMs: seconds * 1000 + fraction / head.fractionsPerMs, packet });
      at = start + length;
    }
    this.#kept = this.#kept.slice(at);
    return packets;
  }
}

function readHead(bytes: Uint8Array): Head {
  const view = viewOf(bytes);
  for (const littleEndian of [true, false]) {
    const magic = view.getUint32(0, littleEndian);
    if (magic !== MICROSECONDS && magic !== NANOSECONDS) continue;
    const linkType = view.getUint32(20, littleEndian) & 0xffff;
    if (linkType !== ETHERNET && !PLAIN_LINKS.has(linkType)) {
      throw new Error(
        `the link type ${linkType} of this interface is not supported; capture on another interface`,
      );
    }
    return { littleEndian, fractionsPerMs: magic === MICROSECONDS ? 1000 : 1_000_000, linkType };
  }
  throw new Error("the output of tcpdump is not a capture");
}

function networkOffset(frame: Uint8Array, linkType: number): number {
  if (linkType !== ETHERNET) return PLAIN_LINKS.get(linkType) ?? 0;
  let offset = ETHERNET_BYTES;
  while (VLAN_TAGS.has(((frame[offset - 2] ?? 0) << 8) | (frame[offset - 1] ?? 0))) offset += 4;
  return offset;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}
