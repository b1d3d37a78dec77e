import { expect, it } from "vitest";
import { type Bounds, explore, findViolation, loadRules } from "./explore.js";

const TIMEOUT_MS = 600_000;

it.each<Bounds>([
  { campaigns: 2, proposals: 3, voters: ["abc", "a", "ax"] },
  { campaigns: 2, proposals: 3, voters: ["ab", "abc"], fault: "restart" },
  { campaigns: 2, proposals: 2, voters: ["abc"], fault: "lost disk" },
  { campaigns: 3, proposals: 2, voters: ["abc"] },
])(
  "the rules of consensus hold in every state within %j",
  async (bounds) => {
    const { states, violation } = explore(await loadRules(), bounds);
    process.stdout.write(`  ${states} states\n`);
    expect(violation).toBeUndefined();
    expect(states).toBeGreaterThan(50_000);
  },
  TIMEOUT_MS,
);

it.each<Bounds>([
  { campaigns: 3, proposals: 4, voters: ["a", "b", "a"] },
  { campaigns: 5, proposals: 6, voters: ["abc", "a", "b", "ab", "Abc"], fault: "lost disk" },
])(
  "they hold on random paths within %j",
  async (bounds) => {
    expect(findViolation(await loadRules(), bounds, 30_000)).toBeUndefined();
  },
  TIMEOUT_MS,
);
