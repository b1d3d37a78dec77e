// The sealer of a node: encrypts its packets, opens each frame of its peers once, and carries out the requests of `systole keys`.
import { randomBytes } from "node:crypto";
import {
  type Clock,
  type KeyReport,
  type KeyRequest,
  type Logger,
  type Opening,
  type Sealer,
  type SealerOutlet,
  type SealMode,
  type StandardSchema,
  type Startable,
  SystoleError,
  errorText,
  sameBytes,
} from "@systole/sdk";
import type { Files } from "@systole/sdk/node";
import * as v from "valibot";
import {
  CHALLENGE_BYTES,
  FrameCipher,
  type FrameParts,
  type Notice,
  overheadOf,
  readFrame,
  readNotice,
  writeNotice,
} from "./frame-cipher.js";
import { KeyDirectory } from "@systole/sdk/internal/key-directory";
import {
  EPOCH_BYTES,
  KeyRing,
  MAX_PEERS,
  type PublicKey,
  type SecretKey,
} from "@systole/sdk/internal/node-keys";
import { OwnKeys, PeerKeys, type RotationState } from "./key-rotation.js";
import { obstacleTo, PeerRecord, ReplayWindow } from "./peer-session.js";
import { GREETING_BURST, GREETING_PAUSE_MS, REVOKED_PAUSE_MS } from "./sealed-limits.js";

const Path = v.pipe(v.string("must be a path"), v.startsWith("/", "must be an absolute path"));

const Shape = v.strictObject({
  self: v.pipe(v.string("must be this node's name"), v.minLength(1, "must be this node's name")),
  mode: v.picklist(
    ["off", "receive-only", "permissive", "enforce"],
    'must be "off", "receive-only", "permissive" or "enforce"',
  ),
  directory: Path,
  credential: v.optional(Path),
});

/** The plugin's configuration. `credential` is a file with this node's secret key that is used instead of `node.key` in `directory`. */
export type SealedConfig = v.InferOutput<typeof Shape>;
export const SealedConfig: StandardSchema<SealedConfig> = Shape;

const GREETING = new Uint8Array();
const NO_CHALLENGE = new Uint8Array(CHALLENGE_BYTES);

/** The sealer `sealed`. */
export class SealedFrames implements Sealer, Startable {
  readonly #directory: KeyDirectory;
  readonly #ownKeys: OwnKeys;
  readonly #peerKeys: PeerKeys;
  readonly #greeter: Greeter;
  readonly #clock: Clock;
  /** Identifies this run of the node. Random, so that no key is ever used twice with the same counter. */
  readonly #epoch = randomBytes(EPOCH_BYTES);
  readonly #echoes = new ReplayWindow();
  readonly #records = new Map<string, PeerRecord>();
  /** By the id of a revoked key: when its owner was last told. */
  readonly #toldAtMs = new Map<string, number>();
  #ring: KeyRing;
  #cipher: FrameCipher;
  #mode: SealMode;
  #counter = 0;
  #outlet: SealerOutlet | undefined;

  constructor(config: SealedConfig, clock: Clock, log: Logger, files?: Files) {
    this.#clock = clock;
    this.#mode = config.mode;
    this.#directory = new KeyDirectory(config.directory, config.credential, files);
    this.#ring = new KeyRing(config.self, [], new Map(), []);
    this.#cipher = new FrameCipher(this.#ring, this.#epoch);
    this.#greeter = new Greeter(clock, () => this.#greet(false));
    const ring = () => this.#ring;
    this.#ownKeys = new OwnKeys({
      directory: this.#directory,
      clock,
      log,
      ring,
      changed: (own) => this.#use(this.#ring.withOwn(own)),
      announce: () => this.#greeter.want(),
    });
    this.#peerKeys = new PeerKeys({
      directory: this.#directory,
      log,
      ring,
      changed: (node, keys) => {
        this.#use(this.#ring.withKeysOf(node, keys));
        this.#greeter.want();
      },
    });
  }

  get mode(): SealMode {
    return this.#mode;
  }

  get overheadBytes(): number {
    return overheadOf(this.#ring);
  }

  attach(outlet: SealerOutlet): void {
    this.#outlet = outlet;
  }

  /** Reads the keys, unless the mode is `off`. Throws `KEYS_INVALID` or `KEYS_PERMISSIONS`. */
  async start(): Promise<void> {
    if (this.#mode !== "off") await this.#begin();
  }

  async #begin(): Promise<void> {
    await this.#read();
    const { self, own } = this.#ring;
    const publicKeys = own.map((key) => key.public);
    const written = this.#ring.keysOf(self).map(({ id }) => id);
    if (written.join() !== publicKeys.map(({ id }) => id).join())
      await this.#directory.writePublic(self, publicKeys);
  }

  async stop(): Promise<void> {
    this.#greeter.stop();
    this.#ownKeys.stop();
    await this.#peerKeys.settled();
  }

  seal(message: Uint8Array, to: "peers" | "self"): Uint8Array {
    const own = this.#sealingKey();
    const echo = { echo: NO_CHALLENGE, challenge: NO_CHALLENGE };
    return to === "self"
      ? this.#seal(message, [{ key: own.public, ...echo }], false)
      : this.#toPeers(message);
  }

  open(bytes: Uint8Array, link: string): Opening {
    const frame = readFrame(bytes);
    if (frame === undefined) return refused("malformed");
    const own = this.#ring.ownKey(frame.sender);
    if (own !== undefined) return this.#openOwn(frame, own, link);
    const owner = this.#ring.ownerOf(frame.sender);
    if (owner === undefined) return this.#refuseStranger(frame);
    if (this.#record(owner.node).session.isKnown(frame.epoch, frame.counter)) return refused("replayed");
    return this.#openOf(owner.node, owner.key, frame, link);
  }

  heardSigned(node: string): void {
    if (this.#records.has(node) || this.#records.size < MAX_PEERS)
      this.#record(node).signedAtMs = this.#clock.nowMs();
  }

  keys(): KeyReport {
    return keyReport(this.#mode, this.#ring, this.#ownKeys.state(), this.#records, this.#clock.nowMs());
  }

  async change(request: KeyRequest): Promise<{ readonly ok: boolean; readonly reason: string }> {
    try {
      return request.kind === "rotate" ? await this.#rotate() : await this.#reload(request.mode);
    } catch (error) {
      return { ok: false, reason: errorText(error) };
    }
  }

  async #rotate(): Promise<{ ok: boolean; reason: string }> {
    const { step, waitsFor } = this.#ownKeys.state();
    if (step !== "steady") {
      const waits = waitsFor.length === 0 ? "" : `, waiting for ${waitsFor.join(", ")}`;
      return {
        ok: false,
        reason: `a key rotation is already in progress (step ${step}${waits}); wait until it has ended`,
      };
    }
    if (this.#directory.credential !== undefined) {
      const reason = `the secret key is the credential ${this.#directory.credential}, which Systole cannot change; replace the credential, copy the new public key to the other nodes, and restart this node`;
      return { ok: false, reason };
    }
    await this.#ownKeys.rotate();
    return { ok: true, reason: "a new key was created and is being sent to the other nodes" };
  }

  async #reload(mode: SealMode): Promise<{ ok: boolean; reason: string }> {
    if (mode === "off" && this.#mode === "off")
      return { ok: true, reason: "packets are not encrypted, because the mode is off" };
    await this.#begin();
    this.#ownKeys.advance();
    const announced = `keys of other nodes in use: ${this.#ring.peers.join(", ") || "none"}`;
    if (mode === this.#mode) return { ok: true, reason: `${announced}; the mode is ${mode}` };
    const obstacle = await obstacleTo(mode, {
      clock: this.#clock,
      from: this.#mode,
      records: this.#records,
      hasKey: (node) => this.#ring.keysOf(node).length > 0,
      ask: () => this.#greet(true),
    });
    if (obstacle !== undefined) return { ok: false, reason: `the mode is still ${this.#mode}: ${obstacle}` };
    const began = this.#mode === "off";
    this.#mode = mode;
    if (!began) this.#greeter.want();
    return { ok: true, reason: `${announced}; the mode is now ${mode}` };
  }

  /** Tells the owner of a revoked key so, because it would take the silent cluster for dead, and serve. */
  #refuseStranger(frame: FrameParts): Opening {
    if (this.#ring.revokedNode(frame.sender) === undefined) return refused("unknown-key");
    const nowMs = this.#clock.nowMs();
    if (nowMs < (this.#toldAtMs.get(frame.sender) ?? -Infinity) + REVOKED_PAUSE_MS)
      return refused("revoked-key");
    const key = this.#ring.revoked.find((one) => one.key.id === frame.sender)?.key;
    const slot = frame.slots.find(({ receiver }) => this.#ring.ownKey(receiver) !== undefined);
    const own = slot && this.#ring.ownKey(slot.receiver);
    const opened = key && slot && own && this.#cipher.open(frame, slot, key, own);
    if (key === undefined || own === undefined || opened === undefined) return refused("revoked-key");
    this.#toldAtMs.set(frame.sender, nowMs);
    this.#counter += 1;
    const notice = writeNotice({
      mode: this.#mode,
      wantsAnswer: false,
      revokes: true,
      keys: [own.public.bytes],
    });
    const receiver = { key, echo: opened.challenge, challenge: NO_CHALLENGE };
    return {
      ok: false,
      reason: "revoked-key",
      reply: this.#cipher.seal(own, this.#counter, [receiver], [notice]),
    };
  }

  #openOf(node: string, sender: PublicKey, frame: FrameParts, link: string): Opening {
    const slot = frame.slots.find(({ receiver }) => this.#ring.ownKey(receiver) !== undefined);
    const own = slot === undefined ? undefined : this.#ring.ownKey(slot.receiver);
    if (slot === undefined || own === undefined) return refused("not-for-us");
    const opened = this.#cipher.open(frame, slot, sender, own);
    if (opened === undefined) return refused("mismatch");
    const read = readNotice(opened.text);
    if (read === undefined) return refused("malformed");
    const record = this.#record(node);
    if (read.notice.revokes === true)
      return refused(sameBytes(opened.echo, record.session.challenge) ? "own-key-revoked" : "replayed");
    const isGreeting = read.message.length === 0;
    const judgement = record.session.judge({
      epoch: frame.epoch,
      counter: frame.counter,
      echo: opened.echo,
      challenge: opened.challenge,
      notice: read.notice,
      message: isGreeting ? undefined : { node, link, bytes: read.message },
    });
    const heardAtMs = this.#clock.nowMs();
    if (judgement.kind !== "refused" || judgement.reason !== "replayed")
      record.noteRun(frame.epoch, heardAtMs);
    if (judgement.kind === "refused") return refused(judgement.reason);
    // An unproven peer must receive this node's challenge. A peer that has just been proven to be alive may be waiting for an answer.
    if (judgement.kind === "unproven" || judgement.adopted || read.notice.wantsAnswer) this.#greeter.want();
    if (judgement.kind === "unproven") return { ok: true, messages: [] };
    if (isGreeting) record.greetedAtMs = heardAtMs;
    else record.sealedAtMs = heardAtMs;
    if (judgement.notice !== undefined) this.#heardNotice(node, sender, record, judgement.notice, frame);
    this.#ownKeys.sealedFor(node, own);
    return { ok: true, messages: judgement.messages };
  }

  #heardNotice(node: string, sender: PublicKey, record: PeerRecord, notice: Notice, frame: FrameParts): void {
    record.mode = notice.mode;
    record.trusts = [
      ...new Set(frame.slots.flatMap(({ receiver }) => this.#ring.revokedNode(receiver) ?? [])),
    ];
    this.#peerKeys.heard(node, sender, notice.keys);
  }

  /** Opens this node's own frames: echoes of ping nodes, which are delivered, and its broadcast frames, which are ignored. */
  #openOwn(frame: FrameParts, own: SecretKey, link: string): Opening {
    const slot = frame.slots.find(({ receiver }) => receiver === own.public.id);
    if (slot === undefined) return { ok: true, messages: [] };
    if (!Buffer.from(frame.epoch).equals(this.#epoch)) return refused("stale-epoch");
    if (!this.#echoes.admits(frame.counter)) return refused("replayed");
    const opened = this.#cipher.open(frame, slot, own.public, own);
    const read = opened && readNotice(opened.text);
    if (read === undefined) return refused("mismatch");
    this.#echoes.note(frame.counter);
    return { ok: true, messages: [{ node: this.#ring.self, link, bytes: read.message }] };
  }

  #greet(wantsAnswer: boolean): void {
    if (this.#ring.own.length > 0) this.#outlet?.send(this.#toPeers(GREETING, wantsAnswer));
  }

  #toPeers(message: Uint8Array, wantsAnswer = false): Uint8Array {
    const receivers = this.#ring.peers.flatMap((node) => {
      const key = this.#ring.keysOf(node).at(-1);
      const { echo, challenge } = this.#record(node).session;
      return key === undefined ? [] : [{ key, echo, challenge }];
    });
    return this.#seal(message, receivers, wantsAnswer);
  }

  #seal(
    message: Uint8Array,
    receivers: Parameters<FrameCipher["seal"]>[2],
    wantsAnswer: boolean,
  ): Uint8Array {
    this.#counter += 1;
    const keys = this.#ring.own.map((key) => key.public.bytes);
    const notice = writeNotice({ mode: this.#mode, wantsAnswer, keys });
    return this.#cipher.seal(this.#sealingKey(), this.#counter, receivers, [notice, message]);
  }

  #sealingKey(): SecretKey {
    const key = this.#ring.own[this.#ownKeys.state().sealsWith];
    if (key === undefined)
      throw new SystoleError(
        "PLUGIN_START_FAILED",
        "the sealer has no key, because it was used before it was started",
      );
    return key;
  }

  #record(node: string): PeerRecord {
    const known = this.#records.get(node);
    if (known !== undefined) return known;
    const record = new PeerRecord();
    this.#records.set(node, record);
    return record;
  }

  async #read(): Promise<void> {
    const before = this.#ring;
    const { own, nodes, revoked } = await this.#directory.load();
    // A key was rotated or learned meanwhile.
    if (this.#ring !== before) return this.#read();
    this.#use(new KeyRing(before.self, own, nodes, revoked));
    for (const node of before.peers) if (this.#ring.keysOf(node).length === 0) this.#records.delete(node);
  }

  #use(ring: KeyRing): void {
    this.#ring = ring;
    this.#cipher = new FrameCipher(ring, this.#epoch);
  }
}

function refused(reason: Extract<Opening, { ok: false }>["reason"]): Opening {
  return { ok: false, reason };
}

/** Sends greetings at a limited rate, so that replayed frames cannot make a node send without end. */
class Greeter {
  #left = GREETING_BURST;
  #refilledAtMs: number;
  #cancel: (() => void) | undefined;

  constructor(
    private readonly clock: Clock,
    private readonly greet: () => void,
  ) {
    this.#refilledAtMs = clock.nowMs();
  }

  /** Sends a greeting now, or as soon as the rate limit allows. */
  want(): void {
    if (this.#cancel !== undefined) return;
    this.#refill();
    if (this.#left >= 1) {
      this.#left -= 1;
      return this.greet();
    }
    this.#cancel = this.clock.wakeAt(this.#refilledAtMs + GREETING_PAUSE_MS, () => {
      this.#cancel = undefined;
      this.want();
    });
  }

  stop(): void {
    this.#cancel?.();
    this.#cancel = undefined;
  }

  #refill(): void {
    const nowMs = this.clock.nowMs();
    const earned = Math.floor((nowMs - this.#refilledAtMs) / GREETING_PAUSE_MS);
    if (earned < 1) return;
    this.#left = Math.min(GREETING_BURST, this.#left + earned);
    this.#refilledAtMs += earned * GREETING_PAUSE_MS;
  }
}

/** The data of `systole keys`: keys, the step of a rotation, and peers. */
function keyReport(
  mode: SealMode,
  ring: KeyRing,
  { step, waitsFor, sealsWith }: RotationState,
  records: ReadonlyMap<string, PeerRecord>,
  nowMs: number,
): KeyReport {
  const ids = ring.own.map((key) => key.public.id);
  const nodes = new Set([...ring.peers, ...records.keys()]);
  return {
    mode,
    own: { node: ring.self, keys: sealsWith === 0 ? ids : ids.toReversed(), step, waitsFor },
    peers: [...nodes].toSorted().map((node) => {
      const record = records.get(node);
      return {
        node,
        keys: ring.keysOf(node).map(({ id }) => id),
        sends: record?.speaks(nowMs) ?? "nothing",
        ...(record?.mode !== undefined && { mode: record.mode }),
        trusts: record?.trusts ?? [],
        ...(record?.hasTwin(nowMs) === true && { hasTwin: true }),
      };
    }),
    revoked: ring.revoked.map(({ node, key }) => ({ node, key: key.id })),
  };
}
