// The sending side of a series of texts: keeps the recent versions, and cuts the difference between two of them into pieces. It keeps no state about
// receivers, who request what they lack.
import { TRANSFER_LIMITS } from "../limits.js";
import type { Instant } from "../membership/outbox.js";
import { difference } from "./difference.js";
import { NO_VERSION, type Piece, type Request } from "./transfer-messages.js";

/** Differences that are cached, because the pieces of one are requested in many rounds. */
const CACHED = 8;

export class Source {
  /** The version of the text that was added last. */
  latest = NO_VERSION;
  /** By version; the one that was used last comes last. */
  private readonly texts = new Map<number, { readonly text: string; readonly usedAtMs: number }>();
  readonly #differences = new Map<string, string>();

  constructor(private readonly mostTexts: number) {}

  /** Returns the version of the text. It is the time of day, so that the next daemon of this node does not use it for another text. */
  add(text: string, { nowMs, wallMs }: Instant): number {
    if (this.use(this.latest, nowMs) === text) return this.latest;
    this.latest = Math.max(this.latest + 1, Math.floor(wallMs));
    this.texts.set(this.latest, { text, usedAtMs: nowMs });
    this.forgetOld(nowMs);
    return this.latest;
  }

  /** The requested pieces; the first piece if there are none with these indexes. */
  pieces(request: Omit<Request, "turn">, nowMs: number): readonly Piece[] {
    const { version, base, indexes } = request;
    const [known, text] = [base === NO_VERSION ? "" : this.use(base, nowMs), this.use(version, nowMs)];
    if (text === undefined || known === undefined)
      return [{ version, base: text === undefined ? NO_VERSION : base, index: 0, count: 0, data: "" }];
    const steps = this.difference(`${base} ${version}`, known, text);
    const { pieceCharacters } = TRANSFER_LIMITS;
    const count = Math.max(1, Math.ceil(steps.length / pieceCharacters));
    const existing = indexes.filter((index) => index < count);
    return (existing.length === 0 ? [0] : existing).map((index) => {
      const data = steps.slice(index * pieceCharacters, (index + 1) * pieceCharacters);
      return { version, base, index, count, data };
    });
  }

  /** Forgets texts that no node has used for a while, and the least recently used ones beyond the limits. The latest stays. */
  forgetOld(nowMs: number): void {
    let characters = 0;
    for (const { text } of this.texts.values()) characters += text.length;
    for (const [version, { text, usedAtMs }] of this.texts) {
      const isFull = this.texts.size > this.mostTexts || characters > 2 * TRANSFER_LIMITS.characters;
      if (version === this.latest || (!isFull && nowMs < usedAtMs + TRANSFER_LIMITS.keptMs)) continue;
      this.texts.delete(version);
      characters -= text.length;
      if (!isFull) this.#differences.clear();
    }
  }

  private use(version: number, nowMs: number): string | undefined {
    const text = this.texts.get(version)?.text;
    if (text === undefined) return undefined;
    this.texts.delete(version);
    this.texts.set(version, { text, usedAtMs: nowMs });
    return text;
  }

  private difference(key: string, base: string, text: string): string {
    const steps = this.#differences.get(key) ?? difference(base, text);
    this.#differences.delete(key);
    this.#differences.set(key, steps);
    for (const old of [...this.#differences.keys()].slice(0, -CACHED)) this.#differences.delete(old);
    return steps;
  }
}
