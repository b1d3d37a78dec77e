// A serial line as a medium. Opens the port, opens it again after a failure, and sends no faster than the line can transmit.
import { setTimeout as sleep } from "node:timers/promises";
import {
  type FrameKind,
  type FrameReceiver,
  type Logger,
  SystoleError,
  type Transport,
  errorText,
} from "@systole/sdk";
import { FrameCollector } from "./frame-collector.js";
import {
  BITS_PER_BYTE,
  CHUNK_BYTES,
  MAX_FRAME_BYTES,
  MAX_QUEUED_FRAMES,
  MAX_QUEUED_LINE_MS,
  type SerialPortConfig,
  STOP_DRAIN_MS,
} from "./serial-config.js";
import type { OpenDevice, SerialDevice } from "./serial-device.js";

/** Pauses between two attempts to open a lost device. Each pause is twice as long as the previous one, up to `lastMs`. */
export interface ReopenPauses {
  readonly firstMs: number;
  readonly lastMs: number;
}

const REOPEN_PAUSES: ReopenPauses = { firstMs: 250, lastMs: 10_000 };
/** A piece is dropped if the frames before it take longer, so that pieces cannot delay a status message by much more. */
const MAX_WAIT_OF_BULK_MS = 250;
/** Ends an incomplete line at the receiver, so that it recognizes the start of the next frame. */
const LINE_END = Uint8Array.of(0x0a);

export class SerialTransport implements Transport {
  readonly medium: string;
  readonly supports = { maxFrameBytes: MAX_FRAME_BYTES, form: "string" } as const;
  readonly #config: SerialPortConfig;
  readonly #open: OpenDevice;
  readonly #log: Logger;
  readonly #pauses: ReopenPauses;
  readonly #writer: PacedWriter;
  #receiver: FrameReceiver | undefined;
  /** Aborted by `stop`, and replaced by `start`. Work that began earlier ends because its own signal has aborted. */
  #running: AbortController | undefined;
  #device: SerialDevice | undefined;
  #openedAtMs = 0;
  #pauseMs: number;
  #receiverThrows = 0;

  constructor(config: SerialPortConfig, open: OpenDevice, log: Logger, pauses = REOPEN_PAUSES) {
    this.medium = config.device;
    this.#config = config;
    this.#open = open;
    this.#log = log.child({ medium: config.name, device: config.device });
    this.#pauses = pauses;
    this.#pauseMs = pauses.firstMs;
    this.#writer = new PacedWriter(config.baud);
  }

  attach(receiver: FrameReceiver): void {
    this.#receiver = receiver;
  }

  /** Succeeds even if the device does not exist yet. Throws `TRANSPORT_START_FAILED` if the device cannot be opened. */
  async start(signal: AbortSignal): Promise<void> {
    if (this.#running !== undefined) return;
    const running = new AbortController();
    this.#running = running;
    try {
      signal.throwIfAborted();
      await this.#connect(running.signal);
      signal.throwIfAborted();
      if (running.signal.aborted) throw new Error("it was stopped during the start");
    } catch (error) {
      const isMissing = error instanceof SystoleError && error.code === "INTERFACE_NOT_FOUND";
      if (isMissing && !signal.aborted && !running.signal.aborted) return this.#lost(running.signal, error);
      await this.stop(AbortSignal.abort());
      throw error instanceof SystoleError ? error : startFailed(this.#config, error);
    }
  }

  /** Waits until the queued frames are sent, for at most `STOP_DRAIN_MS`. Never throws. After this call no frame is delivered. */
  async stop(signal?: AbortSignal): Promise<void> {
    const running = this.#running;
    if (running === undefined) return;
    this.#running = undefined;
    running.abort();
    if (this.#device !== undefined && signal?.aborted !== true) {
      const drained = new AbortController();
      void this.#writer.idle().then(() => drained.abort());
      const ends = signal === undefined ? [drained.signal] : [drained.signal, signal];
      await sleep(STOP_DRAIN_MS, undefined, { signal: AbortSignal.any(ends) }).catch(() => undefined);
    }
    const device = this.#device;
    this.#device = undefined;
    this.#writer.disconnect(new Error("the link was stopped"));
    await device?.close();
  }

  async send(frame: Uint8Array, kind: FrameKind = "word"): Promise<void> {
    if (frame.byteLength > MAX_FRAME_BYTES) {
      throw new SystoleError(
        "FRAME_TOO_LARGE",
        `A packet of ${frame.byteLength} bytes is too large for a serial line (${MAX_FRAME_BYTES}).`,
        { details: { medium: this.#config.name, frameBytes: frame.byteLength } },
      );
    }
    try {
      if (this.#running === undefined) throw new Error("the link is not started");
      // The receiver requests the piece again, and learns to ask for fewer.
      if (kind === "bulk" && this.#writer.queuedMs() > MAX_WAIT_OF_BULK_MS) return;
      await this.#writer.send(frame);
    } catch (cause) {
      throw new SystoleError(
        "TRANSPORT_SEND_FAILED",
        `The packet was not sent on ${this.#config.name}: ${errorText(cause)}.`,
        { retryable: this.#running !== undefined, details: { medium: this.#config.name }, cause },
      );
    }
  }

  async #connect(running: AbortSignal): Promise<void> {
    const collector = new FrameCollector();
    const device = await this.#open(this.#config, {
      bytes: (chunk) => {
        for (const frame of collector.push(chunk)) if (!running.aborted) this.#deliver(frame);
      },
      lost: (error) => this.#lost(running, error),
    });
    if (running.aborted) {
      await device.close();
      return;
    }
    this.#device = device;
    this.#openedAtMs = performance.now();
    this.#writer.connect((chunk) => device.write(chunk));
    // Not awaited, because it may take long if the other end does not read. A failure is reported by `lost`.
    this.#writer.send(LINE_END).catch(() => undefined);
  }

  #lost(running: AbortSignal, error: Error): void {
    this.#device = undefined;
    this.#writer.disconnect(error);
    if (running.aborted) return;
    // The pauses are reset only if the device has worked for a while. A device that fails at once keeps the longer pauses.
    if (performance.now() - this.#openedAtMs > this.#pauses.lastMs) this.#pauseMs = this.#pauses.firstMs;
    this.#report(error);
    void this.#reopen(running);
  }

  async #reopen(running: AbortSignal): Promise<void> {
    while (!running.aborted) {
      await sleep(this.#pauseMs, undefined, { signal: running }).catch(() => undefined);
      this.#pauseMs = Math.min(this.#pauseMs * 2, this.#pauses.lastMs);
      if (running.aborted) return;
      try {
        await this.#connect(running);
        if (!running.aborted) this.#log.info("medium.ready");
        return;
      } catch (error) {
        this.#log.debug("medium.still_waiting", { reason: errorText(error) });
      }
    }
  }

  #report(error: Error): void {
    this.#log.warn("medium.waiting", { reason: errorText(error) });
    this.#receiver?.failed(
      new SystoleError("TRANSPORT_START_FAILED", `${this.#config.name} does not work: ${errorText(error)}.`, {
        retryable: true,
        details: { medium: this.#config.name, device: this.#config.device },
        cause: error,
      }),
    );
  }

  #deliver(frame: Uint8Array): void {
    try {
      this.#receiver?.frame(frame, this.#config.device);
    } catch (error) {
      this.#receiverThrows += 1;
      // Logged the first time, and then each time the count has doubled.
      const isLogged = (this.#receiverThrows & (this.#receiverThrows - 1)) === 0;
      if (isLogged)
        this.#log.error("medium.receiver_threw", { reason: errorText(error), times: this.#receiverThrows });
    }
  }
}

function startFailed(port: SerialPortConfig, cause: unknown): SystoleError {
  return new SystoleError(
    "TRANSPORT_START_FAILED",
    `Link ${port.name} cannot be opened: ${errorText(cause)}. Does another program use ${port.device}?`,
    { details: { medium: port.name, device: port.device, baud: port.baud }, cause },
  );
}

/** Writes one chunk. Resolves when the kernel has it. */
type WriteChunk = (chunk: Uint8Array) => Promise<void>;

interface Waiting {
  readonly frame: Uint8Array;
  readonly resolved: () => void;
  readonly rejected: (error: Error) => void;
}

/**
 * Writes frames no faster than the line transmits them. So the kernel's buffer stays almost empty, and queued frames can be dropped: on a slow line,
 * a new status message is more useful than an old one.
 */
export class PacedWriter {
  readonly #msPerByte: number;
  #write: WriteChunk | undefined;
  #queue: Waiting[] = [];
  #queuedBytes = 0;
  #working: Promise<void> | undefined;
  #lineFreeAtMs = 0;
  #wake: (() => void) | undefined;

  constructor(baud: number) {
    this.#msPerByte = (BITS_PER_BYTE * 1000) / baud;
  }

  /** Sets the function that writes to the line. */
  connect(write: WriteChunk): void {
    this.#write = write;
  }

  /** Rejects all queued frames, because they would be outdated when the line works again. */
  disconnect(error: Error): void {
    this.#write = undefined;
    const waiting = this.#queue;
    this.#queue = [];
    this.#queuedBytes = 0;
    for (const { rejected } of waiting) rejected(error);
    this.#wake?.();
  }

  /**
   * Resolves when the kernel has the whole frame. Rejects if the line is not open or fails, or if newer frames have replaced the frame in the queue.
   */
  send(frame: Uint8Array): Promise<void> {
    if (this.#write === undefined) return Promise.reject(new Error("the line is not open"));
    return new Promise((resolved, rejected) => {
      this.#queue.push({ frame: Uint8Array.from(frame), resolved, rejected });
      this.#queuedBytes += frame.byteLength;
      this.#working ??= this.#work();
      this.#dropOldest();
    });
  }

  /** The time that the line needs for the frames that wait. */
  queuedMs(): number {
    return this.#queuedBytes * this.#msPerByte;
  }

  /** Resolves when all frames are sent and the line is free. */
  async idle(): Promise<void> {
    await this.#working;
    await this.#untilLineIsFree();
  }

  #dropOldest(): void {
    while (
      this.#queue.length > 1 &&
      (this.#queue.length > MAX_QUEUED_FRAMES || this.queuedMs() > MAX_QUEUED_LINE_MS)
    ) {
      this.#takeFirst()?.rejected(new Error("the line is too slow, so newer packets replaced this one"));
    }
  }

  #takeFirst(): Waiting | undefined {
    const first = this.#queue.shift();
    this.#queuedBytes -= first?.frame.byteLength ?? 0;
    return first;
  }

  async #work(): Promise<void> {
    for (let next = this.#takeFirst(); next !== undefined; next = this.#takeFirst()) {
      try {
        await this.#writeFrame(next.frame);
        next.resolved();
      } catch (error) {
        next.rejected(error instanceof Error ? error : new Error(String(error)));
      }
    }
    this.#working = undefined;
  }

  async #writeFrame(frame: Uint8Array): Promise<void> {
    const write = this.#write;
    for (let start = 0; start < frame.byteLength; start += CHUNK_BYTES) {
      await this.#untilLineIsFree();
      // If the device was opened again meanwhile, it must not get only the second half of the frame.
      if (write === undefined || this.#write !== write) throw new Error("the line was closed");
      const chunk = frame.subarray(start, start + CHUNK_BYTES);
      await write(chunk);
      this.#lineFreeAtMs = performance.now() + chunk.byteLength * this.#msPerByte;
    }
  }

  async #untilLineIsFree(): Promise<void> {
    const waitMs = this.#lineFreeAtMs - performance.now();
    if (waitMs <= 0) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(resolve, waitMs);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
    this.#wake = undefined;
  }
}
