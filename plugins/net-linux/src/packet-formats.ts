// Encodes and decodes the packets that this plugin sends and receives itself: gratuitous ARP, neighbour advertisements, address probes and ICMP echo.
// Also builds the kernel's filters for sockets.
import type { IpFamily } from "@systole/sdk";
import type { IpAddress } from "./ip-address.js";
import { smallBuffer } from "./netlink-messages.js";

export const ETHERTYPE_ARP = 0x0806;
const ARP_REQUEST = 1;
const ARP_REPLY = 2;
const BROADCAST_MAC = Buffer.alloc(6, 0xff);

/**
 * Gratuitous ARP: tells the hosts of a segment the new hardware address of an IPv4 address (RFC 826, RFC 5227). An Ethernet frame of 42 bytes.
 * Some hosts accept only the request form and others only the reply form, so both are sent.
 * @param mac six bytes @param address four bytes
 */
export function gratuitousArp(form: "request" | "reply", mac: Uint8Array, address: Uint8Array): Buffer {
  const frame = arpRequest(mac, address, address);
  if (form === "request") return frame;
  frame.writeUInt16BE(ARP_REPLY, 20);
  // A request leaves the target's hardware address empty. A reply contains the sender's.
  frame.set(mac, 32);
  return frame;
}

export const ETHERTYPE_IPV6 = 0x86dd;
const ALL_NODES = Buffer.from("ff020000000000000000000000000001", "hex");
const ICMPV6 = 58;
const NEIGHBOUR_SOLICITATION = 135;
const NEIGHBOUR_ADVERTISEMENT = 136;
const OVERRIDE = 0x20;
const ROUTER = 0x80;
const SOURCE_LINK_LAYER_ADDRESS = 1;
const TARGET_LINK_LAYER_ADDRESS = 2;

/**
 * An unsolicited neighbour advertisement, the counterpart of gratuitous ARP for IPv6 (RFC 4861, 7.2.6). An Ethernet frame of 86 bytes to
 * all nodes of the link, with the override flag, so that hosts replace the cached hardware address.
 * @param mac six bytes @param address sixteen bytes
 * @param router whether this host forwards packets: otherwise hosts would no longer use it as a router
 */
export function unsolicitedAdvertisement(mac: Uint8Array, address: Uint8Array, router = false): Buffer {
  const head = [NEIGHBOUR_ADVERTISEMENT, 0, 0, 0, OVERRIDE | (router ? ROUTER : 0), 0, 0, 0];
  return icmpFrame(mac, ALL_NODES, [...head, ...address, TARGET_LINK_LAYER_ADDRESS, 1, ...mac], address);
}

/** An ICMPv6 message to a multicast group, with its checksum. Without `sender` it comes from the unspecified address. */
function icmpFrame(mac: Uint8Array, group: Uint8Array, message: number[], sender?: Uint8Array): Buffer {
  const frame = smallBuffer(54 + message.length);
  frame.set([0x33, 0x33, ...group.subarray(12), ...mac], 0);
  frame.writeUInt16BE(ETHERTYPE_IPV6, 12);
  frame[14] = 0x60; // version 6
  frame.writeUInt16BE(message.length, 18);
  frame[20] = ICMPV6;
  frame[21] = 255; // hop limit: receivers refuse anything that was forwarded
  frame.set(sender ?? [], 22);
  frame.set(group, 38);
  frame.set(message, 54);
  frame.writeUInt16BE(internetChecksum([pseudoHeader(frame), frame.subarray(54)]), 56);
  return frame;
}

/** The source, destination, length and next header, which the checksum of each ICMPv6 message covers. */
function pseudoHeader(frame: Buffer): Buffer {
  const header = Buffer.alloc(40);
  header.set(frame.subarray(22, 54), 0);
  header.writeUInt32BE(frame.length - 54, 32);
  header[39] = ICMPV6;
  return header;
}

/**
 * Asks the hosts of a segment for an address without claiming it: an ARP probe (RFC 5227), or the solicitation of duplicate address detection (RFC
 * 4862). A host that has the address answers. `mac` is the sender's hardware address, six bytes.
 */
export function addressProbe(mac: Uint8Array, ip: IpAddress): Buffer {
  return ip.family === 4 ? arpRequest(mac, ip.bytes) : solicitation(mac, ip.bytes);
}

/** An ordinary ARP request or neighbour solicitation from the address `sender`. Unlike a probe, the owner does not take it for a claim. */
export function neighbourRequest(mac: Uint8Array, ip: IpAddress, sender: IpAddress): Buffer {
  return ip.family === 4
    ? arpRequest(mac, ip.bytes, sender.bytes)
    : solicitation(mac, ip.bytes, sender.bytes);
}

/** Without `sender` it is a probe, at which no host changes its cache. */
function arpRequest(mac: Uint8Array, address: Uint8Array, sender?: Uint8Array): Buffer {
  const frame = smallBuffer(42);
  frame.set(BROADCAST_MAC, 0);
  frame.set(mac, 6);
  frame.writeUInt16BE(ETHERTYPE_ARP, 12);
  frame.writeUInt16BE(1, 14); // hardware: Ethernet
  frame.writeUInt16BE(0x0800, 16); // protocol: IPv4
  frame[18] = 6;
  frame[19] = 4;
  frame.writeUInt16BE(ARP_REQUEST, 20);
  frame.set(mac, 22);
  if (sender !== undefined) frame.set(sender, 28);
  frame.set(address, 38);
  return frame;
}

/** Sent to the solicited-node multicast group of the address. Without `sender` it comes from the unspecified address, and names no hardware address. */
function solicitation(mac: Uint8Array, address: Uint8Array, sender?: Uint8Array): Buffer {
  const group = Buffer.concat([Buffer.from("ff0200000000000000000001ff", "hex"), address.subarray(13)]);
  const option = sender === undefined ? [] : [SOURCE_LINK_LAYER_ADDRESS, 1, ...mac];
  return icmpFrame(mac, group, [NEIGHBOUR_SOLICITATION, 0, 0, 0, 0, 0, 0, 0, ...address, ...option], sender);
}

/** Compares the one or four bytes at `offset`, or their bits in `mask`, with `value`. */
interface Check {
  readonly bytes: 1 | 4;
  readonly offset: number;
  readonly value: number;
  readonly mask?: number;
}

const AND = 0x54;
const LOAD_WORD = 0x20;
const LOAD_BYTE = 0x30;
const JUMP_IF_EQUAL = 0x15;
const RETURN = 0x06;
const WHOLE_FRAME = 0xffff;
const INSTRUCTION_BYTES = 8;

/** Offsets in an ARP packet. A claim has the address as its sender, or is a probe: it has no sender address and the address as its target. */
const ARP_SENDER = 28;
const ARP_TARGET = 38;
/** Offsets in an IPv6 packet without extension headers. Hosts do not accept neighbour discovery with them. */
const IPV6_NEXT_HEADER = 20;
const IPV6_SOURCE = 22;
const ICMPV6_TYPE = 54;
const ICMPV6_TARGET = 62;

/** The bits in which some addresses agree, and their values. */
export interface AddressPattern {
  readonly bytes: Buffer;
  readonly mask: Buffer;
}

/** A pattern that matches `ip` too. It is the same object if it did so before. */
export function widenPattern(pattern: AddressPattern | undefined, { bytes }: IpAddress): AddressPattern {
  if (pattern === undefined) return { bytes, mask: Buffer.alloc(bytes.length, 0xff) };
  const differing = (at: number): number => (pattern.bytes[at] ?? 0) ^ (bytes[at] ?? 0);
  if (pattern.mask.every((bits, at) => (bits & differing(at)) === 0)) return pattern;
  return { bytes, mask: Buffer.from(pattern.mask.map((bits, at) => bits & ~differing(at))) };
}

/**
 * A classic BPF program that accepts only packets that claim an address of the pattern; without one, none. The kernel drops all others, so that a busy
 * segment causes little work. Offsets count from the Ethernet header.
 */
export function claimFilter(family: IpFamily, pattern: AddressPattern | undefined): Buffer {
  if (pattern === undefined) return program([]);
  const isAt = (offset: number): Check[] => words(pattern.bytes, offset, pattern.mask);
  if (family === 4)
    return program([isAt(ARP_SENDER), [...words(Buffer.alloc(4), ARP_SENDER), ...isAt(ARP_TARGET)]]);
  const icmp: Check = { bytes: 1, offset: IPV6_NEXT_HEADER, value: ICMPV6 };
  const type = (value: number): Check => ({ bytes: 1, offset: ICMPV6_TYPE, value });
  return program([
    [icmp, type(NEIGHBOUR_ADVERTISEMENT), ...isAt(ICMPV6_TARGET)],
    [icmp, type(NEIGHBOUR_SOLICITATION), ...words(Buffer.alloc(16), IPV6_SOURCE), ...isAt(ICMPV6_TARGET)],
  ]);
}

/** Decodes a frame that `claimFilter` has accepted. `isProbe`: its sender only asks whether it may use the address. */
export function decodeClaim(
  family: IpFamily,
  frame: Buffer,
): { readonly address: Buffer; readonly isProbe: boolean } | undefined {
  if (frame.length < (family === 4 ? ARP_TARGET + 4 : ICMPV6_TARGET + 16)) return undefined;
  if (family === 6) {
    const address = frame.subarray(ICMPV6_TARGET, ICMPV6_TARGET + 16);
    return { address, isProbe: frame[ICMPV6_TYPE] === NEIGHBOUR_SOLICITATION };
  }
  const isProbe = frame.readUInt32BE(ARP_SENDER) === 0;
  const at = isProbe ? ARP_TARGET : ARP_SENDER;
  return { address: frame.subarray(at, at + 4), isProbe };
}

const NETLINK_PORT = 12;
const WHOLE_MESSAGE = 0xffffffff;

/** A classic BPF program that drops the netlink messages which name `port` as their cause. */
export function senderFilter(port: number): Buffer {
  // The program reads words in network order, and netlink writes them in that of the host.
  const word = Buffer.alloc(4);
  word.writeUInt32LE(port);
  return Buffer.concat([
    instruction(LOAD_WORD, NETLINK_PORT),
    instruction(JUMP_IF_EQUAL, word.readUInt32BE(), 1),
    instruction(RETURN, 0),
    instruction(RETURN, WHOLE_MESSAGE),
  ]);
}

function words(bytes: Buffer, offset: number, mask?: Buffer): Check[] {
  return Array.from({ length: bytes.length / 4 }, (_, index) => ({
    bytes: 4 as const,
    offset: offset + index * 4,
    value: bytes.readUInt32BE(index * 4),
    ...(mask !== undefined && { mask: mask.readUInt32BE(index * 4) }),
  }));
}

/** Accepts a frame if all checks of at least one alternative succeed. */
function program(alternatives: readonly (readonly Check[])[]): Buffer {
  const code = alternatives.flatMap((checks) => {
    const compared = checks.flatMap(({ bytes, offset, value, mask = 0xffffffff }, index) => [
      instruction(bytes === 1 ? LOAD_BYTE : LOAD_WORD, offset),
      instruction(AND, mask),
      // If the check fails, jump behind the `return` of this alternative, to the next one.
      instruction(JUMP_IF_EQUAL, (value & mask) >>> 0, (checks.length - index - 1) * 3 + 1),
    ]);
    return [...compared, instruction(RETURN, WHOLE_FRAME)];
  });
  return Buffer.concat([...code, instruction(RETURN, 0)]);
}

/** A struct sock_filter. If the comparison succeeds, the next instruction follows. */
function instruction(operation: number, value: number, jumpIfFalse = 0): Buffer {
  const bytes = Buffer.alloc(INSTRUCTION_BYTES);
  bytes.writeUInt16LE(operation, 0);
  bytes[3] = jumpIfFalse;
  bytes.writeUInt32LE(value, 4);
  return bytes;
}

const ECHO_HEADER_BYTES = 8;
const ECHO_TYPES = { 4: { request: 8, reply: 0 }, 6: { request: 128, reply: 129 } } as const;

/** An ICMP echo request. The kernel adds the checksum of ICMPv6, because it covers addresses that the kernel chooses. */
export function encodeEchoRequest(family: IpFamily, id: number, sequence: number, data: Uint8Array): Buffer {
  const message = Buffer.alloc(ECHO_HEADER_BYTES + data.length);
  message[0] = ECHO_TYPES[family].request;
  message.writeUInt16BE(id & 0xffff, 4);
  message.writeUInt16BE(sequence & 0xffff, 6);
  message.set(data, ECHO_HEADER_BYTES);
  if (family === 4) message.writeUInt16BE(internetChecksum([message]), 2);
  return message;
}

interface DecodedEcho {
  readonly id: number;
  readonly sequence: number;
  readonly data: Buffer;
}

/** Decodes an echo reply. Undefined for all other messages. `data` is a view of `message`. */
export function decodeEchoReply(family: IpFamily, message: Buffer): DecodedEcho | undefined {
  if (message.length < ECHO_HEADER_BYTES || message[0] !== ECHO_TYPES[family].reply || message[1] !== 0)
    return undefined;
  return {
    id: message.readUInt16BE(4),
    sequence: message.readUInt16BE(6),
    data: message.subarray(ECHO_HEADER_BYTES),
  };
}

const TCP = 6;
const TCP_HEADER_BYTES = 20;
const ACK = 0x10;

/**
 * A TCP segment without data whose numbers the peer does not expect, so that it answers with its own (RFC 9293, 3.10.7.4). Connection tracking lets it
 * pass if both numbers are behind the true ones. That holds in one of the rounds 0 to 3, because they combine opposite points of the number circle.
 */
export function tickleAck(
  from: IpAddress,
  fromPort: number,
  to: IpAddress,
  toPort: number,
  round: number,
): Buffer {
  const segment = smallBuffer(TCP_HEADER_BYTES);
  segment.writeUInt16BE(fromPort, 0);
  segment.writeUInt16BE(toPort, 2);
  segment[4] = (round & 1) << 7; // sequence number
  segment[8] = (round & 2) << 6; // acknowledgement number
  segment[12] = (TCP_HEADER_BYTES / 4) << 4;
  segment[13] = ACK;
  segment.writeUInt16BE(0xffff, 14); // window
  const pseudo = [from.bytes, to.bytes, Buffer.of(0, TCP, 0, TCP_HEADER_BYTES)];
  segment.writeUInt16BE(internetChecksum([...pseudo, segment]), 16);
  return segment;
}

/** Removes the IPv4 header, which raw sockets deliver. Undefined if the packet is truncated. */
export function withoutIpv4Header(packet: Buffer): Buffer | undefined {
  const headerBytes = ((packet[0] ?? 0) & 0x0f) * 4;
  return headerBytes < 20 || packet.length < headerBytes ? undefined : packet.subarray(headerBytes);
}

/** The Internet checksum (RFC 1071): the one's complement sum of 16-bit words. All parts but the last must have an even length. */
export function internetChecksum(parts: readonly Buffer[]): number {
  let sum = 0;
  for (const part of parts) {
    for (let at = 0; at < part.length; at += 2) {
      sum += ((part[at] ?? 0) << 8) | (part[at + 1] ?? 0);
    }
  }
  while (sum > 0xffff) sum = (sum & 0xffff) + Math.floor(sum / 0x10000);
  return ~sum & 0xffff;
}
