// The sockets that `listen` directives configure, and whether their addresses are on this node.
import { readFile } from "node:fs/promises";
import { BlockList, isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { canonicalAddress } from "@systole/sdk/node";

export type Listen =
  | {
      readonly kind: "tcp" | "udp";
      /** Canonical address, a wildcard (`0.0.0.0`, `::`), or a host name. */
      readonly host: string;
      readonly port: number;
    }
  | { readonly kind: "unix"; readonly path: string };

/** Largest number of ports in a range. A mistyped range must not exhaust the node's memory. */
const MAX_RANGE = 1024;
const DEFAULT_PORT = 80;

/** Returns the sockets of one `listen` directive. Invalid arguments, which nginx refuses, give no sockets. */
export function parseListen(args: readonly string[]): readonly Listen[] {
  const [address, ...flags] = args;
  const kind = flags.includes("udp") || flags.includes("quic") ? "udp" : "tcp";
  if (address === undefined) return [];
  if (address.startsWith("unix:"))
    return kind === "udp" ? [] : [{ kind: "unix", path: address.slice("unix:".length) }];
  if (/^\d+(-\d+)?$/.test(address)) return onPorts(kind, "0.0.0.0", address);
  const bracketed = /^\[([^\]]+)\](?::([\d-]+))?$/.exec(address);
  const plain = bracketed ?? /^([^:\s]+)(?::([\d-]+))?$/.exec(address);
  const host = plain?.[1];
  if (host === undefined) return [];
  return onPorts(kind, host === "*" ? "0.0.0.0" : canonicalAddress(host), plain?.[2] ?? String(DEFAULT_PORT));
}

function onPorts(kind: "tcp" | "udp", host: string, range: string): readonly Listen[] {
  const [first = 0, last = first] = range.split("-").map(Number);
  const count = Math.min(last - first + 1, MAX_RANGE);
  if (!(first > 0 && last <= 65_535 && count > 0)) return [];
  return Array.from({ length: count }, (_, index) => ({ kind, host, port: first + index }));
}

/** Returns the socket as in nginx's configuration, for messages. */
export function listenText(listen: Listen): string {
  if (listen.kind === "unix") return `unix:${listen.path}`;
  return isIP(listen.host) === 6 ? `[${listen.host}]:${listen.port}` : `${listen.host}:${listen.port}`;
}

/** Addresses that every node has. */
const ON_EVERY_NODE = new BlockList();
ON_EVERY_NODE.addSubnet("127.0.0.0", 8, "ipv4");
ON_EVERY_NODE.addAddress("0.0.0.0", "ipv4");
ON_EVERY_NODE.addAddress("::", "ipv6");
ON_EVERY_NODE.addAddress("::1", "ipv6");

/** Returns whether the address of a socket is on this node now. For a host name it returns true, because only nginx knows the address. */
function isOnThisNode(listen: Listen): boolean {
  if (listen.kind === "unix" || isIP(listen.host) === 0) return true;
  if (ON_EVERY_NODE.check(listen.host, isIP(listen.host) === 6 ? "ipv6" : "ipv4")) return true;
  const present = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return present.some(({ address }) => address === listen.host);
}

/** Returns why an nginx with these sockets cannot run on a node without the group's address, or undefined. */
export async function nonlocalProblem(listens: readonly Listen[]): Promise<string | undefined> {
  for (const listen of listens) {
    if (isOnThisNode(listen) || listen.kind === "unix") continue;
    const setting = `net.ipv${isIP(listen.host)}.ip_nonlocal_bind`;
    const value = await readFile(`/proc/sys/${setting.replaceAll(".", "/")}`, "utf8").catch(() => "0");
    if (value.trim() !== "0") continue;
    return (
      `nginx listens on ${listenText(listen)}, which is not on this node while it stands by: ` +
      `let it listen on the port alone, or set ${setting}=1 with sysctl`
    );
  }
  return undefined;
}
