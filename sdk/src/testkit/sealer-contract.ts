// The contract of sealers: two nodes exchange messages over a network on which attackers can read, drop, change and insert frames.
import {
  claimsSealed,
  type Opening,
  type Sealer,
  type SealRefusal,
  type Startable,
} from "@systole/core/ports";
import type { ContractCase } from "./contract.js";
import { expectEqual, expectThat } from "./expectations.js";

/** The sealer of a node, before `attach` and `start`. */
export type FreshSealer = Sealer & Partial<Startable>;

export interface SealerSubject {
  /** Two nodes of one cluster that have each other's keys, in a mode that accepts encrypted packets. */
  readonly nodes: readonly [one: string, other: string];
  /** Returns a new sealer for one of the nodes, as after a restart with the same keys. */
  start(node: string): FreshSealer;
  /** Returns the sealer of a node that uses the name `nodes[0]` but does not have its key. */
  stranger(): FreshSealer;
}

export function sealerOffers(): readonly string[] {
  return [];
}

const LINK = "eth0";
const text = (length: number, seed = 7): Uint8Array =>
  Uint8Array.from({ length }, (_, index) => 32 + ((index * 31 + seed) % 90));

/** Connects the two nodes without delay, and records the messages that they receive. */
class Wire {
  /** By node. */
  readonly received = new Map<string, Uint8Array[]>();
  readonly #sealers = new Map<string, FreshSealer>();
  readonly #queue: { readonly from: string; readonly frame: Uint8Array }[] = [];
  #isDelivering = false;

  constructor(readonly subject: SealerSubject) {}

  async start(node: string, sealer = this.subject.start(node)): Promise<void> {
    sealer.attach({ send: (frame) => this.deliver(node, frame) });
    await sealer.start?.(new AbortController().signal);
    this.#sealers.set(node, sealer);
    this.received.set(node, []);
  }

  sealerOf(node: string): FreshSealer {
    const sealer = this.#sealers.get(node);
    if (sealer === undefined) throw new Error(`${node} was not started`);
    return sealer;
  }

  /** Seals `message` and delivers it to the other node. Returns the frame. */
  send(node: string, message: Uint8Array): Uint8Array {
    const frame = this.sealerOf(node).seal(message, "peers");
    this.deliver(node, frame);
    return frame;
  }

  /** A sealer may send frames while it opens one. They are delivered after that. */
  deliver(from: string, frame: Uint8Array): void {
    this.#queue.push({ from, frame });
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    try {
      for (let next = this.#queue.shift(); next !== undefined; next = this.#queue.shift())
        for (const node of this.#sealers.keys()) if (node !== next.from) this.open(node, next.frame);
    } finally {
      this.#isDelivering = false;
    }
  }

  /** A sealer must not throw. */
  open(node: string, frame: Uint8Array): Opening {
    try {
      const opening = this.sealerOf(node).open(frame, LINK);
      if (opening.ok) this.received.get(node)?.push(...opening.messages.map(({ bytes }) => bytes));
      return opening;
    } catch (thrown) {
      throw new Error(`open threw on ${frame.length} bytes: ${String(thrown)}`, { cause: thrown });
    }
  }

  async close(): Promise<void> {
    for (const sealer of this.#sealers.values()) await sealer.stop?.(new AbortController().signal);
  }
}

/** Runs a case with both nodes started, after they have exchanged the messages by which they accept each other. */
async function withPair(
  subject: SealerSubject,
  run: (wire: Wire, one: string, other: string) => void | Promise<void>,
): Promise<void> {
  const wire = new Wire(subject);
  const [one, other] = subject.nodes;
  try {
    for (const node of subject.nodes) await wire.start(node);
    for (let round = 0; round < 3; round += 1) for (const node of subject.nodes) wire.send(node, text(8));
    for (const received of wire.received.values()) received.length = 0;
    await run(wire, one, other);
  } finally {
    await wire.close();
  }
}

function expectNoMessage(opening: Opening, what: string): void {
  expectThat(!opening.ok || opening.messages.length === 0, `${what} was accepted as a message`);
}

function expectRefused(opening: Opening, reasons: readonly SealRefusal[], what: string): void {
  expectThat(
    !opening.ok && reasons.includes(opening.reason),
    `${what} must be refused as ${reasons.join(" or ")}; open returned ${JSON.stringify(opening)}`,
  );
}

const pairCase = (
  id: string,
  name: string,
  run: (wire: Wire, one: string, other: string) => void | Promise<void>,
): ContractCase<SealerSubject> => ({ id, name, run: (subject) => withPair(subject, run) });

export const sealerContract: readonly ContractCase<SealerSubject>[] = [
  pairCase("opens-its-peers", "opens the messages of a peer and names the peer", (wire, one, other) => {
    for (const length of [1, 300, 20_000]) {
      const frame = wire.sealerOf(one).seal(text(length), "peers");
      expectEqual(
        wire.open(other, frame),
        { ok: true, messages: [{ node: one, link: LINK, bytes: text(length) }] },
        `a sealed message of ${length} bytes`,
      );
    }
  }),
  pairCase("marks-its-frames", "begins every frame with the mark of encrypted packets", (wire, one) => {
    for (const to of ["peers", "self"] as const)
      expectThat(claimsSealed(wire.sealerOf(one).seal(text(50), to)), `a frame to ${to} has no mark`);
  }),
  pairCase(
    "hides-its-text",
    "reveals neither the text of a message nor that two messages are equal",
    (wire, one) => {
      const latin = (bytes: Uint8Array): string => String.fromCharCode(...bytes);
      const frames = [1, 2, 3].map(() => latin(wire.sealerOf(one).seal(text(60), "peers")));
      expectThat(
        !frames.some((frame) => frame.includes(latin(text(60).subarray(0, 12)))),
        "the frame contains the text of the message",
      );
      expectEqual(
        new Set(frames.map((frame) => frame.slice(-60))).size,
        3,
        "number of different frames for three equal messages",
      );
    },
  ),
  pairCase(
    "opens-once",
    "opens each frame only once, even if others have arrived since",
    (wire, one, other) => {
      const frames = [1, 2, 3, 4].map((seed) => wire.send(one, text(100, seed)));
      for (const frame of frames) expectRefused(wire.open(other, frame), ["replayed"], "a repeated frame");
    },
  ),
  pairCase(
    "takes-what-was-overtaken",
    "opens a frame that arrives later than 60 frames sent after it",
    (wire, one, other) => {
      const early = wire.sealerOf(one).seal(text(40), "peers");
      for (let count = 0; count < 60; count += 1) wire.send(one, text(10));
      const opening = wire.open(other, early);
      expectThat(
        opening.ok && opening.messages.length === 1,
        "a frame that arrived after 60 later ones was not opened",
      );
    },
  ),
  pairCase(
    "covers-every-byte",
    "accepts no message from a frame in which one byte has changed",
    (wire, one, other) => {
      const frame = wire.sealerOf(one).seal(text(80), "peers");
      for (let index = 0; index < frame.length; index += 1) {
        const altered = Uint8Array.from(frame);
        altered[index] = (altered[index] ?? 0) ^ 1;
        expectNoMessage(wire.open(other, altered), `a frame with byte ${index} changed`);
      }
    },
  ),
  pairCase(
    "covers-the-length",
    "accepts no message from a frame that was shortened or lengthened",
    (wire, one, other) => {
      const frame = wire.sealerOf(one).seal(text(80), "peers");
      for (let length = 0; length < frame.length; length += 1)
        expectNoMessage(wire.open(other, frame.subarray(0, length)), `the first ${length} bytes of a frame`);
      expectNoMessage(wire.open(other, Uint8Array.of(...frame, 0)), "a frame with an additional byte");
    },
  ),
  pairCase("survives-garbage", "refuses random bytes, without throwing", (wire, one, other) => {
    const mark = wire.sealerOf(one).seal(text(1), "peers").subarray(0, 4);
    const bodies = [
      new Uint8Array(),
      text(3),
      new Uint8Array(300),
      text(70_000),
      new Uint8Array(4096).fill(255),
    ];
    for (const body of bodies)
      for (const bytes of [body, Uint8Array.of(...mark, ...body)])
        expectThat(!wire.open(other, bytes).ok, `${bytes.length} random bytes were not refused`);
  }),
  pairCase(
    "refuses-strangers",
    "refuses a node that uses the name of a peer but does not have its key",
    async (wire, one, other) => {
      const { subject } = wire;
      const stranger = subject.stranger();
      stranger.attach({ send: () => undefined });
      await stranger.start?.(new AbortController().signal);
      const opening = wire.open(other, stranger.seal(text(50), "peers"));
      await stranger.stop?.(new AbortController().signal);
      expectThat(!opening.ok, `a message in the name of ${one}, sealed without its key, was not refused`);
    },
  ),
  pairCase(
    "keeps-probes-to-itself",
    "opens a frame that it has sealed for itself once, and its peer does not open it",
    (wire, one, other) => {
      const probe = wire.sealerOf(one).seal(text(30), "self");
      expectThat(!wire.open(other, probe).ok, "a peer accepted a frame that a node has sealed for itself");
      expectEqual(
        wire.open(one, probe),
        { ok: true, messages: [{ node: one, link: LINK, bytes: text(30) }] },
        "its own probe",
      );
      expectRefused(wire.open(one, probe), ["replayed"], "a repeated probe");
    },
  ),
  pairCase("lets-own-words-pass", "ignores its own frames to peers, without refusing them", (wire, one) => {
    const opening = wire.open(one, wire.sealerOf(one).seal(text(30), "peers"));
    expectEqual(opening, { ok: true, messages: [] }, "its own frame to its peers");
  }),
  pairCase("bounds-its-growth", "adds at most overheadBytes to a message", (wire, one) => {
    for (const length of [0, 10, 5000]) {
      const grown = wire.sealerOf(one).seal(text(length), "peers").length - length;
      const { overheadBytes } = wire.sealerOf(one);
      expectThat(
        grown <= overheadBytes,
        `a frame is ${grown} bytes longer than its message, but overheadBytes is ${overheadBytes}`,
      );
    }
  }),
  pairCase(
    "loses-nothing-at-a-restart",
    "accepts all messages of a peer that has restarted",
    async (wire, one, other) => {
      await wire.start(one);
      for (const seed of [1, 2, 3]) wire.send(one, text(20, seed));
      expectEqual(
        wire.received.get(other),
        [1, 2, 3].map((seed) => text(20, seed)),
        "messages after the restart",
      );
    },
  ),
  pairCase(
    "forgets-old-starts",
    "accepts no message from before the last restart of a peer",
    async (wire, one, other) => {
      const old = [1, 2, 3].map((seed) => wire.sealerOf(one).seal(text(20, seed), "peers"));
      await wire.start(one);
      wire.send(one, text(20, 9));
      for (let round = 0; round < 3; round += 1)
        for (const frame of old)
          expectNoMessage(wire.open(other, frame), "a frame from before the restart of its sender");
      wire.send(one, text(20, 10));
      expectEqual(wire.received.get(other)?.at(-1), text(20, 10), "the last message after the restart");
    },
  ),
  pairCase("trusts-no-record", "accepts no message from before its own start", async (wire, one, other) => {
    const before = [1, 2, 3, 4].map((seed) => wire.send(one, text(20, seed)));
    await wire.start(other);
    for (const frame of before) expectNoMessage(wire.open(other, frame), "a frame from before its start");
    for (const seed of [20, 21]) wire.send(one, text(20, seed));
    expectEqual(wire.received.get(other)?.at(-1), text(20, 21), "the last message after its start");
    for (const frame of before) expectNoMessage(wire.open(other, frame), "a frame from before its start");
  }),
];
