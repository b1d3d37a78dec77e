// One connection to a broker, from the first attempt to its end. It publishes frames within the broker's limits, classifies received messages, and
// explains why the connection ended. The mqtt package must neither queue nor reconnect here, because `MqttTransport` does that.
import { errorText, waitFor } from "@systole/sdk";
import type { IClientOptions, IConnackPacket, MqttClient } from "mqtt";
import type { BrokerAddress, Topics } from "@systole/sdk/internal/broker-names";
import {
  MAX_FRAME_BYTES,
  MAX_PACKET_BYTES,
  MAX_UNACKNOWLEDGED,
  MAX_WAITING_BYTES,
  STOP_WAIT_MS,
} from "./mqtt-limits.js";

export interface ConnectionInit {
  readonly address: BrokerAddress;
  readonly topics: Topics;
  readonly clientId: string;
  /** Version of MQTT. 4 is 3.1.1. */
  readonly version: 4 | 5;
  readonly keepaliveSeconds: number;
  /** The broker returns this node's own frames, as it always does with MQTT 3.1.1. `carries` needs that. */
  readonly receivesOwn: boolean;
  readonly connectTimeoutMs: number;
  readonly credentials: Credentials;
  readonly nowMs: () => number;
}

/** The data by which this node and the broker identify each other. */
export interface Credentials {
  readonly user?: string;
  readonly password?: string;
  readonly ca?: Buffer;
  readonly cert?: Buffer;
  readonly key?: Buffer;
}

export interface ConnectionEvents {
  /** The broker has accepted the connection and the subscription. */
  opened(): void;
  heard(message: BrokerMessage): void;
  /** Called once, as the last event. */
  ended(ending: Ending, livedMs: number): void;
}

const SUBSCRIPTION = { qos: 1, rap: true, rh: 2 } as const;

export class Connection {
  private readonly client: MqttClient;
  private readonly openedAtMs: { value: number | undefined } = { value: undefined };
  private readonly publisher: Publisher;
  private error: string | undefined;
  private reasonCode: number | undefined;
  private hasEnded = false;
  private readonly closed: Promise<void>;

  constructor(
    connect: (options: IClientOptions) => MqttClient,
    private readonly init: ConnectionInit,
    private readonly events: ConnectionEvents,
  ) {
    this.client = connect(optionsOf(init));
    const { client } = this;
    this.publisher = new Publisher(client, init.topics.own);
    const gauge = new PacketGauge(MAX_PACKET_BYTES);
    client.stream.on("data", (bytes: Uint8Array) => {
      const claimed = gauge.feed(bytes);
      if (claimed !== undefined) this.drop(`the broker announced a packet of ${claimed} bytes`);
    });
    client.on("connect", (packet) => {
      this.publisher.accepted(packet);
      // The mqtt package adopts a longer interval of the broker, and would notice a dead connection that much later.
      if (client.keepalive > init.keepaliveSeconds)
        client.keepaliveManager.setKeepalive(init.keepaliveSeconds);
      this.subscribe();
    });
    client.on("message", (topic, payload, packet) => {
      if (!this.hasEnded) events.heard({ topic, payload, retained: packet.retain });
    });
    client.on("disconnect", ({ reasonCode }) => (this.reasonCode = reasonCode));
    // Ends the connection also after bytes that are not MQTT, because the mqtt package would continue to read.
    client.on("error", (error) => {
      this.recordError(error);
      client.stream.destroy();
    });
    this.closed = new Promise((resolve) => {
      client.on("close", () => {
        this.end();
        resolve();
      });
    });
  }

  get isOpen(): boolean {
    return this.openedAtMs.value !== undefined && !this.hasEnded;
  }

  publish(frame: Uint8Array, qos: 0 | 1): Promise<void> {
    if (!this.isOpen) return Promise.reject(new Error("there is no connection to the broker"));
    return this.publisher.publish(frame, qos);
  }

  /**
   * Whether the broker delivers this node's frames. Publishes the newest frame again, and waits until it returns or `signal` aborts. Other nodes
   * ignore it as a duplicate. A ping would not be enough: a broker may answer pings and drop all messages, for example of a client that sends too
   * many.
   */
  async carries(signal: AbortSignal): Promise<boolean> {
    const { client, init, publisher } = this;
    const { last } = publisher;
    if (!this.isOpen || last === undefined || signal.aborted) return false;
    const back = new Promise<boolean>((resolve) => {
      const done = (carried: boolean): void => {
        client.off("message", heard);
        client.off("close", failed);
        signal.removeEventListener("abort", failed);
        resolve(carried);
      };
      const heard = (topic: string, payload: Buffer): void => {
        if (topic === init.topics.own && payload.equals(last)) done(true);
      };
      const failed = (): void => done(false);
      client.on("message", heard);
      client.on("close", failed);
      signal.addEventListener("abort", failed, { once: true });
    });
    const say = async (): Promise<boolean> => {
      await publisher.publish(last, 0);
      return back;
    };
    return Promise.race([back, say().catch(() => false)]);
  }

  /** Disconnects in order, so that the broker does not publish the will. Resolves when the connection is closed. Never rejects. */
  async close(): Promise<void> {
    this.hasEnded = true;
    // Without an accepted connection there is nothing to disconnect from.
    this.client.end(!this.client.connected, {}, () => undefined);
    const closed = this.closed.then(() => true);
    if ((await waitFor(closed, { limitMs: STOP_WAIT_MS })) === undefined) this.client.stream.destroy();
    this.publisher.rejectAll("the link was stopped");
  }

  /** Ends the connection at once. */
  private drop(reason: string): void {
    this.error ??= reason;
    this.client.stream.destroy();
  }

  private subscribe(): void {
    const options =
      this.init.version === 5 ? { ...SUBSCRIPTION, nl: !this.init.receivesOwn } : { qos: SUBSCRIPTION.qos };
    this.client.subscribe(this.init.topics.all, options, (error) => {
      if (this.hasEnded) return;
      if (error !== null && error !== undefined)
        return this.drop(`the broker does not allow this node to read ${this.init.topics.all}`);
      this.openedAtMs.value = this.init.nowMs();
      this.events.opened();
    });
  }

  private recordError(error: Error): void {
    const code: unknown = "code" in error ? error.code : undefined;
    if (typeof code === "number") this.reasonCode ??= code;
    this.error ??= reasonOf(error, this.init.connectTimeoutMs);
  }

  private end(): void {
    this.client.end(true);
    this.publisher.rejectAll("the connection to the broker ended");
    if (this.hasEnded) return;
    this.hasEnded = true;
    const openedAtMs = this.openedAtMs.value;
    const livedMs = openedAtMs === undefined ? 0 : this.init.nowMs() - openedAtMs;
    const { clientId, topics } = this.init;
    const facts = { clientId, topic: topics.own, wasOpen: openedAtMs !== undefined, livedMs };
    const ending = endingOf({ ...facts, reasonCode: this.reasonCode, error: this.error });
    this.events.ended(ending, livedMs);
  }
}

function optionsOf(init: ConnectionInit): IClientOptions {
  const { address, credentials, topics, version } = init;
  const { user, password, ...files } = credentials;
  return {
    protocol: address.protocol,
    hostname: address.host,
    host: address.host,
    port: address.port,
    ...(address.path !== "" && { path: address.path }),
    protocolVersion: version,
    clientId: init.clientId,
    keepalive: init.keepaliveSeconds,
    clean: true,
    // `MqttTransport` reconnects, with its own pauses. Frames that could not be sent are dropped.
    reconnectPeriod: 0,
    queueQoSZero: false,
    resubscribe: false,
    connectTimeout: init.connectTimeoutMs,
    timerVariant: "native",
    ...(user !== undefined && { username: user }),
    ...(password !== undefined && { password }),
    ...files,
    // An empty message, because a frame is never empty. Not retained: it would be delivered after this node has restarted. A broker may refuse QoS 1.
    will: { topic: topics.own, payload: Buffer.alloc(0), qos: 0, retain: false },
    ...(version === 5 && { properties: { maximumPacketSize: MAX_PACKET_BYTES, sessionExpiryInterval: 0 } }),
  };
}

/** Returns the reason of an error for operators. */
function reasonOf(error: Error, connectTimeoutMs: number): string {
  if (error.message === "connack timeout")
    return `the broker accepted the connection but did not answer within ${connectTimeoutMs / 1000} s`;
  if (error.message === "Keepalive timeout") return "the broker stopped answering";
  if (error instanceof AggregateError && error.message === "")
    return error.errors.map((one) => errorText(one)).join(", ");
  return error.message;
}

export interface BrokerMessage {
  readonly topic: string;
  readonly payload: Uint8Array;
  /** Whether this is an old message that the broker has stored. */
  readonly retained: boolean;
}

/** A received message. It may be this node's own frame, which MQTT 3.1.1 returns. The engine can distinguish it from a second node with this name. */
type Incoming =
  | { readonly kind: "frame"; readonly node: string; readonly bytes: Uint8Array }
  /** The node's will, which the broker publishes when the node's connection breaks. */
  | { readonly kind: "will"; readonly node: string }
  | { readonly kind: "refused"; readonly node: string; readonly reason: Refusal };

/** The reasons under which refused packets are counted. */
type Refusal = "retained" | "oversized" | "foreign-topic";

export function classifyMessage({ topic, payload, retained }: BrokerMessage, topics: Topics): Incoming {
  const node = topics.nodeOf(topic);
  if (node === undefined) return { kind: "refused", node: "the broker", reason: "foreign-topic" };
  if (retained) return { kind: "refused", node, reason: "retained" };
  // A frame is never empty, so an empty message can only be a will.
  if (payload.byteLength === 0) return { kind: "will", node };
  if (payload.byteLength > MAX_FRAME_BYTES) return { kind: "refused", node, reason: "oversized" };
  return { kind: "frame", node, bytes: payload };
}

/** Bytes of a PUBLISH packet without topic and frame: header, length of the topic, packet id, and an empty list of properties. */
const HEAD_BYTES = 10;

/** Publishes frames within the limits that the broker has announced. A broker ends a connection that exceeds them. */
class Publisher {
  /** The newest frame. */
  last: Buffer | undefined;
  private readonly pending = new Set<(error: Error) => void>();
  private readonly waiting: (() => void)[] = [];
  private unacknowledged = 0;
  private mostUnacknowledged = MAX_UNACKNOWLEDGED;
  private highestQos: 0 | 1 = 1;
  private largestPacketBytes = Number.POSITIVE_INFINITY;

  constructor(
    private readonly client: MqttClient,
    private readonly topic: string,
  ) {}

  accepted({ properties = {} }: IConnackPacket): void {
    this.mostUnacknowledged = Math.min(properties.receiveMaximum ?? MAX_UNACKNOWLEDGED, MAX_UNACKNOWLEDGED);
    this.highestQos = properties.maximumQoS === 0 ? 0 : 1;
    this.largestPacketBytes = properties.maximumPacketSize ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Resolves when the broker has the frame (QoS 1), or when the kernel has it (QoS 0). Rejects if the broker does not read, or has too many frames to
   * acknowledge, because waiting frames would arrive too late to be useful.
   */
  publish(frame: Uint8Array, wantedQos: 0 | 1): Promise<void> {
    const packetBytes = frame.byteLength + Buffer.byteLength(this.topic) + HEAD_BYTES;
    if (packetBytes > this.largestPacketBytes)
      return refused(
        `the broker accepts packets of up to ${this.largestPacketBytes} bytes, and this one has ${packetBytes}`,
      );
    if (this.client.stream.writableLength > MAX_WAITING_BYTES)
      return refused("the broker does not read what is sent to it");
    if (this.pending.size >= MAX_UNACKNOWLEDGED)
      return refused(`the broker has not acknowledged ${MAX_UNACKNOWLEDGED} packets`);
    const qos = this.highestQos === 0 ? 0 : wantedQos;
    // Copied, because the caller may use its buffer again after this call.
    const payload = Buffer.from(frame);
    this.last = payload;
    return new Promise((resolve, reject) => {
      this.pending.add(reject);
      const say = (): void => {
        this.unacknowledged += qos;
        this.client.publish(this.topic, payload, { qos }, (error) => {
          this.pending.delete(reject);
          this.unacknowledged -= qos;
          if (qos === 1) this.waiting.shift()?.();
          if (error === undefined || error === null) resolve();
          else reject(error);
        });
      };
      if (qos === 1 && this.unacknowledged >= this.mostUnacknowledged) this.waiting.push(say);
      else say();
    });
  }

  rejectAll(reason: string): void {
    this.waiting.length = 0;
    for (const reject of this.pending) reject(new Error(reason));
    this.pending.clear();
  }
}

function refused(reason: string): Promise<never> {
  return Promise.reject(new Error(reason));
}

/** Greatest size of a length field in MQTT. */
const MAX_LENGTH_BYTES = 4;

/** Reads the lengths of packets, so that the connection ends before a packet of 256 MB arrives. The mqtt package would store the whole packet. */
export class PacketGauge {
  /** Bytes of the current packet that have not arrived. 0 until its length is known. */
  private rest = 0;
  private inLength = false;
  private length = 0;
  private lengthBytes = 0;

  constructor(private readonly maxBytes: number) {}

  /** Returns the announced length of a packet that is too large or has an invalid length field. Otherwise undefined. */
  feed(bytes: Uint8Array): number | undefined {
    let at = 0;
    while (at < bytes.length) {
      if (this.rest > 0) {
        const taken = Math.min(this.rest, bytes.length - at);
        this.rest -= taken;
        at += taken;
        continue;
      }
      const byte = bytes[at] ?? 0;
      at += 1;
      if (!this.inLength) {
        this.inLength = true;
        this.length = 0;
        this.lengthBytes = 0;
        continue;
      }
      this.length += (byte & 0x7f) * 128 ** this.lengthBytes;
      this.lengthBytes += 1;
      const isLast = (byte & 0x80) === 0;
      if (this.length > this.maxBytes || (!isLast && this.lengthBytes === MAX_LENGTH_BYTES))
        return this.length;
      if (!isLast) continue;
      this.inLength = false;
      this.rest = this.length;
    }
    return undefined;
  }
}

export interface EndingFacts {
  readonly topic: string;
  readonly clientId: string;
  /** Whether the broker had accepted the connection and the subscription. */
  readonly wasOpen: boolean;
  readonly livedMs: number;
  /** The code in the broker's DISCONNECT or refusal. */
  readonly reasonCode: number | undefined;
  /** The last error of the network, the encryption or the protocol. */
  readonly error: string | undefined;
}

export interface Ending {
  /** The reason for operators, without a full stop. */
  readonly reason: string;
  /** Whether to wait for the longest pause, because a new connection would be refused or would disconnect another client. */
  readonly waitLongest: boolean;
}

/** Reason codes of MQTT 5, table 2-6, and the return codes 1 to 5 of MQTT 3.1.1. */
const CODE = {
  unacceptableVersion: 1,
  identifierRejected: 2,
  badUser: 4,
  notAuthorized: 5,
  unsupportedVersion: 132,
  invalidIdentifier: 133,
  badUser5: 134,
  notAuthorized5: 135,
  takenOver: 142,
} as const;

/** Connections that repeatedly end within this time may be caused by a second client with the same id. */
const SOON_MS = 5000;

export function endingOf(facts: EndingFacts): Ending {
  const { clientId, topic, wasOpen, livedMs, reasonCode, error } = facts;
  switch (reasonCode) {
    case CODE.takenOver:
      return {
        reason: `another client has connected with the client id ${clientId}, and the broker allows only one; give each node and each cluster its own client id`,
        waitLongest: true,
      };
    case CODE.unacceptableVersion:
    case CODE.unsupportedVersion:
      return {
        reason: 'the broker does not support this version of MQTT; write `version: "3.1.1"`, or 5',
        waitLongest: true,
      };
    case CODE.identifierRejected:
    case CODE.invalidIdentifier:
      return {
        reason: `the broker refuses the client id ${clientId}; write another \`clientId\``,
        waitLongest: true,
      };
    case CODE.badUser:
    case CODE.badUser5:
      return { reason: "the broker refuses this user and password", waitLongest: true };
    case CODE.notAuthorized:
    case CODE.notAuthorized5:
      return {
        reason: `the broker refuses this node: it needs a user or a certificate that may read and write ${topic}`,
        waitLongest: true,
      };
    default:
  }
  if (error !== undefined) return { reason: error, waitLongest: false };
  const what = reasonCode === undefined ? "" : `, with reason ${reasonCode}`;
  if (!wasOpen)
    return { reason: `the broker closed the connection before it accepted it${what}`, waitLongest: false };
  const hint =
    livedMs < SOON_MS ? `; if this repeats, another client may have the client id ${clientId}` : "";
  return { reason: `the broker closed the connection${what}${hint}`, waitLongest: false };
}
