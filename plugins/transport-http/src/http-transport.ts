// A medium to a node that is a cloud function. A function receives only what it is called with, so frames are sent in a signed call, and the answer
// has the frames that wait in the function. Each status message of this node causes a call.
import {
  type Clock,
  type FrameReceiver,
  SystoleError,
  timeLimit,
  type Transport,
  waitFor,
} from "@systole/sdk";
import { fetchTrusting } from "@systole/sdk/functions/node";
import {
  type Attempt,
  attemptCall,
  type Fetch,
  fitting,
  FRAMES_PURPOSE,
  type FramesAnswer,
  framesCall,
  MAX_EXCHANGED_FRAME_BYTES,
  readFramesAnswer,
} from "@systole/sdk/http";
import type { LinkConfig } from "./http-config.js";

export interface HttpTransportInit {
  /** Name of the medium, such as `http:cloud`. */
  readonly medium: string;
  readonly link: Omit<LinkConfig, "key">;
  readonly clock: Clock;
  readonly readKey: () => Promise<string>;
  /** Returns the name of this node. */
  readonly self: () => string;
}

interface Waiting {
  readonly frame: Uint8Array;
  readonly sent: () => void;
  readonly failed: (reason: string) => void;
}

/** The time from `start` to `stop`. */
interface Life {
  readonly key: string;
  readonly ends: AbortController;
}

export class HttpTransport implements Transport {
  readonly medium: string;
  readonly supports: Transport["supports"];
  readonly #init: HttpTransportInit;
  readonly #fetch: Fetch;
  #receiver: FrameReceiver | undefined;
  #running: Life | undefined;
  #waiting: Waiting[] = [];
  #calls = new Set<Promise<void>>();
  #cancelCall: (() => void) | undefined;
  #lastCallMs = Number.NEGATIVE_INFINITY;
  /** Difference between the function's clock and this node's, in ms. */
  #aheadMs = 0;
  /**
   * The last frame received from the function. `life` identifies the run of the function, which numbers its frames, and `upTo` is the highest number.
   */
  #received: { readonly life?: string; readonly upTo: number } = { upTo: 0 };

  constructor(init: HttpTransportInit) {
    this.medium = init.medium;
    const peer = init.link.node?.toLowerCase();
    this.supports = { maxFrameBytes: MAX_EXCHANGED_FRAME_BYTES, exclusive: true, ...(peer && { peer }) };
    this.#init = init;
    this.#fetch = fetchTrusting(init.link.ca);
  }

  attach(receiver: FrameReceiver): void {
    this.#receiver = receiver;
  }

  /** Throws `SECRET_UNREADABLE`. Succeeds even if the function cannot be reached. */
  async start(signal: AbortSignal): Promise<void> {
    if (this.#running !== undefined) return;
    const key = await this.#init.readKey();
    signal.throwIfAborted();
    this.#running = { key, ends: new AbortController() };
  }

  /** Sends the waiting frames, for at most `HTTP_LIMITS.lastCallsMs`. Never throws. */
  async stop(signal?: AbortSignal): Promise<void> {
    const life = this.#running;
    if (life === undefined) return;
    this.#running = undefined;
    this.#cancelCall?.();
    this.#cancelCall = undefined;
    if (signal?.aborted !== true) {
      while (this.#waiting.length > 0 && this.#calls.size < HTTP_LIMITS.calls) this.#startCall(life);
      await waitFor(Promise.all(this.#calls), {
        limitMs: HTTP_LIMITS.lastCallsMs,
        clock: this.#init.clock,
        signal,
      });
    }
    life.ends.abort(new Error("the link was stopped"));
    await Promise.all(this.#calls);
    for (const { failed } of this.#waiting.splice(0)) failed("the link was stopped");
  }

  /** Resolves when the function has accepted the frame. */
  send(frame: Uint8Array): Promise<void> {
    if (frame.byteLength > MAX_EXCHANGED_FRAME_BYTES)
      return Promise.reject(tooLarge(frame.byteLength, this.medium));
    return new Promise((resolve, reject) => {
      const failed = (reason: string): void => reject(sendFailed(this.medium, reason));
      if (this.#running === undefined) return failed("the link is not started");
      if (this.#waiting.length >= HTTP_LIMITS.waiting)
        this.#waiting.shift()?.failed("the function is too slow, so newer packets replaced this one");
      this.#waiting.push({ frame: frame.slice(), sent: resolve, failed });
      this.#callSoon();
    });
  }

  #callSoon(): void {
    if (this.#cancelCall !== undefined || this.#calls.size >= HTTP_LIMITS.calls) return;
    const { clock, link } = this.#init;
    const pauseMs = Math.max(link.everyMs, this.#calls.size > 0 ? (link.overlapMs ?? 0) : 0);
    const atMs = Math.max(clock.nowMs() + HTTP_LIMITS.gatherMs, this.#lastCallMs + pauseMs);
    this.#cancelCall = clock.wakeAt(atMs, () => {
      this.#cancelCall = undefined;
      if (this.#running !== undefined) this.#startCall(this.#running);
    });
  }

  #startCall(life: Life): void {
    this.#lastCallMs = this.#init.clock.nowMs();
    const frames = this.#waiting.splice(0, fitting(this.#waiting.map(({ frame }) => frame)).length);
    const call: Promise<void> = this.#call(life, frames).finally(() => {
      this.#calls.delete(call);
      if (this.#running !== life || this.#waiting.length === 0) return;
      // The next call may be due earlier now.
      this.#cancelCall?.();
      this.#cancelCall = undefined;
      this.#callSoon();
    });
    this.#calls.add(call);
  }

  /** Never rejects. */
  async #call(life: Life, frames: readonly Waiting[]): Promise<void> {
    let attempt = await this.#attempt(life, frames);
    if (attempt.kind === "stale") {
      // The clocks of this node and the function differ. The function accepts only calls that are dated by its own clock.
      this.#aheadMs = attempt.atMs - this.#init.clock.wallMs();
      attempt = await this.#attempt(life, frames);
    }
    const answer = attempt.kind === "answered" ? readFramesAnswer(attempt.body) : undefined;
    if (answer === undefined) {
      for (const { failed } of frames) failed(reasonOf(attempt));
      return;
    }
    for (const { sent } of frames) sent();
    if (this.#running !== life) return;
    this.#deliver(answer);
  }

  #attempt({ key, ends }: Life, waiting: readonly Waiting[]): Promise<Attempt> {
    const { link, clock, self } = this.#init;
    const { life, upTo } = this.#received;
    const frames = waiting.map(({ frame }) => frame);
    const body = framesCall({ from: self(), had: upTo, frames, ...(life !== undefined && { life }) });
    const call = {
      url: link.url,
      key,
      keyName: link.cluster,
      purpose: FRAMES_PURPOSE,
      id: crypto.randomUUID(),
      dateMs: clock.wallMs() + this.#aheadMs,
      body,
      fetch: this.#fetch,
    };
    return attemptCall(call, timeLimit(link.timeoutMs, ends.signal));
  }

  /**
   * Delivers new frames. Answers may arrive out of order, so frames from another answer are skipped. The newest frame comes first, so that nothing
   * acts on outdated frames after a silence.
   */
  #deliver({ life, upTo, frames }: FramesAnswer): void {
    const receivedUpTo = this.#received.life === life ? this.#received.upTo : 0;
    const first = upTo - frames.length + 1;
    this.#received = { life, upTo: Math.max(receivedUpTo, upTo) };
    const newFrames = frames.filter((_, index) => first + index > receivedUpTo);
    for (const frame of newFrames.toReversed()) this.#receiver?.frame(frame, this.#init.link.url);
  }
}

function reasonOf(attempt: Attempt): string {
  switch (attempt.kind) {
    case "failed":
      return attempt.reason;
    case "refused":
      return `the function refuses the call: ${attempt.body}`;
    case "answered":
      return "its answer has no packets; check that the url is that of a node with this version";
    case "stale":
      return `the function refuses the date of the call; its clock says ${new Date(attempt.atMs).toISOString()}`;
    case "under-way":
      return "the call is under way";
  }
}

function tooLarge(frameBytes: number, medium: string): SystoleError {
  const message = `A packet of ${frameBytes} bytes is too large for a call (${MAX_EXCHANGED_FRAME_BYTES}).`;
  return new SystoleError("FRAME_TOO_LARGE", message, { details: { medium, frameBytes } });
}

function sendFailed(medium: string, reason: string): SystoleError {
  const message = `The packet was not sent over ${medium}: ${reason}.`;
  return new SystoleError("TRANSPORT_SEND_FAILED", message, { retryable: true, details: { medium } });
}

const HTTP_LIMITS = {
  /** Frames that wait for a call. With more, the oldest is dropped. */
  waiting: 64,
  /** Simultaneous calls. */
  calls: 4,
  /** Frames that are sent within this time go with the same call. */
  gatherMs: 5,
  /** How long `stop` waits for the last calls. */
  lastCallsMs: 1000,
} as const;
