// Isolation on real interfaces: when the nodes do not hear each other, the node without quorum stops its groups before its peer takes over,
// and a node that returns asks before it serves.
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { situation } from "../lab-kit/acts.js";
import { namesOf } from "../lab-kit/answer-log.js";
import type { NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, openStarted, PATIENCE_MS, settledOn, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { monotonicMs, pause, waitFor } from "../lab-kit/wait.js";

const FREEZE_MS = 9000;
/** Half of deadtime: a slow machine may lose a single request, but an outage lasts longer. */
const LONGEST_GAP_MS = 500;

describeInLab("an isolated node", () => {
  let lab: Lab;
  let changes: { readonly atMs: number; readonly holders: string }[] = [];
  let endListening: () => void = () => undefined;

  beforeAll(async () => {
    lab = await openStarted({ variant: { autoFailback: "off" } });
    endListening = lab.holders.onChange((holders) => {
      changes.push({ atMs: monotonicMs(), holders: holders.join("+") || "no node" });
    });
  });

  beforeEach(() => {
    changes = [];
  });

  async function bothJoined(): Promise<void> {
    await joined(lab, "master");
    await joined(lab, "cluster1");
    changes = [];
  }

  const seen = (): readonly string[] => changes.map(({ holders }) => holders);

  async function until(holders: string): Promise<void> {
    await waitFor(
      `${holders} to have the address`,
      () => (lab.holders.now().join("+") || "no node") === holders,
      {
        timeoutMs: PATIENCE_MS,
        everyMs: 5,
        describe: () => situation(lab),
      },
    );
  }

  async function ruleOn(name: NodeName): Promise<string | undefined> {
    return (await statusOf(lab, name)).isolation?.rule;
  }

  it("stops its groups as soon as it loses its carrier, and its peer takes over after deadtime", async () => {
    await bothJoined();
    const pulledMs = monotonicMs();
    await lab.inject({ kind: "pull-cable", node: "master" });
    await until("no node");
    const letGoMs = monotonicMs();
    expect(await ruleOn("master")).toBe("cut-off");
    await until("cluster1");
    expect(seen()).toEqual(["no node", "cluster1"]);
    // At once: waiting until the peer counts as dead would take longer.
    expect(letGoMs - pulledMs).toBeLessThan((monotonicMs() - pulledMs) / 2);
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
  });

  it("starts nothing when its cable is back and its peer serves", async () => {
    const pluggedMs = monotonicMs();
    await lab.inject({ kind: "mend" });
    await joined(lab, "master");
    expect(await ruleOn("master")).toBe("in-company");
    expect(seen()).toEqual([]);
    expect(namesOf(lab.answers.since(pluggedMs))).toEqual(["cluster1"]);
    expect(lab.answers.longestGap(pluggedMs, monotonicMs())).toBeLessThan(LONGEST_GAP_MS);
  });

  it("stops its groups before its peer takes over when the fault is beyond the switch", async () => {
    await bothJoined();
    await lab.inject({ kind: "isolate", node: "cluster1" });
    await until("master");
    expect(seen()).toEqual(["no node", "master"]);
    expect(await ruleOn("cluster1")).toBe("released");
    expect(await ruleOn("master")).toBe("granted");
    expect(await settledOn(lab, "master")).toBe("master");
  });

  it("joins again without a second owner or a lost answer", async () => {
    const mendedMs = monotonicMs();
    await lab.inject({ kind: "mend" });
    await joined(lab, "cluster1");
    await pause(Math.max(0, mendedMs + 1000 - monotonicMs()));
    expect(seen()).toEqual([]);
    expect(namesOf(lab.answers.since(mendedMs))).toEqual(["master"]);
    expect(lab.answers.longestGap(mendedMs, monotonicMs())).toBeLessThan(LONGEST_GAP_MS);
    expect((await statusOf(lab, "cluster1")).groups.map(({ owner }) => owner)).toEqual(["master"]);
  });

  it("does not serve after a standstill longer than deadtime before it has heard its peer", async () => {
    await bothJoined();
    await lab.systole("master", "takeover");
    await bothJoined();
    lab.node("master").freeze();
    await pause(FREEZE_MS);
    expect(lab.holders.now()).toContain("cluster1");
    changes = [];
    const thawedMs = monotonicMs();
    lab.node("master").thaw();
    await until("cluster1");
    await joined(lab, "master");
    await pause(Math.max(0, thawedMs + 3000 - monotonicMs()));
    // It has stopped its groups before or does so now, and must not take the address again.
    expect(seen().filter((holders) => holders !== "cluster1")).toEqual([]);
    expect(lab.node("master").logTail(200)).toContain("returned");
    expect(lab.holders.now()).toEqual(["cluster1"]);
  });

  it("moves nothing after a standstill shorter than deadtime", async () => {
    await bothJoined();
    lab.node("cluster1").freeze();
    await pause(300);
    lab.node("cluster1").thaw();
    await pause(2000); // Twice deadtime.
    expect(seen()).toEqual([]);
    expect(lab.holders.now()).toEqual(["cluster1"]);
  });

  afterAll(async () => {
    endListening();
    await lab.close();
  });
});
