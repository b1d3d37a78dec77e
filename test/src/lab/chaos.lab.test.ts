// Random faults and operators' commands on a cluster of `init` and `join`. chaos/checks.ts lists what must hold.
// SYSTOLE_CHAOS_NODES=5 takes up to five nodes.
// @module-tag soak
import { it, onTestFinished, expect } from "vitest";
import { Dice } from "../lab-kit/dice.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { openChaosLab } from "./chaos/cluster.js";
import { ChaosRounds } from "./chaos/round.js";
import { seeds } from "../seeds.js";

const ROUNDS = 4;

describeInLab("a cluster under random faults and commands", () => {
  it.each(seeds([1]))(
    "seed %i: keeps what it has confirmed, runs no group twice, and serves once the faults end",
    { timeout: 1_200_000 },
    async (seed) => {
      const lab = await openChaosLab(Number(process.env.SYSTOLE_CHAOS_NODES ?? "3"));
      onTestFinished(() => lab.close());
      const rounds = new ChaosRounds(lab);
      for (let round = 1; round <= ROUNDS; round += 1) {
        const violations = await rounds
          .play(new Dice(seed, `round ${round}`))
          .catch((error: unknown) => [String(error)]);
        const logs = violations.length > 0 ? [lab.logs(150)] : [];
        process.stdout.write(
          [`seed ${seed}, round ${round}`, ...rounds.story.splice(0), ...logs, ""].join("\n"),
        );
        expect(violations).toEqual([]);
      }
    },
  );
});
