// Removes what this host remembers of earlier connections that had the same addresses and ports as the connections that it is about to tickle. A host
// that loses an address keeps its entries of connection tracking for days, and its sockets too unless the daemon ends them. A client's answer to a
// tickle would meet these: a firewall drops it as invalid, or a socket answers it instead of a reset.
//
// The loss of the address is the wrong moment for this. No daemon may be there, and the connections live on if the address returns before another host
// takes it. That another host has listed the same ports shows that the client has given the earlier connection up.
import type { AddressSpec, NetworkSockets } from "@systole/sdk";
import { Batches, nextTurn } from "./batches.js";
import { deleteStaleEntry, readTcpTimeouts, tracksConnections, type Tuple } from "./conntrack.js";
import { checkPlace } from "./ip-address.js";
import { AF_INET, AF_INET6, type Libc, NETLINK_NETFILTER } from "./libc.js";
import { parseConnection } from "./list-connections.js";
import { Rtnetlink } from "./rtnetlink.js";
import {
  encodeRequest,
  ID_BYTES,
  NETLINK_SOCK_DIAG,
  SOCK_DESTROY,
  SOCK_DIAG_BY_FAMILY,
  tcpInfoOf,
  WITH_INFO,
} from "./sock-diag.js";

/** The most connections that are looked up without a pause for other work. */
const AT_ONCE = 100;
const TIME_WAIT = 6;
const LISTEN = 10;
/** The kernel counts the idle time of a socket in ticks of at most this length. */
const TICK_MS = 10;

interface Request {
  readonly place: Pick<AddressSpec, "address" | "interface">;
  readonly connections: readonly string[];
  /** When this host took the address, by `performance.now()`. */
  readonly takenAtMs: number;
  readonly signal: AbortSignal;
}

/** Returns `NetworkSockets.forgetStale`. */
export function staleConnectionRemover(
  libc: Libc,
  indexOf: (interfaceName: string) => number,
): NonNullable<NetworkSockets["forgetStale"]> {
  const batches = Batches.of<Request, undefined>(async (requests) => {
    await removeStale(libc, requests, indexOf);
    return () => undefined;
  });
  return (place, connections, heldMs, signal) =>
    batches.ask({ place, connections, takenAtMs: performance.now() - heldMs, signal });
}

async function removeStale(
  libc: Libc,
  requests: readonly Request[],
  indexOf: (interfaceName: string) => number,
): Promise<void> {
  const timeouts = tracksConnections() ? readTcpTimeouts() : undefined;
  const sockets = new Rtnetlink(libc, NETLINK_SOCK_DIAG);
  let entries: Rtnetlink | undefined;
  let count = 0;
  try {
    for (const { place, connections, takenAtMs, signal } of requests) {
      const [{ ip }, index] = [checkPlace(place), indexOf(place.interface)];
      for (const connection of connections) {
        if ((count += 1) % AT_ONCE === 0) await nextTurn();
        if (signal.aborted) break;
        const tuple = parseConnection(ip, connection);
        if (tuple === undefined || endStaleSocket(sockets, tuple, index, takenAtMs) === "alive") continue;
        if (timeouts === undefined) continue;
        entries ??= new Rtnetlink(libc, NETLINK_NETFILTER);
        deleteStaleEntry(entries, tuple, takenAtMs, timeouts);
      }
    }
  } finally {
    sockets.close();
    entries?.close();
  }
}

/** Ends the socket of `tuple` if it is closed, or has received nothing since `takenAtMs`. */
function endStaleSocket(
  netlink: Rtnetlink,
  tuple: Tuple,
  interfaceIndex: number,
  takenAtMs: number,
): "absent" | "alive" | "stale" {
  const domain = tuple.local.family === 4 ? AF_INET : AF_INET6;
  const request = encodeRequest(WITH_INFO, domain, encodeId(tuple, interfaceIndex));
  const answer = netlink.get(SOCK_DIAG_BY_FAMILY, request);
  const body = answer.ok ? answer.messages[0]?.body : undefined;
  // If no connection has these ports, the kernel answers with the socket that listens.
  if (body === undefined || body[1] === LISTEN) return "absent";
  const info = tcpInfoOf(body);
  // tcpi_last_data_recv and tcpi_last_ack_recv.
  const idleMs = info === undefined ? 0 : Math.min(info.readUInt32LE(52), info.readUInt32LE(56));
  if (body[1] !== TIME_WAIT && idleMs - TICK_MS <= performance.now() - takenAtMs) return "alive";
  // The id in the answer has the socket's cookie, so no other socket can be ended.
  netlink.change(
    SOCK_DESTROY,
    0,
    encodeRequest(WITH_INFO, body.readUInt8(0), body.subarray(4, 4 + ID_BYTES)),
  );
  return "stale";
}

/** A struct inet_diag_sockid for any cookie. */
function encodeId({ peer, peerPort, local, localPort }: Tuple, interfaceIndex: number): Buffer {
  const id = Buffer.alloc(ID_BYTES);
  id.writeUInt16BE(localPort, 0);
  id.writeUInt16BE(peerPort, 2);
  id.set(local.bytes, 4);
  id.set(peer.bytes, 20);
  id.writeUInt32LE(interfaceIndex, 36);
  return id.fill(0xff, 40);
}
