// Lists the TCP connections of other hosts to addresses of this one. It runs every few seconds, so it lets the kernel select them: the tables in /proc
// also have every closed connection, and those of all other addresses.
import { MAX_LISTED_CONNECTIONS, type NetworkAddresses } from "@systole/sdk";
import { Batches, groupBy } from "./batches.js";
import { canonicalIp, parseIp, withoutZone } from "./ip-address.js";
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

/** The client has finished sending, and may wait for its answer. */
const CLOSE_WAIT = 8;
const OPEN: Query = { states: (1 << ESTABLISHED) | (1 << CLOSE_WAIT), extensions: 0 };

/** Returns `NetworkSockets.listConnections`. */
export function connectionLister(
  libc: Libc,
  host: Required<Pick<NetworkAddresses, "snapshot">>,
): (address: string) => Promise<readonly string[]> {
  const batches = Batches.of<string, readonly string[]>(async (addresses) => {
    const held = new Set((await host.snapshot()).map(({ address }) => address));
    const sockets = await socketsOf(libc, addresses, held);
    const translations = await listTranslations(new Set(addresses), libc);
    const translated = groupBy(translations.slice(0, MAX_LISTED_CONNECTIONS), ({ address }) => address);
    return (address) => {
      const [own = [], others] = [sockets.get(address), translated.get(address)];
      return (others === undefined ? own : withTranslations(address, own, others, held))
        .filter(({ isLocal }) => !isLocal)
        .map((one) => `${one.address} ${one.port} ${one.localPort}`);
    };
  });
  return (address) => batches.ask(withoutZone(canonicalIp(address)));
}

async function socketsOf(
  libc: Libc,
  addresses: readonly string[],
  held: ReadonlySet<string>,
): Promise<ReadonlyMap<string, readonly Connection[]>> {
  const found = new Map(addresses.map((address): [string, Connection[]] => [address, []]));
  const ips = addresses.flatMap((address) => parseIp(address) ?? []);
  const netlink = new Rtnetlink(libc, NETLINK_SOCK_DIAG);
  let room = MAX_LISTED_CONNECTIONS;
  try {
    for (const { request } of dumpRequests(OPEN, ips))
      await netlink.dumpInParts(SOCK_DIAG_BY_FAMILY, request, ({ body }) => {
        const list = room > 0 ? found.get(addressAt(body, "local")) : undefined;
        if (list === undefined) return;
        const address = addressAt(body, "peer");
        list.push({
          address,
          port: body.readUInt16BE(6),
          localPort: body.readUInt16BE(4),
          isLocal: held.has(address),
        });
        room -= 1;
      });
    return found;
  } finally {
    netlink.close();
  }
}
