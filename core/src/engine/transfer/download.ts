// The receiving side of one peer's series of texts: has one complete version, and collects the pieces that lead to the wanted one.
//
// Pieces are requested a window at a time. The last piece of a window brings the next request, with a window of twice the size. Silence halves the
// window and doubles the wait, so that a transfer adapts itself to a serial line as well as to Ethernet.
import { TRANSFER_LIMITS } from "../limits.js";
import { patched } from "./difference.js";
import { NO_VERSION, type Piece, type Request } from "./transfer-messages.js";

/** A difference of which some pieces have arrived. */
interface Partial {
  readonly version: number;
  readonly base: number;
  readonly count: number;
  readonly pieces: Map<number, string>;
  /** All pieces before this one have arrived. */
  firstMissing: number;
}

/** Differences that are collected at the same time: a peer may send some unasked while another is requested. */
const PARTIALS = 4;

export class Download {
  /** The version of `text`. */
  version = NO_VERSION;
  text = "";
  private wanted: number | undefined;
  private partials: readonly Partial[] = [];
  private window: number = TRANSFER_LIMITS.firstWindow;
  private waitMs: number = TRANSFER_LIMITS.shortestWaitMs;
  private requestAtMs = 0;
  private turn = 0;
  /** The request whose last piece has not arrived. */
  private open: { readonly version: number; readonly lastIndex: number; readonly atMs: number } | undefined;

  /** Fetches this version, after the difference that is under way. Undefined: none. */
  want(version: number | undefined, nowMs: number): void {
    if (this.wanted === undefined) {
      this.open = undefined;
      this.requestAtMs = nowMs;
    }
    this.wanted = version === this.version ? undefined : version;
  }

  /** `complete`: `text` has changed. `lost`: the wanted version cannot be had. */
  take(piece: Piece, nowMs: number): "complete" | "lost" | undefined {
    if (!this.isUseful(piece)) return undefined;
    const { version, base, index, count, data } = piece;
    if (count === 0 && base === NO_VERSION) return this.giveUp(version, nowMs);
    if (count === 0) return void this.replace(NO_VERSION, "", nowMs);
    const partial = this.partialOf(piece);
    if (partial.pieces.has(index)) return undefined;
    partial.pieces.set(index, data);
    while (partial.pieces.has(partial.firstMissing)) partial.firstMissing += 1;
    this.progressed(piece, nowMs);
    if (partial.pieces.size < count) return undefined;
    const steps = Array.from({ length: count }, (_, at) => partial.pieces.get(at)).join("");
    const text = patched(base === NO_VERSION ? "" : this.text, steps);
    if (text === undefined) return this.giveUp(version, nowMs);
    if (version >= (this.wanted ?? 0)) this.wanted = undefined;
    this.replace(version, text, nowMs);
    return "complete";
  }

  /** The request that is due, if any. */
  request(nowMs: number): Request | undefined {
    if (this.wanted === undefined || nowMs < this.requestAtMs) return undefined;
    if (this.open !== undefined) {
      this.window = Math.ceil(this.window / 2);
      this.waitMs = Math.min(2 * this.waitMs, TRANSFER_LIMITS.longestWaitMs);
    }
    this.partials = this.partials.filter((one) => this.isUseful(one));
    const missing = ({ count, pieces }: Partial): number => count - pieces.size;
    const [nearest] = this.partials.toSorted((one, other) => missing(one) - missing(other));
    const { version = this.wanted, base = this.version, count = Infinity, firstMissing = 0 } = nearest ?? {};
    const indexes: number[] = [];
    for (let index = firstMissing; index < count && indexes.length < this.window; index += 1)
      if (nearest?.pieces.has(index) !== true) indexes.push(index);
    this.open = { version, lastIndex: indexes.at(-1) ?? 0, atMs: nowMs };
    this.requestAtMs = nowMs + this.waitMs;
    // Begins anywhere, so that it differs from the last turn of an earlier daemon.
    this.turn = Math.max(this.turn + 1, Math.floor(nowMs));
    return { version, base, indexes, turn: this.turn };
  }

  deadline(): number {
    return this.wanted === undefined ? Number.POSITIVE_INFINITY : this.requestAtMs;
  }

  /** An older version is taken only if it is wanted: pieces may be late, or replayed. */
  private isUseful({ version, base }: Pick<Piece, "version" | "base">): boolean {
    const applies = base === NO_VERSION || base === this.version;
    return applies && (version > this.version || version === this.wanted);
  }

  private partialOf({ version, base, count }: Piece): Partial {
    const known = this.partials.find((one) => one.version === version && one.base === base);
    if (known?.count === count) return known;
    const others = this.partials.filter((one) => one !== known);
    const partial = { version, base, count, pieces: new Map<number, string>(), firstMissing: 0 };
    this.partials = [...others, partial].slice(-PARTIALS);
    return partial;
  }

  private progressed({ version, index, count }: Piece, nowMs: number): void {
    const { open } = this;
    if (open?.version !== version) return;
    this.requestAtMs = nowMs + this.waitMs;
    if (index < Math.min(open.lastIndex, count - 1)) return;
    const { window, shortestWaitMs, longestWaitMs } = TRANSFER_LIMITS;
    this.window = Math.min(2 * this.window, window);
    this.waitMs = Math.min(Math.max(2 * (nowMs - open.atMs), shortestWaitMs), longestWaitMs);
    this.open = undefined;
    this.requestAtMs = nowMs;
  }

  private replace(version: number, text: string, nowMs: number): void {
    this.version = version;
    this.text = text;
    this.partials = this.partials.filter((one) => one.version !== version && this.isUseful(one));
    this.open = undefined;
    this.requestAtMs = nowMs;
  }

  private giveUp(version: number, nowMs: number): "lost" | undefined {
    this.partials = this.partials.filter((one) => one.version !== version);
    this.open = undefined;
    this.requestAtMs = nowMs;
    if (version !== this.wanted) return undefined;
    this.wanted = undefined;
    return "lost";
  }
}
