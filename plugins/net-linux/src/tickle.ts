// Sends "tickle" ACKs through a raw socket, at one pace for all addresses.
import { setTimeout as sleep } from "node:timers/promises";
import type { AddressSpec } from "@systole/sdk";
import { checkAddress } from "./ip-address.js";
import {
  AF_INET,
  AF_INET6,
  enlargeSendBuffer,
  ipSocketAddress,
  type Libc,
  SOCK_CLOEXEC,
  SOCK_NONBLOCK,
  SOCK_RAW,
} from "./libc.js";
import { parseConnection } from "./list-connections.js";
import { addressFailed, errnoText } from "./network-errors.js";
import { claimFilter, tickleAck } from "./packet-formats.js";
import { IPPROTO_TCP } from "./sock-diag.js";

/** At most 25,000 segments a second. */
const AT_ONCE = 50;
const PAUSE_MS = 2;

type Place = Pick<AddressSpec, "address" | "interface">;

export class Tickler {
  readonly #libc: Libc;
  readonly #indexOf: (interfaceName: string) => number;
  #last: Promise<unknown> = Promise.resolve();
  #sent = 0;

  constructor(libc: Libc, indexOf: (interfaceName: string) => number) {
    this.#libc = libc;
    this.#indexOf = indexOf;
  }

  /** As `NetworkSockets.tickle`. */
  send(place: Place, connections: readonly string[], round: number, signal: AbortSignal): Promise<void> {
    const done = this.#last.then(() => this.#send(place, connections, round, signal));
    this.#last = done.catch(() => undefined);
    return done;
  }

  async #send(
    place: Place,
    connections: readonly string[],
    round: number,
    signal: AbortSignal,
  ): Promise<void> {
    if (signal.aborted) return;
    const libc = this.#libc;
    const { ip } = checkAddress({ address: place.address, interface: place.interface, prefixLength: 0 });
    const index = this.#indexOf(place.interface);
    const fd = libc.socket(
      ip.family === 4 ? AF_INET : AF_INET6,
      SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK,
      IPPROTO_TCP,
    );
    if (fd < 0) throw addressFailed("open a raw socket", errnoText(-fd));
    try {
      // Without a filter that accepts nothing, the socket would get a copy of all that clients send.
      libc.attachFilter(fd, claimFilter(ip.family, undefined));
      // Segments for clients that are gone stay in the buffer while the kernel asks for their hardware addresses.
      enlargeSendBuffer(libc, fd);
      const bound = libc.bind(fd, ipSocketAddress(ip, 0, index));
      if (bound < 0) throw addressFailed(`send from ${ip.text}`, errnoText(-bound));
      for (const connection of connections) {
        if ((this.#sent += 1) % AT_ONCE === 0) await sleep(PAUSE_MS);
        if (signal.aborted) return;
        const tuple = parseConnection(ip, connection);
        if (tuple === undefined) continue;
        const { peer, peerPort, localPort } = tuple;
        const segment = tickleAck(ip, localPort, peer, peerPort, round);
        // A failure concerns one client, and is like a loss on the way.
        libc.send(fd, segment, ipSocketAddress(peer, 0, index));
      }
    } finally {
      libc.close(fd);
    }
  }
}
