// Test fixtures: a real mosquitto, nodes that are connected to it, a network path that can be cut, and a client that is not a node.
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { FrameReceiver } from "@systole/sdk";
import { RealClock, RecordingLogger } from "@systole/sdk/testkit";
import { connectAsync, type IClientPublishOptions, type MqttClient } from "mqtt";
import * as v from "valibot";
import { MqttConfig, type MqttConfigInput, readCredentials } from "../broker-config.js";
import { MqttTransport } from "../mqtt-transport.js";

const PROGRAM = ["/usr/sbin/mosquitto", "/usr/local/sbin/mosquitto"].find((path) => existsSync(path));
/** Only ends a start that hangs. On a busy machine, mosquitto takes seconds to open a listener for WebSockets. */
const READY_WITHIN_MS = 60_000;

/** The reason to skip tests if mosquitto is not installed. Undefined on the build server, where a missing mosquitto fails the tests. */
export const WITHOUT_MOSQUITTO =
  PROGRAM === undefined && process.env["CI"] !== "true" ? "mosquitto is not installed" : undefined;

/** Returns a free port below the range that the kernel uses for outgoing connections, so that no connection takes it meanwhile. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = 20_000 + Math.floor(Math.random() * 12_000);
    if (await isFree(port)) return port;
  }
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer();
  try {
    server.listen(port, "127.0.0.1");
    await once(server, "listening");
    await new Promise<void>((resolve) => server.close(() => resolve()));
    return true;
  } catch {
    return false;
  }
}

export class Mosquitto {
  private child: ChildProcess | undefined;

  private constructor(
    readonly port: number,
    readonly directory: string,
    private readonly ownsDirectory: boolean,
  ) {}

  /** `lines` follow the listener in the configuration, for example `protocol websockets`. Throws if mosquitto does not start. */
  static async start(
    options: { readonly lines?: readonly string[]; readonly directory?: string } = {},
  ): Promise<Mosquitto> {
    const directory = options.directory ?? mkdtempSync(join(tmpdir(), "systole-mosquitto-"));
    const broker = new Mosquitto(await freePort(), directory, options.directory === undefined);
    const lines = options.lines ?? ["allow_anonymous true"];
    writeFileSync(
      broker.configFile,
      ["per_listener_settings false", "user root", "persistence false", `listener ${broker.port} 127.0.0.1`]
        // A second listener, because mosquitto 2.0.11 ends if it has only one for WebSockets.
        .concat(
          lines,
          lines.includes("protocol websockets") ? [`listener ${await freePort()} 127.0.0.1`] : [],
          "",
        )
        .join("\n"),
    );
    try {
      await broker.start();
    } catch (error) {
      await broker.close();
      throw error;
    }
    return broker;
  }

  /** Starts the broker again on the same port after `kill`. */
  async start(): Promise<void> {
    if (PROGRAM === undefined) throw new Error("mosquitto is not installed: apt-get install mosquitto");
    const child = spawn(PROGRAM, ["-c", this.configFile], { stdio: ["ignore", "ignore", "pipe"] });
    this.child = child;
    let output = "";
    child.stderr.on("data", (bytes: Buffer) => (output = (output + bytes.toString("utf8")).slice(-4000)));
    const endAtMs = Date.now() + READY_WITHIN_MS;
    while (!(await answers(this.port))) {
      if (child.exitCode !== null || Date.now() > endAtMs)
        throw new Error(`mosquitto did not start: ${output}`);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  }

  /** Ends the broker like a power failure. */
  async kill(): Promise<void> {
    const { child } = this;
    this.child = undefined;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const gone = once(child, "exit");
    child.kill("SIGKILL");
    await gone;
  }

  /** Suspends the broker, which keeps its connections. */
  freeze(): void {
    this.child?.kill("SIGSTOP");
  }

  thaw(): void {
    this.child?.kill("SIGCONT");
  }

  async close(): Promise<void> {
    await this.kill();
    if (this.ownsDirectory) rmSync(this.directory, { recursive: true, force: true });
  }

  private get configFile(): string {
    return join(this.directory, "mosquitto.conf");
  }
}

async function answers(port: number): Promise<boolean> {
  const socket = connect(port, "127.0.0.1");
  try {
    await once(socket, "connect");
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

type BrokerInput = MqttConfigInput["brokers"][number];

export const never: AbortSignal = new AbortController().signal;

/** Records what a node has received, the oldest first. */
export class RecordingReceiver implements FrameReceiver {
  readonly frames: string[] = [];
  readonly hints: string[] = [];
  readonly refusals: string[] = [];
  readonly failures: string[] = [];

  frame(bytes: Uint8Array, from: string): void {
    this.frames.push(`${from}: ${Buffer.from(bytes).toString("utf8")}`);
  }

  failed(error: Error): void {
    this.failures.push(error.message);
  }

  hinted(node: string): void {
    this.hints.push(node);
  }

  refused(reason: string, from: string): void {
    this.refusals.push(`${from}: ${reason}`);
  }
}

export interface NodeAtBroker {
  readonly transport: MqttTransport;
  readonly receiver: RecordingReceiver;
  readonly log: RecordingLogger;
}

/** Creates a node without starting it. The schema checks the configuration, as in a daemon. */
export function nodeAt(
  broker: Omit<BrokerInput, "name">,
  node: string,
  settings: Omit<MqttConfigInput, "brokers"> = {},
  startWaitMs = 5000,
  connectTimeoutMs = 10_000,
): NodeAtBroker {
  const config = v.parse(MqttConfig, { ...settings, brokers: [{ name: "test", ...broker }] });
  const [parsed] = config.brokers;
  if (parsed === undefined) throw new Error("no broker");
  const log = new RecordingLogger();
  const receiver = new RecordingReceiver();
  const transport = new MqttTransport({
    broker: parsed,
    cluster: config.cluster,
    prefix: config.prefix,
    node: () => node,
    clock: new RealClock(),
    log,
    credentials: readCredentials,
    random: Math.random,
    startWaitMs,
    connectTimeoutMs,
  });
  transport.attach(receiver);
  return { transport, receiver, log };
}

/** Waits until `holds` returns true. After `withinMs` it throws an error with `what`. */
export async function until(what: string, holds: () => boolean, withinMs = 8000): Promise<void> {
  const endAtMs = Date.now() + withinMs;
  while (!holds()) {
    if (Date.now() > endAtMs) throw new Error(`waited ${withinMs} ms for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

/** A network path between node and broker whose connections can be broken off. */
export class CuttablePath {
  private readonly pairs = new Set<readonly [node: Socket, broker: Socket]>();

  private constructor(
    readonly port: number,
    private readonly server: Server,
  ) {}

  /** Opens a path to `brokerPort` on this machine. */
  static async to(brokerPort: number): Promise<CuttablePath> {
    const server = createServer();
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = server.address();
    const path = new CuttablePath(typeof address === "object" && address !== null ? address.port : 0, server);
    server.on("connection", (node) => path.carry(node, brokerPort));
    return path;
  }

  /** Ends the connections without a DISCONNECT, like a crash of the node. */
  breakOff(): void {
    for (const [node, broker] of this.pairs) {
      node.destroy();
      broker.destroy();
    }
  }

  async close(): Promise<void> {
    this.server.close();
    this.breakOff();
    await Promise.resolve();
  }

  private carry(node: Socket, brokerPort: number): void {
    const broker = connect(brokerPort, "127.0.0.1");
    const pair = [node, broker] as const;
    this.pairs.add(pair);
    for (const [from, to] of [pair, [broker, node] as const]) {
      from.on("data", (bytes: Buffer) => void to.write(bytes));
      from.on("error", () => undefined);
      from.on("close", () => {
        this.pairs.delete(pair);
        to.destroy();
      });
    }
  }
}

interface SeenPacket {
  readonly topic: string;
  readonly text: string;
  readonly qos: number;
  readonly retained: boolean;
}

/** A client that is not a node. It can publish anything, and records the messages of nodes. */
export class TestClient {
  readonly messages: SeenPacket[] = [];

  private constructor(private readonly client: MqttClient) {
    client.on("message", (topic, payload, { qos, retain }) => {
      this.messages.push({ topic, text: payload.toString("utf8"), qos, retained: retain });
    });
  }

  static async at(
    port: number,
    options: { readonly clientId?: string; readonly version?: 4 | 5 } = {},
  ): Promise<TestClient> {
    const client = await connectAsync(`mqtt://127.0.0.1:${port}`, {
      protocolVersion: options.version ?? 5,
      reconnectPeriod: 0,
      ...(options.clientId !== undefined && { clientId: options.clientId }),
    });
    return new TestClient(client);
  }

  async subscribe(filter: string): Promise<void> {
    await this.client.subscribeAsync(filter, { qos: 1 });
  }

  async publish(topic: string, text: string | Buffer, options: IClientPublishOptions = {}): Promise<void> {
    await this.client.publishAsync(topic, text, { qos: 1, ...options });
  }

  async disconnect(): Promise<void> {
    await this.client.endAsync(true);
  }
}
