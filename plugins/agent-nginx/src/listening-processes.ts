// Finds which processes are nginx, which configuration each runs, and which listening sockets belong to a configuration.
import { once } from "node:events";
import { readFileSync, readlinkSync } from "node:fs";
import { connect, isIP } from "node:net";
import { resolve } from "node:path";
import { errnoOf } from "@systole/sdk";
import {
  addressOf,
  everyProcess,
  listeningRows,
  openSockets,
  type OpenSocket as StreamSocket,
  processAt,
  type RunningProcess,
  samePath,
} from "@systole/sdk/node";
import type { Listen } from "./listen.js";
import type { NginxBuild } from "./configuration.js";

export { holderOf, isAlive, socketInodesOf } from "@systole/sdk/node";

export type OpenSocket =
  | StreamSocket
  | { readonly kind: "udp"; readonly address: string; readonly port: number; readonly inode: string };

export interface NginxProcess extends RunningProcess {
  readonly role: "master" | "child";
  /** The command line, which nginx sets itself, such as `nginx: worker process`. */
  readonly title: string;
}

const MASTER_TITLE = "nginx: master process";
/** Part of the title of an old worker that finishes its requests. */
export const RETIRING = "is shutting down";

/** Returns the process if it is a running nginx in the namespaces of this process. */
export function nginxProcess(pid: number): NginxProcess | undefined {
  const process = processAt(pid, isNginx);
  return process && withTitle(process);
}

/** Returns all nginx processes in the namespaces of this process. */
export async function everyNginx(): Promise<readonly NginxProcess[]> {
  return (await everyProcess(isNginx)).map(withTitle);
}

function isNginx(args: readonly string[]): boolean {
  return args.join(" ").startsWith("nginx: ");
}

function withTitle(process: RunningProcess): NginxProcess {
  const title = process.args.join(" ").trim();
  return { ...process, title, role: title.startsWith(MASTER_TITLE) ? "master" : "child" };
}

/** Returns whether the master runs this configuration file, either named with `-c` or as the default of its binary. */
export function runsConfiguration(master: NginxProcess, file: string, build: NginxBuild): boolean {
  if (master.role !== "master") return false;
  const line = master.title.slice(MASTER_TITLE.length);
  const option = (letter: string): string | undefined => new RegExp(` -${letter} ?(\\S+)`).exec(line)?.[1];
  const named = option("c");
  if (named === undefined) return samePath(file, build.configFile) && runsBinary(master.pid, build);
  // A path with spaces cannot be extracted from the title, but it can be searched in it.
  const prefix = option("p") ?? build.prefix;
  return samePath(resolve(prefix, named), file) || `${line} `.includes(` -c ${file} `);
}

/** Returns whether the process runs the binary of `build`. Without permission to read that, true is returned. */
export function runsBinary(pid: number, build: NginxBuild): boolean {
  try {
    const binary = readlinkSync(`/proc/${pid}/exe`).replace(/ \(deleted\)$/, "");
    return samePath(binary, build.binary);
  } catch {
    return true;
  }
}

/** Returns the children of a process. If one of them is a new master, its children are included. */
export async function descendantsOf(ancestor: NginxProcess): Promise<readonly NginxProcess[]> {
  const children = await childrenOf(ancestor.pid);
  const deeper = await Promise.all(children.filter(({ role }) => role === "master").map(descendantsOf));
  return [...children, ...deeper.flat()];
}

/** Returns the children of a master without the old workers that finish their requests. */
export async function currentWorkersOf(master: NginxProcess): Promise<readonly NginxProcess[]> {
  return (await descendantsOf(master)).filter(({ title }) => !title.includes(RETIRING));
}

/** A master blocks SIGHUP except while it waits for signals. So this tells that it is at work, as while it loads the configuration. */
export function isAtWork({ pid }: NginxProcess): boolean {
  if (nginxProcess(pid)?.frozen !== false) return false;
  return /^SigBlk:.*[13579bdf]$/m.test(readFileSync(`/proc/${pid}/status`, "latin1"));
}

async function childrenOf(parent: number): Promise<readonly NginxProcess[]> {
  try {
    const pids = readFileSync(`/proc/${parent}/task/${parent}/children`, "utf8").trim();
    return pids === "" ? [] : pids.split(" ").flatMap((pid) => nginxProcess(Number(pid)) ?? []);
  } catch {
    // The process has ended, or the kernel does not offer this file.
    return (await everyNginx()).filter((process) => process.parent === parent);
  }
}

/** Returns the listening sockets of all programs: of TCP, and of the further `kinds`, whose tables may be long. */
export async function socketsOfKinds(kinds: readonly Listen["kind"][]): Promise<readonly OpenSocket[]> {
  const [streams, rows] = await Promise.all([
    openSockets(kinds.includes("unix")),
    kinds.includes("udp") ? listeningRows("udp") : [],
  ]);
  const udp = rows.map(({ localHex, localPort: port, inode }): OpenSocket => ({
    kind: "udp",
    address: addressOf(localHex),
    port,
    inode,
  }));
  return [...streams, ...udp];
}

const WILDCARDS: ReadonlySet<string> = new Set(["0.0.0.0", "::"]);

/** Returns whether a connection to `listen` reaches `socket`. */
export function serves(socket: OpenSocket, listen: Listen): boolean {
  if (socket.kind === "unix") return listen.kind === "unix" && socket.path === listen.path;
  if (listen.kind !== socket.kind || socket.port !== listen.port) return false;
  // If nginx listens on a host name, only nginx knows the address.
  if (isIP(listen.host) === 0) return true;
  if (isIP(socket.address) !== isIP(listen.host)) return false;
  return socket.address === listen.host || WILDCARDS.has(socket.address);
}

/** Returns whether `socket` prevents nginx from opening `listen`. Programs may share a port of UDP. */
export function blocks(socket: OpenSocket, listen: Listen): boolean {
  if (socket.kind === "udp") return false;
  if (serves(socket, listen)) return listen.kind === "unix" || isIP(listen.host) !== 0;
  return (
    socket.kind === "tcp" &&
    listen.kind === "tcp" &&
    socket.port === listen.port &&
    WILDCARDS.has(listen.host) &&
    isIP(socket.address) === isIP(listen.host)
  );
}

/** Returns whether the unix socket refuses a connection, because no process has it open. */
export async function isAbandoned(path: string): Promise<boolean> {
  const socket = connect({ path });
  const outcome: unknown = await once(socket, "connect").catch(errnoOf);
  socket.destroy();
  return outcome === "ECONNREFUSED";
}
