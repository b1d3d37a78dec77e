// Carries frames between two nodes over TCP. Each node listens, and connects to its peer when it has a frame to send. Each frame follows its length
// in four bytes.
import { connect, createServer, type Server, type Socket } from "node:net";
import { SystoleError, type FrameReceiver, type Logger, type Transport } from "@systole/sdk";
import type { CustomConfig } from "./config.js";

const MAX_FRAME_BYTES = 65_536;
/** If more data waits to be sent, the peer is gone. TCP itself would notice that much later. */
const MAX_WAITING_BYTES = 4 * MAX_FRAME_BYTES;
const CONNECT_TIMEOUT_MS = 1000;
const LENGTH_BYTES = 4;

export class TcpTransport implements Transport {
  readonly medium = "tcp";
  readonly supports = { maxFrameBytes: MAX_FRAME_BYTES };
  private receiver: FrameReceiver | undefined;
  private server: Server | undefined;
  private readonly incoming = new Set<Socket>();
  private outgoing: Promise<Socket> | undefined;

  constructor(
    private readonly config: CustomConfig["tcp"],
    private readonly log: Logger,
  ) {}

  attach(receiver: FrameReceiver): void {
    this.receiver = receiver;
  }

  async start(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const server = createServer((socket) => this.receive(socket));
    await new Promise<void>((resolve, reject) => {
      server.once("error", reject);
      server.listen(this.config.port, this.config.address, resolve);
    });
    server.on("error", (error) => this.receiver?.failed(error));
    this.server = server;
  }

  async stop(): Promise<void> {
    const { server, outgoing } = this;
    this.server = undefined;
    this.outgoing = undefined;
    for (const socket of this.incoming) socket.destroy();
    (await outgoing?.catch(() => undefined))?.destroy();
    if (server !== undefined) await new Promise<void>((resolve) => server.close(() => resolve()));
  }

  async send(frame: Uint8Array): Promise<void> {
    if (frame.byteLength > MAX_FRAME_BYTES)
      throw new SystoleError(
        "FRAME_TOO_LARGE",
        `The frame has ${frame.byteLength} bytes, and the maximum is ${MAX_FRAME_BYTES}.`,
      );
    if (this.server === undefined) throw failed("the transport is not started");
    this.outgoing ??= this.connect();
    const socket = await this.outgoing;
    if (socket.writableLength > MAX_WAITING_BYTES) {
      socket.destroy();
      throw failed(`${this.config.peer} does not receive data`);
    }
    const bytes = Buffer.alloc(LENGTH_BYTES + frame.byteLength);
    bytes.writeUInt32BE(frame.byteLength);
    bytes.set(frame, LENGTH_BYTES);
    await new Promise<void>((resolve, reject) => {
      socket.write(bytes, (error) => (error ? reject(failed(error.message)) : resolve()));
    });
  }

  /** When the connection fails or ends, the next frame opens a new one. */
  private connect(): Promise<Socket> {
    const { address, peer, port } = this.config;
    const socket = connect({ host: peer, port, localAddress: address });
    socket.setNoDelay(true);
    socket.setTimeout(CONNECT_TIMEOUT_MS, () => socket.destroy(new Error(`${peer} does not answer`)));
    const connected = new Promise<Socket>((resolve, reject) => {
      socket.once("connect", () => resolve(socket.setTimeout(0)));
      socket.once("error", (error) => reject(failed(error.message)));
      socket.once("close", () => reject(failed(`${peer} has closed the connection`)));
    });
    socket.on("error", () => undefined);
    socket.once("close", () => {
      if (this.outgoing === connected) this.outgoing = undefined;
    });
    return connected;
  }

  private receive(socket: Socket): void {
    let waiting = Buffer.alloc(0);
    this.incoming.add(socket);
    socket.on("error", () => undefined);
    socket.on("close", () => this.incoming.delete(socket));
    socket.on("data", (chunk: Buffer) => {
      waiting = Buffer.concat([waiting, chunk]);
      while (waiting.byteLength >= LENGTH_BYTES) {
        const length = waiting.readUInt32BE();
        if (length > MAX_FRAME_BYTES) {
          this.log.warn("tcp.refused", { from: socket.remoteAddress, frameBytes: length });
          return void socket.destroy();
        }
        if (waiting.byteLength < LENGTH_BYTES + length) return;
        this.deliver(waiting.subarray(LENGTH_BYTES, LENGTH_BYTES + length), socket.remoteAddress ?? "");
        waiting = waiting.subarray(LENGTH_BYTES + length);
      }
    });
  }

  private deliver(frame: Uint8Array, from: string): void {
    if (this.server === undefined) return;
    try {
      this.receiver?.frame(frame, from);
    } catch (error) {
      this.receiver?.failed(error instanceof Error ? error : new Error(String(error)));
    }
  }
}

function failed(reason: string): SystoleError {
  return new SystoleError("TRANSPORT_SEND_FAILED", `The frame was not sent: ${reason}.`, { retryable: true });
}
