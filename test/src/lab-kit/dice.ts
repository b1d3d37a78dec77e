// Random choices that can be repeated: all come from one seed.
import { SeededRandom } from "@systole/core/engine";

export class Dice {
  private readonly numbers: SeededRandom;

  constructor(seed: number, name: string) {
    // FNV-1a over the name: a class makes the same choices whether it runs alone or among others.
    let hash = (0x811c9dc5 ^ seed) >>> 0;
    for (const byte of Buffer.from(name)) hash = Math.imul(hash ^ byte, 0x01000193) >>> 0;
    this.numbers = new SeededRandom(hash);
  }

  /** An integer from 0 to `below` - 1. */
  number(below: number): number {
    return Math.floor(this.numbers.next() * below);
  }

  one<T>(among: readonly T[]): T {
    const found = among[this.number(among.length)];
    if (found === undefined) throw new Error("there is nothing to choose from");
    return found;
  }

  /** The same elements in random order. */
  shuffled<T>(all: readonly T[]): readonly T[] {
    const left = [...all];
    return all.flatMap(() => left.splice(this.number(left.length), 1));
  }

  isHead(): boolean {
    return this.number(2) === 1;
  }
}
