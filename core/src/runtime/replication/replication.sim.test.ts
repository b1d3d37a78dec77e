// No acknowledged write of a replicated resource is lost, under any timing. `SYSTOLE_SEEDS=FIRST-LAST` chooses other lives.
import { expect, it } from "vitest";
import { live } from "./testkit/life.js";

const [first = 0, last = first] = (process.env["SYSTOLE_SEEDS"] ?? "0-23").split("-").map(Number);

it.each(Array.from({ length: last - first + 1 }, (_, index) => first + index))(
  "loses nothing, and recovers, in life %i",
  async (seed) => {
    const { complaints, acknowledged, events } = await live(seed);
    expect({ complaints, lastEvents: complaints.length > 0 ? events.slice(-40) : [] }).toEqual({
      complaints: [],
      lastEvents: [],
    });
    expect(acknowledged).toBeGreaterThan(0);
  },
);
