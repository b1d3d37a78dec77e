// The API's unix socket and the connection of one client to it. Clients are not trusted, so the size, number and rate of their messages are limited.
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { chmodSync, mkdirSync, renameSync, statSync, unlinkSync } from "node:fs";
import { connect, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import type { Clock, Message, MessageCodec } from "@systole/sdk";
import { frame, FrameReader } from "./socket-frames.js";
import { LIMITS } from "./api-config.js";
import type { Credentials } from "./sign-on.js";

export interface ClientEvents {
  /** Called for each message of a client. */
  readonly message: (client: Client, message: Message) => void;
  /** Called once when the connection has ended. */
  readonly gone: (client: Client, reason: string) => void;
}

export interface ClientParts {
  readonly socket: Socket;
  readonly credentials: Credentials;
  readonly codec: MessageCodec;
  readonly clock: Clock;
  readonly events: ClientEvents;
}

/** The bit in a client's filter that selects new messages, as in heartbeat. */
export const FILTER_KEEP = 1;

export class Client {
  /** Undefined until the client has signed on. A casual client has no name and may not send messages to the cluster. */
  identity: { readonly id: string; readonly casual: boolean; readonly generation: number } | undefined;
  filter = FILTER_KEEP;
  readonly credentials: Credentials;
  private readonly reader = new FrameReader(LIMITS.frameBytes);
  private readonly allowance = new Allowance();
  private cancelTimer: (() => void) | undefined;
  private open = true;
  private reason = "EOF";

  constructor(private readonly parts: ClientParts) {
    const { socket, clock } = parts;
    this.credentials = parts.credentials;
    this.cancelTimer = clock.wakeAt(clock.nowMs() + LIMITS.signOnMs, () => {
      if (this.identity === undefined) this.end("the client did not sign on in time");
    });
    socket.on("data", (bytes: Buffer) => {
      this.reader.push(bytes);
      this.read();
    });
    socket.on("error", (error) => (this.reason = error.message));
    socket.on("close", () => this.closed());
  }

  /** Queues a message. A client that does not read is disconnected. */
  send(message: Message): void {
    if (!this.open) return;
    const { socket, codec } = this.parts;
    socket.write(frame(codec.encode(message)));
    if (socket.writableLength > LIMITS.queueBytes) this.end("the client does not read its messages");
  }

  /** Ends the connection. Queued messages are still sent, unless the client does not read. */
  end(reason: string): void {
    if (!this.open) return;
    this.reason = reason;
    const { socket } = this.parts;
    this.open = false;
    if (socket.writableLength > LIMITS.queueBytes) socket.destroy();
    else socket.destroySoon();
    this.parts.events.gone(this, reason);
  }

  /** Counts a message as several requests. */
  charge(cost: number): void {
    this.slowDown(this.allowance.take(cost, this.parts.clock.nowMs()));
  }

  private read(): void {
    const { socket, codec, events } = this.parts;
    while (this.open && !socket.isPaused()) {
      const body = this.reader.next();
      if (body === undefined) return;
      const message = body === "bad" ? undefined : codec.decode(body);
      if (message === undefined) return this.end("the client does not use heartbeat's protocol");
      this.slowDown(this.allowance.take(1, this.parts.clock.nowMs()));
      events.message(this, message);
    }
  }

  private slowDown(waitMs: number): void {
    if (waitMs === 0 || !this.open) return;
    const { socket, clock } = this.parts;
    socket.pause();
    this.cancelTimer?.();
    this.cancelTimer = clock.wakeAt(clock.nowMs() + waitMs, () => {
      if (!this.open) return;
      socket.resume();
      this.read();
    });
  }

  private closed(): void {
    this.cancelTimer?.();
    if (!this.open) return;
    this.open = false;
    this.parts.events.gone(this, this.reason);
  }
}

/** Limits the rate of a client's requests. A client that is too fast is not read for a while. */
export class Allowance {
  private requestsLeft: number = LIMITS.burst;
  private atMs: number | undefined;

  /** Counts `cost` requests. Returns the time in ms until the client may continue, or 0. */
  take(cost: number, nowMs: number): number {
    const sinceMs = nowMs - (this.atMs ?? nowMs);
    this.atMs = nowMs;
    this.requestsLeft =
      Math.min(LIMITS.burst, this.requestsLeft + (sinceMs * LIMITS.requestsPerSecond) / 1000) - cost;
    return this.requestsLeft >= 0 ? 0 : Math.ceil((-this.requestsLeft * 1000) / LIMITS.requestsPerSecond);
  }
}

/** As in heartbeat, any user may connect. Which users may sign on depends on their credentials. */
const SOCKET_MODE = 0o777;
/** A daemon that does not accept a connection in this time counts as running, so that its socket is not replaced. */
const PROBE_MS = 2000;
/** Time in which other daemons that started at the same moment may still take the path. */
const SETTLE_MS = 200;

/**
 * Listens at `path`. Replaces the socket of a daemon that has ended, but never that of a running one. Returns a function that removes the socket.
 * Rejects with the reason on failure. The socket is created under a temporary name and then renamed. If several daemons do so at the same moment, the
 * last one keeps the path, and the others notice it and fail.
 */
export async function listenAt(server: Server, path: string): Promise<() => void> {
  mkdirSync(dirname(path), { recursive: true, mode: 0o755 });
  const temporaryPath = `${path}.${randomBytes(3).toString("hex")}`;
  await once(server.listen({ path: temporaryPath, backlog: 16 }), "listening");
  try {
    chmodSync(temporaryPath, SOCKET_MODE);
    const { ino } = statSync(temporaryPath);
    const isOwn = (): boolean => statSync(path, { throwIfNoEntry: false })?.ino === ino;
    if ((await probe(path)) === "alive") throw new Error(`another daemon already listens at ${path}`);
    renameSync(temporaryPath, path);
    await pause(SETTLE_MS);
    if (!isOwn()) throw new Error(`another daemon took ${path} at the same time`);
    return () => {
      if (isOwn()) unlinkSync(path);
    };
  } catch (error) {
    // If the socket still has its temporary name, this removes it too.
    server.close();
    throw error;
  }
}

function probe(path: string): Promise<"absent" | "dead" | "alive"> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const settle = (state: "absent" | "dead" | "alive"): void => {
      clearTimeout(timer);
      socket.destroy();
      resolve(state);
    };
    const timer = setTimeout(() => settle("alive"), PROBE_MS);
    socket.on("connect", () => settle("alive"));
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ENOENT") return settle("absent");
      settle(error.code === "ECONNREFUSED" ? "dead" : "alive");
    });
  });
}
