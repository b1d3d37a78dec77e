import { expect, it } from "vitest";
import { InSlices } from "./admission.js";

it("begins the operations of addresses in slices, the most important first, although none has ended", () => {
  const turns: (() => void)[] = [];
  const admission = new InSlices({
    nowMs: () => 0,
    wallMs: () => 0,
    wakeAt: (_, wake) => (turns.push(wake), () => undefined),
  });
  const begun: number[] = [];
  for (let index = 0; index < 1000; index += 1)
    admission.apply({
      rank: () => (index === 999 ? 0 : 1),
      begin: () => {
        begun.push(index);
        admission.begun();
      },
    });
  const counts = [begun.length];
  for (const turn of turns) {
    turn();
    counts.push(begun.length);
  }
  expect(counts).toEqual([256, 512, 768, 1000]);
  expect(begun.slice(255, 258)).toEqual([255, 999, 256]);
});
