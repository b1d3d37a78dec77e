// The open TCP connections of an address, from the kernel's tables in /proc/net.
import { readFile } from "node:fs/promises";
import { formatIp, type IpAddress } from "./ip-address.js";

export interface Connection {
  /** The peer. */
  readonly address: string;
  readonly port: number;
  readonly localPort: number;
  /** The peer is a socket of this host. */
  readonly isLocal: boolean;
}

export async function openConnections(ip: IpAddress): Promise<readonly Connection[]> {
  const tables = ip.family === 4 ? ["tcp", "tcp6"] : ["tcp6"];
  const texts = await Promise.all(
    tables.map((name) => readFile(`/proc/net/${name}`, "latin1").catch(() => "")),
  );
  return parseConnections(texts.join("\n"), ip);
}

/**
 * ESTABLISHED, SYN_SENT, SYN_RECV, FIN_WAIT1, CLOSE_WAIT, LAST_ACK and CLOSING. A socket that its program has closed stays in one of them until the peer
 * has acknowledged the last byte.
 */
const OPEN_STATES: ReadonlySet<string> = new Set(["01", "02", "03", "04", "08", "09", "0B"]);
/** Everything is delivered. The connection is open only if a program still has the socket, and so may read from it. */
const FIN_WAIT2 = "05";
const LINE =
  /^ *\d+: ([0-9A-F]+):([0-9A-F]{4}) ([0-9A-F]+):([0-9A-F]{4}) ([0-9A-F]{2})(?: +\S+){5} +(\d+)/gmu;
const MAPPED_IPV4 = kernelHex(Buffer.from("00000000000000000000ffff", "hex"));

/** Reads the lines of `/proc/net/tcp` and `/proc/net/tcp6`. An IPv6 socket can have connections of IPv4. */
export function parseConnections(text: string, { bytes }: IpAddress): readonly Connection[] {
  const wanted = kernelHex(bytes);
  const unmapped = (hex = ""): string => (hex.startsWith(MAPPED_IPV4) ? hex.slice(MAPPED_IPV4.length) : hex);
  const clients = new Set<string>();
  const open: (readonly [peer: string, port: string, localPort: string])[] = [];
  for (const [, at, localPort = "", to, port = "", state = "", inode] of text.matchAll(LINE)) {
    const [local, peer] = [unmapped(at), unmapped(to)];
    if (peer === wanted) clients.add([local, localPort, port].join());
    const isOpen = OPEN_STATES.has(state) || (state === FIN_WAIT2 && inode !== "0");
    if (local === wanted && isOpen && peer.length === wanted.length) open.push([peer, port, localPort]);
  }
  return open.map(([peer, port, localPort]) => ({
    address: formatIp(swapped(Buffer.from(peer, "hex"))),
    port: Number.parseInt(port, 16),
    localPort: Number.parseInt(localPort, 16),
    isLocal: clients.has([peer, port, localPort].join()),
  }));
}

/** The kernel prints each group of four bytes as a number of the processor. */
function kernelHex(bytes: Buffer): string {
  return swapped(bytes).toString("hex").toUpperCase();
}

function swapped(bytes: Buffer): Buffer {
  const isLittleEndian = new Uint8Array(Uint16Array.of(1).buffer)[0] === 1;
  return isLittleEndian ? Buffer.from(bytes).swap32() : bytes;
}
