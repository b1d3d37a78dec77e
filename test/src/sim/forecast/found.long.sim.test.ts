// Lives in which a forecast was wrong, or the engine did not keep to it.
// @module-tag soak
import { expect, it } from "vitest";
import { forecastLife } from "./life.js";

it.each([
  [1086, "two nodes race for the witness"],
  [1204, "a copy is stopped on a node in maintenance"],
  [1241, "some survivors lose the quorum"],
  [429_495_239, "a peer without a quorum counts for that of another"],
  [699_563_654, "a frozen cluster places nothing anew"],
  [1_183_790_449, "survivors without a quorum go on apart"],
  [1_345_880, "one survivor is about to fence another"],
  [1_176_313_290, "a node gets the quorum back by the loss"],
  [1_159_019_414, "an election waits for no copy that a cut keeps from starting"],
  [231_098_489, "the last copy stops while the agents are asked"],
  [1_144_342_667, "the holder of the lease stops, and the record cannot be written"],
  [789_139_324, "the holder of the lease stops, and a group is in maintenance"],
  [615_244_649, "a group needs one that runs with an obstacle"],
  [500_044, "a node does not reach the node of a group that it needs"],
  [500_312, "a new voter was never reachable"],
  [500_604, "a group in maintenance is not started"],
  [500_679, "a group runs on without one in maintenance"],
])("seed %i: %s", (seed) => expect(forecastLife(seed).complaints).toEqual([]));
