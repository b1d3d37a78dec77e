// No acknowledged write of a replicated resource is lost, under any timing. `SYSTOLE_SEEDS=FIRST-LAST` chooses other lives.
import { expect, it } from "vitest";
import { liveWithForecasts } from "./testkit/forecast-life.js";
import { live } from "./testkit/life.js";

const [first = 0, last = first] = (process.env["SYSTOLE_SEEDS"] ?? "0-23").split("-").map(Number);

const SEEDS = Array.from({ length: last - first + 1 }, (_, index) => first + index);

it.each(SEEDS)("loses nothing, and recovers, in life %i", async (seed) => {
  const { complaints, acknowledged, events } = await live(seed);
  expect({ complaints, lastEvents: complaints.length > 0 ? events.slice(-40) : [] }).toEqual({
    complaints: [],
    lastEvents: [],
  });
  expect(acknowledged).toBeGreaterThan(0);
});

it.each(SEEDS.slice(0, Math.ceil(SEEDS.length / 4)))(
  "does what its forecasts say, in life %i",
  async (seed) => {
    const { complaints, events } = await liveWithForecasts(seed);
    expect(complaints.length > 0 ? [...complaints, ...events.slice(-40)] : []).toEqual([]);
  },
);
