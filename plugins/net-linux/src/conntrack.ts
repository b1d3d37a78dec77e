// The kernel's connection tracking, through ctnetlink: lists the TCP connections that it translates (DNAT, redirect), and deletes stale entries.
import { readdirSync, readFileSync } from "node:fs";
import type { IpFamily } from "@systole/sdk";
import { formatIp, type IpAddress, parseIp } from "./ip-address.js";
import { AF_INET, AF_INET6, type Libc, NETLINK_NETFILTER } from "./libc.js";
import { decodeAttributes, encodeAttribute, encodeNumberAttribute } from "./netlink-messages.js";
import { Rtnetlink } from "./rtnetlink.js";
import { counterFile } from "./counter-file.js";

export interface End {
  readonly address: string;
  readonly port: number;
}

export interface Translation {
  readonly client: End;
  /** The address and port to which the client has connected. */
  readonly address: string;
  readonly port: number;
  /** Where the kernel sends the connection. */
  readonly server: End;
  /** The client as the server sees it. */
  readonly seenClient: End;
}

const SETTINGS = "/proc/sys/net/netfilter";
/** IPCTNL_MSG_CT_GET and IPCTNL_MSG_CT_DELETE of the subsystem NFNL_SUBSYS_CTNETLINK. */
const CT_GET = 0x101;
const CT_DELETE = 0x102;
const NFGENMSG_BYTES = 4;
const NESTED = 0x8000;
const CTA_TUPLE_ORIG = 1;
const CTA_TUPLE_REPLY = 2;
const CTA_STATUS = 3;
const CTA_PROTOINFO = 4;
const CTA_TIMEOUT = 7;
const CTA_ID = 12;
const CTA_FILTER = 25;
const CTA_STATUS_MASK = 26;
const CTA_TUPLE_IP = 1;
const CTA_TUPLE_PROTO = 2;
const CTA_IP = { 4: { source: 1, destination: 2 }, 6: { source: 3, destination: 4 } } as const;
const CTA_PROTO_NUM = 1;
const CTA_PROTO_PORT = { source: 2, destination: 3 } as const;
const CTA_PROTOINFO_TCP = 1;
const CTA_PROTOINFO_TCP_STATE = 1;
const CTA_PROTOINFO_TCP_FLAGS_ORIGINAL = 4;
const IP_CT_TCP_FLAG_BE_LIBERAL = 0x08;
const IP_CT_TCP_FLAG_MAXACK_SET = 0x20;
/** TIME_WAIT and CLOSE. */
const CLOSED_STATES: readonly number[] = [7, 8];
const CTA_FILTER_ORIG_FLAGS = 1;
const FILTER_BY_DESTINATION = 0x2;
const FILTER_BY_PROTOCOL = 0x8;
const IPS_DST_NAT = 0x20;
const IPPROTO_TCP = 6;

/** The states 1 to 6 of the kernel. After the first FIN, data may still be on its way in both directions. */
export const OPEN_TRACKED_STATES: readonly string[] = [
  "SYN_SENT",
  "SYN_RECV",
  "ESTABLISHED",
  "FIN_WAIT",
  "CLOSE_WAIT",
  "LAST_ACK",
];

const trackedCount = counterFile(`${SETTINGS}/nf_conntrack_count`, 16);

/** Ask this before any request, which would load the kernel's modules for tracking. */
export function tracksConnections(): boolean {
  return Number(trackedCount()) > 0;
}

function readSetting(name: string): number {
  return Number(readFileSync(`${SETTINGS}/${name}`, "latin1"));
}

/** The open connections that were made to one of `addresses`. Rejects with `NETWORK_UNSUPPORTED`. */
export async function listTracked(
  libc: Libc,
  addresses: ReadonlySet<string>,
): Promise<readonly Translation[]> {
  const netlink = new Rtnetlink(libc, NETLINK_NETFILTER);
  const found: Translation[] = [];
  try {
    for (const [family, alike] of Map.groupBy(addresses, (one): IpFamily => (one.includes(":") ? 6 : 4))) {
      const only = family === 4 && alike.length === 1 ? parseIp(alike.join())?.bytes : undefined;
      await netlink.dumpInParts(CT_GET, encodeRequest(family, only), ({ body }) => {
        const translation = decodeEntry(body, family);
        if (translation !== undefined && addresses.has(translation.address)) found.push(translation);
      });
    }
    return found;
  } finally {
    netlink.close();
  }
}

/**
 * Linux filters by tuple since 5.8 and by status since 5.15; older kernels ignore the filter. It can have one address, `only`, which must not be
 * one of IPv6, because many kernels invert that comparison and list all other entries.
 */
function encodeRequest(family: IpFamily, only: Buffer | undefined): Buffer {
  const protocol = nested(CTA_TUPLE_PROTO, encodeAttribute(CTA_PROTO_NUM, Uint8Array.of(IPPROTO_TCP)));
  const address =
    only === undefined ? [] : [nested(CTA_TUPLE_IP, encodeAttribute(CTA_IP[4].destination, only))];
  const flags = FILTER_BY_PROTOCOL | (only === undefined ? 0 : FILTER_BY_DESTINATION);
  const status = Uint8Array.of(0, 0, 0, IPS_DST_NAT);
  return Buffer.concat([
    Uint8Array.of(family === 4 ? AF_INET : AF_INET6, 0, 0, 0),
    nested(CTA_TUPLE_ORIG, ...address, protocol),
    nested(CTA_FILTER, encodeNumberAttribute(CTA_FILTER_ORIG_FLAGS, flags)),
    encodeAttribute(CTA_STATUS, status),
    encodeAttribute(CTA_STATUS_MASK, status),
  ]);
}

/** Checks the status, for kernels that ignore the filter, and the state. */
function decodeEntry(body: Buffer, family: IpFamily): Translation | undefined {
  const entry = decodeAttributes(body.subarray(NFGENMSG_BYTES));
  if (((entry.get(CTA_STATUS)?.[3] ?? 0) & IPS_DST_NAT) === 0) return undefined;
  const tcp = inside(inside(entry, CTA_PROTOINFO), CTA_PROTOINFO_TCP);
  const state = tcp.get(CTA_PROTOINFO_TCP_STATE)?.[0] ?? 0;
  if (OPEN_TRACKED_STATES[state - 1] === undefined) return undefined;
  const [original, reply] = [
    decodeTuple(entry, CTA_TUPLE_ORIG, family),
    decodeTuple(entry, CTA_TUPLE_REPLY, family),
  ];
  if (reply === undefined || original === undefined) return undefined;
  return {
    client: original.source,
    ...original.destination,
    server: reply.source,
    seenClient: reply.destination,
  };
}

function decodeTuple(
  entry: ReadonlyMap<number, Buffer>,
  type: number,
  family: IpFamily,
): { readonly source: End; readonly destination: End } | undefined {
  const tuple = inside(entry, type);
  const [addresses, ports] = [inside(tuple, CTA_TUPLE_IP), inside(tuple, CTA_TUPLE_PROTO)];
  const [source, destination] = (["source", "destination"] as const).map((end) => {
    const [bytes, port] = [addresses.get(CTA_IP[family][end]), ports.get(CTA_PROTO_PORT[end])];
    if (bytes?.length !== (family === 4 ? 4 : 16) || port?.length !== 2) return undefined;
    return { address: formatIp(bytes), port: port.readUInt16BE(0) };
  });
  return source && destination && { source, destination };
}

/** Each packet that an entry accepts sets its time limit to one of these, in seconds. */
export function readTcpTimeouts(): readonly number[] {
  return readdirSync(SETTINGS)
    .filter((name) => name.startsWith("nf_conntrack_tcp_timeout_"))
    .map(readSetting);
}

/** The two ends of a TCP connection. */
export interface Tuple {
  readonly peer: IpAddress;
  readonly peerPort: number;
  readonly local: IpAddress;
  readonly localPort: number;
}

/** Deletes the entry of `tuple` if it is closed, or has accepted no packet since `sinceMs` of `performance.now()`. The time that this takes does not depend on the size of the table. */
export function deleteStaleEntry(
  netlink: Rtnetlink,
  tuple: Tuple,
  sinceMs: number,
  timeouts: readonly number[],
): void {
  const request = encodeTuple(tuple);
  const answer = netlink.get(CT_GET, request);
  const [message] = answer.ok ? answer.messages : [];
  if (message === undefined) return;
  const entry = decodeAttributes(message.body.subarray(NFGENMSG_BYTES));
  const id = entry.get(CTA_ID);
  if (id !== undefined && isStale(entry, performance.now() - sinceMs, timeouts))
    netlink.change(CT_DELETE, 0, Buffer.concat([request, encodeAttribute(CTA_ID, id)]));
}

function isStale(entry: ReadonlyMap<number, Buffer>, idleMs: number, timeouts: readonly number[]): boolean {
  const tcp = inside(inside(entry, CTA_PROTOINFO), CTA_PROTOINFO_TCP);
  if (CLOSED_STATES.includes(tcp.get(CTA_PROTOINFO_TCP_STATE)?.[0] ?? 0)) return true;
  // An entry that conntrackd has copied from the former owner keeps its connection alive. Such an entry checks no sequence numbers, or has seen none.
  const flags = tcp.get(CTA_PROTOINFO_TCP_FLAGS_ORIGINAL)?.[0] ?? 0;
  if ((flags & IP_CT_TCP_FLAG_BE_LIBERAL) !== 0 || (flags & IP_CT_TCP_FLAG_MAXACK_SET) === 0) return false;
  // The time that is left is rounded down. The shortest limit from which it can have run down gives the least time without a packet.
  const left = entry.get(CTA_TIMEOUT)?.readUInt32BE(0) ?? Infinity;
  const limit = Math.min(...timeouts.filter((seconds) => seconds >= left));
  return Number.isFinite(limit) && (limit - left - 1) * 1000 > idleMs;
}

function encodeTuple({ peer, peerPort, local, localPort }: Tuple): Buffer {
  const port = (type: number, value: number): Buffer =>
    encodeAttribute(type, Uint8Array.of(value >> 8, value));
  const { source, destination } = CTA_IP[local.family];
  return Buffer.concat([
    Uint8Array.of(local.family === 4 ? AF_INET : AF_INET6, 0, 0, 0),
    nested(
      CTA_TUPLE_ORIG,
      nested(CTA_TUPLE_IP, encodeAttribute(source, peer.bytes), encodeAttribute(destination, local.bytes)),
      nested(
        CTA_TUPLE_PROTO,
        encodeAttribute(CTA_PROTO_NUM, Uint8Array.of(IPPROTO_TCP)),
        port(CTA_PROTO_PORT.source, peerPort),
        port(CTA_PROTO_PORT.destination, localPort),
      ),
    ),
  ]);
}

function nested(type: number, ...parts: readonly Buffer[]): Buffer {
  return encodeAttribute(type | NESTED, Buffer.concat(parts));
}

function inside(attributes: ReadonlyMap<number, Buffer>, type: number): ReadonlyMap<number, Buffer> {
  return decodeAttributes(attributes.get(type) ?? Buffer.alloc(0));
}
