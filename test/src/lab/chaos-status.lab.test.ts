// The faults of real machines, at random, on the clusters of the table of planned changes. Two rules must hold after a bounded delay: the status says
// that a group is served exactly when a client gets answers, and a cluster whose status is stable survives the loss of the serving node.
// SYSTOLE_CHAOS_FAULTS=disk chooses faults by a pattern.
// @module-tag soak
import { it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Round } from "./machine-faults/round.js";
import { seeds } from "../seeds.js";

describeInLab("a cluster under the faults of real machines", () => {
  // A round mostly waits, so several clusters run at once.
  it.concurrent.for(seeds([1, 2, 3, 4]))(
    "seed %i: says what a client sees, and survives the loss of a node whenever it says so",
    { timeout: 1_200_000 },
    async (seed, { expect }) => {
      const round = new Round(seed);
      await expect(round.run()).resolves.toBeUndefined();
      process.stdout.write(`seed ${seed}: ${round.story[0]}: ${JSON.stringify(round.counts)}
`);
    },
  );
});
