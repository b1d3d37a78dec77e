// A node that has restarted waits for a fence of which its peers know nothing.
import { expect, it } from "vitest";
import { forecastLife } from "./life.js";

it.fails("is in the forecast of every node (known fault: only `systole status` asks the peers)", () => {
  expect(forecastLife(240, true).complaints).toEqual([]);
});
