// A correct transport and intentionally wrong ones, for the tests of the contract.
import { SystoleError, type FrameReceiver, type Transport } from "@systole/core/ports";
import type { SubjectSource } from "../contract.js";
import type { TransportLink, TransportSubject } from "../transport-contract.js";
import type { ContractTrial, WrongSubject } from "./contract-trial.js";

const MAX_FRAME_BYTES = 65507;

/** The backend, with the transports that are connected to it. */
class Hub extends Set<CorrectTransport> {
  state: "works" | "down" | "stalled" = "works";

  async works(): Promise<void> {
    while (this.state !== "works") await new Promise((resolve) => setTimeout(resolve, 100));
  }
}

/** A correct transport within one process. Each wrong one overrides a method. */
class CorrectTransport implements Transport {
  readonly medium: string = "memory";
  readonly supports = { maxFrameBytes: MAX_FRAME_BYTES };
  protected receiver: FrameReceiver | undefined;
  protected started = false;

  constructor(protected readonly hub: Hub) {}

  attach(receiver: FrameReceiver): void {
    this.receiver = receiver;
  }

  async start(signal: AbortSignal): Promise<void> {
    if (signal.aborted) throw new SystoleError("TRANSPORT_START_FAILED", "The start was aborted.");
    this.hub.add(this);
    this.started = true;
  }

  async stop(): Promise<void> {
    this.started = false;
    this.hub.delete(this);
  }

  async send(frame: Uint8Array): Promise<void> {
    if (!this.started) throw new SystoleError("TRANSPORT_SEND_FAILED", "The medium is not started.");
    if (frame.byteLength > MAX_FRAME_BYTES)
      throw new SystoleError("FRAME_TOO_LARGE", "The frame is too large.");
    if (this.hub.state !== "works")
      throw new SystoleError("TRANSPORT_SEND_FAILED", "The hub does not answer.", { retryable: true });
    for (const sentFrame of this.sentFrames(frame)) {
      for (const other of this.hub) if (other !== this) setImmediate(() => other.receive(sentFrame));
    }
  }

  receive(frame: Uint8Array): void {
    if (!this.started) return;
    try {
      this.receiver?.frame(frame, "memory");
    } catch {
      this.receiver?.failed(new Error("The receiver threw."));
    }
  }

  protected sentFrames(frame: Uint8Array): readonly Uint8Array[] {
    return [Uint8Array.from(frame)];
  }
}

/** Correct as well: its start rejects while the hub is down. */
class RefusesToStart extends CorrectTransport {
  override async start(signal: AbortSignal): Promise<void> {
    if (this.hub.state === "down") throw new SystoleError("TRANSPORT_START_FAILED", "The hub is down.");
    await super.start(signal);
  }
}

class WaitsForHub extends CorrectTransport {
  override start = (signal: AbortSignal): Promise<void> => this.hub.works().then(() => super.start(signal));
  override stop = (): Promise<void> => this.hub.works().then(() => super.stop());
  override send = (frame: Uint8Array): Promise<void> => this.hub.works().then(() => super.send(frame));
}

class ConnectsOnce extends CorrectTransport {
  override async start(signal: AbortSignal): Promise<void> {
    await super.start(signal);
    if (this.hub.state !== "works") this.hub.delete(this);
  }

  override send(frame: Uint8Array): Promise<void> {
    if (this.hub.state === "down") this.hub.clear();
    return super.send(frame);
  }
}

class HasNoName extends CorrectTransport {
  override readonly medium = "";
}

/** Splits frames that do not fit into an Ethernet packet. */
class SplitsFrames extends CorrectTransport {
  protected override sentFrames(frame: Uint8Array): readonly Uint8Array[] {
    const parts = [];
    for (let at = 0; at < frame.byteLength; at += 1400) parts.push(frame.slice(at, at + 1400));
    return parts;
  }
}

class EndsAtZeroByte extends CorrectTransport {
  protected override sentFrames(frame: Uint8Array): readonly Uint8Array[] {
    const end = frame.indexOf(0);
    return [end === -1 ? frame.slice() : frame.slice(0, end)];
  }
}

class DecodesText extends CorrectTransport {
  protected override sentFrames(frame: Uint8Array): readonly Uint8Array[] {
    return [new TextEncoder().encode(new TextDecoder().decode(frame))];
  }
}

class KeepsBuffer extends CorrectTransport {
  protected override sentFrames(frame: Uint8Array): readonly Uint8Array[] {
    return [frame];
  }
}

class AlwaysReceives extends CorrectTransport {
  override attach(receiver: FrameReceiver): void {
    super.attach(receiver);
    this.hub.add(this);
  }

  override async stop(): Promise<void> {
    this.started = false;
  }

  override receive(frame: Uint8Array): void {
    try {
      this.receiver?.frame(frame, "memory");
    } catch {
      this.receiver?.failed(new Error("The receiver threw."));
    }
  }
}

class HidesErrors extends CorrectTransport {
  override async send(frame: Uint8Array): Promise<void> {
    if (this.started && frame.byteLength <= MAX_FRAME_BYTES) await super.send(frame);
  }
}

class StopsAfterException extends CorrectTransport {
  override receive(frame: Uint8Array): void {
    if (!this.started) return;
    try {
      this.receiver?.frame(frame, "memory");
    } catch {
      this.hub.delete(this);
    }
  }
}

class HangsInAbortedStart extends CorrectTransport {
  override async start(signal: AbortSignal): Promise<void> {
    if (signal.aborted) await new Promise(() => undefined);
    await super.start(signal);
  }
}

class IgnoresSignal extends CorrectTransport {
  override start(): Promise<void> {
    return super.start(new AbortController().signal);
  }
}

class FailsSecondStop extends CorrectTransport {
  override async stop(): Promise<void> {
    if (!this.started) throw new Error("not started");
    await super.stop();
  }
}

function source(
  make: (hub: Hub) => CorrectTransport,
  waitTimes: Pick<TransportSubject, "arrivesWithinMs" | "silenceMs"> = {},
): SubjectSource<TransportSubject> {
  let hub: Hub;
  const open = async (): Promise<TransportLink> => {
    hub = new Hub();
    return { sender: make(hub), receiver: make(hub), close: async () => hub.clear() };
  };
  return {
    open: () => ({
      offers: ["two-ends"],
      open,
      ...waitTimes,
      break: async () => void (hub.state = "down"),
      stall: async () => void (hub.state = "stalled"),
      mend: async () => void (hub.state = "works"),
    }),
  };
}

function wrong(
  name: string,
  Made: new (hub: Hub) => CorrectTransport,
  ...caughtBy: string[]
): WrongSubject<TransportSubject> {
  return { name, source: source((hub) => new Made(hub), { arrivesWithinMs: 150, silenceMs: 20 }), caughtBy };
}

export const transports: ContractTrial<TransportSubject> = {
  right: source((hub) => new RefusesToStart(hub)),
  wrong: [
    wrong(
      "waits for its backend",
      WaitsForHub,
      "start-without-backend",
      "start-with-stalled-backend",
      "backend-returns",
      "stop-with-stalled-backend",
    ),
    wrong(
      "does not connect again",
      ConnectsOnce,
      "start-without-backend",
      "start-with-stalled-backend",
      "backend-returns",
    ),
    wrong("has no name", HasNoName, "describes-itself"),
    wrong("splits frames", SplitsFrames, "largest-frame"),
    wrong(
      "cuts frames at the first zero byte",
      EndsAtZeroByte,
      "any-bytes",
      "zero-filled",
      "largest-frame",
      "many-frames",
      "buffer-is-the-senders",
    ),
    wrong("converts frames to text", DecodesText, "one-byte", "any-bytes", "largest-frame", "many-frames"),
    wrong("does not copy the sender's buffer", KeepsBuffer, "buffer-is-the-senders"),
    wrong(
      "delivers frames before start and after stop",
      AlwaysReceives,
      "silent-before-start",
      "silent-after-stop",
    ),
    wrong("drops frames that it cannot send, without an error", HidesErrors, "too-large", "send-needs-start"),
    wrong("delivers nothing after its receiver has thrown an error", StopsAfterException, "receiver-throws"),
    wrong("hangs when start is aborted", HangsInAbortedStart, "start-aborts"),
    wrong("ignores the signal of start", IgnoresSignal, "start-aborts"),
    wrong("fails when it is stopped twice", FailsSecondStop, "stop-any-time"),
  ],
};
