// Reads and writes recorded-lives.txt.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import type { LifeKind } from "./lived-seed.js";

/**
 * The decisions of the nodes in each recorded life, which show the lives that a change of the engine alters. Each line has a life's kind,
 * its seed and its decisions. The file is read from the source folder, because it is not copied to `dist`.
 */
const FILE = fileURLToPath(new URL("../../../src/sim/many/recorded-lives.txt", import.meta.url));

export interface LivedDecisions {
  readonly seed: number;
  readonly decisions: string;
}

function nameOf(kind: LifeKind | undefined, seed: number): string {
  return `${kind ?? "any"} ${seed}`;
}

function recorded(): Map<string, string> {
  const text = existsSync(FILE) ? readFileSync(FILE, "utf8") : "";
  const lines = text.split("\n").filter((line) => line !== "");
  return new Map(
    lines.map((line) => [line.slice(0, line.lastIndexOf(" ")), line.slice(line.lastIndexOf(" ") + 1)]),
  );
}

/** The number of these lives that are recorded, and the seeds of those that have changed. */
export function compareLives(
  lives: readonly LivedDecisions[],
  kind: LifeKind | undefined,
): { readonly known: number; readonly others: readonly number[] } {
  const before = recorded();
  const known = lives.filter(({ seed }) => before.has(nameOf(kind, seed)));
  const others = known.filter(({ seed, decisions }) => before.get(nameOf(kind, seed)) !== decisions);
  return { known: known.length, others: others.map(({ seed }) => seed) };
}

/** Records these lives, and keeps the records of others. */
export function recordLives(lives: readonly LivedDecisions[], kind: LifeKind | undefined): void {
  const all = recorded();
  for (const { seed, decisions } of lives.toSorted((one, other) => one.seed - other.seed))
    all.set(nameOf(kind, seed), decisions);
  writeFileSync(FILE, [...all].map(([name, decisions]) => `${name} ${decisions}\n`).join(""));
}
