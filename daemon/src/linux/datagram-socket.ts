// Sends datagrams to a Unix domain socket through koffi and the C library, because Node.js does not support such sockets.
import { loadKoffi } from "./koffi.js";

export interface DatagramSocket {
  /** Returns the error as a sentence, or undefined. Never blocks. */
  send(message: string | Uint8Array): string | undefined;
  close(): void;
}

type NumberCall = (...args: unknown[]) => number | bigint;

const AF_UNIX = 1;
const SOCK_DGRAM_CLOEXEC = 2 | 0o2000000;
/** MSG_DONTWAIT and MSG_NOSIGNAL: a receiver that hangs must not block this node. */
const FLAGS = 0x40 | 0x4000;
/** `sun_path` of a socket address. */
const LONGEST_PATH_BYTES = 107;

/** `path`: that of a file, or `@` and a name in the abstract namespace. Throws if no socket can be opened. */
export function openDatagramSocket(path: string): DatagramSocket {
  const koffi = loadKoffi();
  const library = koffi.load("libc.so.6");
  const socket = library.func("int socket(int domain, int type, int protocol)") as NumberCall;
  const sendto = library.func(
    "int64_t sendto(int fd, const uint8_t *bytes, size_t length, int flags, const uint8_t *to, uint32_t toLength)",
  ) as NumberCall;
  const close = library.func("int close(int fd)") as NumberCall;
  const address = unixAddress(path);
  const descriptor = Number(socket(AF_UNIX, SOCK_DGRAM_CLOEXEC, 0));
  if (descriptor < 0) throw new Error("no socket of the Unix family can be opened");
  return {
    send: (message) => {
      const bytes = typeof message === "string" ? new TextEncoder().encode(message) : message;
      const sent = Number(sendto(descriptor, bytes, bytes.length, FLAGS, address, address.length));
      return sent < 0 ? `${path} does not accept the message (errno ${koffi.errno()})` : undefined;
    },
    close: () => void close(descriptor),
  };
}

/** sockaddr_un. A leading zero byte makes it abstract. */
function unixAddress(path: string): Uint8Array {
  const name = new TextEncoder().encode(path.startsWith("@") ? `\0${path.slice(1)}` : path);
  if (name.length > LONGEST_PATH_BYTES) throw new Error(`${path} is too long for a socket`);
  const address = new Uint8Array(2 + name.length + (path.startsWith("@") ? 0 : 1));
  address[0] = AF_UNIX;
  address.set(name, 2);
  return address;
}
