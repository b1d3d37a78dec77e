// The encrypted connection between a joining machine and the node that has invited it. Both prove that they know the token, which is never sent. It
// follows the pattern NNpsk2 of the Noise framework, with the primitives of encrypted packets: X25519, HKDF-SHA256 and AES-256-GCM.
//
//   node     magic 8 | a new public key 32
//   machine  a new public key 32 | proof 16
//   node     proof 16, or as many zeros for a wrong token
//   both     length 4 | JSON, encrypted | tag 16      as often as needed
//
// The keys of the two directions are derived from the shared secret of the new keys, and from the token. A proof is the tag of an empty text.
import { createCipheriv, createDecipheriv, hkdfSync } from "node:crypto";
import { PublicKey, SecretKey } from "@systole/sdk/internal/node-keys";
import { parsedJson } from "@systole/core/ports";
import * as v from "valibot";
import type { Socket } from "../../kit/machine.js";

const MAGIC = Buffer.from("SYSJOIN1");
const KEY_BYTES = 32;
const TAG_BYTES = 16;
const MAX_MESSAGE_BYTES = 8 * 1024 * 1024;
const NOTHING = Buffer.alloc(0);
export const REFUSAL: Uint8Array = Buffer.alloc(TAG_BYTES);

/** Messages of the type `Out` are sent. Every method that waits rejects when the connection ends. */
export class JoinChannel<Out> {
  constructor(
    private readonly reader: SocketReader,
    private readonly outgoing: Direction,
    private readonly incoming: Direction,
  ) {}

  send(message: Out): void {
    const sealed = this.outgoing.seal(Buffer.from(JSON.stringify(message)));
    const length = Buffer.alloc(4);
    length.writeUInt32BE(sealed.length);
    this.reader.socket.write(Buffer.concat([length, sealed]));
  }

  async receive<In>(schema: v.GenericSchema<unknown, In>): Promise<In> {
    const length = (await this.reader.read(4)).readUInt32BE();
    const text = length > MAX_MESSAGE_BYTES ? undefined : this.incoming.open(await this.reader.read(length));
    if (text === undefined) throw new Error("a message was changed in transit");
    const parsed = v.safeParse(schema, parsedJson(text.toString()));
    if (parsed.success) return parsed.output;
    throw new Error("a message has an unknown form; install the same version of Systole on both machines");
  }
}

/** The node's side. Undefined: the machine knows none of the tokens; the caller then sends `REFUSAL`. */
export async function acceptChannel<Out>(
  socket: Socket,
  tokens: () => Iterable<string>,
): Promise<{ readonly channel: JoinChannel<Out>; readonly token: string } | undefined> {
  const reader = new SocketReader(socket);
  const own = SecretKey.generate();
  socket.write(Buffer.concat([MAGIC, own.public.bytes]));
  const theirs = new PublicKey(await reader.read(KEY_BYTES));
  const proof = await reader.read(TAG_BYTES);
  const secret = own.agree(theirs);
  for (const token of tokens()) {
    const { ofNode, ofMachine } = directions(secret, token, own.public, theirs);
    if (ofMachine.open(proof) === undefined) continue;
    socket.write(ofNode.seal(NOTHING));
    return { channel: new JoinChannel(reader, ofNode, ofMachine), token };
  }
  return undefined;
}

/** The machine's side. Undefined: the node does not know the token. */
export async function openChannel<Out>(socket: Socket, token: string): Promise<JoinChannel<Out> | undefined> {
  const reader = new SocketReader(socket);
  if (!MAGIC.equals(await reader.read(MAGIC.length))) throw new Error("another program listens there");
  const theirs = new PublicKey(await reader.read(KEY_BYTES));
  const own = SecretKey.generate();
  const { ofNode, ofMachine } = directions(own.agree(theirs), token, theirs, own.public);
  socket.write(Buffer.concat([own.public.bytes, ofMachine.seal(NOTHING)]));
  const isProven = ofNode.open(await reader.read(TAG_BYTES)) !== undefined;
  return isProven ? new JoinChannel(reader, ofMachine, ofNode) : undefined;
}

function directions(
  secret: Uint8Array,
  token: string,
  node: PublicKey,
  guest: PublicKey,
): { readonly ofNode: Direction; readonly ofMachine: Direction } {
  const purpose = Buffer.concat([MAGIC, node.bytes, guest.bytes]);
  const keys = Buffer.from(hkdfSync("sha256", secret, token, purpose, 2 * KEY_BYTES));
  return {
    ofNode: new Direction(keys.subarray(0, KEY_BYTES)),
    ofMachine: new Direction(keys.subarray(KEY_BYTES)),
  };
}

/** The nonce counts the messages, so none can be repeated, left out or moved. */
class Direction {
  private count = 0;

  constructor(private readonly key: Buffer) {}

  seal(text: Buffer): Buffer {
    const cipher = createCipheriv("aes-256-gcm", this.key, this.nextNonce());
    return Buffer.concat([cipher.update(text), cipher.final(), cipher.getAuthTag()]);
  }

  open(sealed: Buffer): Buffer | undefined {
    const cipher = createDecipheriv("aes-256-gcm", this.key, this.nextNonce(), { authTagLength: TAG_BYTES });
    try {
      cipher.setAuthTag(sealed.subarray(-TAG_BYTES));
      return Buffer.concat([cipher.update(sealed.subarray(0, -TAG_BYTES)), cipher.final()]);
    } catch {
      return undefined;
    }
  }

  private nextNonce(): Buffer {
    const nonce = Buffer.alloc(12);
    nonce.writeUInt32BE(this.count++, 8);
    return nonce;
  }
}

/** Takes no more from the socket than was asked for, apart from one chunk. */
class SocketReader {
  private readonly chunks: AsyncIterator<Buffer>;
  private rest: Buffer = NOTHING;

  constructor(readonly socket: Socket) {
    this.chunks = socket.iterator({ destroyOnReturn: false });
  }

  async read(count: number): Promise<Buffer> {
    while (this.rest.length < count) {
      const next = await this.chunks.next();
      if (next.done === true) throw new Error("the other side has closed the connection");
      this.rest = Buffer.concat([this.rest, next.value]);
    }
    const bytes = this.rest.subarray(0, count);
    this.rest = this.rest.subarray(count);
    return bytes;
  }
}
