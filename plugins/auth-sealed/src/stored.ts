/**
 * The sealer of a node in a function. It has no files and no timers: its host saves its state with that of the node, and gives it the keys in the cluster
 * record. On Workers it needs `nodejs_compat`. @packageDocumentation
 */
import { randomBytes } from "node:crypto";
import {
  definePlugin,
  type KeyReport,
  type Opening,
  Sealer,
  type SealerOutlet,
  type SealRefusal,
} from "@systole/sdk";
import * as v from "valibot";
import { FrameCipher, overheadOf, readFrame, readNotice, writeNotice } from "./frame-cipher.js";
import { EPOCH_BYTES, KeyRing, PublicKey, SecretKey } from "@systole/sdk/internal/node-keys";
import { PeerSession, type SavedSession } from "./peer-session.js";

/** `secretKey` is in base64. */
const Config = v.strictObject({ self: v.string(), secretKey: v.pipe(v.string(), v.base64()) });

/** The state. One with another epoch is a new run to the peers, so a lost state repeats no key and nonce. */
interface Snapshot {
  readonly epoch: string;
  readonly counter: number;
  readonly sessions: readonly (readonly [node: string, session: SavedSession])[];
}

/** By node: its public keys in base64, the newest last. */
type Keys = Readonly<Record<string, readonly string[]>>;

export class StoredSealer implements Sealer {
  readonly mode = "enforce";
  readonly #own: SecretKey;
  #ring: KeyRing;
  /** The epoch and the keys of `#ring` and `#cipher`. */
  #madeOf = "";
  #epoch = "";
  #counter = 0;
  #cipher: FrameCipher | undefined;
  #sessions = new Map<string, PeerSession>();
  /** The nodes that were greeted since `resume`. */
  readonly #greeted = new Set<string>();
  #outlet: SealerOutlet | undefined;

  constructor({ self, secretKey }: v.InferOutput<typeof Config>) {
    this.#own = new SecretKey(Buffer.from(secretKey, "base64"));
    this.#ring = new KeyRing(self, [this.#own], new Map(), []);
  }

  get overheadBytes(): number {
    return overheadOf(this.#ring);
  }

  attach(outlet: SealerOutlet): void {
    this.#outlet = outlet;
  }

  async resume(snapshot: unknown, keys: Keys): Promise<void> {
    const fresh = (): Snapshot => ({
      epoch: randomBytes(EPOCH_BYTES).toString("base64"),
      counter: 0,
      sessions: [],
    });
    const { epoch, counter, sessions } = (snapshot as Snapshot | undefined) ?? fresh();
    const madeOf = JSON.stringify([epoch, keys]);
    if (madeOf !== this.#madeOf) await this.#use(keys, epoch);
    [this.#madeOf, this.#epoch, this.#counter] = [madeOf, epoch, counter];
    this.#greeted.clear();
    const saved = new Map(sessions);
    this.#sessions = new Map(
      this.#ring.peers.map((node) => {
        const session = saved.get(node);
        return [node, session === undefined ? new PeerSession() : PeerSession.restored(session)];
      }),
    );
  }

  snapshot(): Snapshot {
    const sessions = [...this.#sessions].map(([node, session]) => [node, session.saved()] as const);
    return { epoch: this.#epoch, counter: this.#counter, sessions };
  }

  /** Only after `resume`. A function has no ping nodes, so every frame is for the peers. */
  seal(message: Uint8Array): Uint8Array {
    const receivers = [...this.#sessions].flatMap(([node, { echo, challenge }]) =>
      this.#ring
        .keysOf(node)
        .slice(-1)
        .map((key) => ({ key, echo, challenge })),
    );
    const notice = writeNotice({ mode: this.mode, wantsAnswer: false, keys: [this.#own.public.bytes] });
    this.#counter += 1;
    return this.#cipher?.seal(this.#own, this.#counter, receivers, [notice, message]) ?? new Uint8Array();
  }

  open(bytes: Uint8Array, link: string): Opening {
    const frame = readFrame(bytes);
    if (frame === undefined) return refused("malformed");
    const sender = this.#ring.ownerOf(frame.sender);
    const session = sender && this.#sessions.get(sender.node);
    if (sender === undefined || session === undefined) return refused("unknown-key");
    const slot = frame.slots.find(({ receiver }) => receiver === this.#own.public.id);
    if (slot === undefined) return refused("not-for-us");
    const opened = this.#cipher?.open(frame, slot, sender.key, this.#own);
    if (opened === undefined) return refused("mismatch");
    const read = readNotice(opened.text);
    if (read === undefined) return refused("malformed");
    if (read.notice.revokes === true) return refused("own-key-revoked");
    const message = read.message.length === 0 ? undefined : { node: sender.node, link, bytes: read.message };
    const judgement = session.judge({
      ...opened,
      epoch: frame.epoch,
      counter: frame.counter,
      notice: read.notice,
      message,
    });
    if (judgement.kind === "refused") return refused(judgement.reason);
    if (judgement.kind === "unproven" || judgement.adopted || read.notice.wantsAnswer)
      this.#greet(sender.node);
    return { ok: true, messages: judgement.kind === "unproven" ? [] : judgement.messages };
  }

  heardSigned(): void {}

  keys(): KeyReport {
    const own = { node: this.#ring.self, keys: [this.#own.public.id], step: "steady", waitsFor: [] } as const;
    return { mode: this.mode, own, peers: [], revoked: [] };
  }

  async change(): Promise<{ readonly ok: boolean; readonly reason: string }> {
    return { ok: false, reason: "the key of a node in a function changes only with its deployment" };
  }

  /** Computes all shared secrets beforehand, because sealing and opening cannot wait. */
  async #use(keys: Keys, epoch: string): Promise<void> {
    const nodes = new Map<string, readonly PublicKey[]>();
    const secrets = new Map<PublicKey, Uint8Array>();
    for (const [node, texts] of Object.entries(keys))
      for (const text of texts) {
        const key = new PublicKey(Buffer.from(text, "base64"), false);
        secrets.set(key, await this.#own.agreeAsync(key));
        nodes.set(node, [...(nodes.get(node) ?? []), key]);
      }
    const agreed = (_own: SecretKey, peer: PublicKey): Uint8Array => {
      const secret = secrets.get(peer);
      if (secret === undefined) throw new TypeError(`the key ${peer.id} is not in the ring`);
      return secret;
    };
    this.#ring = new KeyRing(this.#ring.self, [this.#own], nodes, []);
    this.#cipher = new FrameCipher({ agreed }, Buffer.from(epoch, "base64"));
  }

  #greet(node: string): void {
    if (!this.#greeted.has(node)) this.#outlet?.send(this.seal(new Uint8Array()));
    this.#greeted.add(node);
  }
}

function refused(reason: SealRefusal): Opening {
  return { ok: false, reason };
}

/** Provides the sealer `sealed` in a function. */
export default definePlugin({
  name: "auth-sealed",
  version: "1.0.0",
  runtimes: ["workers", "lambda", "node"],
  config: Config,
  register(host, config) {
    host.provide(Sealer, "sealed", { inject: [], create: () => new StoredSealer(config) });
  },
});
