import { expect, it } from "vitest";
import { durationText, parseDuration } from "./durations.js";

it("reads durations with a unit, and nothing else", () => {
  expect(["250ms", "1.5s", "10m", "10min", "2h", "1d"].map(parseDuration)).toEqual([
    250, 1500, 600_000, 600_000, 7_200_000, 86_400_000,
  ]);
  for (const text of ["", "10", "-1s", "1 s", "1w"]) expect(parseDuration(text)).toBeNaN();
});

it("writes durations in at most two units", () => {
  expect([0, 80, 1500, 5000, 245_000, 3_600_000, 273_600_000].map(durationText)).toEqual([
    "0 s",
    "80 ms",
    "1.5 s",
    "5 s",
    "4 min 5 s",
    "1 h",
    "3 days 4 h",
  ]);
});
