// Reads the sockets of this network namespace from the kernel's tables in /proc/net.
import { isIPv6, SocketAddress } from "node:net";
import { endianness } from "node:os";
import { type Files, LOCAL_FILES } from "@systole/core/files";
import { isShortage } from "@systole/core/ports";

/** A listening socket of any process. `inode` is its number in /proc/PID/fd. */
export type OpenSocket =
  | { readonly kind: "tcp"; readonly address: string; readonly port: number; readonly inode: string }
  | { readonly kind: "unix"; readonly path: string; readonly inode: string };

/** A line of a table of TCP or UDP sockets. Addresses are left as the kernel prints them, because most lines are skipped: see `addressOf`. */
export interface SocketRow {
  readonly localHex: string;
  readonly localPort: number;
  readonly peerHex: string;
  readonly peerPort: number;
  /** The kernel's TCP state in hexadecimal, such as `01` for ESTABLISHED. */
  readonly state: string;
  /** What no process has read yet: the connections of a TCP listener, else bytes. */
  readonly waiting: number;
  /** `0` if no process has the socket. */
  readonly inode: string;
}

const PIECE_BYTES = 65_536;
/** Only this much of the list of unix sockets is read. */
const MAX_UNIX_BYTES = 16_777_216;
/** An unconnected UDP socket has the state CLOSE. */
const LISTENING = { tcp: "0A", udp: "07" } as const;
const ACCEPTING_FLAG = 0x10000;
const ROW = /^ *\d+: (\w+):(\w+) (\w+):(\w+) (\w+) \w+:(\w+)(?: +\S+){4} +(\d+)/gm;
const UNIX_ROW = /^\S+ \S+ \S+ (\S+) \S+ \S+ +(\d+) (.+)$/gm;

/** Returns every listening TCP socket, and every listening unix socket if `withUnix` is set. */
export async function openSockets(withUnix: boolean): Promise<readonly OpenSocket[]> {
  const [rows, unix] = await Promise.all([listeningRows("tcp"), withUnix ? unixListeners() : []]);
  const tcp = rows.map(({ localHex, localPort: port, inode }): OpenSocket => {
    return { kind: "tcp", address: addressOf(localHex), port, inode };
  });
  return [...tcp, ...unix];
}

/** Returns the sockets of IPv4 and IPv6 that wait for clients. */
export async function listeningRows(
  protocol: "tcp" | "udp",
  files: Files = LOCAL_FILES,
): Promise<readonly SocketRow[]> {
  const read = async (table: `${typeof protocol}${"" | "6"}`): Promise<readonly SocketRow[]> => {
    const found: SocketRow[] = [];
    for await (const rows of socketRows(table, files)) {
      const listening = rows.filter(({ state }) => state === LISTENING[protocol]);
      found.push(...listening);
      // The kernel lists TCP listeners first, so the connections need not be read.
      if (protocol === "tcp" && listening.length < rows.length) break;
    }
    return found;
  };
  return (await Promise.all([read(protocol), read(`${protocol}6`)])).flat();
}

/** Yields a table in pieces, between which other work has its turn. A table that the kernel lacks is empty. */
export async function* socketRows(
  table: "tcp" | "tcp6" | "udp" | "udp6",
  files: Files = LOCAL_FILES,
): AsyncGenerator<readonly SocketRow[]> {
  for await (const lines of wholeLines(files, table)) yield parseSocketRows(lines);
}

/** Parses lines of a table of TCP or UDP sockets, and skips its heading. */
export function parseSocketRows(lines: string): readonly SocketRow[] {
  return Array.from(lines.matchAll(ROW), (match) => {
    const [
      ,
      localHex = "",
      localPort = "",
      peerHex = "",
      peerPort = "",
      state = "",
      waiting = "",
      inode = "",
    ] = match;
    return {
      localHex,
      localPort: Number.parseInt(localPort, 16),
      peerHex,
      peerPort: Number.parseInt(peerPort, 16),
      state,
      waiting: Number.parseInt(waiting, 16),
      inode,
    };
  });
}

async function unixListeners(): Promise<readonly OpenSocket[]> {
  const found: OpenSocket[] = [];
  for await (const lines of wholeLines(LOCAL_FILES, "unix", MAX_UNIX_BYTES))
    for (const [, flags = "", inode = "", path = ""] of lines.matchAll(UNIX_ROW))
      if ((Number.parseInt(flags, 16) & ACCEPTING_FLAG) !== 0) found.push({ kind: "unix", path, inode });
  return found;
}

async function* wholeLines(files: Files, table: string, maxBytes = Infinity): AsyncGenerator<string> {
  const file = await files.open(`/proc/net/${table}`, "read").catch((error: unknown) => {
    if (isShortage(error)) throw error;
  });
  if (file === undefined) return;
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => file.close());
  let rest = "";
  for (let total = 0; total < maxBytes;) {
    const piece = await file.read(PIECE_BYTES);
    if (piece.length === 0) return;
    total += piece.length;
    const text = rest + piece.toString("latin1");
    const end = text.lastIndexOf("\n") + 1;
    rest = text.slice(end);
    yield text.slice(0, end);
  }
}

/** Converts an address of the TCP table, which is hexadecimal in the byte order of this machine. */
export function addressOf(hex: string): string {
  const words = Buffer.from(hex, "hex");
  if (endianness() === "LE") words.swap32();
  if (words.length === 4) return words.join(".");
  return canonicalAddress(words.toString("hex").replaceAll(/(.{4})(?!$)/g, "$1:"));
}

/** Returns the same text for each spelling of an IPv6 address. Host names and addresses with a zone are returned unchanged. */
export function canonicalAddress(host: string): string {
  if (!isIPv6(host) || host.includes("%")) return host;
  return new SocketAddress({ address: host, family: "ipv6" }).address;
}
