// Cuts a frame that is too large for one packet into fragments, and joins them again. Unlike IP fragments they pass tunnels and firewalls. Like those
// they are not authenticated, so the joined frame is as untrusted as any other, and the memory for incomplete ones is bounded.
import { standsAt } from "./byte-strings.js";

/** A fragment begins with this mark, 4 bytes that identify the frame, its index, and the number of all fragments. */
const MARK = "FRG1";
const [ID_AT, INDEX_AT, COUNT_AT, HEAD_BYTES] = [4, 8, 9, 10];
const MOST_FRAGMENTS = 255;
/** The end of a frame is its signature, which is enough to identify it. */
const IDENTIFYING_BYTES = 64;

/** Largest frame that is cut into fragments: as much as a UDP datagram holds. */
export const MAX_FRAGMENTED_BYTES = 65_507;
/** Fragments, and their bytes, that wait for the rest of their frames. Beyond either the oldest frame is given up. */
const MOST_WAITING = 2048;
const MOST_WAITING_BYTES = 2 * 1024 * 1024;

export function isFragment(bytes: Uint8Array): boolean {
  return standsAt(bytes, 0, MARK);
}

/** The largest frame that `fragmentsOf` takes for packets of this size. */
export function fragmentedBytes(packetBytes: number): number {
  return Math.min(MAX_FRAGMENTED_BYTES, MOST_FRAGMENTS * (packetBytes - HEAD_BYTES));
}

/** The frame itself if it fits. */
export function fragmentsOf(frame: Uint8Array, packetBytes: number): readonly Uint8Array[] {
  if (frame.length <= packetBytes) return [frame];
  const room = packetBytes - HEAD_BYTES;
  const count = Math.ceil(frame.length / room);
  let id = 0x811c9dc5;
  for (const byte of frame.subarray(-IDENTIFYING_BYTES)) id = Math.imul(id ^ byte, 0x01000193);
  return Array.from({ length: count }, (_, index) => {
    const part = frame.subarray(index * room, (index + 1) * room);
    const fragment = new Uint8Array(HEAD_BYTES + part.length);
    fragment.set(Array.from(MARK, (letter) => letter.charCodeAt(0)));
    new DataView(fragment.buffer).setInt32(ID_AT, id);
    fragment.set([index, count], INDEX_AT);
    fragment.set(part, HEAD_BYTES);
    return fragment;
  });
}

export class FragmentJoiner {
  /** By medium and frame, the oldest first: the parts by their index. */
  readonly #waiting = new Map<string, Map<number, Uint8Array>>();
  #fragments = 0;
  #bytes = 0;

  /** Returns the frame if this fragment completes it. Each medium is joined by itself, because a frame proves that its link works. Never throws. */
  add(fragment: Uint8Array, medium: string): Uint8Array | "malformed-fragment" | undefined {
    const [index = 0, count = 0] = fragment.subarray(INDEX_AT, COUNT_AT + 1);
    if (fragment.length <= HEAD_BYTES || index >= count) return "malformed-fragment";
    const key = `${medium} ${fragment.subarray(ID_AT, INDEX_AT).join()} ${count}`;
    const parts = this.#waiting.get(key) ?? new Map<number, Uint8Array>();
    if (parts.has(index)) return undefined;
    this.#waiting.set(key, parts.set(index, new Uint8Array(fragment.subarray(HEAD_BYTES))));
    this.#fragments += 1;
    this.#bytes += fragment.length - HEAD_BYTES;
    if (parts.size === count) return joined(parts, this.#forget(key));
    for (const oldest of this.#waiting.keys()) {
      if (this.#fragments <= MOST_WAITING && this.#bytes <= MOST_WAITING_BYTES) break;
      this.#forget(oldest);
    }
    return undefined;
  }

  /** Returns the bytes that the frame had. */
  #forget(key: string): number {
    const parts = [...(this.#waiting.get(key)?.values() ?? [])];
    const bytes = parts.reduce((sum, { length }) => sum + length, 0);
    this.#waiting.delete(key);
    this.#fragments -= parts.length;
    this.#bytes -= bytes;
    return bytes;
  }
}

function joined(parts: ReadonlyMap<number, Uint8Array>, bytes: number): Uint8Array {
  const frame = new Uint8Array(bytes);
  let at = 0;
  for (const [, part] of [...parts].toSorted(([one], [other]) => one - other)) {
    frame.set(part, at);
    at += part.length;
  }
  return frame;
}
