// The faults of real machines, at random, on the clusters of the table of planned changes. Two rules must hold after a bounded delay: the status says
// that a group is served exactly when a client gets answers, and a cluster whose status is stable survives the loss of the serving node.
// SYSTOLE_CHAOS_SEED=N,M repeats rounds; SYSTOLE_CHAOS_MINUTES=60 sets how long the test runs; SYSTOLE_CHAOS_FAULTS=disk chooses faults by a pattern.
import { expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { monotonicMs } from "../lab-kit/wait.js";
import { Round } from "./machine-faults/round.js";

const MINUTES = Number(process.env.SYSTOLE_CHAOS_MINUTES ?? "3");
const GIVEN = process.env.SYSTOLE_CHAOS_SEED?.split(",");
/** A round mostly waits, so several clusters run at once. */
const AT_ONCE = 4;

describeInLab("clusters under the faults of real machines", () => {
  it(
    "say what a client sees, and survive the loss of a node whenever they say so",
    async () => {
      const untilMs = monotonicMs() + (GIVEN === undefined ? MINUTES * 60_000 : 0);
      const failed: string[] = [];
      const rounds = async (given?: string): Promise<void> => {
        do {
          const seed = Number(given ?? Math.floor(Math.random() * 2 ** 31));
          const round = new Round(seed);
          const failure = await round.run().catch(String);
          const outcome = failure ?? `${round.story[0]}: ${JSON.stringify(round.counts)}`;
          process.stdout.write(`chaos-status: SYSTOLE_CHAOS_SEED=${seed} ${outcome}\n`);
          if (failure !== undefined) failed.push(`SYSTOLE_CHAOS_SEED=${seed}`);
        } while (monotonicMs() < untilMs);
      };
      await Promise.all((GIVEN ?? Array.from({ length: AT_ONCE }, () => undefined)).map(rounds));
      expect(failed).toEqual([]);
    },
    (MINUTES + 20) * 60_000,
  );
});
