// Random faults and operators' commands on three real daemons. Users must never reach two owners of a group, and in the end every group
// must be served.
// SYSTOLE_CHAOS_SEED=N repeats one round; SYSTOLE_CHAOS_MINUTES=60 sets how long the test runs.
import { expect, it } from "vitest";
import { ChaosCluster, actionText, randomPlan } from "./chaos-cluster.js";
import { describeInLab } from "./in-lab.js";
import { monotonicMs, pause } from "./wait.js";

const ROUND_MS = 90_000;
const SETTLE_MS = 90_000;
const MINUTES = Number(process.env.SYSTOLE_CHAOS_MINUTES ?? "3");
const GIVEN = process.env.SYSTOLE_CHAOS_SEED;

/** Returns the violations, followed by the actions of the round and the logs. Empty when there were none. */
async function round(seed: number): Promise<readonly string[]> {
  const cluster = await ChaosCluster.open();
  const done: string[] = [];
  try {
    await untilSettled(cluster);
    const beganMs = monotonicMs();
    for (const { atMs, action: deed } of randomPlan(seed, ROUND_MS)) {
      await pause(Math.max(0, beganMs + atMs - monotonicMs()));
      done.push(`${(atMs / 1000).toFixed(1)} s  ${actionText(deed)}`);
      cluster.begin(deed);
    }
    await cluster.endAllFaults();
    process.stdout.write(`  ${String(done.length)} faults and commands\n`);
    const wrong = [...cluster.violations, ...(await untilSettled(cluster))];
    return wrong.length === 0 ? [] : [...wrong, ...done, cluster.logs(60)];
  } finally {
    await cluster.close();
  }
}

async function untilSettled(cluster: ChaosCluster): Promise<readonly string[]> {
  const untilMs = monotonicMs() + SETTLE_MS;
  for (;;) {
    const unrest = await cluster.remainingProblems();
    if (unrest.length === 0 || monotonicMs() > untilMs) return unrest;
    await pause(200);
  }
}

describeInLab("three nodes under random faults", () => {
  it(
    "never serve a group twice, and serve every group once the faults end",
    async () => {
      const untilMs = monotonicMs() + (GIVEN === undefined ? MINUTES * 60_000 : 0);
      do {
        const seed = Number(GIVEN ?? Math.floor(Math.random() * 2 ** 31));
        process.stdout.write(`chaos: SYSTOLE_CHAOS_SEED=${String(seed)}\n`);
        expect(await round(seed), `SYSTOLE_CHAOS_SEED=${String(seed)}`).toEqual([]);
      } while (monotonicMs() < untilMs);
    },
    (MINUTES + 10) * 60_000,
  );
});
