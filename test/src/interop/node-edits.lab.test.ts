// Nodes are added, changed and deleted on a running mixed cluster, by either program. Both daemons agree afterwards, nothing moves, and no
// daemon restarts.
import { afterAll, beforeAll, expect, it } from "vitest";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { peerOf } from "../lab-kit/pair.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";
import { openAtRest } from "./chain-run.js";
import { allAnswer, allKnow, nodesOf, oldCommand } from "./cl-status.js";
import { describeInterop } from "./describe-chain.js";

const DONE = { code: 0 };
const HEARTBEAT = "master";
const SYSTOLE = "cluster1";

let lab: Lab;

/** The first process of each daemon: a different one would show a restart. */
function leaders(): readonly number[] {
  return NODE_NAMES.map((name) =>
    Math.min(
      ...lab
        .node(name)
        .daemonProcesses()
        .map(({ pid }) => pid),
    ),
  );
}

function additions(): void {
  it("a node added on heartbeat is known to both", async () => {
    expect(await oldCommand(lab.node(HEARTBEAT), "hb_addnode", "third")).toMatchObject(DONE);
    expect(await allKnow(lab, ["master", "cluster1", "third"])).toHaveLength(3);
  });

  it("a node added on Systole is known to both", async () => {
    expect(await oldCommand(lab.node(SYSTOLE), "hb_addnode", "fourth")).toMatchObject(DONE);
    expect(await allKnow(lab, ["master", "cluster1", "third", "fourth"])).toHaveLength(4);
  });

  it("weights and sites are sent to the peer", async () => {
    const [heartbeat, ours] = [lab.node(HEARTBEAT), lab.node(SYSTOLE)];
    expect(await oldCommand(heartbeat, "hb_setweight", "third", "55")).toMatchObject(DONE);
    expect(await oldCommand(heartbeat, "hb_setsite", "master", "berlin")).toMatchObject(DONE);
    expect(await oldCommand(ours, "hb_setweight", "cluster1", "70")).toMatchObject(DONE);
    expect(await oldCommand(ours, "hb_setsite", "fourth", "paris")).toMatchObject(DONE);
    expect(await allAnswer(lab, "55", "nodeweight", "third")).toBe("55");
    expect(await allAnswer(lab, "70", "nodeweight", "cluster1")).toBe("70");
    expect(await allAnswer(lab, "berlin", "nodesite", "master")).toBe("berlin");
    expect(await allAnswer(lab, "paris", "nodesite", "fourth")).toBe("paris");
    expect(await lab.systole(SYSTOLE, "status")).toMatch(/ third .*\n +weight 55\n/);
  });
}

function deletions(): void {
  it("a running node cannot be deleted", async () => {
    const refused = await oldCommand(lab.node(SYSTOLE), "hb_delnode", HEARTBEAT);
    expect(refused).toMatchObject({
      code: 1,
      stderr: expect.stringContaining("is still running; stop it first"),
    });
    // heartbeat's command does not report the result.
    expect(await oldCommand(lab.node(HEARTBEAT), "hb_delnode", SYSTOLE)).toMatchObject(DONE);
    await pause(1500);
    for (const name of NODE_NAMES)
      expect(await nodesOf(lab.node(name))).toEqual(["cluster1", "fourth", "master", "third"]);
  });

  it("dead nodes that are deleted on heartbeat are gone on both", async () => {
    await allAnswer(lab, "dead", "nodestatus", "third");
    await allAnswer(lab, "dead", "nodestatus", "fourth");
    expect(await oldCommand(lab.node(HEARTBEAT), "hb_delnode", "third", "fourth")).toMatchObject(DONE);
    expect(await allKnow(lab, ["master", "cluster1"])).toHaveLength(2);
  });

  it("a dead node that is deleted on Systole is gone on both", async () => {
    await lab.systole(SYSTOLE, "node", "add", "fifth");
    await allKnow(lab, ["master", "cluster1", "fifth"]);
    await allAnswer(lab, "dead", "nodestatus", "fifth");
    expect(await lab.systole(SYSTOLE, "node", "delete", "fifth")).toContain("also delete it from");
    expect(await allKnow(lab, ["master", "cluster1"])).toHaveLength(2);
  });
}

/** Adds a node while `away` is stopped, and deletes it when `away` has returned and knows it. */
async function addWithout(away: NodeName): Promise<void> {
  expect(await lab.node(away).stop(60_000)).toBe(0);
  // heartbeat's scripts write a message to its FIFO in pieces. If hb_addnode and mach_down do so at once, heartbeat drops both messages.
  const hasTakenOver = (): boolean =>
    /shutdown notice[^]*mach_down takeover complete\./.test(lab.node(HEARTBEAT).logTail(200));
  if (away === SYSTOLE) await lab.until("heartbeat to end its takeover", hasTakenOver);
  expect(await oldCommand(lab.node(peerOf(away)), "hb_addnode", "sixth")).toMatchObject(DONE);
  await lab.node(away).start();
  expect(await allKnow(lab, ["master", "cluster1", "sixth"])).toHaveLength(3);
  expect(await settledOn(lab, "master")).toBe("master");
  await allAnswer(lab, "dead", "nodestatus", "sixth");
  await lab.systole(SYSTOLE, "node", "delete", "sixth");
  expect(await allKnow(lab, ["master", "cluster1"])).toHaveLength(2);
}

describeInterop("changes to the list of nodes", () => {
  let leadersBefore: readonly number[] = [];
  let sinceMs = 0;

  beforeAll(async () => {
    lab = await openAtRest({ implementation: "heartbeat", implementations: { [SYSTOLE]: "systole" } });
    leadersBefore = leaders();
    sinceMs = monotonicMs();
  });

  additions();
  deletions();

  it("move nothing, and restart no daemon", async () => {
    expect(await settledOn(lab, "master")).toBe("master");
    expect(lab.holders.timeWith((count) => count !== 1, sinceMs, monotonicMs())).toBe(0);
    expect(leaders()).toEqual(leadersBefore);
  });

  it.each([SYSTOLE, HEARTBEAT] as const)(
    "reach %s when it returns, if it was stopped meanwhile",
    async (away) => {
      await expect(addWithout(away)).resolves.toBeUndefined();
    },
  );

  it("stay when Systole returns during heartbeat's takeover", async () => {
    expect(await lab.node(SYSTOLE).stop(60_000)).toBe(0);
    await lab.node(SYSTOLE).start();
    expect(await allKnow(lab, ["master", "cluster1"])).toHaveLength(2);
    expect(await settledOn(lab, "master")).toBe("master");
  });

  afterAll(() => lab.close());
});
