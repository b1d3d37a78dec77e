import * as fc from "fast-check";
import { expect, it } from "vitest";
import { difference, patched } from "./difference.js";

const words = fc.array(fc.constantFrom("", "a", "=a", "*", "1+1", '["group"', "a long word that repeats"), {
  maxLength: 40,
});
const text = fc.oneof(
  words.map((all) => all.join(",")),
  fc.string(),
);

it("gives the text back from any base", async () => {
  await fc.assert(
    fc.property(text, text, (base, next) => void expect(patched(base, difference(base, next))).toBe(next)),
    { numRuns: 3000 },
  );
});

it("gives a text back that has too many words to be compared", () => {
  const many = "a,".repeat(150_000);
  expect(patched("a,b", difference("a,b", many))).toBe(many);
  expect(patched(many, difference(many, "a,b"))).toBe("a,b");
});

it("shortens a report that repeats itself, and one in which little has changed to almost nothing", () => {
  const report = (ownerOf: (index: number) => string) =>
    JSON.stringify(
      Array.from({ length: 1000 }, (_, index) => [
        `site${index}`,
        3,
        ownerOf(index),
        "started",
        0,
        "it is the preferred node",
        "",
        [],
      ]),
    );
  const before = report(() => "alpha");
  expect(difference("", before).length).toBeLessThan(before.length / 3);
  expect(
    difference(
      before,
      report((index) => (index % 400 === 7 ? "bravo" : "alpha")),
    ).length,
  ).toBeLessThan(150);
});

it.each(["0+0", "5+1", "-1+1", "x", "0", "0+zzzzzz"])("refuses the steps %s", (steps) => {
  expect(patched("a,b", steps)).toBeUndefined();
});

it("refuses steps that would make a huge text", () => {
  expect(patched("", `=${"x".repeat(100_000)},0+${(90_000).toString(36)}`)).toBeUndefined();
});
