// The ports through which commands and the daemon reach their machine. `linux/` has the adapters for a real one, and test/src/daemons/machine has those
// of the simulator. No other code of this package uses time, files, processes or sockets directly.
import type { ChildProcess } from "node:child_process";
import type { EventEmitter } from "node:events";
import type { Server as HttpServer, RequestListener } from "node:http";
import type { ServerOptions, Server as TlsServer } from "node:https";
import type { NetworkInterfaceInfo } from "node:os";
import type { Duplex, Readable } from "node:stream";
import type { Files } from "@systole/core/files";
import type { Clock, Plugin, Processes, ProcessRequest, ProcessResult } from "@systole/core/ports";
import type * as functions from "@systole/sdk/functions/node";
import type { requestProblem } from "@systole/sdk/node";
import type { Registered } from "./plugins.js";

/** A machine as one process sees it. */
export interface Machine {
  readonly clock: MachineClock;
  readonly files: Files;
  readonly processes: MachineProcesses;
  readonly sockets: Sockets;
  readonly systemd: ServiceManager;
  readonly system: System;
  readonly process: OwnProcess;
  readonly installation: Installation;
}

/** `nowMs` counts from the start of the process. */
export interface MachineClock extends Clock {
  /** The same clock, with timers that do not keep the process alive. */
  readonly background?: Clock;
}

export type Environment = Record<string, string | undefined>;

export interface StartOptions {
  readonly cwd?: string | undefined;
  /** Default: that of this process. */
  readonly env?: Readonly<Environment>;
  /** For each descriptor of the program. A number is one of this process. */
  readonly stdio: readonly ("pipe" | "ignore" | "inherit" | number)[];
  /** In a session of its own. */
  readonly detached?: boolean;
}

/** Emits `spawn` or `error`, and then `exit` and `close`. */
export type Child = EventEmitter &
  Pick<ChildProcess, "pid" | "stdio" | "exitCode" | "signalCode" | "kill" | "ref" | "unref">;

export interface MachineProcesses extends Processes {
  /** As `run`, but the program writes to the output of this process, and so outlives it. */
  runAttached(request: ProcessRequest, started: (pid: number) => void): Promise<ProcessResult>;
  /** Blocks this process. Returns the output, or undefined if the program has failed. */
  outputOf(command: string, args: readonly string[], timeoutMs: number): string | undefined;
  /** For a program without a time limit. */
  start(command: string, args: readonly string[], options: StartOptions): Child;
  /** A negative number names a process group. Throws if there is no such process. */
  signal(pid: number, signal: NodeJS.Signals): void;
}

/** A Unix domain socket, or a TCP port. A listener without `host` has all addresses. */
export type Endpoint = { readonly path: string } | { readonly host?: string; readonly port: number };

export interface Socket extends Duplex {
  readonly remoteAddress?: string | undefined;
  /** Emits `timeout` after so much silence. 0: never. */
  setTimeout(ms: number, silent?: () => void): this;
  setKeepAlive(isOn: boolean, afterMs: number): this;
  /** Closes it when everything is written. */
  destroySoon(): void;
}

export interface ListenOptions {
  /** The socket stays writable after the other side has ended. */
  readonly allowHalfOpen?: boolean;
  readonly maxConnections?: number;
  /** A connection could not be accepted. */
  readonly failed?: (error: Error) => void;
}

export interface OpenPort {
  /** Undefined for a Unix domain socket. */
  readonly bound: { readonly address: string; readonly port: number } | undefined;
  /** Refuses new connections at once. Resolves when the open ones have ended. */
  close(): Promise<void>;
}

/** `refused`: by a TCP reset. `rejected`: by ICMP, which no closed port sends. `absent`: no host answers ARP or neighbour discovery for the address. `unknown`: this node cannot ask, for example without a route. */
export const PROBE_RESULTS = ["open", "refused", "rejected", "silent", "absent", "unknown"] as const;
export type ProbeResult = (typeof PROBE_RESULTS)[number];
/** The time limit of `Sockets.probe`. Longer than the 3 s after which the kernel gives up on ARP. */
export const PROBE_MS = 3500;

export interface Sockets {
  /** The socket emits `connect` or `error`. */
  connect(to: Endpoint): Socket;
  listen(at: Endpoint, accept: (socket: Socket) => void, options?: ListenOptions): Promise<OpenPort>;
  /** Asks a TCP port without a connection that its service would notice. Never rejects. */
  probe(address: string, port: number): Promise<ProbeResult>;
  readonly requestProblem: typeof requestProblem;
  /** Loaded at the first use, because Node.js needs 30 ms and 4 MB for TLS. */
  http(): Promise<Http>;
}

export interface Http extends Pick<typeof functions, "fetchTrusting" | "listen" | "readAuthority"> {
  addressOf(host: string): Promise<string>;
  /** On a connection of its own. Follows no redirect. */
  post(
    url: URL,
    request: { headers: Headers; body: string; signal: AbortSignal },
    maxBytes: number,
  ): Promise<Response>;
  /** The status with which `address` answers a GET. Accepts any certificate. */
  statusAt(url: URL, address: string, userAgent: string, signal: AbortSignal): Promise<number>;
  /** The SHA-256 fingerprint of the certificate that a port of this machine shows. */
  fingerprintAt(port: number, signal: AbortSignal): Promise<string | undefined>;
  /** With TLS if `tls` is given. */
  server(
    limits: ServerOptions,
    tls: ServerOptions | undefined,
    answer: RequestListener,
  ): HttpServer | TlsServer;
}

/** What `systemctl` does not tell. That program runs through `Processes`. */
export interface ServiceManager {
  /** Whether systemd has booted this machine. */
  isRunning(): boolean;
  /** The service that a process belongs to, such as `systole.service`. */
  serviceOf(pid: number): string | undefined;
  /** Whether systemd can run the service, and would do so in the network of this process. */
  hasService(unit: string, signal: AbortSignal): Promise<boolean>;
}

export interface System {
  hostname(): string;
  /** The addresses of the interfaces that are up, by their labels. */
  interfaces(): NodeJS.Dict<NetworkInterfaceInfo[]>;
  processors(): number;
  /** Includes the time for which the machine was suspended. */
  uptimeMs(): number;
  /** The kernel's monotonic clock, which all processes of a machine share. */
  monotonicMs(): number;
  /** Whether the kernel follows a time server. Undefined: unknown. */
  isClockSynchronised(): boolean | undefined;
  /** Why no daemon can run on this machine, and what to do. Undefined: it can. */
  whyUnsupported(): string | undefined;
  /** For people. */
  describe(): { kernel: string; load: number[]; memoryBytes: { total: number; free: number } };
  /** Fit for secrets. */
  randomBytes(count: number): Buffer;
}

export interface OwnProcess {
  readonly pid: number;
  readonly uid: number;
  readonly env: Environment;
  /** The words that have started it, without the arguments of `systole`. */
  readonly launcher: readonly [string, ...string[]];
  input(): Readable & { readonly isTTY?: boolean };
  /** Throws if the user has none. */
  userName(): string;
  /** The processor time that it has used. */
  busyMs(): number;
  /** Replaces its command line in the list of processes. */
  setTitle(title: string): void;
  /** The signal does not end the process until the returned function is called. */
  onSignal(signal: NodeJS.Signals, listener: () => void): () => void;
  /** Resolves when the input and the timers that are due have been handled. */
  nextTurn(): Promise<void>;
  /** zlib, in another thread. Rejects if the result would be longer than `maxBytes`. */
  zlib(how: "deflate" | "inflate", bytes: Uint8Array, maxBytes?: number): Promise<Buffer>;
  exit(exitCode: number): void;
  /** As `exit`, when the output has been written. */
  exitSoon(): void;
}

/** The installed Systole. After an upgrade its files are newer than this process. */
export interface Installation {
  readonly runtime: { readonly path: string; readonly version: string };
  /** The script of a program that calls `runDaemon`. Subprocesses run it too. */
  readonly program?: string | undefined;
  /** The version on disk. */
  version(): string;
  /** Changes when one of its files is replaced or overwritten. Undefined: the file cannot be seen. */
  identityOf(path: string): string | undefined;
  /** The plugins of the program that always run. */
  readonly plugins: readonly Registered[];
  /** The plugins of the program that a configuration can use. Each is imported when one does. */
  readonly onDemand: OnDemand;
  /** Those of them that every configuration uses, as if systole.yaml named them. */
  readonly implied: readonly string[];
}

/** Imports of modules with a plugin as their default export, by the names of the plugins. */
export type OnDemand = Readonly<Record<string, () => Promise<{ readonly default: Plugin }>>>;

export type ProgramPlugins = Pick<Installation, "program" | "plugins" | "onDemand" | "implied">;
