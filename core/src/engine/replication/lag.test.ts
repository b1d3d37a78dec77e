import { expect, it } from "vitest";
import { Lag } from "./lag.js";

it("calls a standby late when it lags by 10 s, even by only a few bytes", () => {
  const lag = new Lag();
  const lateAt = (atMs: number, position: number, followers: Record<string, number>) => {
    lag.note({ server: "running", position, followers }, atMs);
    return lag.late;
  };
  expect(lateAt(0, 100, { held: 8, busy: 50 })).toEqual([]);
  expect(lateAt(9000, 900, { held: 808, busy: 500 })).toEqual([]);
  expect(lateAt(10_000, 1000, { held: 908, busy: 500 })).toEqual(["held"]);
  expect(lateAt(11_000, 1000, { held: 0, busy: 500 })).toEqual([]);
});
