// A killed daemon, and the one that is started after it. Other faults are in safety/.
import { afterAll, beforeAll, expect, it } from "vitest";
import { situation } from "../lab-kit/acts.js";
import { namesOf } from "../lab-kit/answer-log.js";
import type { NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, openStarted, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";

/** Resolves when every answer of the last half second came from `node`, even if another node still has the address. */
async function answeredOnlyBy(lab: Lab, node: NodeName): Promise<void> {
  await waitFor(
    `${node} to answer`,
    () => {
      const recent = lab.answers.since(monotonicMs() - 500);
      return recent.length > 10 && recent.every((one) => one.answeredBy === node);
    },
    { timeoutMs: PATIENCE_MS, everyMs: 50, describe: () => situation(lab) },
  );
}

describeInLab("faults without notice", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openStarted();
  });

  it("kill -9 of the active daemon: the other node takes over", async () => {
    await lab.node("master").killHard();
    await waitFor("cluster1 to take the address", () => lab.holders.now().includes("cluster1"), {
      timeoutMs: PATIENCE_MS,
      describe: () => situation(lab),
    });
    await answeredOnlyBy(lab, "cluster1");
    expect(lab.node("master").daemonProcesses()).toEqual([]);
  });

  it("a daemon started after kill -9 cleans up, and one node has the address", async () => {
    await lab.node("master").start();
    expect(await settledOn(lab, "master")).toBe("master");
  });

  it("kill -9 of the idle daemon moves nothing", async () => {
    const sinceMs = monotonicMs();
    await lab.node("cluster1").killHard();
    await pause(2500); // Longer than deadtime, so that a wrong takeover would show.
    expect(namesOf(lab.answers.since(sinceMs))).toEqual(["master"]);
    expect(lab.holders.now()).toEqual(["master"]);
    await lab.node("cluster1").start();
    await joined(lab, "cluster1");
    expect(await settledOn(lab, "master")).toBe("master");
  });

  afterAll(() => lab.close());
});
