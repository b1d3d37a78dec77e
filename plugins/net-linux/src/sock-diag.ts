// Requests for the kernel's TCP sockets (sock_diag), and the addresses in its answers.
import type { IpFamily } from "@systole/sdk";
import { commonBits, formatIp, type IpAddress } from "./ip-address.js";
import { AF_INET, AF_INET6 } from "./libc.js";
import { decodeAttributes, encodeAttribute } from "./netlink-messages.js";

export const NETLINK_SOCK_DIAG = 4;
export const SOCK_DIAG_BY_FAMILY = 20;
export const SOCK_DESTROY = 21;
export const IPPROTO_TCP = 6;
export const ESTABLISHED = 1;
/** The size of struct inet_diag_sockid. */
export const ID_BYTES = 48;
const INET_DIAG_REQ_BYTECODE = 1;
const INET_DIAG_BC_S_COND = 7;
const INET_DIAG_INFO = 2;
/** Sizes of struct inet_diag_msg, and of struct tcp_info in Linux 4.6, which added the last field that is read. */
const MESSAGE_BYTES = 72;
const INFO_BYTES = 160;

/** Bit masks: the states of the sockets, and what is reported besides struct inet_diag_msg. */
export interface Query {
  readonly states: number;
  readonly extensions: number;
}

export const WITH_INFO: Query = { states: 1 << ESTABLISHED, extensions: 1 << (INET_DIAG_INFO - 1) };

/** The struct tcp_info of an answer to `WITH_INFO`. A socket in TIME-WAIT has none. */
export function tcpInfoOf(message: Buffer): Buffer | undefined {
  const info = decodeAttributes(message.subarray(MESSAGE_BYTES)).get(INET_DIAG_INFO);
  return info !== undefined && info.length >= INFO_BYTES ? info : undefined;
}

/** Requests for the sockets of these addresses, and of others that begin with the same bits. An IPv6 socket can have connections of IPv4. */
export function dumpRequests(
  query: Query,
  ips: readonly IpAddress[],
): readonly { readonly family: IpFamily; readonly request: Buffer }[] {
  return [...Map.groupBy(ips, ({ family }) => family)].flatMap(([family, alike]) => {
    const filter = encodeAttribute(INET_DIAG_REQ_BYTECODE, localAddressFilter(family, alike));
    return (family === 4 ? [AF_INET, AF_INET6] : [AF_INET6]).map((domain) => ({
      family,
      request: Buffer.concat([encodeRequest(query, domain), filter]),
    }));
  });
}

/** A struct inet_diag_req_v2. */
export function encodeRequest(
  { states, extensions }: Query,
  domain: number,
  id: Buffer = Buffer.alloc(ID_BYTES),
): Buffer {
  return Buffer.from([domain, IPPROTO_TCP, extensions, 0, states & 0xff, states >> 8, 0, 0, ...id]);
}

/** A struct inet_diag_bc_op with a struct inet_diag_hostcond for any port. A jump to its end accepts the socket, and one beyond its end does not. */
function localAddressFilter(family: IpFamily, ips: readonly IpAddress[]): Buffer {
  const bytes = ips[0]?.bytes ?? Buffer.alloc(0);
  const prefixLength = ips.reduce((least, ip) => Math.min(least, commonBits(bytes, ip.bytes)), Infinity);
  const length = 12 + bytes.length;
  const operation = [INET_DIAG_BC_S_COND, length, length + 4, 0];
  const condition = [family === 4 ? AF_INET : AF_INET6, prefixLength, 0, 0, 0xff, 0xff, 0xff, 0xff];
  return Buffer.from([...operation, ...condition, ...bytes]);
}

/** The address of one end in a struct inet_diag_msg. */
export function addressAt(message: Buffer, end: "local" | "peer"): string {
  const at = end === "local" ? 8 : 24;
  return formatIp(message.subarray(at, at + (message[0] === AF_INET ? 4 : 16))).replace(
    /^::ffff:(?=\d+\.)/u,
    "",
  );
}
