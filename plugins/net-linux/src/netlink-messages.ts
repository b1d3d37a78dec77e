// Encodes and decodes rtnetlink messages: the header, attributes, links, addresses and routes. For little-endian hosts only.
import type { HeldAddress, NetworkInterface } from "@systole/sdk";
import { type CheckedAddress, formatIp, type IpAddress, OWNER_TAG, ownerOfTag } from "./ip-address.js";

export const NLM_F_REQUEST = 0x1;
export const NLM_F_ACK = 0x4;
export const NLM_F_DUMP_INTERRUPTED = 0x10;
export const NLM_F_DUMP = 0x300;
export const NLM_F_REPLACE = 0x100;
export const NLM_F_CREATE_EXCLUSIVE = 0x600;
const NLM_F_CAPPED = 0x100;
const NLM_F_ACK_TLVS = 0x200;

export const NLMSG_ERROR = 2;
export const NLMSG_DONE = 3;

const HEADER_BYTES = 16;
const NLMSGERR_ATTR_MSG = 1;

/** Zeros from Node's pool, which for a few bytes is several times faster than `Buffer.alloc`. */
export function smallBuffer(bytes: number): Buffer {
  return Buffer.allocUnsafe(bytes).fill(0);
}

export interface NetlinkMessage {
  readonly type: number;
  readonly flags: number;
  readonly sequence: number;
  readonly body: Buffer;
}

export function encodeMessage(message: NetlinkMessage): Buffer {
  return encodeMessages([message]);
}

/** One datagram with all messages. The length of each body must be a multiple of 4. */
export function encodeMessages(messages: readonly NetlinkMessage[]): Buffer {
  const bytes = Buffer.alloc(messages.reduce((sum, { body }) => sum + HEADER_BYTES + body.length, 0));
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  let at = 0;
  for (const { type, flags, sequence, body } of messages) {
    view.setUint32(at, HEADER_BYTES + body.length, true);
    view.setUint16(at + 4, type, true);
    view.setUint16(at + 6, flags, true);
    view.setUint32(at + 8, sequence, true);
    bytes.set(body, at + HEADER_BYTES);
    at += HEADER_BYTES + body.length;
  }
  return bytes;
}

/** Gives the messages of a datagram from `encodeMessages` consecutive sequence numbers. */
export function numberMessages(bytes: Buffer, first: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  for (let at = 0, sequence = first; at < bytes.length; at += view.getUint32(at, true), sequence += 1)
    view.setUint32(at + 8, sequence, true);
}

/** Decodes the messages of one datagram, up to the first one that is truncated. The bodies are views of `bytes`. */
export function decodeMessages(bytes: Buffer): NetlinkMessage[] {
  const messages: NetlinkMessage[] = [];
  let at = 0;
  while (at + HEADER_BYTES <= bytes.length) {
    const length = bytes.readUInt32LE(at);
    if (length < HEADER_BYTES || at + length > bytes.length) break;
    messages.push({
      type: bytes.readUInt16LE(at + 4),
      flags: bytes.readUInt16LE(at + 6),
      sequence: bytes.readUInt32LE(at + 8),
      body: bytes.subarray(at + HEADER_BYTES, at + length),
    });
    at += padded(length);
  }
  return messages;
}

export function encodeAttribute(type: number, value: Uint8Array): Buffer {
  const attribute = smallBuffer(padded(4 + value.length));
  attribute.writeUInt16LE(4 + value.length, 0);
  attribute.writeUInt16LE(type, 2);
  attribute.set(value, 4);
  return attribute;
}

export function encodeTextAttribute(type: number, text: string): Buffer {
  return encodeAttribute(type, Buffer.from(`${text}\0`));
}

export function encodeNumberAttribute(type: number, value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value, 0);
  return encodeAttribute(type, bytes);
}

/** The attributes by type, without the flag bits. If one is repeated, the last value is used. */
export function decodeAttributes(bytes: Buffer): Map<number, Buffer> {
  const attributes = new Map<number, Buffer>();
  let at = 0;
  while (at + 4 <= bytes.length) {
    const length = bytes.readUInt16LE(at);
    if (length < 4 || at + length > bytes.length) break;
    attributes.set(bytes.readUInt16LE(at + 2) & 0x3fff, bytes.subarray(at + 4, at + length));
    at += padded(length);
  }
  return attributes;
}

export function attributeText(value: Buffer | undefined): string | undefined {
  if (value === undefined) return undefined;
  const end = value.indexOf(0);
  return value.toString("utf8", 0, end < 0 ? value.length : end);
}

export function attributeNumber(value: Buffer | undefined): number | undefined {
  return value === undefined || value.length < 4 ? undefined : value.readUInt32LE(0);
}

/** Decodes an acknowledgement. `errno` is 0 on success. `text` is the kernel's explanation, if it sent one. */
export function decodeAcknowledgement(message: NetlinkMessage): { errno: number; text?: string } {
  const { body, flags } = message;
  if (body.length < 4) return { errno: 0 };
  const errno = Math.abs(body.readInt32LE(0));
  if ((flags & NLM_F_ACK_TLVS) === 0 || body.length < 4 + HEADER_BYTES) return { errno };
  // The answer contains the header of the request, and its body too unless the flag NLM_F_CAPPED is set.
  const echoed = (flags & NLM_F_CAPPED) === 0 ? body.readUInt32LE(4) : HEADER_BYTES;
  const text = attributeText(decodeAttributes(body.subarray(4 + padded(echoed))).get(NLMSGERR_ATTR_MSG));
  return text === undefined ? { errno } : { errno, text };
}

/** Rounds up to a multiple of 4. Not with bit operations, because a length near 2^32 would become a small one. */
function padded(length: number): number {
  return Math.ceil(length / 4) * 4;
}

// Links: struct ifinfomsg and its attributes.

export const RTM_NEWLINK = 16;
export const RTM_DELLINK = 17;
export const RTM_GETLINK = 18;

const AF_UNSPEC = 0;
const IFF_UP = 0x1;
const IFF_LOOPBACK = 0x8;
const IFF_RUNNING = 0x40;
const IFLA_ADDRESS = 1;
const IFLA_IFNAME = 3;
const IFLA_MTU = 4;
const IFLA_MASTER = 10;
const IFLA_EXT_MASK = 29;
const RTEXT_FILTER_SKIP_STATS = 0x8;
const LINK_HEADER_BYTES = 16;

/** The body of RTM_GETLINK, for one interface or for a list of all. */
export function encodeLinkRequest(name?: string): Buffer {
  return Buffer.concat([
    Buffer.alloc(LINK_HEADER_BYTES),
    encodeNumberAttribute(IFLA_EXT_MASK, RTEXT_FILTER_SKIP_STATS),
    ...(name === undefined ? [] : [encodeTextAttribute(IFLA_IFNAME, name)]),
  ]);
}

/**
 * Decodes an RTM_NEWLINK or RTM_DELLINK. Undefined if it is malformed or belongs to a bridge port (another family): the RTM_DELLINK of a bridge port
 * does not mean that the interface is gone.
 */
export function decodeLink(message: NetlinkMessage): NetworkInterface | undefined {
  const { body } = message;
  if (body.length < LINK_HEADER_BYTES || body[0] !== AF_UNSPEC) return undefined;
  const flags = body.readUInt32LE(8);
  const attributes = decodeAttributes(body.subarray(LINK_HEADER_BYTES));
  const name = attributeText(attributes.get(IFLA_IFNAME));
  if (name === undefined) return undefined;
  const mac = attributes.get(IFLA_ADDRESS);
  const mtu = attributes.get(IFLA_MTU);
  const master = attributeNumber(attributes.get(IFLA_MASTER));
  const loopback = (flags & IFF_LOOPBACK) !== 0;
  return {
    name,
    index: body.readInt32LE(4),
    up: (flags & IFF_UP) !== 0,
    running: (flags & IFF_RUNNING) !== 0,
    loopback,
    ...(mac?.length === 6 && !loopback && { mac: formatMac(mac) }),
    ...(mtu?.length === 4 && { mtu: mtu.readUInt32LE() }),
    ...(master !== undefined && { master }),
  };
}

export function formatMac(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(":");
}

/** The six bytes of a hardware address such as `aa:bb:cc:dd:ee:ff`. */
export function parseMac(text: string): Buffer {
  return Buffer.from(text.split(":").map((part) => Number.parseInt(part, 16)));
}

// Addresses: struct ifaddrmsg and its attributes.

export const RTM_NEWADDR = 20;
export const RTM_DELADDR = 21;
export const RTM_GETADDR = 22;

const AF_INET = 2;
const AF_INET6 = 10;
const IFA_F_NODAD = 0x02;
const IFA_F_DADFAILED = 0x08;
const IFA_F_NOPREFIXROUTE = 0x200;
const RT_SCOPE_UNIVERSE = 0;
const RT_SCOPE_HOST = 254;
const IFA_ADDRESS = 1;
const IFA_LOCAL = 2;
const IFA_LABEL = 3;
const IFA_BROADCAST = 4;
const IFA_CACHEINFO = 6;
const IFA_FLAGS = 8;
const IFA_PROTO = 11;
const FOREVER = 0xffffffff;
const ADDRESS_HEADER_BYTES = 8;
/** That of an IPv4 address with the longest label, or of an IPv6 address, with all other attributes. */
const MAX_ADDRESS_BODY_BYTES = 88;
const OWNER = Uint8Array.of(OWNER_TAG);
const WITHOUT_ROUTE = new Uint8Array(Uint32Array.of(IFA_F_NODAD | IFA_F_NOPREFIXROUTE).buffer);

/**
 * The body of RTM_NEWADDR. An IPv6 address is added without duplicate address detection, because a takeover cannot wait for it. Kernels that do not
 * know the owner's tag ignore it.
 */
export function encodeNewAddress(
  address: CheckedAddress,
  interfaceIndex: number,
  owner: "systole" | undefined,
): Buffer {
  const { lifetimeSeconds = FOREVER } = address;
  const preferredSeconds = preferredLifetime(address);
  const hasEnd = lifetimeSeconds !== FOREVER || preferredSeconds !== FOREVER;
  const body = new AddressBody(address, interfaceIndex, address.ip.family === 6 ? IFA_F_NODAD : 0);
  if (address.label !== undefined) body.add(IFA_LABEL, Buffer.from(`${address.label}\0`));
  if (address.broadcast !== undefined) body.add(IFA_BROADCAST, address.broadcast.bytes);
  if (hasEnd) body.add(IFA_CACHEINFO, cacheInfo(preferredSeconds, lifetimeSeconds));
  if (address.addsNoRoute === true) body.add(IFA_FLAGS, WITHOUT_ROUTE);
  if (owner !== undefined) body.add(IFA_PROTO, OWNER);
  return body.bytes();
}

/** The body of RTM_DELADDR. */
export function encodeDeleteAddress(address: CheckedAddress, interfaceIndex: number): Buffer {
  return new AddressBody(address, interfaceIndex, 0).bytes();
}

/** The body of an RTM_GETADDR that lists the addresses of both families. */
export function encodeAddressDump(): Buffer {
  return Buffer.alloc(ADDRESS_HEADER_BYTES);
}

/** Decodes an RTM_NEWADDR or RTM_DELADDR. Undefined for other families and malformed messages. */
export function decodeAddress(
  message: NetlinkMessage,
  interfaceName: (index: number) => string | undefined,
): HeldAddress | undefined {
  const { body } = message;
  if (body.length < ADDRESS_HEADER_BYTES) return undefined;
  const family = body[0] === AF_INET ? 4 : body[0] === AF_INET6 ? 6 : undefined;
  const name = interfaceName(body.readUInt32LE(4));
  const attributes = decodeAttributes(body.subarray(ADDRESS_HEADER_BYTES));
  // On a point-to-point interface, IFA_ADDRESS is the address of the other end.
  const bytes = attributes.get(IFA_LOCAL) ?? attributes.get(IFA_ADDRESS);
  if (family === undefined || name === undefined || bytes?.length !== (family === 4 ? 4 : 16))
    return undefined;
  const label = attributeText(attributes.get(IFA_LABEL));
  const broadcast = attributes.get(IFA_BROADCAST);
  const lifetimeSeconds = attributeNumber(attributes.get(IFA_CACHEINFO)?.subarray(4)) ?? FOREVER;
  const flags = attributeNumber(attributes.get(IFA_FLAGS)) ?? body[2] ?? 0;
  return {
    address: formatIp(bytes),
    family,
    prefixLength: body[1] ?? 0,
    interface: name,
    ...(label !== undefined && label !== name && { label }),
    ...(broadcast?.length === 4 && { broadcast: formatIp(broadcast) }),
    ...(family === 6 && (flags & IFA_F_DADFAILED) !== 0 && { duplicate: true }),
    ...(family === 6 && (flags & IFA_F_NOPREFIXROUTE) !== 0 && { addsNoRoute: true }),
    ...(lifetimeSeconds !== FOREVER && { lifetimeMs: lifetimeSeconds * 1000 }),
    ...ownerOfTag(attributes.get(IFA_PROTO)?.[0]),
  };
}

/**
 * How long the kernel may choose the address as the source of new connections, in seconds. For IPv6 this is 0, so that the machine's own connections
 * do not use a cluster address and break when it moves. For IPv4 the kernel uses the first address of a subnet anyway.
 */
function preferredLifetime({ ip, lifetimeSeconds = FOREVER }: CheckedAddress): number {
  return ip.family === 6 ? 0 : lifetimeSeconds;
}

/** A struct ifa_cacheinfo with the preferred and the valid lifetime. */
function cacheInfo(preferredSeconds: number, validSeconds: number): Buffer {
  const info = smallBuffer(16);
  info.writeUInt32LE(preferredSeconds, 0);
  info.writeUInt32LE(validSeconds, 4);
  return info;
}

/** A struct ifaddrmsg and its attributes. They share one buffer, because making a buffer takes longer than filling it. */
class AddressBody {
  readonly #bytes = smallBuffer(MAX_ADDRESS_BODY_BYTES);
  #length = ADDRESS_HEADER_BYTES;

  constructor({ ip, prefixLength }: CheckedAddress, interfaceIndex: number, flags: number) {
    const bytes = this.#bytes;
    bytes[0] = ip.family === 4 ? AF_INET : AF_INET6;
    bytes[1] = prefixLength;
    bytes[2] = flags;
    bytes[3] = ip.family === 4 && ip.bytes[0] === 127 ? RT_SCOPE_HOST : RT_SCOPE_UNIVERSE;
    bytes.writeUInt32LE(interfaceIndex, 4);
    this.add(IFA_LOCAL, ip.bytes);
    this.add(IFA_ADDRESS, ip.bytes);
  }

  add(type: number, value: Uint8Array): void {
    // The length and the type have 16 bits each, of which the upper 8 stay 0.
    this.#bytes[this.#length] = 4 + value.length;
    this.#bytes[this.#length + 2] = type;
    this.#bytes.set(value, this.#length + 4);
    this.#length += padded(4 + value.length);
  }

  bytes(): Buffer {
    return this.#bytes.subarray(0, this.#length);
  }
}

// Routes: struct rtmsg and its attributes.

export const RTM_NEWROUTE = 24;
export const RTM_GETROUTE = 26;

const RTM_F_FIB_MATCH = 0x2000;
const RTN_BLACKHOLE = 6;
const RTN_PROHIBIT = 8;
const RTA_DST = 1;
const RTA_OIF = 4;
const RTA_GATEWAY = 5;
const RTA_PREFSRC = 7;
const RTA_MULTIPATH = 9;
const RTA_VIA = 18;
const ROUTE_HEADER_BYTES = 12;

/**
 * The body of RTM_GETROUTE. `decided` asks for the route that the kernel would use, `matched` for the table entry it comes from. Only that entry has
 * the prefix length.
 */
export function encodeRouteRequest(destination: IpAddress, answer: "decided" | "matched"): Buffer {
  const header = Buffer.alloc(ROUTE_HEADER_BYTES);
  header[0] = destination.family === 4 ? AF_INET : AF_INET6;
  header[1] = destination.bytes.length * 8;
  header.writeUInt32LE(answer === "matched" ? RTM_F_FIB_MATCH : 0, 8);
  return Buffer.concat([header, encodeAttribute(RTA_DST, destination.bytes)]);
}

export interface DecodedRoute {
  readonly prefixLength: number;
  readonly interfaceIndex?: number;
  readonly source?: string;
  /** True for a route through a gateway or over several paths. */
  readonly indirect: boolean;
}

/** Decodes an RTM_NEWROUTE. Undefined if it is malformed, or if the destination is unreachable. */
export function decodeRoute(message: NetlinkMessage): DecodedRoute | undefined {
  const { body } = message;
  if (body.length < ROUTE_HEADER_BYTES) return undefined;
  const kind = body[7] ?? 0;
  if (kind >= RTN_BLACKHOLE && kind <= RTN_PROHIBIT) return undefined;
  const attributes = decodeAttributes(body.subarray(ROUTE_HEADER_BYTES));
  const interfaceIndex = attributeNumber(attributes.get(RTA_OIF));
  const source = attributes.get(RTA_PREFSRC);
  return {
    prefixLength: body[1] ?? 0,
    ...(interfaceIndex !== undefined && { interfaceIndex }),
    ...((source?.length === 4 || source?.length === 16) && { source: formatIp(source) }),
    indirect: [RTA_GATEWAY, RTA_VIA, RTA_MULTIPATH].some((type) => attributes.has(type)),
  };
}
