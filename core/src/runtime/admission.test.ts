import { expect, it } from "vitest";
import { InSlices } from "./admission.js";

/** Applies for operations. Returns the order in which they began, and how many had begun after each turn. */
function admitted(operations: number, isMonitor: boolean) {
  const turns: (() => void)[] = [];
  const admission = new InSlices({
    nowMs: () => 0,
    wallMs: () => 0,
    wakeAt: (_, wake) => (turns.push(wake), () => undefined),
  });
  const begun: number[] = [];
  for (let index = 0; index < operations; index += 1)
    admission.apply({
      rank: () => (index === 999 ? 0 : 1),
      begin: () => {
        begun.push(index);
        admission.begun(isMonitor);
      },
    });
  const counts = [begun.length];
  for (const turn of turns) {
    turn();
    counts.push(begun.length);
  }
  return { begun, counts };
}

it("begins the operations of addresses in slices, the most important first, although none has ended", () => {
  const { begun, counts } = admitted(1000, false);
  expect(counts).toEqual([256, 512, 768, 1000]);
  expect(begun.slice(255, 258)).toEqual([255, 999, 256]);
});

it("begins monitors in smaller slices", () => {
  expect(admitted(100, true).counts).toEqual([32, 64, 96, 100]);
});
