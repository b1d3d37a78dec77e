// A ping node as a medium. A frame that is sent to the host returns as the data of an ICMP echo reply, which proves that the host is reached.
import {
  type Clock,
  type EchoReply,
  type EchoSocket,
  type FrameReceiver,
  type IpFamily,
  type Logger,
  type Network,
  type NetworkSockets,
  SystoleError,
  type Transport,
  errorText,
  sameBytes,
  waitFor,
} from "@systole/sdk";
import * as v from "valibot";
import { HostTarget, type Resolve } from "./host-target.js";

const Host = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9._:%-]{1,255}$/, "must be an IPv4 or IPv6 address or a host name"),
);

export const PingNode = v.strictObject({
  /** Name of the ping node: for `ping` the host as configured, for `ping_group` the name of the group. */
  name: v.pipe(v.string(), v.minLength(1, "must not be empty")),
  /** Whether the node is a group, which is alive while any of its hosts answers. */
  group: v.boolean(),
  hosts: v.pipe(
    v.array(Host),
    v.minLength(1, "must have at least one host"),
    v.maxLength(64, "at most 64 hosts"),
  ),
});
export type PingNode = v.InferOutput<typeof PingNode>;

export const PingConfig = v.strictObject({
  nodes: v.pipe(
    v.array(PingNode),
    v.check(
      (nodes) => new Set(nodes.map(({ name }) => name)).size === nodes.length,
      "must not have two ping nodes with the same name",
    ),
  ),
});
export type PingConfig = v.InferOutput<typeof PingConfig>;

/** Greatest size of the data in an ICMP echo over IPv4. */
export const MAX_FRAME_BYTES = 65507;
/** How long `start` waits until names are resolved. Names that are resolved later are used from then on. */
const NAMES_AT_START_MS = 2000;

export class PingTransport implements Transport {
  readonly medium: string;
  readonly supports: { readonly maxFrameBytes: number; readonly probe: string };
  readonly #node: PingNode;
  readonly #network: Network;
  readonly #log: Logger;
  readonly #clock: Clock;
  readonly #hosts: readonly HostTarget[];
  readonly #window: EchoWindow;
  #sockets: EchoSockets | undefined;
  #receiver: FrameReceiver | undefined;
  #receiverThrows = 0;

  constructor(node: PingNode, network: Network, log: Logger, clock: Clock, resolve: Resolve) {
    this.medium = node.name;
    this.supports = { maxFrameBytes: MAX_FRAME_BYTES, probe: node.name };
    this.#node = node;
    this.#network = network;
    this.#log = log.child({ node: node.name });
    this.#clock = clock;
    this.#hosts = node.hosts.map((host) => new HostTarget(host, resolve, this.#log));
    this.#window = new EchoWindow(node.group);
  }

  attach(receiver: FrameReceiver): void {
    this.#receiver = receiver;
  }

  /**
   * Succeeds even if a name is unknown or a host is silent. Throws `NETWORK_UNSUPPORTED` or `TRANSPORT_START_FAILED` if this process can ping none of
   * the known hosts.
   */
  async start(signal: AbortSignal): Promise<void> {
    if (this.#sockets !== undefined) return;
    const sockets = new EchoSockets(this.#network.sockets, (reply) => this.#onReply(reply));
    this.#sockets = sockets;
    try {
      signal.throwIfAborted();
      await this.#locateHosts(signal);
      await this.#openSockets(sockets, signal);
      signal.throwIfAborted();
      if (this.#sockets !== sockets) throw new Error("it was stopped during the start");
    } catch (cause) {
      await this.stop();
      if (cause instanceof SystoleError) throw cause;
      throw new SystoleError(
        "TRANSPORT_START_FAILED",
        `Ping node ${this.#node.name} cannot be pinged: ${errorText(cause)}.`,
        { details: { node: this.#node.name }, cause },
      );
    }
  }

  /** After this call no frame is delivered. */
  async stop(): Promise<void> {
    const sockets = this.#sockets;
    this.#sockets = undefined;
    await sockets?.close();
  }

  /** Resolves when the kernel has accepted the frame for at least one host. */
  async send(frame: Uint8Array): Promise<void> {
    if (frame.byteLength > MAX_FRAME_BYTES) {
      throw new SystoleError(
        "FRAME_TOO_LARGE",
        `A packet of ${frame.byteLength} bytes does not fit an ICMP echo (${MAX_FRAME_BYTES}).`,
        { details: { node: this.#node.name, frameBytes: frame.byteLength } },
      );
    }
    const sockets = this.#sockets;
    if (sockets === undefined) throw this.#sendFailed(new Error("the link is not started"), false);
    const data = Uint8Array.from(frame);
    const sequence = this.#window.send(data);
    const outcomes = await Promise.allSettled(
      this.#hosts.map((host) => this.#sendTo(host, sockets, sequence, data)),
    );
    if (outcomes.some(({ status }) => status === "fulfilled")) return;
    const [first] = outcomes;
    throw this.#sendFailed(first?.status === "rejected" ? first.reason : undefined, true);
  }

  async #sendTo(host: HostTarget, sockets: EchoSockets, sequence: number, data: Uint8Array): Promise<void> {
    const nowMs = this.#clock.nowMs();
    host.sending(nowMs);
    const { endpoint } = host;
    if (endpoint === undefined) throw new Error(`the name ${host.host} could not be resolved`);
    const socket = sockets.get(endpoint.family);
    if (socket === undefined) {
      void this.#openLate(sockets, endpoint.family, nowMs);
      throw new Error(`no ICMP socket is open for IPv${endpoint.family}`);
    }
    await socket.send(endpoint.address, sequence, data);
  }

  /** Opens a socket for an address that was resolved only after the start. */
  async #openLate(sockets: EchoSockets, family: IpFamily, nowMs: number): Promise<void> {
    try {
      await sockets.ensure(family, nowMs);
    } catch (error) {
      if (this.#sockets === sockets) this.#reportRefused(family, error);
    }
  }

  #reportRefused(family: IpFamily, error: unknown): void {
    this.#log.warn("ping.socket_refused", { family, reason: errorText(error) });
    this.#receiver?.failed(error instanceof Error ? error : new Error(String(error)));
  }

  async #locateHosts(signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.nowMs();
    const located = Promise.all(this.#hosts.map((host) => host.locate(nowMs)));
    await waitFor(located, { limitMs: NAMES_AT_START_MS, signal });
    signal.throwIfAborted();
  }

  async #openSockets(sockets: EchoSockets, signal: AbortSignal): Promise<void> {
    const endpoints = this.#hosts.map(({ endpoint }) => endpoint);
    const families = [...new Set(endpoints.map((endpoint) => endpoint?.family))].filter(
      (one) => one !== undefined,
    );
    const nowMs = this.#clock.nowMs();
    const outcomes = await Promise.allSettled(
      families.map((family) => sockets.ensure(family, nowMs, signal)),
    );
    const refused = outcomes.flatMap((outcome, index) =>
      outcome.status === "rejected" ? [{ family: families[index], reason: outcome.reason as unknown }] : [],
    );
    const [first] = refused;
    if (first !== undefined && refused.length === families.length) throw first.reason;
    for (const { family, reason } of refused) if (family !== undefined) this.#reportRefused(family, reason);
  }

  #onReply({ from, sequence, data }: EchoReply): void {
    const host = this.#hosts.find((one) => one.is(from));
    if (host === undefined || this.#sockets === undefined) return;
    const kind = this.#window.check(host.host, sequence, data);
    if (kind === "foreign") return;
    host.answered();
    if (kind === "repeated") return;
    try {
      this.#receiver?.frame(data, from);
    } catch (error) {
      this.#receiverThrows += 1;
      // Logged the first time, and then each time the count has doubled.
      const isLogged = (this.#receiverThrows & (this.#receiverThrows - 1)) === 0;
      if (isLogged) {
        this.#log.error("medium.receiver_threw", { reason: errorText(error), times: this.#receiverThrows });
      }
    }
  }

  #sendFailed(cause: unknown, retryable: boolean): SystoleError {
    return new SystoleError(
      "TRANSPORT_SEND_FAILED",
      `Ping node ${this.#node.name} was not pinged: ${errorText(cause)}.`,
      { retryable, details: { node: this.#node.name }, cause },
    );
  }
}

/** Number of remembered frames. Later replies to older frames are ignored. */
export const WINDOW_FRAMES = 128;

const SEQUENCES = 65536;

interface Sent {
  readonly frame: Uint8Array;
  readonly answeredBy: Set<string>;
}

/** Remembers the last sent frames and checks replies. A reply counts only with the bytes of a sent frame, and only once. */
export class EchoWindow {
  /** By sequence number, in the order of sending. */
  readonly #sent = new Map<number, Sent>();
  readonly #group: boolean;
  #next = 0;

  /** In a group only the first answer to each frame counts, from any of its hosts. */
  constructor(group: boolean) {
    this.#group = group;
  }

  /** Stores a frame, whose bytes must not change afterwards. Returns its ICMP sequence number. */
  send(frame: Uint8Array): number {
    const sequence = this.#next;
    this.#next = (sequence + 1) % SEQUENCES;
    this.#sent.set(sequence, { frame, answeredBy: new Set() });
    const [oldest] = this.#sent.keys();
    if (oldest !== undefined && this.#sent.size > WINDOW_FRAMES) this.#sent.delete(oldest);
    return sequence;
  }

  /** `foreign`: the reply is not the echo of a remembered frame. `repeated`: the frame was answered before. */
  check(host: string, sequence: number, data: Uint8Array): "answer" | "repeated" | "foreign" {
    const sent = this.#sent.get(sequence);
    if (sent === undefined || !sameBytes(sent.frame, data)) return "foreign";
    const repeated = this.#group ? sent.answeredBy.size > 0 : sent.answeredBy.has(host);
    sent.answeredBy.add(host);
    return repeated ? "repeated" : "answer";
  }
}

/** Pause after a failure to open a socket. */
const OPEN_AGAIN_AFTER_MS = 10_000;

/** The ICMP sockets of one ping node: one for each IP family, opened when a host has an address of that family. */
class EchoSockets {
  readonly #sockets: NetworkSockets;
  readonly #onReply: (reply: EchoReply) => void;
  readonly #open = new Map<IpFamily, EchoSocket>();
  readonly #opening = new Map<IpFamily, Promise<void>>();
  readonly #refusedAtMs = new Map<IpFamily, number>();
  readonly #closing = new AbortController();

  constructor(sockets: NetworkSockets, onReply: (reply: EchoReply) => void) {
    this.#sockets = sockets;
    this.#onReply = onReply;
  }

  get(family: IpFamily): EchoSocket | undefined {
    return this.#open.get(family);
  }

  /** Opens a socket if necessary. Rejects with the network's error. After that it does nothing until the pause has ended. */
  async ensure(family: IpFamily, nowMs: number, signal?: AbortSignal): Promise<void> {
    if (this.#open.has(family) || this.#closing.signal.aborted) return;
    const refusedAtMs = this.#refusedAtMs.get(family) ?? -Infinity;
    if (nowMs < refusedAtMs + OPEN_AGAIN_AFTER_MS) return;
    const opening = this.#opening.get(family) ?? this.#openOne(family, nowMs, signal);
    this.#opening.set(family, opening);
    await opening;
  }

  /** Closes all sockets, including those that are being opened. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.allSettled(this.#opening.values());
    const open = [...this.#open.values()];
    this.#open.clear();
    await Promise.all(open.map((socket) => socket.close()));
  }

  async #openOne(family: IpFamily, nowMs: number, signal: AbortSignal | undefined): Promise<void> {
    const ends = signal === undefined ? [this.#closing.signal] : [this.#closing.signal, signal];
    try {
      const socket = await this.#sockets.openEcho(family, AbortSignal.any(ends));
      socket.onReply((reply) => {
        if (!this.#closing.signal.aborted) this.#onReply(reply);
      });
      this.#open.set(family, socket);
    } catch (error) {
      this.#refusedAtMs.set(family, nowMs);
      throw error;
    } finally {
      this.#opening.delete(family);
    }
  }
}
