// Reads the listening sockets of this network namespace from /proc.
import { type FileHandle, open } from "node:fs/promises";
import { isIP } from "node:net";
import { endianness } from "node:os";

/** A listening socket of any process. `inode` is its number in /proc/PID/fd. */
export type OpenSocket =
  | { readonly kind: "tcp"; readonly address: string; readonly port: number; readonly inode: string }
  | { readonly kind: "unix"; readonly path: string; readonly inode: string };

const CHUNK_BYTES = 65_536;
/** Only this much of the list of unix sockets is read. */
const MAX_UNIX_BYTES = 16_777_216;
const LISTEN_STATE = "0A";
const ACCEPTING_FLAG = 0x10000;

/** Returns every listening TCP socket, and every listening unix socket if `withUnix` is set. */
export async function openSockets(withUnix: boolean): Promise<readonly OpenSocket[]> {
  const [four, six, unix] = await Promise.all([
    linesWhile("/proc/net/tcp", isListening, Infinity),
    linesWhile("/proc/net/tcp6", isListening, Infinity),
    withUnix ? linesWhile("/proc/net/unix", () => true, MAX_UNIX_BYTES) : [],
  ]);
  return [...[...four, ...six].flatMap(parseTcpLine), ...unix.flatMap(parseUnixLine)];
}

/** Returns whether a line of the TCP table is a listening socket. The kernel lists them first, so connections need not be read. */
function isListening(line: string): boolean {
  return line.trim().split(/\s+/, 4)[3] === LISTEN_STATE;
}

/** Returns the lines of a table after its heading, up to the first one for which `wanted` is false. A missing file has no lines. */
async function linesWhile(
  path: string,
  wanted: (line: string) => boolean,
  maxBytes: number,
): Promise<readonly string[]> {
  const file = await open(path, "r").catch(() => undefined);
  if (file === undefined) return [];
  const lines: string[] = [];
  try {
    let rest = "";
    let heading = true;
    for await (const text of chunks(file, maxBytes)) {
      const complete = (rest + text).split("\n");
      rest = complete.pop() ?? "";
      for (const line of heading ? complete.slice(1) : complete) {
        if (!wanted(line)) return lines;
        lines.push(line);
      }
      heading = false;
    }
    return lines;
  } finally {
    await file.close();
  }
}

async function* chunks(file: FileHandle, maxBytes: number): AsyncGenerator<string> {
  const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
  for (let total = 0; total < maxBytes;) {
    const { bytesRead } = await file.read(buffer, 0, CHUNK_BYTES, null);
    if (bytesRead === 0) return;
    total += bytesRead;
    yield buffer.toString("latin1", 0, bytesRead);
  }
}

function parseTcpLine(line: string): readonly OpenSocket[] {
  const fields = line.trim().split(/\s+/, 10);
  const [address = "", port = ""] = (fields[1] ?? "").split(":");
  const inode = fields[9];
  if (inode === undefined) return [];
  return [{ kind: "tcp", address: addressOf(address), port: Number.parseInt(port, 16), inode }];
}

/** Converts an address of the TCP table, which is hexadecimal in the byte order of this machine. */
export function addressOf(hex: string): string {
  const words = Buffer.from(hex, "hex");
  if (endianness() === "LE") words.swap32();
  if (words.length === 4) return words.join(".");
  const groups = words.toString("hex").match(/.{4}/g) ?? [];
  return canonicalAddress(groups.join(":"));
}

function parseUnixLine(line: string): readonly OpenSocket[] {
  const match = /^\S+ \S+ \S+ (\S+) \S+ \S+\s+(\d+) (.+)$/.exec(line);
  const [, flags, inode, path] = match ?? [];
  if (flags === undefined || inode === undefined || path === undefined) return [];
  return (Number.parseInt(flags, 16) & ACCEPTING_FLAG) === 0 ? [] : [{ kind: "unix", path, inode }];
}

/** Returns the same text for each spelling of an IPv6 address. Host names and addresses with a zone are returned unchanged. */
export function canonicalAddress(host: string): string {
  if (isIP(host) !== 6 || host.includes("%")) return host;
  return new URL(`http://[${host}]`).hostname.slice(1, -1);
}
