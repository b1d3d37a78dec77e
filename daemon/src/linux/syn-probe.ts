// Asks a TCP port with half a handshake: SYN, and a reset when the answer has come. The service never accepts the connection, so it logs nothing.
// This needs no privilege: with TCP_DEFER_ACCEPT a client's kernel holds its ACK back for 200 ms, and a close with SO_LINGER 0 sends the reset.
import { isIPv6 } from "node:net";
import { constants } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { type ProbeResult, PROBE_MS } from "../kit/machine.js";
import { loadKoffi } from "./koffi.js";

/** The same error, if it comes sooner, is a firewall's. */
const ARP_MS = 900;
const LONGEST_PAUSE_MS = 40;

const [AF_INET, AF_INET6] = [2, 10];
const STREAM_NONBLOCK_CLOEXEC = 1 | 0o4000 | 0o2000000;
const [SOL_SOCKET, SO_ERROR, SO_LINGER, IPPROTO_TCP, TCP_DEFER_ACCEPT] = [1, 4, 13, 6, 9];
const [IPPROTO_IP, IP_RECVERR, IPPROTO_IPV6, IPV6_RECVERR] = [0, 11, 41, 25];
const MSG_ERRQUEUE = 0x2000;
const POLLOUT = 4;
const { EINPROGRESS, ECONNREFUSED, EHOSTUNREACH, EACCES } = constants.errno;

function load() {
  const koffi = loadKoffi();
  const libc = koffi.load("libc.so.6");
  return {
    errno: (): number => koffi.errno(),
    socket: libc.func("int socket(int, int, int)"),
    setsockopt: libc.func("int setsockopt(int, int, int, const void *, uint32_t)"),
    getsockopt: libc.func("int getsockopt(int, int, int, void *, void *)"),
    pton: libc.func("int inet_pton(int, const char *, void *)"),
    connect: libc.func("int connect(int, const void *, uint32_t)"),
    recv: libc.func("long recv(int, void *, unsigned long, int)"),
    poll: libc.func("int poll(void *, unsigned long, int)"),
    close: libc.func("int close(int)"),
  };
}
type Libc = ReturnType<typeof load>;
let loaded: Libc | undefined;

/** Never rejects. */
export async function probe(address: string, port: number): Promise<ProbeResult> {
  const libc = (loaded ??= load());
  const family = isIPv6(address) ? AF_INET6 : AF_INET;
  const socket: number = libc.socket(family, STREAM_NONBLOCK_CLOEXEC, 0);
  if (socket < 0) return "unknown";
  using cleanup = new DisposableStack();
  cleanup.defer(() => libc.close(socket));
  libc.setsockopt(socket, IPPROTO_TCP, TCP_DEFER_ACCEPT, Int32Array.of(1), 4);
  libc.setsockopt(socket, SOL_SOCKET, SO_LINGER, Int32Array.of(1, 0), 8);
  // A reset and ICMP's "port unreachable" give the same error. Only the latter leaves an entry in the error queue.
  const errorQueue = family === AF_INET ? [IPPROTO_IP, IP_RECVERR] : [IPPROTO_IPV6, IPV6_RECVERR];
  libc.setsockopt(socket, ...errorQueue, Int32Array.of(1), 4);
  // struct sockaddr_in, or sockaddr_in6.
  const target = Buffer.from(Uint16Array.from({ length: 14 }, (_, at) => (at === 0 ? family : 0)).buffer);
  target.writeUInt16BE(port, 2);
  if (libc.pton(family, address, target.subarray(family === AF_INET ? 4 : 8)) !== 1) return "unknown";
  const isBegun = libc.connect(socket, target, target.length) === 0 || libc.errno() === EINPROGRESS;
  return isBegun ? await outcome(libc, socket) : "unknown";
}

async function outcome(libc: Libc, socket: number): Promise<ProbeResult> {
  const beganMs = performance.now();
  // struct pollfd: the descriptor, and then two shorts.
  const polled = Int32Array.of(socket, 0);
  new Int16Array(polled.buffer)[2] = POLLOUT;
  for (let pauseMs = 1; libc.poll(polled, 1, 0) <= 0; pauseMs = Math.min(2 * pauseMs, LONGEST_PAUSE_MS)) {
    if (performance.now() - beganMs > PROBE_MS) return "silent";
    await sleep(pauseMs, undefined, { ref: false });
  }
  const error = Int32Array.of(0);
  libc.getsockopt(socket, SOL_SOCKET, SO_ERROR, error, Int32Array.of(4));
  if (error[0] === 0) return "open";
  if (error[0] === EHOSTUNREACH && performance.now() - beganMs > ARP_MS) return "absent";
  if (![ECONNREFUSED, EHOSTUNREACH, EACCES].includes(error[0] ?? 0)) return "unknown";
  return libc.recv(socket, Buffer.alloc(1), 1, MSG_ERRQUEUE) >= 0 ? "rejected" : "refused";
}
