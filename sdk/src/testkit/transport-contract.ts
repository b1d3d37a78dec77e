// The contract of transports: frames arrive complete and unchanged, and nothing arrives before `start` or after `stop`.
import {
  type ErrorCode,
  type FrameReceiver,
  SystoleError,
  type Transport,
  sameBytes,
} from "@systole/core/ports";
import { caseApplies, type ContractCase } from "./contract.js";

/** Returns the cases that apply to a subject. */
export function transportCasesFor(subject: TransportSubject): readonly ContractCase<TransportSubject>[] {
  return transportContract.filter((one) => caseApplies(one, subject.offers));
}

/** Returns a frame that differs for each seed and, from 256 bytes on, contains every byte value. */
function patterned(byteLength: number, seed: number): Uint8Array {
  return Uint8Array.from({ length: byteLength }, (_, index) => (index * 7 + seed + (index >> 8)) & 0xff);
}

/** Returns the error with which a call rejects, or undefined. */
async function errorOf(attempt: Promise<void>): Promise<unknown> {
  try {
    await attempt;
    return undefined;
  } catch (error) {
    return error;
  }
}

async function expectCode(attempt: Promise<void>, code: ErrorCode, when: string): Promise<void> {
  const error = await errorOf(attempt);
  check(error !== undefined, `${when}: expected ${code}, but it succeeded`);
  check(
    error instanceof SystoleError && error.code === code,
    `${when}: expected ${code}, but it failed with ${String(error)}`,
  );
}

/** Rejects when the call does not end, which would block the daemon. */
async function settled<T>(call: Promise<T>, what: string): Promise<T> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`${what} did not settle within 2 s`)), 2000);
  });
  try {
    return await Promise.race([call, late]);
  } finally {
    clearTimeout(timer);
  }
}

export const transportContract: readonly ContractCase<TransportSubject>[] = [
  {
    id: "describes-itself",
    name: "has a medium name and a maximum frame size",
    run: (subject) =>
      onBench(subject, async ({ sender }) => {
        check(sender.medium.length > 0, "medium is empty");
        const max = sender.supports.maxFrameBytes;
        check(Number.isInteger(max) && max >= 1024, `maxFrameBytes is ${max}, expected an integer >= 1024`);
      }),
  },
  {
    id: "one-byte",
    name: "carries a frame of one byte",
    run: onStartedBench((bench) => bench.deliver([Uint8Array.of(0xa5)])),
  },
  {
    id: "any-bytes",
    name: "carries every byte value unchanged",
    run: onStartedBench((bench) => bench.deliver([patterned(256, 0), patterned(1000, 99)])),
  },
  {
    id: "zero-filled",
    name: "carries frames of zero bytes in their full length",
    run: onStartedBench((bench) => bench.deliver([new Uint8Array(1), new Uint8Array(300)])),
  },
  {
    id: "largest-frame",
    name: "carries a frame of the maximum size",
    run: onStartedBench((bench) => bench.deliver([patterned(bench.sender.supports.maxFrameBytes, 3)])),
  },
  {
    id: "too-large",
    name: "refuses a frame above the maximum size with FRAME_TOO_LARGE, and carries the next one",
    run: onStartedBench(async (bench) => {
      const tooLarge = new Uint8Array(bench.sender.supports.maxFrameBytes + 1);
      await expectCode(bench.sender.send(tooLarge), "FRAME_TOO_LARGE", "send of one byte too many");
      await bench.deliver([patterned(20, 1)]);
    }),
  },
  {
    id: "many-frames",
    name: "carries many frames without merging, splitting or changing them",
    run: onStartedBench((bench) =>
      bench.deliver(Array.from({ length: 200 }, (_, index) => patterned(40 + index, index))),
    ),
  },
  {
    id: "buffer-is-the-senders",
    name: "does not use the sender's buffer after send has resolved",
    run: onStartedBench(async (bench) => {
      const frame = patterned(500, 5);
      const buffer = Uint8Array.from(frame);
      await bench.sender.send(buffer);
      buffer.fill(0xff);
      await bench.deliver([frame]);
    }),
  },
  {
    id: "silent-before-start",
    name: "delivers nothing before start",
    needs: ["two-ends"],
    run: (subject) =>
      onBench(subject, async (bench) => {
        await bench.sender.start(never);
        for (let index = 0; index < 5; index += 1) await errorOf(bench.sender.send(patterned(50, index)));
        await bench.silence();
        check(bench.recorder.received.length === 0, "a frame was delivered before start");
      }),
  },
  {
    id: "silent-after-stop",
    name: "delivers nothing after stop was called, not even frames in transit",
    run: onStartedBench(async (bench) => {
      await bench.deliver([patterned(50, 1)]);
      const sends = Array.from({ length: 20 }, (_, index) =>
        errorOf(bench.sender.send(patterned(60, index))),
      );
      const stopping = bench.receiver.stop(never);
      const receivedAtStop = bench.recorder.received.length;
      await Promise.all([stopping, ...sends]);
      for (let index = 0; index < 5; index += 1) await errorOf(bench.sender.send(patterned(70, index)));
      await bench.silence();
      check(bench.recorder.received.length === receivedAtStop, "a frame was delivered after stop was called");
    }),
  },
  {
    id: "send-needs-start",
    name: "refuses to send before start and after stop with TRANSPORT_SEND_FAILED",
    run: (subject) =>
      onBench(subject, async (bench) => {
        const frame = patterned(10, 0);
        await expectCode(bench.sender.send(frame), "TRANSPORT_SEND_FAILED", "send before start");
        await bench.start();
        await bench.sender.stop(never);
        await expectCode(bench.sender.send(frame), "TRANSPORT_SEND_FAILED", "send after stop");
      }),
  },
  {
    id: "stop-any-time",
    name: "can be stopped without a start, and a second time",
    run: async (subject) => {
      await onBench(subject, (bench) => settled(bench.stop(), "stop without start"));
      await onBench(subject, async (bench) => {
        await bench.start();
        await settled(bench.stop(), "stop");
        await settled(bench.stop(), "a second stop");
      });
    },
  },
  {
    id: "receiver-throws",
    name: "continues after the receiver has thrown an error",
    run: onStartedBench(async (bench) => {
      const frames = [patterned(30, 1), patterned(30, 2), patterned(30, 3)];
      bench.recorder.onFrame = () => {
        throw new Error("the test lets the receiver fail");
      };
      await bench.deliver(frames.slice(0, 1));
      await bench.deliver(frames);
    }),
  },
  {
    id: "start-aborts",
    name: "rejects start when its signal has aborted, and can be stopped after that",
    run: (subject) =>
      onBench(subject, async ({ receiver }) => {
        const outcome = await settled(errorOf(receiver.start(AbortSignal.abort())), "an aborted start");
        check(outcome !== undefined, "start resolved although its signal was aborted");
        await settled(receiver.stop(never), "stop after an aborted start");
      }),
  },
];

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
  /** Time in which a frame must arrive. Lost frames are sent again during this time. Default 5000. */
  readonly arrivesWithinMs?: number;
  /** Time to wait before a case concludes that no frame arrives. Default 60. */
  readonly silenceMs?: number;
}

const never = new AbortController().signal;
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

function check(condition: boolean, complaint: string): asserts condition {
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

class Bench {
  readonly recorder = new Recorder();
  readonly sender: Transport;
  readonly receiver: Transport;

  constructor(
    link: TransportLink,
    private readonly subject: TransportSubject,
  ) {
    this.sender = link.sender;
    this.receiver = link.receiver;
    this.receiver.attach(this.recorder);
    if (this.sender !== this.receiver) this.sender.attach(new Recorder());
  }

  async start(): Promise<void> {
    await this.receiver.start(never);
    if (this.sender !== this.receiver) await this.sender.start(never);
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

async function onBench(subject: TransportSubject, body: (bench: Bench) => Promise<void>): Promise<void> {
  const link = await subject.open();
  const bench = new Bench(link, subject);
  try {
    await body(bench);
  } finally {
    await bench.stop();
    await link.close();
  }
}

function onStartedBench(body: (bench: Bench) => Promise<void>): (subject: TransportSubject) => Promise<void> {
  return (subject) =>
    onBench(subject, async (bench) => {
      await bench.start();
      await body(bench);
    });
}
