// The functions of the C library that this plugin calls through koffi, and socket addresses in the layout of the kernel.
import { createRequire } from "node:module";
import { errorText, SystoleError } from "@systole/sdk/errors";
import { formatIp, type IpAddress } from "./ip-address.js";

type Koffi = typeof import("koffi");

/**
 * System calls. Each returns zero or more on success, and the negated errno on failure. All are non-blocking, except `receive` on a socket without
 * SOCK_NONBLOCK.
 */
export interface Libc {
  socket(domain: number, type: number, protocol: number): number;
  bind(fd: number, address: Buffer): number;
  /** Writes the socket's own address to `into`. */
  localAddress(fd: number, into: Buffer): number;
  setOption(fd: number, level: number, option: number, value: Buffer): number;
  /** Attaches a classic BPF program (8 bytes per instruction). Packets that it does not accept never reach the socket. */
  attachFilter(fd: number, program: Buffer): number;
  send(fd: number, bytes: Uint8Array, to: Buffer): number;
  /** Returns the number of bytes received into `into`. Writes the sender's socket address to `from`, if given. */
  receive(fd: number, into: Buffer, from?: Buffer): number;
  close(fd: number): number;
  /** Runs this thread before all ordinary ones (SCHED_RR). Processes that it starts do not inherit this. */
  becomeRealTime(priority: number): number;
  /** Calls `callback` whenever `fd` may be readable. The returned function ends this, without closing `fd`. */
  whenReadable(fd: number, callback: () => void): () => void;
}

let loaded: Libc | undefined;

/** Loads koffi once per process. Throws `NETWORK_UNSUPPORTED`. */
export function loadLibc(): Libc {
  try {
    return (loaded ??= bindLibc(createRequire(import.meta.url)("koffi") as Koffi));
  } catch (cause) {
    const [reason] = errorText(cause).split("\n");
    const message = `net-linux needs the npm package koffi, which does not load (${reason}); install it again on this machine`;
    throw new SystoleError("NETWORK_UNSUPPORTED", message, { cause });
  }
}

function bindLibc(koffi: Koffi): Libc {
  const library = koffi.load(null);
  const kernelAnswer = (call: unknown): ((...args: unknown[]) => number) => {
    return (...args) => {
      const result = Number((call as (...args: unknown[]) => number | bigint)(...args));
      return result < 0 ? -koffi.errno() : result;
    };
  };
  const declare = (prototype: string) => kernelAnswer(library.func(prototype));
  const socket = declare("int socket(int domain, int type, int protocol)");
  const bind = declare("int bind(int fd, const uint8_t *address, uint32_t length)");
  const getsockname = declare("int getsockname(int fd, uint8_t *address, uint8_t *length)");
  const setsockopt = declare(
    "int setsockopt(int fd, int level, int name, const uint8_t *value, uint32_t length)",
  );
  // struct sock_fprog. It has no name here, because koffi allows each name only once per process.
  const filterProgram = koffi.struct({ length: "uint16_t", program: "uint8_t *" });
  const setFilter = library.func("setsockopt", "int", [
    "int",
    "int",
    "int",
    koffi.pointer(filterProgram),
    "uint32_t",
  ]);
  const attachFilter = kernelAnswer(setFilter);
  const sendto = declare(
    "int64_t sendto(int fd, const uint8_t *bytes, size_t length, int flags, const uint8_t *to, uint32_t toLength)",
  );
  const recvfrom = declare(
    "int64_t recvfrom(int fd, uint8_t *into, size_t length, int flags, uint8_t *from, uint8_t *fromLength)",
  );
  const close = declare("int close(int fd)");
  const setScheduler = declare("int sched_setscheduler(int thread, int policy, const uint8_t *parameters)");
  const fromLength = Buffer.alloc(4);
  return {
    socket,
    bind: (fd, address) => bind(fd, address, address.length),
    localAddress: (fd, into) => getsockname(fd, into, wordOf(into.length)),
    setOption: (fd, level, option, value) => setsockopt(fd, level, option, value, value.length),
    attachFilter: (fd, program) =>
      attachFilter(
        fd,
        SOL_SOCKET,
        SO_ATTACH_FILTER,
        { length: program.length / 8, program },
        SOCK_FPROG_BYTES,
      ),
    send: (fd, bytes, to) => sendto(fd, bytes, bytes.length, MSG_NOSIGNAL, to, to.length),
    receive: (fd, into, from) => {
      if (from === undefined) return recvfrom(fd, into, into.length, 0, null, null);
      fromLength.writeUInt32LE(from.length, 0);
      return recvfrom(fd, into, into.length, 0, from, fromLength);
    },
    close,
    becomeRealTime: (priority) => setScheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, wordOf(priority)),
    whenReadable: (fd, callback) =>
      isInMainThread() ? pollByLoop(koffi, fd, callback) : pollByTimer(callback),
  };
}

/** Loads `node:worker_threads` only if a descriptor is watched, which the guard never does. */
function isInMainThread(): boolean {
  return process.getBuiltinModule("node:worker_threads").isMainThread;
}

function wordOf(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value);
  return bytes;
}

const SCHED_RR = 2;
const SCHED_RESET_ON_FORK = 0x40000000;
export const SOL_SOCKET = 1;
const SO_ATTACH_FILTER = 26;
const SOCK_FPROG_BYTES = 16;
const MSG_NOSIGNAL = 0x4000;
const LOOK_EVERY_MS = 10;
/** Keeps a reference to the poll handles: koffi has only weak ones, and a collected handle would stop polling. */
const pinned = new Set<object>();

function pollByLoop(koffi: Koffi, fd: number, callback: () => void): () => void {
  let closed = false;
  // koffi calls back outside of Node's callback scope, where promises would not continue and an exception would be lost. `setImmediate` runs the
  // callback in a proper scope, before the loop polls again.
  const onEvent = (status: unknown): void => {
    setImmediate(() => {
      if (closed) return;
      callback();
      // libuv stops polling after an error. Reading the socket has cleared the error, so polling starts again.
      if (typeof status === "number" && status !== 0 && !closed) handle.start({ readable: true }, onEvent);
    });
  };
  const handle = koffi.node.poll(fd, { readable: true }, onEvent);
  pinned.add(handle);
  return () => {
    if (closed) return;
    closed = true;
    pinned.delete(handle);
    handle.close();
  };
}

/** Used in workers: terminating a worker while koffi 3.3 polls would crash the whole process. */
function pollByTimer(callback: () => void): () => void {
  const timer = setInterval(callback, LOOK_EVERY_MS);
  return () => clearInterval(timer);
}

export const AF_INET = 2;
export const AF_INET6 = 10;
export const NETLINK_NETFILTER = 12;
export const AF_NETLINK = 16;
export const AF_PACKET = 17;
export const SOCK_DGRAM = 2;
export const SOCK_RAW = 3;
export const SOCK_NONBLOCK = 0o4000;
export const SOCK_CLOEXEC = 0o2000000;
/** Large enough for all address families used here. */
export const MAX_SOCKET_ADDRESS_BYTES = 28;

/** A sockaddr_in or sockaddr_in6. The scope is used for IPv6 link-local addresses only. */
export function ipSocketAddress(ip: IpAddress, port: number, scopeIndex = 0): Buffer {
  const address = Buffer.alloc(ip.family === 4 ? 16 : 28);
  address.writeUInt16LE(ip.family === 4 ? AF_INET : AF_INET6, 0);
  address.writeUInt16BE(port, 2);
  address.set(ip.bytes, ip.family === 4 ? 4 : 8);
  if (ip.family === 6 && isLinkLocal(ip)) address.writeUInt32LE(scopeIndex, 24);
  return address;
}

/** The text of the IP address in a sockaddr_in or sockaddr_in6. */
export function ipOfSocketAddress(address: Buffer): string {
  return formatIp(address.readUInt16LE(0) === AF_INET ? address.subarray(4, 8) : address.subarray(8, 24));
}

/** A sockaddr_nl. `groups` is the bit mask of multicast groups to join; 0 addresses the kernel. */
export function netlinkSocketAddress(groups: number): Buffer {
  const address = Buffer.alloc(12);
  address.writeUInt16LE(AF_NETLINK, 0);
  address.writeUInt32LE(groups, 8);
  return address;
}

/** A sockaddr_ll: the interface and protocol of Ethernet frames. */
export function packetSocketAddress(interfaceIndex: number, etherType: number): Buffer {
  const address = Buffer.alloc(20);
  address.writeUInt16LE(AF_PACKET, 0);
  address.writeUInt16BE(etherType, 2);
  address.writeInt32LE(interfaceIndex, 4);
  return address;
}

export function intOption(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32LE(value, 0);
  return bytes;
}

function isLinkLocal(ip: IpAddress): boolean {
  return (
    (ip.bytes[0] === 0xfe && ((ip.bytes[1] ?? 0) & 0xc0) === 0x80) ||
    (ip.bytes[0] === 0xff && ((ip.bytes[1] ?? 0) & 0x0f) === 2)
  );
}

/** Opens a socket that does not block, and receives the events of netlink's `groups`. Returns it, or a negative errno. */
export function subscribeToNetlink(libc: Libc, protocol: number, groups: number): number {
  const fd = libc.socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, protocol);
  if (fd < 0) return fd;
  const bound = libc.bind(fd, netlinkSocketAddress(groups));
  if (bound >= 0) return fd;
  libc.close(fd);
  return bound;
}

const SO_SNDBUF = 7;
const SO_RCVBUF = 8;
const SO_SNDBUFFORCE = 32;
const SO_RCVBUFFORCE = 33;
/** Room for about 5000 events or frames, which the kernel takes only while they wait. */
const LARGE_BUFFER_BYTES = 2 * 1024 * 1024;

/** Without the capability NET_ADMIN, `net.core.rmem_max` is the limit. */
export function enlargeReceiveBuffer(libc: Libc, fd: number): void {
  const size = intOption(LARGE_BUFFER_BYTES);
  if (libc.setOption(fd, SOL_SOCKET, SO_RCVBUFFORCE, size) < 0)
    libc.setOption(fd, SOL_SOCKET, SO_RCVBUF, size);
}

export function enlargeSendBuffer(libc: Libc, fd: number): void {
  const size = intOption(LARGE_BUFFER_BYTES);
  if (libc.setOption(fd, SOL_SOCKET, SO_SNDBUFFORCE, size) < 0)
    libc.setOption(fd, SOL_SOCKET, SO_SNDBUF, size);
}
