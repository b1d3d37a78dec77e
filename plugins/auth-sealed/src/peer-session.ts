// What this node knows about each peer besides its keys: which run of the peer is alive, which of its frames were opened, how it sends, and whether a
// change of mode would cut it off.
import { randomBytes } from "node:crypto";
import { type Clock, type OpenedMessage, type SealMode, sameBytes } from "@systole/sdk";
import { CHALLENGE_BYTES, type Notice } from "./frame-cipher.js";
import {
  ANSWER_MS,
  HEARD_MS,
  MAX_CANDIDATES,
  MAX_HELD,
  REPLAY_WINDOW,
  TWIN_CHANGES,
} from "./sealed-limits.js";

/** The decrypted contents of an authentic frame. */
export interface HeardFrame {
  readonly epoch: Uint8Array;
  readonly counter: number;
  /** This node's challenge, which the peer repeats. */
  readonly echo: Uint8Array;
  /** The peer's challenge, which this node must repeat. */
  readonly challenge: Uint8Array;
  readonly notice: Notice;
  /** Undefined in a greeting. */
  readonly message: OpenedMessage | undefined;
}

export type Judgement =
  /** Sent by the run that is alive. `notice` is undefined if a later frame was already opened. */
  | {
      readonly kind: "believed";
      readonly messages: readonly OpenedMessage[];
      readonly notice: Notice | undefined;
      /** True if this frame has proven that the run is alive. */
      readonly adopted: boolean;
    }
  /** Sent by a run that is not proven to be alive. The peer must receive this node's challenge. Its message is held until then, or dropped. */
  | { readonly kind: "unproven" }
  | { readonly kind: "refused"; readonly reason: "replayed" | "stale-epoch" };

interface Start {
  readonly epoch: Uint8Array;
  readonly window: ReplayWindow;
}

interface Candidate extends Start {
  readonly held: OpenedMessage[];
}

/** A session as JSON, with bytes in base64. */
export interface SavedSession {
  readonly challenge: string;
  readonly echo: string;
  readonly alive: SavedStart | undefined;
  readonly candidates: readonly SavedStart[];
}

interface SavedStart {
  readonly epoch: string;
  readonly window: SavedWindow;
  readonly held: readonly (Omit<OpenedMessage, "bytes"> & { readonly bytes: string })[];
}

type SavedWindow = readonly [floor: number, highest: number, ...seen: number[]];

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64");
const bytesOf = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "base64"));

/**
 * Decides which run of a peer is alive, without a clock and without stored data. A run is accepted once it repeats a random challenge that this node
 * created after all earlier runs of the peer had ended.
 */
export class PeerSession {
  /** The challenge that the next run of the peer must repeat. */
  challenge: Uint8Array = randomBytes(CHALLENGE_BYTES);
  /** The peer's latest challenge, which this node repeats. */
  echo: Uint8Array = new Uint8Array(CHALLENGE_BYTES);
  #alive: Start | undefined;
  #candidates: Candidate[] = [];

  static restored({ challenge, echo, alive, candidates }: SavedSession): PeerSession {
    const startOf = ({ epoch, window, held }: SavedStart): Candidate => ({
      epoch: bytesOf(epoch),
      window: ReplayWindow.restored(window),
      held: held.map((message) => ({ ...message, bytes: bytesOf(message.bytes) })),
    });
    const session = new PeerSession();
    [session.challenge, session.echo] = [bytesOf(challenge), bytesOf(echo)];
    [session.#alive, session.#candidates] = [alive && startOf(alive), candidates.map(startOf)];
    return session;
  }

  saved(): SavedSession {
    const savedOf = ({ epoch, window, held = [] }: Start & Partial<Candidate>): SavedStart => ({
      epoch: textOf(epoch),
      window: window.saved(),
      held: held.map((message) => ({ ...message, bytes: textOf(message.bytes) })),
    });
    return {
      challenge: textOf(this.challenge),
      echo: textOf(this.echo),
      alive: this.#alive && savedOf(this.#alive),
      candidates: this.#candidates.map(savedOf),
    };
  }

  /** Whether a frame with this counter was already opened. Checked first, to avoid decrypting a frame twice. */
  isKnown(epoch: Uint8Array, counter: number): boolean {
    const start = [this.#alive, ...this.#candidates].find((one) => one && sameBytes(one.epoch, epoch));
    return start !== undefined && !start.window.admits(counter);
  }

  judge(frame: HeardFrame): Judgement {
    if (this.isKnown(frame.epoch, frame.counter)) return { kind: "refused", reason: "replayed" };
    if (this.#alive !== undefined && sameBytes(this.#alive.epoch, frame.epoch))
      return this.#believe(this.#alive, frame, []);
    const candidate = this.#candidate(frame.epoch);
    this.echo = frame.challenge;
    if (sameBytes(frame.echo, this.challenge)) return this.#adopt(candidate, frame);
    return this.#hold(candidate, frame);
  }

  #believe(start: Start, frame: HeardFrame, held: readonly OpenedMessage[]): Judgement {
    const isLatest = frame.counter > start.window.highest;
    start.window.note(frame.counter);
    if (isLatest) this.echo = frame.challenge;
    return {
      kind: "believed",
      messages: frame.message === undefined ? held : [...held, frame.message],
      notice: isLatest ? frame.notice : undefined,
      adopted: start !== this.#alive,
    };
  }

  /** Accepts a run as alive: delivers the messages that were held, and refuses all earlier runs from now on. */
  #adopt(candidate: Candidate, frame: HeardFrame): Judgement {
    // This run of the peer may be older than this run of the node. Frames that were recorded before must be refused.
    if (this.#alive === undefined) candidate.window.refuseUpTo(frame.counter - 1);
    const judgement = this.#believe(candidate, frame, candidate.held);
    this.#alive = { epoch: candidate.epoch, window: candidate.window };
    this.#candidates = [];
    // Frames that were recorded until now cannot contain the new challenge.
    this.challenge = randomBytes(CHALLENGE_BYTES);
    return judgement;
  }

  /**
   * Holds a message until its run is proven to be alive. Only a run that follows a living one is certainly new; for the first run, recorded frames
   * cannot be told from new ones, so messages are dropped.
   */
  #hold(candidate: Candidate, frame: HeardFrame): Judgement {
    if (this.#alive === undefined) return { kind: "unproven" };
    if (candidate.held.length >= MAX_HELD) return { kind: "refused", reason: "stale-epoch" };
    candidate.window.note(frame.counter);
    if (frame.message !== undefined) candidate.held.push(frame.message);
    return { kind: "unproven" };
  }

  #candidate(epoch: Uint8Array): Candidate {
    const known = this.#candidates.find((one) => sameBytes(one.epoch, epoch));
    if (known !== undefined) return known;
    const fresh = { epoch: Uint8Array.from(epoch), window: new ReplayWindow(), held: [] };
    this.#candidates = [...this.#candidates, fresh].slice(-MAX_CANDIDATES);
    return fresh;
  }
}

const NEVER = Number.NEGATIVE_INFINITY;

/** What is known about one peer, and how it sends. */
export class PeerRecord {
  readonly session = new PeerSession();
  /** The mode that the peer reports in its frames. */
  mode: SealMode | undefined;
  /** Nodes whose keys are revoked here, and for which the peer still encrypts packets. */
  trusts: readonly string[] = [];
  signedAtMs = NEVER;
  sealedAtMs = NEVER;
  /** When the peer's last greeting arrived. A greeting shows that the peer can answer encrypted packets, however it sends its messages. */
  greetedAtMs = NEVER;
  /** The run of the last frame, and when a frame came from another run than the one before. */
  #epoch: Uint8Array = new Uint8Array();
  #changesMs: readonly number[] = [];

  /** Called for each authentic frame that is new. */
  noteRun(epoch: Uint8Array, nowMs: number): void {
    if (sameBytes(epoch, this.#epoch)) return;
    this.#epoch = Uint8Array.from(epoch);
    this.#changesMs = [nowMs, ...this.#changesMs].slice(0, TWIN_CHANGES);
  }

  hasTwin(nowMs: number): boolean {
    return (this.#changesMs[TWIN_CHANGES - 1] ?? NEVER) > nowMs - HEARD_MS;
  }

  speaks(nowMs: number): "sealed" | "signed" | "nothing" {
    if (Math.max(this.signedAtMs, this.sealedAtMs) < nowMs - HEARD_MS) return "nothing";
    return this.sealedAtMs >= this.signedAtMs ? "sealed" : "signed";
  }
}

const WORD_BITS = 32;
const WORDS = REPLAY_WINDOW / WORD_BITS;

/** Remembers which counters of a sender were seen: the highest one, and each one up to `REPLAY_WINDOW` below it. */
export class ReplayWindow {
  readonly #seen = new Uint32Array(WORDS);
  #floor = 0;
  #highest = 0;

  static restored([floor, highest, ...seen]: SavedWindow): ReplayWindow {
    const window = new ReplayWindow();
    [window.#floor, window.#highest] = [floor, highest];
    window.#seen.set(seen);
    return window;
  }

  saved(): SavedWindow {
    return [this.#floor, this.#highest, ...this.#seen];
  }

  get highest(): number {
    return this.#highest;
  }

  /** True if the number was not seen yet and is within the window. Numbers begin at 1. */
  admits(number: number): boolean {
    if (number <= this.#floor || number + REPLAY_WINDOW - WORD_BITS <= this.#highest) return false;
    return number > this.#highest || !this.#has(number);
  }

  /** Refuses all numbers up to `number` from now on. */
  refuseUpTo(number: number): void {
    this.#floor = Math.max(this.#floor, number);
  }

  /** Marks a number as seen. Call only if `admits` returned true. */
  note(number: number): void {
    if (number > this.#highest) this.#forget(number);
    const word = this.#wordOf(number);
    this.#seen[word] = (this.#seen[word] ?? 0) | (1 << (number % WORD_BITS));
  }

  /** Clears the words for numbers up to the new highest one: they still describe numbers that have left the window. */
  #forget(highest: number): void {
    const from = Math.floor(this.#highest / WORD_BITS);
    const steps = Math.min(WORDS, Math.floor(highest / WORD_BITS) - from);
    for (let step = 1; step <= steps; step += 1) this.#seen[(from + step) % WORDS] = 0;
    if (steps === WORDS) this.#seen.fill(0);
    this.#highest = highest;
  }

  #has(number: number): boolean {
    return ((this.#seen[this.#wordOf(number)] ?? 0) & (1 << (number % WORD_BITS))) !== 0;
  }

  #wordOf(number: number): number {
    return Math.floor(number / WORD_BITS) % WORDS;
  }
}

interface ModeChange {
  readonly clock: Clock;
  readonly from: SealMode;
  /** Records by node name. */
  readonly records: ReadonlyMap<string, PeerRecord>;
  readonly hasKey: (node: string) => boolean;
  /** Asks all peers to answer a sealed frame. */
  readonly ask: () => void;
}

const LOOK_EVERY_MS = 20;
const ASK_EVERY_MS = 400;

/** Why this node cannot change to this mode now, as part of a sentence; undefined if it can. Ignores nodes that were not heard recently. */
export async function obstacleTo(mode: SealMode, change: ModeChange): Promise<string | undefined> {
  const nowMs = change.clock.nowMs();
  const present = [...change.records].filter(([, record]) => record.speaks(nowMs) !== "nothing");
  if (mode === "off") return notBelieving(present) ?? stillSealing(present, nowMs);
  if (mode === "receive-only") return notBelieving(present);
  const keyless = present.map(([node]) => node).filter((node) => !change.hasKey(node));
  if (keyless.length > 0)
    return `this node has no public key of ${keyless.join(", ")}; copy the file NAME.pub from there and try again`;
  if (mode === "enforce") {
    const signing = present.filter(([, record]) => record.speaks(nowMs) === "signed").map(([node]) => node);
    if (signing.length > 0)
      return `${signing.join(", ")} still sends signed packets, which this node would refuse; set permissive there first`;
  }
  const silent = await notAnswering(present, change);
  if (silent.length === 0) return undefined;
  return `${silent.join(", ")} does not answer encrypted packets; copy this node's public key there and set receive-only there first`;
}

function notBelieving(present: readonly (readonly [string, PeerRecord])[]): string | undefined {
  const strict = present.filter(([, { mode }]) => mode === "enforce").map(([node]) => node);
  return strict.length === 0
    ? undefined
    : `${strict.join(", ")} accepts only encrypted packets; set permissive there first`;
}

function stillSealing(
  present: readonly (readonly [string, PeerRecord])[],
  nowMs: number,
): string | undefined {
  const sealing = present.filter(([, record]) => record.speaks(nowMs) === "sealed").map(([node]) => node);
  return sealing.length === 0
    ? undefined
    : `${sealing.join(", ")} sends encrypted packets, which this node could no longer decrypt; set receive-only there first`;
}

/** The nodes that have not answered a sealed frame within `ANSWER_MS`. */
async function notAnswering(
  present: readonly (readonly [string, PeerRecord])[],
  { clock, ask }: ModeChange,
): Promise<readonly string[]> {
  const begunMs = clock.nowMs();
  const silent = () => present.filter(([, { greetedAtMs }]) => greetedAtMs < begunMs).map(([node]) => node);
  let askAtMs = begunMs;
  while (silent().length > 0 && clock.nowMs() < begunMs + ANSWER_MS) {
    if (clock.nowMs() >= askAtMs) {
      ask();
      askAtMs += ASK_EVERY_MS;
    }
    await new Promise<void>((resolve) => void clock.wakeAt(clock.nowMs() + LOOK_EVERY_MS, resolve));
  }
  return silent();
}
