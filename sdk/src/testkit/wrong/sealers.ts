// A correct sealer and intentionally wrong ones, for the tests of the contract.
import {
  type KeyReport,
  type Opening,
  SEALED_MAGIC,
  type Sealer,
  type SealerOutlet,
  type SealRefusal,
} from "@systole/core/ports";
import type { SubjectSource } from "../contract.js";
import type { SealerSubject } from "../sealer-contract.js";
import { type ContractTrial, wrongSubjects } from "./contract-trial.js";

const DIGEST_BYTES = 8;
const KEY_OF: Readonly<Record<string, string>> = { one: "key of one", other: "key of other" };
let starts = 0;
let challenges = 0;

/** The content of a frame. `epoch`: number of the sender's run. `echo`: the last challenge that the sender has received. */
interface SealedMessage {
  readonly from: string;
  readonly to: string;
  readonly epoch: number;
  readonly counter: number;
  readonly echo: number;
  readonly challenge: number;
  readonly body: readonly number[];
}

/** A run of the peer, from its start to its end. */
interface PeerRun {
  readonly epoch: number;
  /** Counters of the messages that have arrived. */
  readonly seen: Set<number>;
  /** Messages up to this counter are refused. */
  floor: number;
  /** Messages that wait until the run is proven. */
  readonly held: SealedMessage[];
}

/** Eight bytes that depend on every byte, on the length and on the key. */
function digestOf(key: string, bytes: Uint8Array): Uint8Array {
  return Uint8Array.from({ length: DIGEST_BYTES }, (_, lane) => {
    let hash = 0x811c9dc5 + lane;
    const mix = (byte: number): void => void (hash = Math.imul(hash ^ byte, 0x01000193) >>> 0);
    for (let index = 0; index < key.length; index += 1) mix(key.charCodeAt(index));
    for (const byte of bytes) mix(byte);
    return (Math.imul(hash ^ bytes.length, 0x9e3779b1) >>> 0) & 0xff;
  });
}

/**
 * A correct sealer for the nodes `one` and `other`, which have each other's keys. Each wrong sealer overrides a method. A run of the peer is accepted
 * when it has returned the latest challenge. Simple and not secure.
 */
class ExampleSealer implements Sealer {
  readonly mode = "permissive";
  overheadBytes = 100_000;
  protected readonly epoch = (starts += 1);
  protected counter = 0;
  protected challenge = (challenges += 1);
  protected echo = 0;
  protected provenRun: PeerRun | undefined;
  protected candidate: PeerRun | undefined;
  protected outlet: SealerOutlet | undefined;
  protected readonly echoes = new Set<number>();

  constructor(
    protected readonly self: string,
    protected readonly key = KEY_OF[self] ?? "",
  ) {}

  attach(outlet: SealerOutlet): void {
    this.outlet = outlet;
  }

  seal(message: Uint8Array, to: "peers" | "self"): Uint8Array {
    this.counter += 1;
    const { self: from, epoch, counter, echo, challenge } = this;
    const body = this.hidden([...message], counter);
    return this.written({ from, to, epoch, counter, echo, challenge, body });
  }

  open(frame: Uint8Array, link: string): Opening {
    const message = this.read(frame);
    if (typeof message === "string") return refused(message);
    if (message.from === this.self) return this.openOwn(message, link);
    if (message.to === "self") return refused("not-for-us");
    return this.openFromPeer(message, link);
  }

  heardSigned(): void {}

  keys(): KeyReport {
    const own = { node: this.self, keys: ["1"], step: "steady", waitsFor: [] } as const;
    return { mode: this.mode, own, peers: [], revoked: [] };
  }

  async change(): Promise<{ ok: boolean; reason: string }> {
    return { ok: false, reason: "this sealer cannot change its key" };
  }

  protected hidden(bytes: readonly number[], counter: number): number[] {
    return bytes.map((byte, index) => byte ^ (((counter * 7919 + index * 31) >>> 2) & 0xff));
  }

  protected written(message: SealedMessage): Uint8Array {
    const bytes = new TextEncoder().encode(JSON.stringify(message));
    return Uint8Array.of(...SEALED_MAGIC, ...digestOf(this.key, bytes), ...bytes);
  }

  protected read(frame: Uint8Array): SealedMessage | SealRefusal {
    const at = SEALED_MAGIC.length + DIGEST_BYTES;
    if (frame.length <= at || !SEALED_MAGIC.every((byte, index) => frame[index] === byte)) return "malformed";
    const bytes = frame.subarray(at);
    const sent = frame.subarray(SEALED_MAGIC.length, at);
    const from = this.senderOf(bytes);
    const key = KEY_OF[from];
    if (key === undefined) return "unknown-key";
    if (!this.matches(digestOf(key, bytes), sent)) return "mismatch";
    return JSON.parse(new TextDecoder().decode(bytes)) as SealedMessage;
  }

  protected matches(digest: Uint8Array, sent: Uint8Array): boolean {
    return digest.every((byte, index) => byte === sent[index]);
  }

  protected openFromPeer(message: SealedMessage, link: string): Opening {
    if (this.provenRun?.epoch === message.epoch) return this.accept(this.provenRun, message, link);
    this.echo = message.challenge;
    const candidate = this.candidateOf(message.epoch);
    if (message.echo === this.challenge) {
      if (this.provenRun === undefined) candidate.floor = message.counter - 1;
      this.provenRun = candidate;
      this.challenge = challenges += 1;
      this.sendProof();
      const held = candidate.held.map((one) => this.message(one, link));
      const opening = this.accept(candidate, message, link);
      return opening.ok ? { ok: true, messages: [...held, ...opening.messages] } : opening;
    }
    return this.holdBack(candidate, message);
  }

  protected holdBack(candidate: PeerRun, message: SealedMessage): Opening {
    if (this.provenRun !== undefined && !candidate.seen.has(message.counter)) {
      candidate.seen.add(message.counter);
      if (message.body.length > 0) candidate.held.push(message);
    }
    this.sendProof();
    return { ok: true, messages: [] };
  }

  protected accept(run: PeerRun, message: SealedMessage, link: string): Opening {
    if (message.counter <= run.floor || run.seen.has(message.counter)) return refused("replayed");
    run.seen.add(message.counter);
    this.echo = message.challenge;
    return { ok: true, messages: message.body.length === 0 ? [] : [this.message(message, link)] };
  }

  protected openOwn(message: SealedMessage, link: string): Opening {
    if (message.to === "peers") return { ok: true, messages: [] };
    if (this.echoes.has(message.counter)) return refused("replayed");
    this.echoes.add(message.counter);
    return { ok: true, messages: [this.message(message, link)] };
  }

  protected message(
    { from, body, counter }: SealedMessage,
    link: string,
  ): { node: string; link: string; bytes: Uint8Array } {
    return { node: from, link, bytes: Uint8Array.from(this.hidden(body, counter)) };
  }

  protected sendProof(): void {
    this.outlet?.send(this.seal(new Uint8Array(), "peers"));
  }

  private candidateOf(epoch: number): PeerRun {
    if (this.candidate?.epoch !== epoch) this.candidate = { epoch, seen: new Set(), floor: 0, held: [] };
    return this.candidate;
  }

  /** Reads the name of the sender before the signature is checked. */
  private senderOf(bytes: Uint8Array): string {
    return /^\{"from":"([a-z]+)"/.exec(String.fromCharCode(...bytes.subarray(0, 40)))?.[1] ?? "";
  }
}

function refused(reason: SealRefusal): Opening {
  return { ok: false, reason };
}

/** Names itself as the sender of each message. */
class NamesWrongNode extends ExampleSealer {
  override message(message: Parameters<ExampleSealer["message"]>[0], link: string) {
    return { ...super.message(message, link), node: this.self };
  }
}
class OmitsMark extends ExampleSealer {
  override seal(message: Uint8Array, to: "peers" | "self"): Uint8Array {
    return super.seal(message, to).with(0, 0x23);
  }
}
class RevealsText extends ExampleSealer {
  override seal(message: Uint8Array, to: "peers" | "self"): Uint8Array {
    return Uint8Array.of(...super.seal(message, to), ...message);
  }
  override read(frame: Uint8Array) {
    return super.read(frame.subarray(0, frame.lastIndexOf(0x7d) + 1));
  }
}
class ForgetsOpenedFrames extends ExampleSealer {
  override accept(
    run: Parameters<ExampleSealer["accept"]>[0],
    ...rest: [Parameters<ExampleSealer["accept"]>[1], string]
  ) {
    run.seen.clear();
    return super.accept(run, ...rest);
  }
}
/** Accepts only messages that are newer than the last one. */
class InOrderOnly extends ExampleSealer {
  override accept(...args: Parameters<ExampleSealer["accept"]>): Opening {
    const [run, message] = args;
    if ([...run.seen].some((counter) => counter > message.counter)) return refused("replayed");
    return super.accept(...args);
  }
}
class ComparesFirstByte extends ExampleSealer {
  override matches = (digest: Uint8Array, sent: Uint8Array) => digest[0] === sent[0];
}
/** Ignores everything after the last brace. */
class IgnoresEnd extends ExampleSealer {
  override read(frame: Uint8Array) {
    return super.read(frame.subarray(0, frame.lastIndexOf(0x7d) + 1));
  }
}
class ThrowsOnLongFrame extends ExampleSealer {
  override open(frame: Uint8Array, link: string): Opening {
    if (frame.length > 60_000) throw new RangeError("too long");
    return super.open(frame, link);
  }
}
class AcceptsAnyTag extends ExampleSealer {
  override matches = () => true;
}
class OpensProbesOfPeers extends ExampleSealer {
  override openFromPeer(...args: Parameters<ExampleSealer["openFromPeer"]>): Opening {
    return super.openFromPeer({ ...args[0], to: "peers" }, args[1]);
  }
  override open(frame: Uint8Array, link: string): Opening {
    const message = this.read(frame);
    return typeof message !== "string" && message.from !== this.self
      ? this.openFromPeer(message, link)
      : super.open(frame, link);
  }
}
class RefusesOwnFrames extends ExampleSealer {
  override openOwn = () => refused("unknown-key");
}
class UnderstatesOverhead extends ExampleSealer {
  override overheadBytes = 3;
}
/** Drops the messages that arrive before the run of the peer is proven. */
class DropsFirstMessages extends ExampleSealer {
  override holdBack(): Opening {
    this.sendProof();
    return { ok: true, messages: [] };
  }
}
/** Accepts every run of the peer without proof. */
class AcceptsAnyRun extends ExampleSealer {
  override openFromPeer(...args: Parameters<ExampleSealer["openFromPeer"]>): Opening {
    return super.openFromPeer({ ...args[0], echo: this.challenge }, args[1]);
  }
}
/** Accepts all messages of a proven run, including those from before its own start. */
class AcceptsOldFrames extends ExampleSealer {
  override accept(...args: Parameters<ExampleSealer["accept"]>): Opening {
    args[0].floor = 0;
    return super.accept(...args);
  }
}

function source(Made: new (self: string, key?: string) => ExampleSealer): SubjectSource<SealerSubject> {
  return {
    open: () => ({
      nodes: ["one", "other"],
      start: (node) => new Made(node),
      stranger: () => new Made("one", "a key of its own"),
    }),
  };
}

const wrong = wrongSubjects(source);

export const sealers: ContractTrial<SealerSubject> = {
  right: source(ExampleSealer),
  wrong: [
    wrong("names the wrong sender", NamesWrongNode, "opens-its-peers"),
    wrong("omits the mark of encrypted packets", OmitsMark, "marks-its-frames"),
    wrong("sends the text unencrypted", RevealsText, "hides-its-text"),
    wrong("opens repeated frames", ForgetsOpenedFrames, "opens-once"),
    wrong("refuses packets that arrive late", InOrderOnly, "takes-what-was-overtaken"),
    wrong("compares only a part of the signature", ComparesFirstByte, "covers-every-byte"),
    wrong("ignores bytes after the frame", IgnoresEnd, "covers-the-length"),
    wrong("throws an error on long frames", ThrowsOnLongFrame, "survives-garbage"),
    wrong("accepts every signature", AcceptsAnyTag, "refuses-strangers", "covers-every-byte"),
    wrong("opens frames that a peer has sealed for itself", OpensProbesOfPeers, "keeps-probes-to-itself"),
    wrong("refuses its own frames", RefusesOwnFrames, "lets-own-words-pass", "keeps-probes-to-itself"),
    wrong("adds more bytes than overheadBytes", UnderstatesOverhead, "bounds-its-growth"),
    wrong(
      "drops the first messages after a restart of a peer",
      DropsFirstMessages,
      "loses-nothing-at-a-restart",
    ),
    wrong(
      "accepts frames from before a restart of a peer",
      AcceptsAnyRun,
      "forgets-old-starts",
      "trusts-no-record",
    ),
    wrong("accepts frames from before its own start", AcceptsOldFrames, "trusts-no-record"),
  ],
};
