// Ends TCP connections of this host's programs, with `ss -K`. It needs a kernel with CONFIG_INET_DIAG_DESTROY, as those of distributions are. The
// program runs only if there is something to end, and then for many addresses at once.
import type { NetworkSockets } from "@systole/sdk";
import { Batches, slices } from "./batches.js";
import { canonicalIp, withoutZone, zoneOf } from "./ip-address.js";
import { runProgram } from "./programs.js";
import { SocketTable } from "./tcp-connections.js";

/** Conditions in one call of `ss`, so that its filter stays short. */
const AT_ONCE = 200;
/** Columns of the output of `ss`. */
const LOCAL = 3;
const PEER = 4;

/** How many connections were ended, by address. */
type Counts = ReadonlyMap<string, number>;

export function connectionEnders(): Required<Pick<NetworkSockets, "endConnectionsTo" | "endConnectionsOf">> {
  const [to, of] = [Batches.of(endConnectionsTo), Batches.of(endConnectionsOf)];
  return {
    endConnectionsTo: (address) => to.ask(canonicalIp(address)),
    endConnectionsOf: (address) => of.ask(canonicalIp(address)),
  };
}

/** Called after this host has got the addresses. */
async function endConnectionsTo(addresses: readonly string[]): Promise<(address: string) => number> {
  const table = await SocketTable.read(addresses.map(withoutZone));
  const ended = await endClients(addresses, (address) => table.portsWithoutServer(withoutZone(address)));
  return (address) => ended.get(withoutZone(address)) ?? 0;
}

async function endConnectionsOf(addresses: readonly string[]): Promise<(address: string) => number> {
  const table = await SocketTable.read(addresses.map(withoutZone));
  const used = addresses.filter((address) => table.connectionsOf(withoutZone(address)).length > 0);
  const clients = await endClients(used, (address) =>
    table.connectionsOf(withoutZone(address)).flatMap(({ isLocal, port }) => (isLocal ? [port] : [])),
  );
  // In FIN-WAIT-2 everything is delivered, and a reset could make the peer discard what it has not read yet.
  const states = ["exclude", "fin-wait-2", "exclude", "time-wait"];
  const servers = await endSockets(
    used.map((address) => `( src ${hostOf(address)} )`),
    LOCAL,
    states,
  );
  // The reset of a local client may have ended its server's socket already.
  return (address) =>
    Math.max(clients.get(withoutZone(address)) ?? 0, servers.get(withoutZone(address)) ?? 0);
}

/** Ends the connections from some ports of this host to each address. */
function endClients(
  addresses: readonly string[],
  portsOf: (address: string) => readonly number[],
): Promise<Counts> {
  const conditions = addresses.flatMap((address) =>
    portsOf(address).map((port) => `( dst ${hostOf(address)} and sport = :${port} )`),
  );
  return endSockets(conditions, PEER);
}

/** Ends the sockets that meet one of `conditions`, and counts them by the address in `column`. */
async function endSockets(
  conditions: readonly string[],
  column: number,
  states: readonly string[] = [],
): Promise<Counts> {
  const counts = new Map<string, number>();
  for (const some of slices(conditions, AT_ONCE)) {
    const args = ["-Htn", "-K", "state", "connected", ...states, some.join(" or ")];
    // The program may not be installed.
    const result = await runProgram("ss", args).catch(() => undefined);
    for (const line of result?.exitCode === 0 ? result.stdout.split("\n") : []) {
      const address = addressOf(line.trim().split(/\s+/u)[column] ?? "");
      counts.set(address, (counts.get(address) ?? 0) + 1);
    }
  }
  return counts;
}

/** A socket of a link-local address is bound to its interface. */
function hostOf(address: string): string {
  const zone = zoneOf(address);
  if (zone !== undefined) return `[${withoutZone(address)}] and dev ${zone}`;
  return address.includes(":") ? `[${address}]` : address;
}

/** `[::ffff:192.0.2.1]:80`, `192.0.2.1%eth0:80` and `192.0.2.1:80` have the same address. */
function addressOf(end: string): string {
  const [address = ""] = end.slice(0, end.lastIndexOf(":")).replace(/[[\]]/gu, "").split("%");
  return canonicalIp(address).replace(/^::ffff:(?=\d+\.)/u, "");
}
