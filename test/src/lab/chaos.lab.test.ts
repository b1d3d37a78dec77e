// Random faults and operators' commands on a cluster of `init` and `join`. chaos/checks.ts lists what must hold.
// SYSTOLE_CHAOS_SEED=N repeats the rounds; SYSTOLE_CHAOS_MINUTES=60 sets how long the test runs; SYSTOLE_CHAOS_NODES=5 takes up to five nodes.
import { it, onTestFinished, expect } from "vitest";
import { seedOfRun, Dice } from "../lab-kit/dice.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { monotonicMs } from "../lab-kit/wait.js";
import { openChaosLab } from "./chaos/cluster.js";
import { ChaosRounds } from "./chaos/round.js";

const MINUTES = Number(process.env.SYSTOLE_CHAOS_MINUTES ?? "3");

describeInLab("a cluster under random faults and commands", () => {
  it(
    "keeps what it has confirmed, runs no group twice, and serves once the faults end",
    { timeout: (MINUTES + 15) * 60_000 },
    async () => {
      const seed = seedOfRun("SYSTOLE_CHAOS_SEED");
      const lab = await openChaosLab(Number(process.env.SYSTOLE_CHAOS_NODES ?? "3"));
      onTestFinished(() => lab.close());
      const rounds = new ChaosRounds(lab);
      for (let round = 1, untilMs = monotonicMs() + MINUTES * 60_000; monotonicMs() < untilMs; round += 1) {
        const violations = await rounds
          .play(new Dice(seed, `round ${round}`))
          .catch((error: unknown) => [String(error)]);
        const logs = violations.length > 0 ? [lab.logs(150)] : [];
        process.stdout.write(
          [`SYSTOLE_CHAOS_SEED=${seed}, round ${round}`, ...rounds.story.splice(0), ...logs, ""].join("\n"),
        );
        expect(violations, `SYSTOLE_CHAOS_SEED=${seed}`).toEqual([]);
      }
    },
  );
});
