// The contract of transports: frames arrive complete and unchanged, and nothing arrives before `start` or after `stop`.
import { type ErrorCode, SystoleError } from "@systole/core/ports";
import { caseApplies, type ContractCase } from "./contract.js";
import { during } from "./outage.js";
import { expectSettled } from "./expectations.js";
import {
  check,
  never,
  onBench,
  onStartedBench,
  transportOffers,
  type TransportSubject,
} from "./transport-bench.js";

export type { TransportFeature, TransportLink, TransportSubject } from "./transport-bench.js";

/** The daemon gives up after 10 s, so a start that waits for as long would fail there. */
const START_MS = 8000;

/** Returns the cases that apply to a subject. */
export function transportCasesFor(subject: TransportSubject): readonly ContractCase<TransportSubject>[] {
  return transportContract.filter((one) => caseApplies(one, transportOffers(subject)));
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
    name: "refuses a packet above the maximum size with FRAME_TOO_LARGE, and carries the next one",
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
  {
    id: "start-without-backend",
    name: "does not wait in start for a backend that is down, and works once it is back",
    needs: ["break", "mend"],
    run: (subject) => startDuring(subject, subject.break, "start while the backend is down"),
  },
  {
    id: "start-with-stalled-backend",
    name: "does not wait in start for a backend that does not answer, and works once it does",
    needs: ["stall", "mend"],
    run: (subject) => startDuring(subject, subject.stall, "start while the backend does not answer"),
  },
  {
    id: "backend-returns",
    name: "does not wait in send for a backend that has gone, and works again once it is back",
    needs: ["break", "mend"],
    run: (subject) =>
      onStartedBench(async (bench) => {
        const frame = patterned(50, 1);
        await bench.deliver([frame]);
        await during(subject, subject.break, () =>
          expectSettled(errorOf(bench.sender.send(frame)), "send while the backend is down"),
        );
        bench.recorder.received.length = 0;
        await bench.deliver([frame]);
      })(subject),
  },
  {
    id: "stop-with-stalled-backend",
    name: "does not wait in stop for a backend that does not answer",
    needs: ["stall", "mend"],
    run: (subject) =>
      onStartedBench(async (bench) => {
        await bench.deliver([patterned(50, 1)]);
        await during(subject, subject.stall, () => {
          void errorOf(bench.sender.send(patterned(50, 2)));
          const stops = bench.ends.map((end) => end.stop(never));
          return expectSettled(Promise.all(stops), "stop while the backend does not answer");
        });
      })(subject),
  },
];

/** A transport whose start has rejected is stopped, and started again when the backend is back. */
function startDuring(
  subject: TransportSubject,
  begin: TransportSubject["break"],
  what: string,
): Promise<void> {
  return onBench(subject, async (bench) => {
    const errors = await during(subject, begin, () =>
      expectSettled(Promise.all(bench.ends.map((end) => errorOf(end.start(never)))), what, START_MS),
    );
    for (const end of bench.ends.filter((_, index) => errors[index] !== undefined)) {
      await end.stop(never);
      await end.start(never);
    }
    await bench.deliver([patterned(50, 1)]);
  });
}
