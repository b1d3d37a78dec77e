// Parses the address of a resource: heartbeat's notation `IP[/MASKBITS[/NIC[/BCAST]]]` or `IP/MASKBITS/BCAST`, or named parameters. Each address gets
// one canonical spelling, so that addresses can be compared as text.
import { isIP, SocketAddress } from "node:net";
import type { IpFamily, ResourceSpec } from "@systole/sdk";

/** The longest interface name or label, in bytes: IFNAMSIZ without the final zero. */
const MAX_NAME_BYTES = 15;

export interface WantedAddress extends IpText {
  /** Undefined: the prefix length of the connected network. */
  readonly prefixLength?: number;
  /** Undefined: the interface that is in the address's network. */
  readonly interface?: string;
  /** An alias such as `eth0:0`. IPv4 only. */
  readonly label?: string;
  /** Undefined: the last address of the network. */
  readonly broadcast?: string;
}

/** `problem` is a sentence for the operator. */
export type Parsed<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly problem: string };

/** Parses `IP[/MASKBITS[/NIC[/BCAST]]]` or `IP/MASKBITS/BCAST`. Never throws. */
export function parseAddressText(text: string): Parsed<WantedAddress> {
  const parts = splitAddressText(text);
  return parts.ok ? checkParts(parts.value) : parts;
}

/** The parts of an address as written. */
export interface AddressParts {
  readonly address: string;
  readonly prefix: string | undefined;
  readonly nic: string | undefined;
  readonly broadcast: string | undefined;
}

/** Splits the text into its parts. As in heartbeat, a third part that begins with a digit is the broadcast address. */
export function splitAddressText(text: string): Parsed<AddressParts> {
  const [address = "", prefix, third, fourth, ...rest] = text.split("/");
  if (rest.length > 0)
    return refuse(`${text} has more than four parts; write IP/MASKBITS/INTERFACE/BROADCAST`);
  const thirdIsBroadcast = third !== undefined && /^\d/u.test(third);
  if (thirdIsBroadcast && fourth !== undefined) {
    return refuse(`the third part of ${text} must be an interface, but ${third} begins with a digit`);
  }
  const [nic, broadcast] = thirdIsBroadcast ? [undefined, third] : [third, fourth];
  return { ok: true, value: { address, prefix, nic, broadcast } };
}

/** Checks the parts in order and returns the first problem. */
export function checkParts(parts: AddressParts): Parsed<WantedAddress> {
  const ip = canonicalAddress(parts.address);
  if (ip === undefined) return refuse(`${quoted(parts.address)} is not an IPv4 or IPv6 address`);
  if (!canBeHeld(ip)) return refuse(`${ip.address} cannot be the address of a host; use another one`);
  const prefixLength = parts.prefix === undefined ? undefined : parsePrefix(parts.prefix, ip);
  if (typeof prefixLength === "string") return refuse(prefixLength);
  const nic = parts.nic === undefined ? undefined : parseNic(parts.nic);
  if (typeof nic === "string") return refuse(nic);
  const broadcast = parts.broadcast === undefined ? undefined : canonicalAddress(parts.broadcast);
  if (parts.broadcast !== undefined) {
    if (ip.family === 6)
      return refuse(
        `${ip.address} is an IPv6 address, which has no broadcast address; remove the broadcast address`,
      );
    if (broadcast?.family !== 4) return refuse(`${quoted(parts.broadcast)} is not an IPv4 broadcast address`);
  }
  return {
    ok: true,
    value: {
      ...ip,
      ...(prefixLength !== undefined && { prefixLength }),
      ...(nic !== undefined && { interface: nic.interface }),
      // IPv6 addresses have no label. For them, the alias only names the interface.
      ...(nic?.label !== undefined && ip.family === 4 && { label: nic.label }),
      ...(broadcast !== undefined && { broadcast: broadcast.address }),
    },
  };
}

function parsePrefix(text: string, ip: IpText): number | string {
  const bits = ip.family === 4 ? 32 : 128;
  if (/^\d{1,3}$/u.test(text) && Number(text) >= 1 && Number(text) <= bits) return Number(text);
  const fromMask = ip.family === 4 ? prefixOfMask(text) : undefined;
  return fromMask === undefined
    ? `${quoted(text)} is not a prefix length from 1 to ${bits}`
    : `${text} is a netmask; write the prefix length ${fromMask} instead`;
}

/** The prefix length of a netmask such as `255.255.255.0`. Undefined if the text is not a netmask. */
export function prefixOfMask(text: string): number | undefined {
  const mask = canonicalAddress(text);
  if (mask?.family !== 4) return undefined;
  const bits = mask.address
    .split(".")
    .map((byte) => Number(byte).toString(2).padStart(8, "0"))
    .join("");
  return /^1+0*$/u.test(bits) ? bits.lastIndexOf("1") + 1 : undefined;
}

function parseNic(text: string): { interface: string; label?: string } | string {
  const [name = "", alias, ...rest] = text.split(":");
  if (name === "") return `${quoted(text)} is not the name of an interface`;
  if (rest.length > 0 || alias === "" || /[\s/]/u.test(text)) {
    return `${quoted(text)} is not the name of an interface or alias such as eth0:0`;
  }
  if (Buffer.byteLength(text) > MAX_NAME_BYTES) {
    return `${text} is too long; names of interfaces and aliases have at most ${MAX_NAME_BYTES} characters`;
  }
  return alias === undefined ? { interface: name } : { interface: name, label: text };
}

function canBeHeld(ip: IpText): boolean {
  if (ip.family === 6) return ip.address !== "::" && !ip.address.startsWith("ff");
  const first = Number(ip.address.split(".")[0]);
  return first > 0 && first < 224;
}

function refuse(problem: string): { ok: false; problem: string } {
  return { ok: false, problem };
}

function quoted(text: string): string {
  return text === "" ? "(empty text)" : JSON.stringify(text);
}

interface IpText {
  /** The canonical spelling. */
  readonly address: string;
  readonly family: IpFamily;
}

/** Undefined if `text` is not an address or has a zone. */
export function canonicalAddress(text: string): IpText | undefined {
  const family = isIP(text);
  if ((family !== 4 && family !== 6) || text.includes("%")) return undefined;
  // An IPv4 address has only one valid spelling.
  return {
    address: family === 4 ? text : new SocketAddress({ address: text, family: "ipv6" }).address,
    family,
  };
}

/** The last address of an IPv4 network. Undefined for prefixes of 31 and 32 bits, which have no broadcast address. */
export function broadcastOf(address: string, prefixLength: number): string | undefined {
  if (prefixLength > 30) return undefined;
  return address
    .split(".")
    .map((byte, index) => {
      const hostBits = 8 - Math.min(Math.max(prefixLength - index * 8, 0), 8);
      return Number(byte) | (2 ** hostBits - 1);
    })
    .join(".");
}

const PARAMETERS = ["ip", "cidr_netmask", "nic", "broadcast"];

const parsed = new WeakMap<ResourceSpec, Parsed<WantedAddress>>();

/** Reads the argument, and completes it with the parameters. `cidr_netmask` is a prefix length or a netmask. Never throws. */
export function wantedAddress(resource: ResourceSpec): Parsed<WantedAddress> {
  const wanted = parsed.get(resource) ?? parseResource(resource);
  parsed.set(resource, wanted);
  return wanted;
}

function parseResource({ args, parameters }: ResourceSpec): Parsed<WantedAddress> {
  const unknown = Object.keys(parameters).find((name) => !PARAMETERS.includes(name));
  if (unknown !== undefined) {
    return {
      ok: false,
      problem: `unknown parameter ${unknown}; the parameters are ${PARAMETERS.join(", ")}`,
    };
  }
  if (args.length > 1) {
    return {
      ok: false,
      problem: `the resource has ${args.length} arguments; write a single one, such as 10.0.0.1/24/eth0`,
    };
  }
  const mask = parameters["cidr_netmask"];
  const named: AddressParts = {
    address: parameters["ip"] ?? "",
    prefix: mask === undefined ? undefined : (prefixOfMask(mask)?.toString() ?? mask),
    nic: parameters["nic"],
    broadcast: parameters["broadcast"],
  };
  const [text] = args;
  if (text === undefined) return checkParts(named);
  const written = splitAddressText(text);
  if (!written.ok) return written;
  const { address, prefix, nic, broadcast } = written.value;
  if (
    named.address !== "" &&
    canonicalAddress(named.address)?.address !== canonicalAddress(address)?.address
  ) {
    return {
      ok: false,
      problem: `the argument has address ${address}, but the parameter ip has ${named.address}; remove one of them`,
    };
  }
  return checkParts({
    address,
    prefix: prefix ?? named.prefix,
    nic: nic ?? named.nic,
    broadcast: broadcast ?? named.broadcast,
  });
}
