// The subject of the transports' contract, and the two connected transports on which its cases run.
import { type FrameReceiver, SystoleError, type Transport, sameBytes } from "@systole/core/ports";

/** `two-ends`: sender and receiver are different transports. Absent for a medium on which a transport receives its own frames. */
export type TransportFeature = "two-ends";

/** Two transports on one medium: frames from `sender` arrive at `receiver`. Neither is attached or started. */
export interface TransportLink {
  readonly sender: Transport;
  readonly receiver: Transport;
  /** Releases everything that `open` has opened. Both transports are stopped before. */
  close(): Promise<void>;
}

/** The medium under test. */
export interface TransportSubject {
  readonly offers: readonly TransportFeature[];
  open(): Promise<TransportLink>;
  /** Time in which a frame must arrive. Lost frames are sent again during this time, and after `mend` it includes the time to connect again. Default 5000. */
  readonly arrivesWithinMs?: number;
  /** Time to wait before a case concludes that no frame arrives. Default 60. */
  readonly silenceMs?: number;
  /** From now on, the backend of the open link refuses connections, and ends those that it has. A backend is a server that carries the frames. */
  readonly break?: () => Promise<void>;
  /** From now on, the backend accepts connections but never answers. */
  readonly stall?: () => Promise<void>;
  /** Ends `break` or `stall`. */
  readonly mend?: () => Promise<void>;
}

export function transportOffers(subject: TransportSubject): readonly string[] {
  const fields = ["break", "stall", "mend"] as const;
  return [...subject.offers, ...fields.filter((name) => subject[name] !== undefined)];
}

export const never: AbortSignal = new AbortController().signal;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export function check(condition: boolean, complaint: string): asserts condition {
  if (!condition) throw new Error(complaint);
}

/** Keeps copies of the received frames. `onFrame` may throw, to test how a transport reacts to that. */
class Recorder implements FrameReceiver {
  readonly received: Uint8Array[] = [];
  onFrame: () => void = () => undefined;

  frame(bytes: Uint8Array): void {
    this.received.push(Uint8Array.from(bytes));
    this.onFrame();
  }

  failed(): void {
    // A transport may report failures of its medium. The contract only checks the frames.
  }

  has(frame: Uint8Array): boolean {
    return this.received.some((one) => sameBytes(one, frame));
  }
}

export class Bench {
  readonly recorder = new Recorder();
  readonly sender: Transport;
  readonly receiver: Transport;
  /** Each transport once, the receiver first. */
  readonly ends: readonly Transport[];

  constructor(
    link: TransportLink,
    private readonly subject: TransportSubject,
  ) {
    this.sender = link.sender;
    this.receiver = link.receiver;
    this.ends = [...new Set([link.receiver, link.sender])];
    this.receiver.attach(this.recorder);
    if (this.sender !== this.receiver) this.sender.attach(new Recorder());
  }

  async start(): Promise<void> {
    for (const end of this.ends) await end.start(never);
  }

  async stop(): Promise<void> {
    await this.sender.stop(never);
    await this.receiver.stop(never);
  }

  async silence(): Promise<void> {
    await pause(this.subject.silenceMs ?? 60);
    // On a busy machine the timer may fire before frames that have already arrived are delivered. One more turn of the loop delivers them.
    await pause(1);
  }

  /** Sends the frames until all have arrived. A medium may lose frames, but not the same frame each time. */
  async deliver(frames: readonly Uint8Array[]): Promise<void> {
    const endAtMs = Date.now() + (this.subject.arrivesWithinMs ?? 5000);
    let missing = frames;
    for (let round = 0; missing.length > 0; round += 1) {
      const first = missing[0];
      check(
        round === 0 || Date.now() < endAtMs,
        `${missing.length} of ${frames.length} frames did not arrive, the first has ${first?.byteLength} bytes`,
      );
      for (const frame of missing) await this.send(frame);
      for (let waits = 0; waits < 20 && missing.length > 0; waits += 1) {
        await pause(waits === 0 ? 0 : 5);
        missing = missing.filter((frame) => !this.recorder.has(frame));
      }
    }
    const unexpected = this.recorder.received.find((one) => !frames.some((frame) => sameBytes(one, frame)));
    check(unexpected === undefined, `a frame of ${unexpected?.byteLength} bytes arrived that was not sent`);
  }

  /** Ignores retryable errors, which occur for example until the receiver is reachable. */
  private async send(frame: Uint8Array): Promise<void> {
    try {
      await this.sender.send(frame);
    } catch (error) {
      if (!(error instanceof SystoleError && error.retryable)) throw error;
    }
  }
}

export async function onBench(
  subject: TransportSubject,
  body: (bench: Bench) => Promise<void>,
): Promise<void> {
  const link = await subject.open();
  const bench = new Bench(link, subject);
  try {
    await body(bench);
  } finally {
    await bench.stop();
    await link.close();
  }
}

export function onStartedBench(
  body: (bench: Bench) => Promise<void>,
): (subject: TransportSubject) => Promise<void> {
  return (subject) =>
    onBench(subject, async (bench) => {
      await bench.start();
      await body(bench);
    });
}
