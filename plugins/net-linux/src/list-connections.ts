// Lists the TCP connections of other hosts to addresses of this one. It runs every few seconds, so it lets the kernel select them: the tables in /proc
// also have every closed connection, and those of all other addresses.
import { MAX_LISTED_CONNECTIONS, type NetworkAddresses } from "@systole/sdk";
import { Batches } from "./batches.js";
import type { Tuple } from "./conntrack.js";
import { canonicalIp, type IpAddress, parseIp, withoutZone } from "./ip-address.js";
import type { Libc } from "./libc.js";
import { Rtnetlink } from "./rtnetlink.js";
import {
  addressAt,
  dumpRequests,
  ESTABLISHED,
  NETLINK_SOCK_DIAG,
  type Query,
  SOCK_DIAG_BY_FAMILY,
} from "./sock-diag.js";
import type { Connection } from "./tcp-connections.js";
import { listTranslations, withTranslations } from "./translated-connections.js";
import { counterFile } from "./counter-file.js";

/** The client has finished sending, and may wait for its answer. */
const CLOSE_WAIT = 8;
const OPEN: Query = { states: (1 << ESTABLISHED) | (1 << CLOSE_WAIT), extensions: 0 };

/** The place of the number in a struct inet_diag_msg by which the kernel tells a socket from all others. */
const COOKIE_AT = 44;

interface Socket extends Connection {
  /** The address to which the client has connected. */
  readonly to: string;
  readonly text: string;
}

/** Returns `NetworkSockets.listConnections`. */
export function connectionLister(
  libc: Libc,
  host: Required<Pick<NetworkAddresses, "snapshot">>,
): (address: string) => Promise<readonly string[]> {
  let sockets: ReadonlyMap<number, Socket> = new Map();
  let listedAt: string | undefined;
  const batches = Batches.of<string, readonly string[]>(async (addresses) => {
    const held = new Set((await host.snapshot()).map(({ address }) => address));
    const counters = tcpCounters();
    const now = counters && `${counters} ${addresses.join()}`;
    if (now === undefined || now !== listedAt || sockets.size > 0)
      sockets = await socketsOf(libc, new Set(addresses), held, sockets);
    listedAt = now;
    const byAddress = Map.groupBy([...sockets.values()], ({ to }) => to);
    const translations = await listTranslations(new Set(addresses), libc);
    const translated = Map.groupBy(translations.slice(0, MAX_LISTED_CONNECTIONS), ({ address }) => address);
    return (address) => {
      const [own = [], others] = [byAddress.get(address), translated.get(address)];
      if (others === undefined) return own.filter(isOfOtherHost).map(({ text }) => text);
      return withTranslations(address, own, others, held).filter(isOfOtherHost).map(textOf);
    };
  });
  return (address) => batches.ask(withoutZone(canonicalIp(address)));
}

const statistics = counterFile("/proc/net/snmp", 4096);

/** ActiveOpens to CurrEstab. While they stay the same there is no new connection, and the kernel need not walk its whole table. */
function tcpCounters(): string | undefined {
  return /^Tcp:(?: -?\d+){4}((?: \d+){5}) /m.exec(statistics() ?? "")?.[1];
}

const isOfOtherHost = ({ isLocal }: Connection): boolean => !isLocal;
const textOf = ({ address, port, localPort }: Connection): string => `${address} ${port} ${localPort}`;

/** Reads a connection that a peer has listed for the address `local`. */
export function parseConnection(local: IpAddress, text: string): Tuple | undefined {
  const [address = "", port, localPort] = text.split(" ");
  const peer = parseIp(address);
  if (peer?.family !== local.family) return undefined;
  return { peer, peerPort: Number(port) & 0xffff, local, localPort: Number(localPort) & 0xffff };
}

/** By cookie. Only sockets that are not `known` from the last call are decoded, which is most of the work. */
async function socketsOf(
  libc: Libc,
  addresses: ReadonlySet<string>,
  held: ReadonlySet<string>,
  known: ReadonlyMap<number, Socket>,
): Promise<ReadonlyMap<number, Socket>> {
  const found = new Map<number, Socket>();
  const ips = [...addresses].flatMap((address) => parseIp(address) ?? []);
  const netlink = new Rtnetlink(libc, NETLINK_SOCK_DIAG);
  try {
    for (const { request } of dumpRequests(OPEN, ips))
      await netlink.dumpInParts(SOCK_DIAG_BY_FAMILY, request, ({ body }) => {
        if (found.size === MAX_LISTED_CONNECTIONS) return;
        const cookie = body.readInt32LE(COOKIE_AT);
        const socket = known.get(cookie) ?? decode(body, held);
        if (addresses.has(socket.to)) found.set(cookie, socket);
      });
    return found;
  } finally {
    netlink.close();
  }
}

function decode(body: Buffer, held: ReadonlySet<string>): Socket {
  const address = addressAt(body, "peer");
  const [localPort, port] = [body.readUInt16BE(4), body.readUInt16BE(6)];
  const connection = { address, port, localPort, isLocal: held.has(address) };
  return { ...connection, to: addressAt(body, "local"), text: textOf(connection) };
}
