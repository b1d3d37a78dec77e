// Replaces the keys of nodes without losing frames: the new key is first added on all nodes, then used, and then the old one is removed. Keys are
// written to disk before they are announced or used.
import type { Clock, KeyStep, Logger } from "@systole/sdk";
import type { KeyDirectory } from "@systole/sdk/internal/key-directory";
import { type KeyRing, MAX_NODE_KEYS, PublicKey, SecretKey } from "@systole/sdk/internal/node-keys";
import { RETIRE_AFTER_MS } from "./sealed-limits.js";

export interface OwnKeysInit {
  readonly directory: KeyDirectory;
  readonly clock: Clock;
  readonly log: Logger;
  readonly ring: () => KeyRing;
  /** Called after this node's keys have changed. */
  readonly changed: (own: readonly SecretKey[]) => void;
  /** Announces the keys to the peers. */
  readonly announce: () => void;
}

/** This node's own keys, and the progress of a rotation. */
export class OwnKeys {
  #acknowledged = new Set<string>();
  #activatedAtMs: number | undefined;
  #cancel: (() => void) | undefined;
  #isWriting = false;

  constructor(private readonly init: OwnKeysInit) {}

  state(): RotationState {
    const { own, peers } = this.init.ring();
    return rotationState({
      keys: own.length,
      peers,
      acknowledged: this.#acknowledged,
      activatedAtMs: this.#activatedAtMs,
      nowMs: this.init.clock.nowMs(),
    });
  }

  /** Called when a peer has sealed a frame for `key`, a key of this node. */
  sealedFor(peer: string, key: SecretKey): void {
    const { own } = this.init.ring();
    if (own.length < MAX_NODE_KEYS || key !== own.at(-1) || this.#acknowledged.has(peer)) return;
    this.#acknowledged.add(peer);
    this.advance();
  }

  /** Starts a rotation. Throws `KEYS_INVALID` if the new key cannot be written; nothing has changed then. */
  async rotate(): Promise<void> {
    const { directory, log, ring, changed, announce } = this.init;
    const { self, own } = ring();
    const keys = [...own, SecretKey.generate()];
    await directory.writeSecret(self, keys);
    await directory.writePublic(
      self,
      keys.map((key) => key.public),
    );
    this.#acknowledged = new Set();
    this.#activatedAtMs = undefined;
    changed(keys);
    log.info("key.added", { key: keys.at(-1)?.public.id });
    announce();
    this.advance();
  }

  /** Takes the next step of the rotation if it is due. */
  advance(): void {
    const { step, waitsFor, canRetire } = this.state();
    if (canRetire) return void this.#retire();
    if (step === "add" && waitsFor.length === 0) this.#activate();
  }

  stop(): void {
    this.#cancel?.();
  }

  #activate(): void {
    const { clock, log, ring, announce } = this.init;
    const nowMs = clock.nowMs();
    this.#activatedAtMs = nowMs;
    log.info("key.activated", { key: ring().own.at(-1)?.public.id });
    announce();
    this.#cancel?.();
    this.#cancel = clock.wakeAt(nowMs + RETIRE_AFTER_MS, () => this.advance());
  }

  async #retire(): Promise<void> {
    if (this.#isWriting) return;
    this.#isWriting = true;
    const { clock, directory, log, ring, changed, announce } = this.init;
    const { self, own } = ring();
    const keys = own.slice(-1);
    try {
      await directory.writeSecret(self, keys);
      await directory.writePublic(
        self,
        keys.map((key) => key.public),
      );
      this.#activatedAtMs = undefined;
      changed(keys);
      log.info("key.retired", { key: own[0]?.public.id });
      announce();
    } catch (error) {
      // Both keys stay valid on all nodes, so the removal can be tried again later.
      log.error("key.retire-failed", { reason: String(error) });
      this.#cancel = clock.wakeAt(clock.nowMs() + RETIRE_AFTER_MS, () => this.advance());
    } finally {
      this.#isWriting = false;
    }
  }
}

/** The state of a rotation. A node with two keys is changing from the first to the second. */
interface RotationFacts {
  readonly keys: number;
  /** All peers. Each must know the new key before it is used. */
  readonly peers: readonly string[];
  /** Peers that have sealed a frame for the new key, and therefore have it on disk. */
  readonly acknowledged: ReadonlySet<string>;
  /** When this node began to seal with the new key, in ms of the monotonic clock. Undefined while it seals with the old one. */
  readonly activatedAtMs: number | undefined;
  readonly nowMs: number;
}

export interface RotationState {
  readonly step: KeyStep;
  /** The index of the key with which this node seals. */
  readonly sealsWith: number;
  readonly waitsFor: readonly string[];
  /** Whether the old key can be removed. */
  readonly canRetire: boolean;
}

export function rotationState(facts: RotationFacts): RotationState {
  const { keys, peers, acknowledged, activatedAtMs, nowMs } = facts;
  if (keys < 2) return { step: "steady", sealsWith: 0, waitsFor: [], canRetire: false };
  if (activatedAtMs !== undefined) {
    const canRetire = nowMs >= activatedAtMs + RETIRE_AFTER_MS;
    return { step: "activate", sealsWith: 1, waitsFor: [], canRetire };
  }
  const waitsFor = peers.filter((peer) => !acknowledged.has(peer));
  return { step: "add", sealsWith: 0, waitsFor, canRetire: false };
}

interface PeerKeysInit {
  readonly directory: KeyDirectory;
  readonly log: Logger;
  readonly ring: () => KeyRing;
  /** Called after the keys of a node have changed. */
  readonly changed: (node: string, keys: readonly PublicKey[]) => void;
}

/** Stores new keys that peers announce in frames sealed with a known key. */
export class PeerKeys {
  readonly #wanted = new Map<string, string>();
  #work: Promise<void> = Promise.resolve();

  constructor(private readonly init: PeerKeysInit) {}

  /** `announced` are the keys that the node announces. They must include `sender`, the key that sealed the announcement. */
  heard(node: string, sender: PublicKey, announced: readonly Uint8Array[]): void {
    const { ring } = this.init;
    const known = ring().keysOf(node);
    if (sameKeys(known, announced)) return;
    const keys = announced.flatMap(publicKey).filter(({ id }) => this.#mayBelongTo(node, id));
    const list = listOf(keys);
    if (list === listOf(known) || !keys.some(({ id }) => id === sender.id) || this.#wanted.get(node) === list)
      return;
    this.#wanted.set(node, list);
    this.#work = this.#work.then(() => this.#keep(node, keys));
  }

  settled(): Promise<void> {
    return this.#work;
  }

  /** False for revoked keys and for keys of other nodes. */
  #mayBelongTo(node: string, id: string): boolean {
    const ring = this.init.ring();
    const owner = ring.ownerOf(id)?.node ?? node;
    return ring.revokedNode(id) === undefined && owner === node && ring.ownKey(id) === undefined;
  }

  async #keep(node: string, keys: readonly PublicKey[]): Promise<void> {
    const { directory, log, changed } = this.init;
    try {
      if (!keys.every(({ id }) => this.#mayBelongTo(node, id)) || this.init.ring().keysOf(node).length === 0)
        return;
      await directory.writePublic(node, keys);
      changed(node, keys);
      log.info("key.learned", { node, keys: keys.map(({ id }) => id) });
    } catch (error) {
      // The peer keeps using its known key, and its `systole keys` shows that it waits for this node.
      log.error("key.learn-failed", { node, reason: String(error) });
    } finally {
      this.#wanted.delete(node);
    }
  }
}

function publicKey(bytes: Uint8Array): readonly PublicKey[] {
  try {
    return [new PublicKey(bytes)];
  } catch {
    return []; // Not a usable key.
  }
}

function sameKeys(known: readonly PublicKey[], announced: readonly Uint8Array[]): boolean {
  return (
    known.length === announced.length &&
    known.every((key, index) => Buffer.from(key.bytes).equals(announced[index] ?? Buffer.alloc(0)))
  );
}

function listOf(keys: readonly PublicKey[]): string {
  return keys.map(({ id }) => id).join();
}
