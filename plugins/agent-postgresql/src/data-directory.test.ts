import { expect, test } from "vitest";
import { canSpare } from "./data-directory.js";

test.each([
  { bytes: 300, freeBytes: 900, isKept: true },
  { bytes: 450, freeBytes: 900, isKept: false },
  { bytes: 20, freeBytes: 300, isKept: true },
  { bytes: 40, freeBytes: 300, isKept: false },
])("$bytes of $freeBytes free on a disk of 1000 are kept: $isKept", ({ bytes, freeBytes, isKept }) => {
  expect(canSpare(bytes, { freeBytes, totalBytes: 1000 })).toBe(isKept);
});
