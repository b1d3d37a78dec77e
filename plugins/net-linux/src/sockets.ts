// Sockets that Node does not offer: ICMP echo, and UDP sockets bound to one interface.
import { randomInt } from "node:crypto";
import {
  type EchoReply,
  type EchoSocket,
  type IpFamily,
  type Logger,
  SystoleError,
  type UdpSocketOptions,
} from "@systole/sdk";
import { decodeEchoReply, encodeEchoRequest, withoutIpv4Header } from "./packet-formats.js";
import { type IpAddress, parseIp } from "./ip-address.js";
import { callFailed, Errno, errnoText, interfaceNotFound } from "./network-errors.js";
import {
  AF_INET,
  AF_INET6,
  intOption,
  ipOfSocketAddress,
  ipSocketAddress,
  type Libc,
  MAX_SOCKET_ADDRESS_BYTES,
  SOCK_CLOEXEC,
  SOCK_DGRAM,
  SOCK_NONBLOCK,
  SOCK_RAW,
  SOL_SOCKET,
} from "./libc.js";
import { findInterface, type Rtnetlink } from "./rtnetlink.js";

const IPPROTO_ICMP = 1;
const IPPROTO_ICMPV6 = 58;
const SOL_RAW = 255;
const ICMP_FILTER = 1;
const ICMPV6_FILTER = 1;
const BUFFER_BYTES = 65_536;
const MAX_DATAGRAMS_AT_ONCE = 64;
const MAX_ERRORS_IN_A_ROW = 1000;

/**
 * Opens a socket for ICMP echo: an unprivileged ping socket if the kernel permits one (net.ipv4.ping_group_range; on Debian not even to root),
 * otherwise a raw socket. Throws `NETWORK_UNSUPPORTED` if neither can be opened.
 */
export function openEchoSocket(
  libc: Libc,
  family: IpFamily,
  log: Logger,
  onClose: (echo: NativeEcho) => void,
): NativeEcho {
  const domain = family === 4 ? AF_INET : AF_INET6;
  const protocol = family === 4 ? IPPROTO_ICMP : IPPROTO_ICMPV6;
  const ping = libc.socket(domain, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
  if (ping >= 0) return new NativeEcho({ libc, family, fd: ping, kind: "ping", log, onClose });
  const raw = libc.socket(domain, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
  if (raw < 0) throw callFailed("NETWORK_UNSUPPORTED", "open an ICMP socket", -raw);
  // A raw socket receives all ICMP packets of the host. The filter accepts only echo replies.
  if (family === 4) libc.setOption(raw, SOL_RAW, ICMP_FILTER, intOption(~1));
  else libc.setOption(raw, IPPROTO_ICMPV6, ICMPV6_FILTER, onlyEchoReplies());
  return new NativeEcho({ libc, family, fd: raw, kind: "raw", log, onClose });
}

interface OpenedEcho {
  readonly libc: Libc;
  readonly family: IpFamily;
  readonly fd: number;
  /** For a ping socket, the kernel chooses the identifier and delivers only matching replies. */
  readonly kind: "ping" | "raw";
  readonly log: Logger;
  readonly onClose: (echo: NativeEcho) => void;
}

export class NativeEcho implements EchoSocket {
  readonly #socket: OpenedEcho;
  readonly #id = randomInt(0x10000);
  readonly #buffer = Buffer.alloc(BUFFER_BYTES);
  readonly #from = Buffer.alloc(MAX_SOCKET_ADDRESS_BYTES);
  readonly #listeners = new Set<(reply: EchoReply) => void>();
  readonly #stopPolling: () => void;
  #open = true;
  #errors = 0;

  constructor(socket: OpenedEcho) {
    this.#socket = socket;
    this.#stopPolling = socket.libc.whenReadable(socket.fd, () => this.#drain());
  }

  /** Rejects with `TRANSPORT_SEND_FAILED`. */
  async send(address: string, sequence: number, data: Uint8Array): Promise<void> {
    // A busy daemon keeps sending, but may not return to its event loop for seconds. Unread replies would make the host seem dead.
    this.#drain();
    const { libc, fd, family } = this.#socket;
    const doing = `send an echo request to ${address}`;
    const ip = parseIp(address);
    if (ip?.family !== family || !this.#open) {
      const reason = this.#open ? `the destination is not an IPv${family} address` : "the socket is closed";
      throw new SystoleError("TRANSPORT_SEND_FAILED", `cannot ${doing}: ${reason}`);
    }
    const request = encodeEchoRequest(family, this.#id, sequence, data);
    const to = ipSocketAddress(ip, 0);
    let sent = libc.send(fd, request, to);
    // This call may report an ICMP error of an earlier request, so it is repeated once.
    if (sent === -Errno.EHOSTUNREACH || sent === -Errno.EINTR) sent = libc.send(fd, request, to);
    if (sent < 0) throw callFailed("TRANSPORT_SEND_FAILED", doing, -sent);
  }

  onReply(listener: (reply: EchoReply) => void): void {
    this.#listeners.add(listener);
  }

  async close(): Promise<void> {
    if (!this.#open) return;
    this.#open = false;
    this.#listeners.clear();
    this.#stopPolling();
    this.#socket.libc.close(this.#socket.fd);
    this.#socket.onClose(this);
  }

  #drain(): void {
    const { libc, fd, log } = this.#socket;
    for (let datagrams = 0; this.#open && datagrams < MAX_DATAGRAMS_AT_ONCE; datagrams += 1) {
      const received = libc.receive(fd, this.#buffer, this.#from);
      if (received === -Errno.EAGAIN || received === -Errno.EINTR) return;
      if (received >= 0) {
        this.#errors = 0;
        this.#deliver(this.#buffer.subarray(0, received));
      } else if ((this.#errors += 1) > MAX_ERRORS_IN_A_ROW) {
        log.error("network.echo-failed", { error: errnoText(-received) });
        void this.close();
      }
    }
  }

  #deliver(packet: Buffer): void {
    const { kind, family } = this.#socket;
    const message = kind === "raw" && family === 4 ? withoutIpv4Header(packet) : packet;
    const echo = message === undefined ? undefined : decodeEchoReply(family, message);
    if (echo === undefined || (kind === "raw" && echo.id !== this.#id)) return;
    const from = ipOfSocketAddress(this.#from);
    const reply = { from, sequence: echo.sequence, data: Uint8Array.from(echo.data) };
    for (const listener of this.#listeners) listener(reply);
  }
}

/** A struct icmp6_filter. A set bit blocks a type; 129 is the echo reply. */
function onlyEchoReplies(): Buffer {
  const filter = Buffer.alloc(32, 0xff);
  filter.writeUInt32LE(~(1 << (129 & 31)) >>> 0, (129 >> 5) * 4);
  return filter;
}

const SO_REUSEADDR = 2;
const SO_REUSEPORT = 15;
const SO_BINDTODEVICE = 25;
const IPPROTO_IPV6 = 41;
const IPV6_V6ONLY = 26;
const NO_PERMISSION: readonly number[] = [Errno.EPERM, Errno.EACCES];

/**
 * Opens a UDP socket that receives and sends on one interface only. Returns undefined if this process may not bind to an interface. Throws
 * `INTERFACE_NOT_FOUND` or `TRANSPORT_START_FAILED`.
 */
export function openBoundUdp(
  libc: Libc,
  rtnetlink: Rtnetlink,
  options: UdpSocketOptions,
): number | undefined {
  const ip = localAddress(options);
  const link = findInterface(rtnetlink, options.interface);
  const doing = `open a UDP socket on ${link.name}, port ${options.port}`;
  const fd = libc.socket(ip.family === 4 ? AF_INET : AF_INET6, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) throw callFailed("TRANSPORT_START_FAILED", doing, -fd);
  const steps = [
    () => libc.setOption(fd, SOL_SOCKET, SO_REUSEADDR, intOption(1)),
    () => libc.setOption(fd, SOL_SOCKET, SO_REUSEPORT, intOption(1)),
    () => libc.setOption(fd, SOL_SOCKET, SO_BINDTODEVICE, Buffer.from(`${link.name}\0`)),
    () => (ip.family === 6 ? libc.setOption(fd, IPPROTO_IPV6, IPV6_V6ONLY, intOption(1)) : 0),
    () => libc.bind(fd, ipSocketAddress(ip, options.port, link.index)),
  ];
  for (const [index, step] of steps.entries()) {
    const result = step();
    if (result >= 0) continue;
    libc.close(fd);
    if (-result === Errno.ENODEV) throw interfaceNotFound(link.name);
    if (index < steps.length - 1 && NO_PERMISSION.includes(-result)) return undefined;
    throw callFailed("TRANSPORT_START_FAILED", doing, -result);
  }
  return fd;
}

function localAddress(options: UdpSocketOptions): IpAddress {
  const wildcard = options.family === 4 ? "0.0.0.0" : "::";
  const ip = parseIp(options.address ?? wildcard);
  if (ip?.family !== options.family) {
    throw new SystoleError(
      "TRANSPORT_START_FAILED",
      `${options.address} is not an IPv${options.family} address`,
    );
  }
  return ip;
}
