// Lives in which a forecast was wrong.
import { expect, it } from "vitest";
import { forecastLife } from "./life.js";

it.each([
  [1086, "two nodes race for the witness"],
  [1204, "a copy is stopped on a node in maintenance"],
  [1241, "some survivors lose the quorum"],
  [429_495_239, "a peer without a quorum counts for that of another"],
  [699_563_654, "a frozen cluster places nothing anew"],
  [1_183_790_449, "survivors without a quorum go on apart"],
])("seed %i: %s", (seed) => expect(forecastLife(seed).complaints).toEqual([]));
