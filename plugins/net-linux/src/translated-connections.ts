// The open TCP connections to addresses that the kernel passes on to another address or port: by DNAT, as Docker publishes ports, or by IPVS. No
// socket of this host shows them as the client has made them.
import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import {
  listTracked,
  OPEN_TRACKED_STATES,
  tracksConnections,
  type Translation,
  type End,
} from "./conntrack.js";
import { canonicalIp, formatIp } from "./ip-address.js";
import type { Libc } from "./libc.js";
import type { Connection } from "./tcp-connections.js";

/** The most lines that are read of a table in /proc. */
const MAX_LINES = 2_000_000;

/** A table that the kernel does not have or does not show counts as empty. */
export async function listTranslations(
  addresses: ReadonlySet<string>,
  libc: Libc,
): Promise<readonly Translation[]> {
  const [tracked, balanced] = await Promise.all([
    trackedTranslations(addresses, libc),
    readTable("ip_vs_conn", addresses, parseIpvsLine),
  ]);
  return [...tracked, ...balanced];
}

async function trackedTranslations(
  addresses: ReadonlySet<string>,
  libc: Libc,
): Promise<readonly Translation[]> {
  if (!tracksConnections()) return [];
  // The kernel may lack the module nf_conntrack_netlink.
  const listed = await listTracked(libc, addresses).catch(() => undefined);
  return listed ?? (await readTable("nf_conntrack", addresses, parseTrackedLine));
}

async function readTable(
  name: string,
  addresses: ReadonlySet<string>,
  parse: (line: string, addresses: ReadonlySet<string>) => Translation | undefined,
): Promise<readonly Translation[]> {
  const found: Translation[] = [];
  // Most machines lack the table, and this look needs no other thread.
  await using file = existsSync(`/proc/net/${name}`)
    ? await open(`/proc/net/${name}`).catch(() => undefined)
    : undefined;
  if (file === undefined) return found;
  let lines = 0;
  try {
    for await (const line of file.readLines({ encoding: "latin1" })) {
      const translation = parse(line, addresses);
      if (translation !== undefined) found.push(translation);
      if ((lines += 1) === MAX_LINES) break;
    }
  } catch {
    // The lines before the error remain valid.
  }
  return found;
}

const TRACKED_LINE =
  / tcp +6 \d+ (\w+) src=(\S+) dst=(\S+) sport=(\d+) dport=(\d+) .*?src=(\S+) dst=(\S+) sport=(\d+) dport=(\d+)/u;

/** Reads a line of `/proc/net/nf_conntrack`. Undefined unless it is an open, translated connection to one of `addresses`. */
export function parseTrackedLine(line: string, addresses: ReadonlySet<string>): Translation | undefined {
  const [, state = "", from, to, fromPort, toPort, server, seen, serverPort, seenPort] =
    TRACKED_LINE.exec(line) ?? [];
  if (!OPEN_TRACKED_STATES.includes(state) || (server === to && serverPort === toPort)) return undefined;
  const end = (text = "", port = ""): End => ({ address: canonicalIp(text), port: Number(port) });
  const wanted = end(to, toPort);
  if (!addresses.has(wanted.address)) return undefined;
  return {
    client: end(from, fromPort),
    ...wanted,
    server: end(server, serverPort),
    seenClient: end(seen, seenPort),
  };
}

/** Not FIN_WAIT: with direct routing IPVS sees only the client's packets, and a closed connection stays in that state for minutes. */
const IPVS_LINE = /^TCP (\S+) (\S+) (\S+) (\S+) (\S+) (\S+) (?:SYN_RECV|ESTABLISHED|CLOSE_WAIT) /u;

/** Reads a line of `/proc/net/ip_vs_conn`. Undefined unless it is an open connection to one of `addresses`. */
export function parseIpvsLine(line: string, addresses: ReadonlySet<string>): Translation | undefined {
  const [, from, fromPort, to, toPort, server, serverPort] = IPVS_LINE.exec(line) ?? [];
  if (to === undefined) return undefined;
  const end = (text = "", port = ""): End => ({
    address: text.includes(":") ? canonicalIp(text) : formatIp(Buffer.from(text, "hex")),
    port: Number.parseInt(port, 16),
  });
  const [client, wanted] = [end(from, fromPort), end(to, toPort)];
  if (!addresses.has(wanted.address)) return undefined;
  return { client, ...wanted, server: end(server, serverPort), seenClient: client };
}

/**
 * The connections of `address`, each once and with the ports that its packets have on the wire. A connection that is translated to another port of
 * the same address is also among `sockets`. `held` are the addresses of this host.
 */
export function withTranslations(
  address: string,
  sockets: readonly Connection[],
  translations: readonly Translation[],
  held: ReadonlySet<string>,
): readonly Connection[] {
  const key = (peer: End, localPort: number): string => `${peer.address} ${peer.port} ${localPort}`;
  // The two sockets of a translated connection within this host do not name each other's ports, so the peer's address decides.
  const all = new Map(
    sockets.map((one) => [
      key(one, one.localPort),
      { ...one, isLocal: one.isLocal || held.has(one.address) },
    ]),
  );
  for (const { server, seenClient } of translations)
    if (server.address === address) all.delete(key(seenClient, server.port));
  for (const { client, port } of translations)
    all.set(key(client, port), { ...client, localPort: port, isLocal: held.has(client.address) });
  return [...all.values()];
}
