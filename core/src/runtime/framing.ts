// Converts messages into the frames of each medium, signed or sealed and in the form and size that the medium carries, and converts frames back. Does
// no I/O, so that simulations use exactly the same bytes.
import {
  armour,
  armouredBytes,
  decodeMessage,
  fragmentedBytes,
  FragmentJoiner,
  fragmentsOf,
  hasStringForm,
  isFragment,
  MAX_FRAME_BYTES,
  openFrame,
  packFrame,
  packMessage,
  unwrapPayload,
  withoutArmour,
} from "../message/index.js";
import {
  claimsSealed,
  SystoleError,
  textField,
  type Authenticator,
  type Message,
  type Sealer,
  type Transport,
} from "../ports/index.js";
import type { ClusterModel } from "./cluster-model.js";

/** The properties of a medium that determine its frames. */
export type Carrier = Pick<Transport, "medium" | "supports">;

export interface FramingInit {
  /** Absent: only encrypted packets are sent and accepted. */
  readonly authenticator?: Authenticator | undefined;
  /** Absent: frames are only signed. */
  readonly sealer?: Sealer | undefined;
  /** The name of this node. */
  readonly self: string;
  readonly innerSignature: boolean;
  readonly compression: ClusterModel["compression"];
}

/** The result of opening a frame. */
export type Opened =
  | { readonly ok: true; readonly link: string; readonly message: Message }
  | { readonly ok: false; readonly reason: string; readonly reply?: Uint8Array };

interface AddressedFrame<C extends Carrier> {
  readonly to: C;
  readonly bytes: Uint8Array;
}

interface Frames<C extends Carrier> {
  readonly frames: readonly AddressedFrame<C>[];
  /** The message is too large for at least one medium. All media with the same form are then left out. */
  readonly tooLarge: boolean;
}

export class Framing {
  private authenticator: Authenticator | undefined;
  private readonly sealing: Sealing | undefined;
  private readonly wholeAboveBytes: number | undefined;
  /** The last signed frame, because a message is packed first to check its size and then again to be sent. */
  private last: Packed | undefined;
  private readonly joiner = new FragmentJoiner();

  constructor(private readonly init: FramingInit) {
    const { authenticator, sealer, compression } = init;
    this.authenticator = authenticator;
    this.wholeAboveBytes = compression?.traditional === true ? compression.thresholdBytes : undefined;
    if (sealer !== undefined) this.sealing = new Sealing(sealer, init.self, this.wholeAboveBytes);
  }

  /** Replaces the authenticator. */
  authenticate(authenticator: Authenticator): void {
    this.authenticator = authenticator;
    this.last = undefined;
  }

  /** Whether all of `carriers` except ping media can carry the message, compressed if necessary. `whole`: without fragments. */
  fits(message: Message, carriers: readonly Carrier[], whole = false): boolean {
    if (roughBytes(message) < ALWAYS_FITS_BYTES) return true;
    const reaching = carriers.filter(reachesPeers);
    const groups = [reaching.filter(isLine), reaching.filter((carrier) => !isLine(carrier))];
    return groups.every((group) => group.length === 0 || this.pack(message, group, whole) !== undefined);
  }

  /** The frames for these media, or their fragments: signed once for each form, or sealed for each medium. `whole`: without fragments. */
  frames<C extends Carrier>(message: Message, targets: readonly C[], whole = false): Frames<C> {
    const lines = targets.filter(isLine);
    const others = targets.filter((target) => !isLine(target));
    // A message without a string form only goes to the other media. A sealed frame can be carried by all.
    const carried = this.sealing?.sends === true || hasStringForm(message) ? [others, lines] : [others];
    const framed = carried.map((group) => this.framesOf(message, group, whole));
    return { frames: framed.flatMap((frames) => frames ?? []), tooLarge: framed.includes(undefined) };
  }

  /** Returns nothing for a fragment that does not complete its frame. Never throws. */
  open(received: Uint8Array, carrier: Carrier): readonly Opened[] {
    const bytes = isFragment(received) ? this.joiner.add(received, carrier.medium) : received;
    if (bytes === undefined) return [];
    if (typeof bytes === "string") return [{ ok: false, reason: bytes }];
    const unsealed = this.sealing?.open(bytes, carrier);
    if (unsealed?.kind === "refused") return [unsealed.refusal];
    if (unsealed?.kind === "opened") return unsealed.messages;
    const { authenticator } = this;
    if (authenticator === undefined || this.sealing?.believesSigned === false)
      return [{ ok: false, reason: "not-sealed" }];
    const frame = openFrame(bytes, authenticator);
    const opened = frame.ok ? unwrapPayload(frame.message) : frame;
    if (!opened.ok) return [opened];
    this.sealing?.heardSigned(opened.message, carrier);
    return [{ ok: true, link: carrier.medium, message: opened.message }];
  }

  private framesOf<C extends Carrier>(
    message: Message,
    targets: readonly C[],
    whole: boolean,
  ): readonly AddressedFrame<C>[] | undefined {
    if (targets.length === 0) return [];
    const packed = this.pack(message, targets, whole);
    if (packed === undefined) return undefined;
    const sealing = this.sealing?.sends === true ? this.sealing : undefined;
    return targets.flatMap((to) => {
      const frame = sealing === undefined ? packed : sealing.seal(packed, to);
      return (whole ? [frame] : packetsOf(frame, to)).map((bytes) => ({ to, bytes }));
    });
  }

  /**
   * Returns the frame, before sealing, that all of `targets` can carry. Undefined: there is none. Either all of `targets` are serial lines, or none
   * is. While keys are being changed the string form is used, because heartbeat verifies the netstring form with its own signing key instead of the
   * key that the signature names.
   */
  private pack(message: Message, carriers: readonly Carrier[], whole: boolean): Uint8Array | undefined {
    const { authenticator } = this;
    const targets = whole ? carriers : carriers.map(withFragments);
    const maxPlainBytes = !whole && carriers.some(takesFragments) ? FRAGMENTED_PLAIN_BYTES : undefined;
    if (this.sealing?.sends === true) return this.sealing.pack(message, targets, maxPlainBytes);
    if (authenticator === undefined) return undefined;
    const stringForm = authenticator.supports.rotating === true || targets.some(isLine);
    const maxFrameBytes = Math.min(MAX_FRAME_BYTES, ...targets.map(({ supports }) => supports.maxFrameBytes));
    const { last } = this;
    if (last?.message === message && last.stringForm === stringForm && last.maxFrameBytes === maxFrameBytes)
      return last.bytes;
    const bytes = unlessTooLarge(() =>
      packFrame(message, authenticator, {
        innerSignature: this.init.innerSignature,
        stringForm,
        wholeAboveBytes: this.wholeAboveBytes,
        maxFrameBytes,
        maxPlainBytes,
      }),
    );
    this.last = { message, stringForm, maxFrameBytes, bytes };
    return bytes;
  }
}

interface Packed {
  readonly message: Message;
  readonly stringForm: boolean;
  readonly maxFrameBytes: number;
  /** Undefined: the message is too large. */
  readonly bytes: Uint8Array | undefined;
}

function unlessTooLarge(pack: () => Uint8Array): Uint8Array | undefined {
  try {
    return pack();
  } catch (error) {
    if (error instanceof SystoleError && error.code === "FRAME_TOO_LARGE") return undefined;
    throw error;
  }
}

/** A smaller message fits every medium, whatever its form and signatures add. */
const ALWAYS_FITS_BYTES = 1024;

/** A medium whose packets are larger than this needs no fragments. A larger frame is compressed before it is cut, since each fragment may be lost. */
const FRAGMENTED_PLAIN_BYTES = 16 * 1024;

export function packetBytesOf({ supports: { maxFrameBytes, packetBytes = Infinity } }: Carrier): number {
  return Math.min(maxFrameBytes, packetBytes);
}

function takesFragments(carrier: Carrier): boolean {
  return reachesPeers(carrier) && !isLine(carrier) && packetBytesOf(carrier) <= FRAGMENTED_PLAIN_BYTES;
}

/** The medium with the largest frame that it carries in fragments. */
function withFragments(carrier: Carrier): Carrier {
  if (!takesFragments(carrier)) return carrier;
  return { medium: carrier.medium, supports: { maxFrameBytes: fragmentedBytes(packetBytesOf(carrier)) } };
}

/** The frame, or its fragments if it is too large for one packet of the medium. */
export function packetsOf(frame: Uint8Array, carrier: Carrier): readonly Uint8Array[] {
  return takesFragments(carrier) ? fragmentsOf(frame, packetBytesOf(carrier)) : [frame];
}

/** False only if the medium is known to reach just one other node. */
export function mayReach({ supports }: Carrier, node: string | undefined): boolean {
  return node === undefined || supports.peer === undefined || supports.peer === node;
}

/** A serial line, which carries lines of text instead of datagrams. */
export function isLine({ supports }: Carrier): boolean {
  return supports.form === "string";
}

/** False for ping media, which only carry echoes. */
export function reachesPeers({ supports }: Carrier): boolean {
  return supports.probe === undefined;
}

/** An estimate that is much cheaper than encoding. */
function roughBytes(message: Message): number {
  let bytes = 0;
  for (const { name, value } of message.fields) {
    if (typeof value !== "string" && !(value instanceof Uint8Array)) return Number.POSITIVE_INFINITY;
    bytes += name.length + value.length;
  }
  return bytes;
}

/** The result of unsealing a frame. */
type Unsealed =
  | { readonly kind: "not-sealed" }
  | { readonly kind: "refused"; readonly refusal: Opened }
  | { readonly kind: "opened"; readonly messages: readonly UnsealedMessage[] };

type UnsealedMessage =
  | { readonly ok: true; readonly link: string; readonly message: Message }
  | { readonly ok: false; readonly link: string; readonly reason: string };

/** Size of a sealed frame that is written as lines of text: its own bytes are this share of the text, plus up to `ARMOUR_BYTES`. */
const ARMOUR_SHARE = 0.75;
const ARMOUR_BYTES = 32;

/** Seals messages for each medium, and opens encrypted packets. */
class Sealing {
  constructor(
    private readonly sealer: Sealer,
    private readonly self: string,
    private readonly wholeAboveBytes: number | undefined,
  ) {}

  get sends(): boolean {
    return this.sealer.mode === "permissive" || this.sealer.mode === "enforce";
  }

  get believesSigned(): boolean {
    return this.sealer.mode !== "enforce";
  }

  /** Encodes a message so that all of `targets` can carry it when it is sealed. Undefined: it is too large. */
  pack(message: Message, targets: readonly Carrier[], maxPlainBytes?: number): Uint8Array | undefined {
    const room = Math.min(MAX_FRAME_BYTES, ...targets.map(roomOf)) - this.sealer.overheadBytes;
    try {
      return packMessage(message, {
        wholeAboveBytes: this.wholeAboveBytes,
        maxFrameBytes: room,
        maxPlainBytes,
      });
    } catch (error) {
      if (error instanceof SystoleError && error.code === "FRAME_TOO_LARGE") return undefined;
      throw error;
    }
  }

  /** Seals for a single medium, because a frame from one medium is not accepted on another. */
  seal(packed: Uint8Array, target: Carrier): Uint8Array {
    const { probe } = target.supports;
    return inFormOf(target, this.sealer.seal(packed, probe === undefined ? "peers" : "self"));
  }

  /** The echo of a ping node is this node's own message. */
  heardSigned(message: Message, { supports }: Carrier): void {
    if (supports.probe !== undefined) return;
    const node = textField(message, "src")?.toLowerCase();
    if (node !== undefined && node !== this.self) this.sealer.heardSigned(node);
  }

  open(bytes: Uint8Array, { medium, supports }: Carrier): Unsealed {
    if (this.sealer.mode === "off") return { kind: "not-sealed" };
    const frame = claimsSealed(bytes) ? bytes : withoutArmour(bytes);
    if (frame === undefined) return { kind: "not-sealed" };
    const opening = this.sealer.open(frame, medium);
    if (!opening.ok) return { kind: "refused", refusal: opening };
    const messages = opening.messages.map(({ node, link, bytes: plain }): UnsealedMessage => {
      const decoded = decodeMessage(plain);
      const opened = decoded.ok ? unwrapPayload(decoded.message) : decoded;
      if (!opened.ok) return { ok: false, link, reason: opened.reason };
      const { message } = opened;
      return this.isOf(node, message, supports.probe)
        ? { ok: true, link, message }
        : { ok: false, link, reason: "wrong-node" };
    });
    return { kind: "opened", messages };
  }

  /** A message is accepted only from the node whose key has sealed it. The echo of a ping node was sealed by this node for itself. */
  private isOf(node: string, message: Message, probe: string | undefined): boolean {
    const source = textField(message, "src")?.toLowerCase();
    return probe === undefined
      ? source === node && node !== this.self
      : node === this.self && source === probe.toLowerCase();
  }
}

/** A sealed frame in the form that the medium carries. */
export function inFormOf(target: Carrier, frame: Uint8Array): Uint8Array {
  return target.supports.form === "string" ? armour(frame) : frame;
}

/** The maximum size of a sealed frame on this medium. */
function roomOf({ supports: { form, maxFrameBytes } }: Carrier): number {
  if (form !== "string") return maxFrameBytes;
  const room = Math.floor((maxFrameBytes - ARMOUR_BYTES) * ARMOUR_SHARE);
  return armouredBytes(room) <= maxFrameBytes ? room : 0;
}
