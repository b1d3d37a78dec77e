// Converts IP addresses between text and bytes, and decides which addresses are refused, how Systole marks its own, and
// which other addresses of a subnet must be restored.
import { readFileSync, writeFileSync } from "node:fs";
import { isIPv4, isIPv6, SocketAddress } from "node:net";
import type { AddressSpec, HeldAddress, IpFamily } from "@systole/sdk";
import { addressFailed, interfaceNotFound } from "./network-errors.js";

export interface IpAddress {
  readonly family: IpFamily;
  /** 4 or 16 bytes in network order. Shared, and never changed. */
  readonly bytes: Buffer;
  /** The canonical form. */
  readonly text: string;
}

/** Each operation on an address parses it, so the results are kept. */
const parsedIps = new Map<string, IpAddress>();
const MAX_PARSED = 16_384;

/** Undefined if `text` is not an address, or has a zone or a prefix length. */
export function parseIp(text: string): IpAddress | undefined {
  const known = parsedIps.get(text);
  const bytes = known === undefined ? bytesOf(text) : undefined;
  if (bytes === undefined) return known;
  if (parsedIps.size >= MAX_PARSED) parsedIps.clear();
  const ip: IpAddress = { family: bytes.length === 4 ? 4 : 6, bytes, text: formatIp(bytes) };
  parsedIps.set(text, ip);
  return ip;
}

function bytesOf(text: string): Buffer | undefined {
  if (isIPv4(text)) return Buffer.from(text.split(".").map(Number));
  if (!isIPv6(text) || text.includes("%")) return undefined;
  const [head = "", tail] = withHexTail(text).split("::");
  const front = groups(head);
  const back = groups(tail ?? "");
  const middle = tail === undefined ? [] : Array<number>(8 - front.length - back.length).fill(0);
  const bytes = Buffer.alloc(16);
  [...front, ...middle, ...back].forEach((group, index) => bytes.writeUInt16BE(group, index * 2));
  return bytes;
}

/** The canonical text of an address of 4 or 16 bytes. */
export function formatIp(bytes: Uint8Array): string {
  if (bytes.length === 4) return `${bytes[0]}.${bytes[1]}.${bytes[2]}.${bytes[3]}`;
  const address = bytes.toHex().replaceAll(/(.{4})(?!$)/gu, "$1:");
  return new SocketAddress({ address, family: "ipv6" }).address;
}

/** The canonical text, or `text` itself if it is not an address. A zone stays. */
export function canonicalIp(text: string): string {
  const address = withoutZone(text);
  return (parseIp(address)?.text ?? address) + text.slice(address.length);
}

export function familyOf(address: string): IpFamily {
  return address.includes(":") ? 6 : 4;
}

export function withoutZone(address: string): string {
  return address.includes("%") ? address.slice(0, address.indexOf("%")) : address;
}

/** The interface in `fe80::1%eth0`. */
export function zoneOf(address: string): string | undefined {
  return address.includes("%") ? address.slice(address.indexOf("%") + 1) : undefined;
}

/** How many leading bits are equal. */
export function commonBits(a: Buffer, b: Buffer): number {
  const at = a.findIndex((byte, index) => byte !== b[index]);
  return at < 0 ? a.length * 8 : at * 8 + Math.clz32((a[at] ?? 0) ^ (b[at] ?? 0)) - 24;
}

function groups(text: string): number[] {
  return text === "" ? [] : text.split(":").map((group) => Number.parseInt(group, 16));
}

/** Converts `::ffff:10.0.0.1` to `::ffff:a00:1`. */
function withHexTail(text: string): string {
  const start = text.lastIndexOf(":") + 1;
  const tail = text.slice(start);
  if (!tail.includes(".")) return text;
  const [a = 0, b = 0, c = 0, d = 0] = tail.split(".").map(Number);
  return `${text.slice(0, start)}${((a << 8) | b).toString(16)}:${((c << 8) | d).toString(16)}`;
}

/**
 * Marks addresses that Systole has added (IFA_PROTO, Linux 5.18 and later), so that it recognises them after a crash. 83 is the letter S. The kernel
 * itself uses 1 to 3. The numbers of routing daemons (bird 12, zebra 11, ospf 188) mark routes, not addresses.
 */
export const OWNER_TAG = 83;

export function ownerOfTag(tag: number | undefined): { readonly owner?: "systole" } {
  return tag === OWNER_TAG ? { owner: "systole" } : {};
}

/** The longest interface name or label, in bytes: IFNAMSIZ without the final zero. */
const MAX_INTERFACE_NAME_BYTES = 15;

export interface CheckedAddress {
  readonly ip: IpAddress;
  /** The canonical text of `ip`. */
  readonly address: string;
  readonly prefixLength: number;
  readonly interface: string;
  readonly label?: string | undefined;
  readonly broadcast?: IpAddress | undefined;
  /** Undefined: the address has no lifetime and stays until it is removed. */
  readonly lifetimeSeconds?: number | undefined;
  readonly addsNoRoute?: boolean | undefined;
}

/** The kernel stores lifetimes in whole seconds, in 32 bits. All ones mean that there is no lifetime. */
const MAX_LIFETIME_SECONDS = 0xfffffffe;

/** Checks an address before it is given to the kernel. Throws `ADDRESS_FAILED` or `INTERFACE_NOT_FOUND`. */
export function checkAddress(spec: AddressSpec): CheckedAddress {
  const refuse = (reason: string): Error => addressFailed(`use address ${spec.address}`, reason);
  const ip = parseIp(spec.address);
  if (ip === undefined) throw refuse("it is not an IPv4 or IPv6 address");
  const bits = ip.family === 4 ? 32 : 128;
  if (!Number.isInteger(spec.prefixLength) || spec.prefixLength < 0 || spec.prefixLength > bits) {
    throw refuse(`its prefix length ${spec.prefixLength} is not between 0 and ${bits}`);
  }
  checkInterfaceName(spec.interface);
  if (spec.label !== undefined) {
    if (ip.family === 6) throw refuse("an IPv6 address cannot have a label");
    if (!spec.label.startsWith(spec.interface)) {
      throw refuse(`its label ${spec.label} does not begin with ${spec.interface}`);
    }
    if (Buffer.byteLength(spec.label) > MAX_INTERFACE_NAME_BYTES) {
      throw refuse(`its label ${spec.label} is longer than ${MAX_INTERFACE_NAME_BYTES} bytes`);
    }
  }
  const broadcast = spec.broadcast === undefined ? undefined : parseIp(spec.broadcast);
  if (spec.broadcast !== undefined && (ip.family !== 4 || broadcast?.family !== 4)) {
    throw refuse(`${spec.broadcast} cannot be its broadcast address`);
  }
  const lifetimeSeconds = spec.lifetimeMs === undefined ? undefined : spec.lifetimeMs / 1000;
  if (lifetimeSeconds !== undefined && !isLifetime(lifetimeSeconds)) {
    throw refuse(`its lifetime of ${spec.lifetimeMs} ms is not a multiple of 1000 ms`);
  }
  return {
    ip,
    address: ip.text,
    prefixLength: spec.prefixLength,
    interface: spec.interface,
    label: spec.label,
    broadcast,
    lifetimeSeconds,
    addsNoRoute: ip.family === 6 ? spec.addsNoRoute : undefined,
  };
}

/** As `checkAddress`, where only the address and its interface matter. */
export function checkPlace({
  address,
  interface: name,
}: Pick<AddressSpec, "address" | "interface">): CheckedAddress {
  return checkAddress({ address, interface: name, prefixLength: 0 });
}

function isLifetime(seconds: number): boolean {
  return Number.isInteger(seconds) && seconds >= 1 && seconds <= MAX_LIFETIME_SECONDS;
}

/** Many addresses have the same interface. */
let lastValidName: string | undefined;

/** Refuses names that no interface can have, because names are used in command lines and paths. Throws `INTERFACE_NOT_FOUND`. */
export function checkInterfaceName(name: string): void {
  if (name === lastValidName) return;
  const bytes = Buffer.byteLength(name);
  if (
    bytes === 0 ||
    bytes > MAX_INTERFACE_NAME_BYTES ||
    /[\s/\0]/u.test(name) ||
    /^(-|\.{1,2}$)/u.test(name)
  ) {
    throw interfaceNotFound(name);
  }
  lastValidName = name;
}

const SHORTEST_LIFETIME_MS = 1000;

/**
 * Enables `promote_secondaries` on an interface before an address is added. Without it, Linux removes all IPv4 addresses of a subnet and their routes
 * together with the first one, so that the host could lose its own address when the daemon, the guard or the kernel removes the cluster's. The
 * setting stays; systemd enables it by default. Returns whether it is in effect.
 */
export function promoteSecondaries(interfaceName: string): boolean {
  const pathOf = (name: string): string => `/proc/sys/net/ipv4/conf/${name}/promote_secondaries`;
  const isSet = (name: string): boolean => readFileSync(pathOf(name), "latin1").trim() !== "0";
  let isSetForAll = false;
  try {
    isSetForAll = isSet("all");
    if (!isSet(interfaceName)) writeFileSync(pathOf(interfaceName), "1\n");
    return true;
  } catch {
    // Not writable in most containers. `lostNeighbours` then finds the addresses to restore. If the interface is missing, the next call reports it.
    return isSetForAll;
  }
}

/** Whether a switch of IPv6 is on for an interface. False if it cannot be read. */
export function isIpv6Set(interfaceName: string, setting: "disable_ipv6" | "forwarding"): boolean {
  try {
    return readFileSync(`/proc/sys/net/ipv6/conf/${interfaceName}/${setting}`, "latin1").trim() === "1";
  } catch {
    return false;
  }
}

type Place = Pick<AddressSpec, "address" | "prefixLength" | "interface">;

/** Identifies an entry of the kernel's table of addresses. */
export function placeKey({ address, prefixLength, interface: name }: Place): string {
  return `${address}/${prefixLength} ${name}`;
}

/** The addresses of the same subnets that the kernel has removed together with `removed`, and that must be added again. */
export function lostNeighbours(
  removed: readonly Place[],
  before: readonly HeldAddress[],
  after: readonly HeldAddress[],
): HeldAddress[] {
  const subnetOf = (one: Place): string => {
    const network = Math.floor(
      (parseIp(one.address)?.bytes.readUInt32BE() ?? 0) / 2 ** (32 - one.prefixLength),
    );
    return placeKey({ ...one, address: String(network) });
  };
  const accounted = new Set([...removed, ...after].map(placeKey));
  const subnets = new Set(removed.map(subnetOf));
  const lost = before.filter(
    (held) => held.family === 4 && !accounted.has(placeKey(held)) && subnets.has(subnetOf(held)),
  );
  // The kernel rounds the remaining lifetime down to whole seconds, possibly to 0.
  return lost.map((held) =>
    held.lifetimeMs === undefined
      ? held
      : { ...held, lifetimeMs: Math.max(held.lifetimeMs, SHORTEST_LIFETIME_MS) },
  );
}
