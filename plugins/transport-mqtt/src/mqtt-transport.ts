// One MQTT broker as a medium. It connects again whenever the connection ends, and passes frames between the broker and the cluster.
import {
  type Clock,
  type FrameKind,
  type FrameReceiver,
  type Logger,
  type Quorum,
  type QuorumAnswer,
  type QuorumQuestion,
  SystoleError,
  timeLimit,
  type Transport,
  errorText,
  waitFor,
} from "@systole/sdk";
import type { IClientOptions, MqttClient } from "mqtt";
import type { Broker } from "./broker-config.js";
import {
  type BrokerAddress,
  isFitForTopic,
  readBrokerUrl,
  shortName,
  type Topics,
  topicsOf,
} from "@systole/sdk/internal/broker-names";
import {
  type BrokerMessage,
  Connection,
  type Credentials,
  type Ending,
  classifyMessage,
} from "./mqtt-connection.js";
import {
  CONNECT_TIMEOUT_MS,
  MAX_FRAME_BYTES,
  RECONNECT_PAUSES,
  START_WAIT_MS,
  STEADY_AFTER_MS,
} from "./mqtt-limits.js";

export interface MqttInit {
  readonly broker: Broker;
  readonly cluster: string;
  readonly prefix: string;
  /** Returns this node's name. Called by `start`. */
  readonly node: () => string;
  readonly clock: Clock;
  readonly log: Logger;
  /** Called for each connection, so that a renewed certificate is used without a restart. */
  readonly credentials: (broker: Broker) => Promise<Credentials>;
  /** Returns a random number from 0 to 1. */
  readonly random: () => number;
  readonly startWaitMs?: number;
  readonly connectTimeoutMs?: number;
}

interface Session {
  readonly node: string;
  readonly topics: Topics;
  readonly clientId: string;
  readonly connect: (options: IClientOptions) => MqttClient;
  readonly backOff: BackOff;
  connection: Connection | undefined;
  cancelRetry: () => void;
}

export class MqttTransport implements Transport {
  readonly medium: string;
  readonly supports = { maxFrameBytes: MAX_FRAME_BYTES };
  /** Set by the quorum, which is created before the medium starts. */
  isProbed = false;
  private readonly address: BrokerAddress;
  private readonly log: Logger;
  private receiver: FrameReceiver | undefined;
  private session: Session | undefined;
  /** Why there is no connection; "" while there is one. */
  private condition = "not started";
  /** Number of calls of `stop`, so that `start` can detect one that happened meanwhile. */
  private stops = 0;
  private firstOpened: () => void = () => undefined;

  constructor(private readonly init: MqttInit) {
    const { broker, log } = init;
    const parsed = readBrokerUrl(broker.url);
    if (!parsed.ok) throw new SystoleError("CONFIG_INVALID", `The broker ${broker.name}: ${parsed.hint}.`);
    this.address = parsed.address;
    this.medium = `mqtt:${broker.name}`;
    this.log = log.child({ medium: this.medium, broker: shortName(this.address) });
  }

  attach(receiver: FrameReceiver): void {
    this.receiver = receiver;
  }

  /**
   * Succeeds even if the broker cannot be reached: the medium works as soon as it can. Throws `TRANSPORT_START_FAILED` if waiting cannot help,
   * because a file cannot be read or the node's name cannot be part of a topic.
   */
  async start(signal: AbortSignal): Promise<void> {
    if (this.session !== undefined) return;
    signal.throwIfAborted();
    const { stops } = this;
    const session = await this.prepare();
    signal.throwIfAborted();
    if (stops !== this.stops) throw this.startFailed("it was stopped during the start");
    this.session = session;
    const opened = new Promise<void>((resolve) => (this.firstOpened = resolve));
    await this.connect(session);
    const { clock, startWaitMs = START_WAIT_MS } = this.init;
    await waitFor(opened, { limitMs: startWaitMs, clock, signal });
    if (signal.aborted) {
      await this.stop();
      signal.throwIfAborted();
    }
  }

  /** Never throws. After this call no frame is delivered. */
  async stop(): Promise<void> {
    const { session } = this;
    this.session = undefined;
    this.stops += 1;
    this.firstOpened();
    if (session === undefined) return;
    session.cancelRetry();
    await session.connection?.close();
  }

  /** Sends a pulse once (QoS 0), and other frames until the broker acknowledges them (QoS 1). Rejects at once if there is no connection. */
  async send(frame: Uint8Array, kind: FrameKind = "word"): Promise<void> {
    if (frame.byteLength > MAX_FRAME_BYTES)
      throw new SystoleError(
        "FRAME_TOO_LARGE",
        `A packet of ${frame.byteLength} bytes is too large for ${this.medium} (${MAX_FRAME_BYTES}).`,
        { details: { medium: this.medium, frameBytes: frame.byteLength } },
      );
    const { session } = this;
    try {
      if (session === undefined) throw new Error("the link is not started");
      // Refused, because other nodes take an empty message for a will.
      if (frame.byteLength === 0) throw new Error("it is empty");
      if (session.connection?.isOpen !== true) throw new Error(this.condition);
      await session.connection.publish(frame, kind === "pulse" ? 0 : 1);
    } catch (cause) {
      throw new SystoleError(
        "TRANSPORT_SEND_FAILED",
        `The packet was not sent on ${this.medium}: ${errorText(cause)}.`,
        {
          retryable: session !== undefined,
          details: { medium: this.medium },
          cause,
        },
      );
    }
  }

  /** Checks whether the broker delivers this node's frames. Resolves to `carried`, or to the reason why not. Never rejects. */
  async probe(signal: AbortSignal): Promise<string> {
    const { session } = this;
    if (session === undefined) return `the link is not used; name ${this.medium} under transports`;
    if (session.connection?.isOpen !== true) return this.condition;
    return (await session.connection.carries(signal))
      ? "carried"
      : "it did not return this node's packet in time";
  }

  private async prepare(): Promise<Session> {
    const { broker, cluster, prefix, random } = this.init;
    const node = this.init.node();
    if (!isFitForTopic(node))
      throw this.startFailed(`the node's name ${node} has +, # or /, which a topic must not have`);
    // Read for each connection, but also here, so that the start fails if a file is missing.
    await this.credentials();
    const { connect } = await import("mqtt");
    return {
      node,
      topics: topicsOf(broker.prefix ?? prefix, cluster, node),
      clientId: (broker.clientId ?? `systole-${cluster}-{node}`).replaceAll("{node}", node),
      connect: (options) => connect(options),
      backOff: new BackOff(random),
      connection: undefined,
      cancelRetry: () => undefined,
    };
  }

  private async credentials(): Promise<Credentials> {
    try {
      return await this.init.credentials(this.init.broker);
    } catch (cause) {
      throw this.startFailed(errorText(cause), cause);
    }
  }

  private async connect(session: Session): Promise<void> {
    let credentials: Credentials;
    try {
      credentials = await this.credentials();
    } catch (error) {
      return this.ended(session, { reason: errorText(error), waitLongest: true }, 0);
    }
    if (this.session === session) session.connection = this.connectionOf(session, credentials);
  }

  private connectionOf(session: Session, credentials: Credentials): Connection {
    const { broker, clock, connectTimeoutMs = CONNECT_TIMEOUT_MS } = this.init;
    const { version, keepaliveSeconds } = broker;
    const { topics, clientId } = session;
    const nowMs = (): number => clock.nowMs();
    return new Connection(
      session.connect,
      {
        address: this.address,
        topics,
        clientId,
        version,
        keepaliveSeconds,
        receivesOwn: this.isProbed,
        connectTimeoutMs,
        credentials,
        nowMs,
      },
      {
        opened: () => this.opened(session),
        heard: (message) => this.heard(session, message),
        ended: (ending, livedMs) => this.ended(session, ending, livedMs),
      },
    );
  }

  private opened(session: Session): void {
    if (this.session !== session) return;
    this.condition = "";
    this.log.info("medium.ready", { topic: session.topics.own, clientId: session.clientId });
    this.firstOpened();
  }

  private ended(session: Session, { reason, waitLongest }: Ending, livedMs: number): void {
    if (this.session !== session) return;
    session.connection = undefined;
    const { clock } = this.init;
    const pauseMs = session.backOff.pauseMs(livedMs, waitLongest);
    session.cancelRetry = clock.wakeAt(clock.nowMs() + pauseMs, () => void this.connect(session));
    // Reported only if the reason has changed, not for each attempt.
    if (reason === this.condition) return;
    this.condition = reason;
    this.log.warn("medium.waiting", { reason, retryMs: Math.round(pauseMs) });
    this.receiver?.failed(
      new SystoleError("TRANSPORT_START_FAILED", `${this.medium} does not work at the moment: ${reason}.`, {
        retryable: true,
        details: { medium: this.medium, reason },
      }),
    );
  }

  private heard(session: Session, message: BrokerMessage): void {
    const { receiver } = this;
    if (this.session !== session || receiver === undefined) return;
    const incoming = classifyMessage(message, session.topics);
    try {
      switch (incoming.kind) {
        case "frame":
          return receiver.frame(incoming.bytes, incoming.node);
        case "will":
          return receiver.hinted?.(incoming.node);
        case "refused":
          return receiver.refused?.(incoming.reason, incoming.node);
      }
    } catch (error) {
      this.log.error("medium.receiver_threw", { reason: errorText(error) });
    }
  }

  private startFailed(reason: string, cause?: unknown): SystoleError {
    return new SystoleError("TRANSPORT_START_FAILED", `Link ${this.medium} cannot be opened: ${reason}.`, {
      details: { medium: this.medium },
      cause,
    });
  }
}

/** How long to wait before the next attempt to connect. */
export class BackOff {
  private failures = 0;

  constructor(private readonly random: () => number) {}

  /**
   * Returns the pause after a connection that lasted `livedMs`, which is 0 if it failed. The pause is shortened by a random part of up to half, so
   * that nodes do not reconnect at the same time. `longest`: use the longest pause.
   */
  pauseMs(livedMs: number, longest = false): number {
    if (livedMs >= STEADY_AFTER_MS) this.failures = 0;
    const { firstMs, longestMs } = RECONNECT_PAUSES;
    const nominalMs = longest ? longestMs : Math.min(longestMs, firstMs * 2 ** Math.min(this.failures, 16));
    this.failures += 1;
    return nominalMs * (0.5 + this.random() / 2);
  }
}

/**
 * The broker as a quorum, for clusters whose only path it is. A node that hears no other node may serve if the broker returns its own frames. A node
 * that is cut off from the network gets nothing back.
 */
export class BrokerQuorum implements Quorum {
  constructor(
    private readonly transport: Pick<MqttTransport, "medium" | "probe" | "isProbed">,
    private readonly answerMs: number,
  ) {
    transport.isProbed = true;
  }

  /** Never denies, because a silent broker does not mean that another node serves. */
  async ask(_question: QuorumQuestion, signal: AbortSignal): Promise<QuorumAnswer> {
    const reason = await this.check(signal);
    return reason === undefined ? { kind: "granted" } : { kind: "unreachable", reason };
  }

  async check(signal: AbortSignal): Promise<string | undefined> {
    const outcome = await this.transport.probe(timeLimit(this.answerMs, signal));
    return outcome === "carried" ? undefined : `the broker ${this.transport.medium}: ${outcome}`;
  }
}
