// The X25519 keys of nodes in memory. A node's secret key is kept only in its object and in one file on that node.
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  type KeyObject,
} from "node:crypto";

export interface RevokedKey {
  readonly node: string;
  readonly key: PublicKey;
}

/** The most receivers of a frame. Equal to the largest number of nodes in a cluster. */
export const MAX_PEERS = 100;
/** The most keys of one node at a time: the one in use and the one that replaces it. */
export const MAX_NODE_KEYS = 2;
export const KEY_BYTES = 32;
export const KEY_ID_BYTES = 8;
export const EPOCH_BYTES = 16;

const PURPOSE = "systole sealed frame 1";

/** Used to check whether a public key is usable. Made at its first use, because Workers offer no randomness while a module loads. */
let anyPrivateKey: KeyObject | undefined;

function refuseWeak(publicKey: KeyObject): void {
  anyPrivateKey ??= generateKeyPairSync("x25519").privateKey;
  try {
    diffieHellman({ privateKey: anyPrivateKey, publicKey });
  } catch (cause) {
    throw new TypeError("this key is weak: it gives the same secret with every other key", { cause });
  }
}

/** The public half of a node's key. */
export class PublicKey {
  /** The first 8 bytes of the key's SHA-256 in hexadecimal. Identifies the key in frames and in messages for people. */
  readonly id: string;
  readonly idBytes: Uint8Array;
  readonly #key: KeyObject;

  /**
   * Throws a TypeError if the bytes are not a public key, or are a weak one that gives the same shared secret with every key. `mayBeWeak`: false spares that
   * check, for which Workers lack `diffieHellman`.
   */
  constructor(
    readonly bytes: Uint8Array,
    mayBeWeak = true,
  ) {
    if (bytes.length !== KEY_BYTES) throw new TypeError(`a key has ${KEY_BYTES} bytes`);
    const x = Buffer.from(bytes).toString("base64url");
    this.#key = createPublicKey({ key: { kty: "OKP", crv: "X25519", x }, format: "jwk" });
    if (mayBeWeak) refuseWeak(this.#key);
    this.idBytes = createHash("sha256").update(bytes).digest().subarray(0, KEY_ID_BYTES);
    this.id = Buffer.from(this.idBytes).toString("hex");
  }

  get key(): KeyObject {
    return this.#key;
  }
}

/** The secret and the public key of this node. Neither JSON nor an inspector shows the secret one. */
export class SecretKey {
  readonly public: PublicKey;
  readonly #key: KeyObject;
  readonly #secret: Uint8Array;

  /** Throws a TypeError if the bytes are not a key. */
  constructor(secret: Uint8Array) {
    if (secret.length !== KEY_BYTES) throw new TypeError(`a key has ${KEY_BYTES} bytes`);
    this.#secret = Uint8Array.from(secret);
    this.#key = createPrivateKey({ key: Buffer.concat([PKCS8_HEAD, secret]), format: "der", type: "pkcs8" });
    const { x = "" } = createPublicKey(this.#key).export({ format: "jwk" });
    this.public = new PublicKey(Buffer.from(x, "base64url"), false);
  }

  static generate(): SecretKey {
    const { d = "" } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
    return new SecretKey(Buffer.from(d, "base64url"));
  }

  /** The secret key's bytes, for the key file. */
  expose(): Uint8Array {
    return this.#secret;
  }

  /** The shared secret of two keys, which only their two owners can compute. Throws if the public key is unusable. */
  agree(peer: PublicKey): Uint8Array {
    return diffieHellman({ privateKey: this.#key, publicKey: peer.key });
  }

  /** The same by WebCrypto, which Workers have. Rejects if the public key is weak. */
  async agreeAsync(peer: PublicKey): Promise<Uint8Array> {
    const { subtle } = crypto;
    const own = await subtle.importKey("pkcs8", Buffer.concat([PKCS8_HEAD, this.#secret]), "X25519", false, [
      "deriveBits",
    ]);
    const other = await subtle.importKey("raw", Buffer.from(peer.bytes), "X25519", false, []);
    return new Uint8Array(await subtle.deriveBits({ name: "X25519", public: other }, own, 8 * KEY_BYTES));
  }
}

/** The header of an X25519 key in PKCS #8 (RFC 8410). */
const PKCS8_HEAD = Buffer.from("302e020100300506032b656e04220420", "hex");

/** Derives the key for frames from one node to another, for one run of the sender. */
export function directionKey(
  agreed: Uint8Array,
  epoch: Uint8Array,
  sender: PublicKey,
  receiver: PublicKey,
): Uint8Array {
  const purpose = Buffer.concat([Buffer.from(PURPOSE), sender.bytes, receiver.bytes]);
  return new Uint8Array(hkdfSync("sha256", agreed, epoch, purpose, KEY_BYTES));
}

/** All keys in use, and the shared secrets of pairs of nodes. A ring is immutable; a change creates a new one. */
export class KeyRing {
  /** The sorted names of the other nodes whose keys are known. */
  readonly peers: readonly string[];
  readonly #owners = new Map<string, { readonly node: string; readonly key: PublicKey }>();
  readonly #revoked: ReadonlyMap<string, string>;
  readonly #agreed = new Map<string, Uint8Array>();

  constructor(
    readonly self: string,
    /** This node's keys, the newest last. */
    readonly own: readonly SecretKey[],
    private readonly nodes: ReadonlyMap<string, readonly PublicKey[]>,
    readonly revoked: readonly RevokedKey[],
  ) {
    this.peers = [...nodes.keys()].filter((node) => node !== self).toSorted();
    this.#revoked = new Map(revoked.map(({ node, key }) => [key.id, node]));
    for (const node of this.peers)
      for (const key of this.keysOf(node)) this.#owners.set(key.id, { node, key });
  }

  /** The node's public keys, the newest last. */
  keysOf(node: string): readonly PublicKey[] {
    return this.nodes.get(node) ?? [];
  }

  /** The peer that has the key with this id. */
  ownerOf(id: string): { readonly node: string; readonly key: PublicKey } | undefined {
    return this.#owners.get(id);
  }

  ownKey(id: string): SecretKey | undefined {
    return this.own.find((key) => key.public.id === id);
  }

  /** The node that had the revoked key with this id. */
  revokedNode(id: string): string | undefined {
    return this.#revoked.get(id);
  }

  withOwn(own: readonly SecretKey[]): KeyRing {
    return new KeyRing(this.self, own, this.nodes, this.revoked);
  }

  withKeysOf(node: string, keys: readonly PublicKey[]): KeyRing {
    return new KeyRing(this.self, this.own, new Map(this.nodes).set(node, keys), this.revoked);
  }

  /** The shared secret of the two keys, cached. Throws if the peer's key is unusable. */
  agreed(own: SecretKey, peer: PublicKey): Uint8Array {
    const pair = `${own.public.id} ${peer.id}`;
    const known = this.#agreed.get(pair);
    if (known !== undefined) return known;
    const agreed = own.agree(peer);
    this.#agreed.set(pair, agreed);
    return agreed;
  }
}
