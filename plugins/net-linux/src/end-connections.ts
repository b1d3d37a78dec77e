// Ends TCP connections of this host's programs, with `ss -K`. It needs a kernel with CONFIG_INET_DIAG_DESTROY, as those of distributions are.
import { runProgram } from "./ip-command.js";
import { parseIp } from "./ip-address.js";
import { openConnections } from "./tcp-connections.js";

/** Connections that one call of `ss` ends, so that its arguments stay short. */
const AT_ONCE = 200;

/** As `NetworkSockets.endConnectionsTo`. Called after this host has got the address. */
export async function endConnectionsTo(address: string): Promise<number> {
  const ip = parseIp(address);
  if (ip === undefined) return 0;
  const host = ip.family === 6 ? `[${address}]` : address;
  try {
    const ports = oneEnded(await connections(["dst", host, "or", "src", host]), address);
    return await endClients(host, ports);
  } catch {
    return 0; // The program is not installed.
  }
}

/** As `NetworkSockets.endConnectionsOf`. */
export async function endConnectionsOf(address: string): Promise<number> {
  const ip = parseIp(address);
  if (ip === undefined) return 0;
  const host = ip.family === 6 ? `[${address}]` : address;
  const open = await openConnections(ip);
  if (open.length === 0) return 0;
  try {
    const ports = open.filter(({ isLocal }) => isLocal).map(({ port }) => String(port));
    const clients = await endClients(host, ports);
    // In FIN-WAIT-2 everything is delivered, and a reset could make the peer discard what it has not read yet.
    const servers = await connections(["exclude", "fin-wait-2", "exclude", "time-wait", "src", host], "-K");
    // The reset of a local client may have ended its server's socket already.
    return Math.max(clients, servers.length);
  } catch {
    return 0; // The program is not installed.
  }
}

/** Ends the connections from these ports of this host to `host`. Resolves to their number. */
async function endClients(host: string, ports: readonly string[]): Promise<number> {
  let ended = 0;
  for (let from = 0; from < ports.length; from += AT_ONCE) {
    const some = ports.slice(from, from + AT_ONCE).map((port) => `sport = :${port}`);
    ended += (await connections(["dst", host, "and", "(", some.join(" or "), ")"], "-K")).length;
  }
  return ended;
}

/** The lines of `ss` for established and closing connections. */
async function connections(filter: readonly string[], ...options: readonly string[]): Promise<string[]> {
  const { exitCode, stdout } = await runProgram("ss", ["-Htn", ...options, "state", "connected", ...filter]);
  return exitCode === 0 ? stdout.split("\n").filter((line) => line.trim() !== "") : [];
}

/**
 * The local ports of connections to `address` whose other end is not on this host. A program that has connected since the host has the address has both
 * ends here, and its connection must stay.
 */
export function oneEnded(lines: readonly string[], address: string): readonly string[] {
  const found = lines.map((line) => {
    const [state = "", , , local = "", peer = ""] = line.trim().split(/\s+/u);
    return { state, local: withoutForm(local), peer: withoutForm(peer) };
  });
  const ends = new Set(found.map(({ local, peer }) => `${local} ${peer}`));
  return found
    .filter(({ state, peer }) => peer.startsWith(`${address}:`) && !/^(SYN-SENT|TIME-WAIT)$/u.test(state))
    .filter(({ local, peer }) => !ends.has(`${peer} ${local}`))
    .map(({ local }) => local.slice(local.lastIndexOf(":") + 1));
}

/** `[::ffff:192.0.2.1]:80`, `192.0.2.1%eth0:80` and `192.0.2.1:80` are the same end. */
function withoutForm(end: string): string {
  return end.replace(/^\[(?:::ffff:(?=\d+\.))?(.*)\]/u, "$1").replace(/%[^:\]]+/u, "");
}
