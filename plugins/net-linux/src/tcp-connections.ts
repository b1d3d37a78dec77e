// The TCP connections of addresses, from the kernel's tables in /proc/net. One reading serves any number of addresses.
import { endianness } from "node:os";
import { addressOf, type SocketRow, socketRows } from "@systole/sdk/node";
import { parseIp } from "./ip-address.js";

export interface Connection {
  /** The peer. */
  readonly address: string;
  readonly port: number;
  readonly localPort: number;
  /** The peer is a socket of this host. */
  readonly isLocal: boolean;
}

/** A line of a table. */
interface Socket {
  readonly local: string;
  readonly localPort: number;
  readonly peer: string;
  readonly port: number;
  readonly state: string;
  readonly hasProgram: boolean;
}

/**
 * ESTABLISHED, SYN_SENT, SYN_RECV, FIN_WAIT1, CLOSE_WAIT, LAST_ACK and CLOSING. A socket that its program has closed stays in one of them until the peer
 * has acknowledged the last byte.
 */
const OPEN_STATES: ReadonlySet<string> = new Set(["01", "02", "03", "04", "08", "09", "0B"]);
const SYN_SENT = "02";
/** Everything is delivered. The connection is open only if a program still has the socket, and so may read from it. */
const FIN_WAIT2 = "05";
const MAPPED_IPV4 = kernelHex(Buffer.from("00000000000000000000ffff", "hex"));

/** The sockets of this host that have one of some addresses at either end. Addresses are in canonical form. */
export class SocketTable {
  /** The addresses by the form in which the kernel prints them. */
  readonly #wanted = new Map<string, string>();
  readonly #sockets = new Map<string, Socket[]>();
  /** Both ends of each socket. */
  readonly #pairs = new Set<string>();

  constructor(addresses: Iterable<string>) {
    for (const address of addresses) {
      const ip = parseIp(address);
      if (ip === undefined) continue;
      this.#wanted.set(kernelHex(ip.bytes), address);
      this.#sockets.set(address, []);
    }
  }

  /** Other work has its turn after each piece of a large table. A table that cannot be read counts as empty. */
  static async read(addresses: Iterable<string>): Promise<SocketTable> {
    const table = new SocketTable(addresses);
    const readOne = async (name: "tcp" | "tcp6"): Promise<void> => {
      for await (const rows of socketRows(name)) table.add(rows);
    };
    await Promise.allSettled([readOne("tcp"), readOne("tcp6")]);
    return table;
  }

  /** An IPv6 socket can have connections of IPv4. */
  add(rows: readonly SocketRow[]): void {
    for (const { localHex, localPort, peerHex, peerPort, state, inode } of rows) {
      const [from, towards] = [unmapped(localHex), unmapped(peerHex)];
      const [local, peer] = [this.#wanted.get(from), this.#wanted.get(towards)];
      if ((local ?? peer) === undefined || from.length !== towards.length) continue;
      const socket: Socket = {
        local: local ?? addressOf(from),
        localPort,
        peer: peer ?? addressOf(towards),
        port: peerPort,
        state,
        hasProgram: inode !== "0",
      };
      this.#pairs.add(`${socket.local} ${socket.localPort} ${socket.peer} ${socket.port}`);
      for (const end of new Set([socket.local, socket.peer])) this.#sockets.get(end)?.push(socket);
    }
  }

  /** The open connections whose end on this host is `address`. */
  connectionsOf(address: string): readonly Connection[] {
    return this.#open(address)
      .filter(({ local }) => local === address)
      .map((one) => ({
        address: one.peer,
        port: one.port,
        localPort: one.localPort,
        isLocal: this.#hasOtherEnd(one),
      }));
  }

  /**
   * The local ports of connections to `address` whose other end is not on this host. A program that has connected since the host has the address has
   * both ends here.
   */
  portsWithoutServer(address: string): readonly number[] {
    return this.#open(address)
      .filter((one) => one.peer === address && one.state !== SYN_SENT && !this.#hasOtherEnd(one))
      .map(({ localPort }) => localPort);
  }

  #open(address: string): readonly Socket[] {
    return (this.#sockets.get(address) ?? []).filter(
      ({ state, hasProgram }) => OPEN_STATES.has(state) || (state === FIN_WAIT2 && hasProgram),
    );
  }

  #hasOtherEnd({ local, localPort, peer, port }: Socket): boolean {
    return this.#pairs.has(`${peer} ${port} ${local} ${localPort}`);
  }
}

function unmapped(hex: string): string {
  return hex.startsWith(MAPPED_IPV4) ? hex.slice(MAPPED_IPV4.length) : hex;
}

/** The inverse of `addressOf`. */
function kernelHex(bytes: Buffer): string {
  return (endianness() === "LE" ? Buffer.from(bytes).swap32() : bytes).toString("hex").toUpperCase();
}
