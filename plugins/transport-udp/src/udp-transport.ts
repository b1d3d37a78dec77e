// The transport of one unicast, broadcast or multicast medium: sends and receives frames, and reports when its interface cannot carry them.
import {
  type FrameReceiver,
  type Logger,
  type Network,
  SystoleError,
  type Transport,
  errorText,
  errnoOf,
  waitFor,
} from "@systole/sdk";
import { type InterfaceUser, InterfaceFollower, type RetryPauses } from "./interface-follower.js";
import type { Medium } from "./media-config.js";
import { type Binding, familyOf, type InterfaceFacts, sourceOf, whyUnusable } from "./socket-plans.js";
import { type Listener, type Outcome, Reader, Writer } from "./udp-sockets.js";

// 65535 bytes less 28 bytes of headers.
/** @limit Messages: Size of a packet over UDP. The message is compressed, or not sent. */
export const MAX_FRAME_BYTES = 65507;
/** Fits into the 1280 bytes that every path of IPv6, and nearly every tunnel, carries. QUIC assumes the same. */
const PACKET_BYTES = 1200;

/** After these errors the socket is opened again later. After any other, such as a port in use, `start` fails. */
const NOT_YET_ERRORS = new Set([
  "EADDRNOTAVAIL",
  "EINVAL",
  "ENETDOWN",
  "ENETUNREACH",
  "ENODEV",
  "ENXIO",
  "INTERFACE_NOT_FOUND",
]);

type Condition =
  | { readonly kind: "ready" }
  | { readonly kind: "missing" }
  | { readonly kind: "waiting"; readonly reason: string }
  | { readonly kind: "failed"; readonly reason: string; readonly cause: Error };

interface Running {
  readonly reader: Reader;
  readonly writer: Writer;
}

export class UdpTransport implements Transport {
  readonly medium: string;
  readonly #config: Medium;
  readonly #shared: SharedParts;
  readonly #log: Logger;
  readonly #listener: Listener;
  readonly #part: InterfaceUser;
  #receiver: FrameReceiver | undefined;
  #running: Running | undefined;
  #started = false;
  #condition: Condition = { kind: "ready" };
  #receiverThrows = 0;

  constructor(config: Medium, shared: SharedParts, log: Logger) {
    this.medium = config.interface;
    this.#config = config;
    this.#shared = shared;
    this.#log = log.child({ medium: config.name, interface: config.interface });
    this.#listener = {
      medium: config,
      heard: (bytes, from) => this.#heard(bytes, from),
      lost: (error) => this.#lost(error),
    };
    this.#part = {
      source: sourceOf(config),
      fit: (facts) => this.#fit(facts),
      unreadable: (error) => this.#enter({ kind: "failed", reason: error.message, cause: error }),
    };
  }

  get supports(): Transport["supports"] {
    const peer = this.#config.kind === "ucast" ? this.#config.node : undefined;
    const isAlone = peer !== undefined && this.#unlisted().length === 0;
    return { maxFrameBytes: MAX_FRAME_BYTES, packetBytes: PACKET_BYTES, ...(isAlone && { peer }) };
  }

  attach(receiver: FrameReceiver): void {
    this.#receiver = receiver;
  }

  /**
   * Resolves even if the interface does not exist yet, or has no carrier or no address: the medium starts to work once the interface is ready. Throws
   * `TRANSPORT_START_FAILED` if waiting cannot help, for example if the port is in use or permission is missing.
   */
  async start(signal: AbortSignal): Promise<void> {
    if (this.#running !== undefined) return;
    const reader = this.#shared.joinReader(this.#listener);
    const writer = new Writer(this.#config, this.#shared.network.sockets, {
      // The kernel may choose the reader's port for this socket. It then delivers some of the reader's frames here.
      message: (bytes, from) => reader.deliver(bytes, from),
      lost: (error) => this.#lost(error),
    });
    this.#running = { reader, writer };
    try {
      signal.throwIfAborted();
      await waitFor(this.#shared.follower(this.medium).join(this.#part), { signal });
      signal.throwIfAborted();
      if (this.#running?.writer !== writer) throw new Error("the link was stopped while it was starting");
      if (this.#condition.kind === "failed") throw this.#condition.cause;
      this.#started = true;
    } catch (error) {
      await this.stop();
      throw error instanceof SystoleError ? error : startFailed(this.#config, error);
    }
    if (this.#condition.kind !== "ready") this.#report(this.#condition);
  }

  /** Never throws. No frame is delivered after this call. */
  async stop(): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    this.#started = false;
    this.#shared.follower(this.medium).leave(this.#part);
    await Promise.all([this.#shared.leaveReader(running.reader, this.#listener), running.writer.close()]);
  }

  async send(frame: Uint8Array): Promise<void> {
    if (frame.byteLength > MAX_FRAME_BYTES) {
      throw new SystoleError(
        "FRAME_TOO_LARGE",
        `The packet was not sent: it has ${frame.byteLength} bytes, and a UDP datagram holds at most ${MAX_FRAME_BYTES}.`,
        { details: { medium: this.#config.name, frameBytes: frame.byteLength } },
      );
    }
    try {
      const { writer } = this.#running ?? {};
      if (writer === undefined) throw new Error("the link is not running");
      // Also send the frame to nodes that have no configured address. Only the medium's own address decides whether the send succeeds.
      for (const address of this.#unlisted()) writer.send(frame, address).catch(() => undefined);
      await writer.send(frame);
    } catch (cause) {
      throw this.#sendFailed(cause);
    }
  }

  async reply(frame: Uint8Array, from: string): Promise<void> {
    await this.#running?.writer.send(frame, from.replaceAll(/^\[|\]?:\d+$/g, ""));
  }

  heardFrom(node: string, from: string): void {
    this.#running?.reader.heardFrom(node, from);
  }

  otherAddressOf(node: string): string | undefined {
    return this.#running?.reader.otherAddressOf(node);
  }

  sendAlsoTo(node: string, address: string): void {
    this.#running?.reader.sendAlsoTo(node, address);
  }

  #unlisted(): readonly string[] {
    return this.#running?.reader.unlistedAddresses(this.#listener) ?? [];
  }

  #sendFailed(cause: unknown): SystoleError {
    // The interface may have lost its carrier or may be gone: read its state again, with growing pauses.
    if (this.#running !== undefined) this.#shared.follower(this.medium).retryLater();
    const why = this.#condition.kind === "waiting" ? this.#condition.reason : errorText(cause);
    return new SystoleError(
      "TRANSPORT_SEND_FAILED",
      `A packet was not sent over link ${this.#config.name}: ${why}.`,
      {
        retryable: this.#running !== undefined,
        details: { medium: this.#config.name, code: errnoOf(cause) },
        cause,
      },
    );
  }

  async #fit(facts: InterfaceFacts): Promise<boolean> {
    const running = this.#running;
    if (running === undefined) return true;
    const { binding } = this.#shared;
    const outcomes = await Promise.all([
      running.reader.fit(facts, binding),
      running.writer.fit(facts, binding),
    ]);
    if (this.#running !== running) return true;
    if (binding === "device" && outcomes.some(({ kind }) => kind === "no-device-binding")) {
      this.#shared.binding = "address";
      return this.#fit(facts);
    }
    this.#enter(conditionOf(this.#config, facts, this.#shared.binding, outcomes));
    return this.#condition.kind === "ready";
  }

  #enter(condition: Condition): void {
    const before = this.#condition;
    this.#condition = condition;
    if (this.#started && JSON.stringify(before) !== JSON.stringify(condition)) this.#report(condition);
  }

  /** Called once for each change of the condition, not for each frame. */
  #report(condition: Condition): void {
    if (condition.kind === "ready") {
      this.#log.info("medium.ready");
      return;
    }
    const reason =
      condition.kind === "missing"
        ? `interface ${this.medium} does not exist; check its name with "ip link"`
        : condition.reason;
    this.#log.warn("medium.waiting", { reason });
    this.#receiver?.failed(
      new SystoleError(
        "TRANSPORT_START_FAILED",
        `Link ${this.#config.name} carries no packets until this is solved: ${reason}.`,
        {
          retryable: true,
          details: { medium: this.#config.name, reason },
          ...(condition.kind === "failed" ? { cause: condition.cause } : {}),
        },
      ),
    );
  }

  #lost(error: Error): void {
    this.#enter({ kind: "failed", reason: errorText(error), cause: error });
    this.#shared.follower(this.medium).retryLater();
  }

  #heard(bytes: Uint8Array, from: string): void {
    try {
      this.#receiver?.frame(bytes, from);
    } catch (error) {
      this.#receiverThrows += 1;
      // Logged the 1st, 2nd, 4th, 8th … time, so that a repeated fault does not fill the log.
      const isLogged = (this.#receiverThrows & (this.#receiverThrows - 1)) === 0;
      if (isLogged)
        this.#log.error("medium.receiver_threw", { reason: errorText(error), times: this.#receiverThrows });
    }
  }
}

function conditionOf(
  medium: Medium,
  facts: InterfaceFacts,
  binding: SharedParts["binding"],
  outcomes: readonly Outcome[],
): Condition {
  if (facts.link === undefined) return { kind: "missing" };
  const reason = whyUnusable(medium, facts, binding);
  if (reason !== undefined) return { kind: "waiting", reason };
  const failure = outcomes.find((outcome) => outcome.kind === "failed");
  if (failure === undefined) return { kind: "ready" };
  const { error } = failure;
  if (NOT_YET_ERRORS.has(errnoOf(error) ?? "")) return { kind: "waiting", reason: errorText(error) };
  return { kind: "failed", reason: errorText(error), cause: error };
}

function startFailed(medium: Medium, cause: unknown): SystoleError {
  return new SystoleError(
    "TRANSPORT_START_FAILED",
    `Link ${medium.name} cannot use port ${medium.port} on interface ${medium.interface}: ${errorText(cause)}.`,
    { details: { medium: medium.name, interface: medium.interface, port: medium.port }, cause },
  );
}

const RETRY_PAUSES: RetryPauses = { firstMs: 250, lastMs: 10_000 };

/** Shared by all media of the plugin: one reader for each interface, family and port, and one follower for each interface. */
export class SharedParts {
  /** Becomes `address` when the platform reports that it cannot bind sockets to an interface. */
  binding: Binding = "device";
  readonly network: Network;
  readonly #pauses: RetryPauses;
  readonly #readers = new Map<string, Reader>();
  readonly #followers = new Map<string, InterfaceFollower>();

  constructor(network: Network, pauses: RetryPauses = RETRY_PAUSES) {
    this.network = network;
    this.#pauses = pauses;
  }

  follower(name: string): InterfaceFollower {
    const follower = this.#followers.get(name) ?? new InterfaceFollower(name, this.network, this.#pauses);
    this.#followers.set(name, follower);
    return follower;
  }

  joinReader(listener: Listener): Reader {
    const key = readerKey(listener.medium);
    const reader = this.#readers.get(key) ?? new Reader(this.network.sockets);
    this.#readers.set(key, reader);
    reader.join(listener);
    return reader;
  }

  async leaveReader(reader: Reader, listener: Listener): Promise<void> {
    const left = reader.leave(listener);
    const key = readerKey(listener.medium);
    if (reader.idle && this.#readers.get(key) === reader) this.#readers.delete(key);
    await left;
  }
}

function readerKey(medium: Medium): string {
  return `${medium.interface} ${familyOf(medium)} ${medium.port}`;
}
