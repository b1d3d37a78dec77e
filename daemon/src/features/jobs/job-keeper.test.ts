import { VirtualClock } from "@systole/sdk/testkit";
import { describe, expect, it } from "vitest";
import { machine } from "../../testkit/real-machine.js";
import { JobClient } from "./job-client.js";
import { JobKeeper, RESERVATION_MS, type KeeperHost } from "./job-keeper.js";
import type { Holder } from "./job-lock.js";
import { changed, halted, JOB_LIMITS, type Job, type UpdateOrder } from "./job.js";

const NODES = ["alpha", "bravo", "charlie"];
const ORDER: UpdateOrder = {
  kind: "update",
  command: ["true"],
  nodes: NODES,
  reboot: "never",
  commandMs: 1,
  rebootMs: 1,
};

function cluster() {
  const world = { clock: new VirtualClock(), dead: "", refusing: "", isWorking: false };
  const nothing = async (): Promise<undefined> => undefined;
  let holder: Holder | undefined;
  const lock = { holder: () => holder, set: async (next: Holder | undefined) => void (holder = next) };
  const hostOf = (node: string): KeeperHost => ({
    node,
    lock,
    store: { read: nothing, write: nothing, remove: nothing },
    authorize: () => (node === world.refusing ? Promise.reject(new Error("no")) : nothing()),
    copies: async () => [],
    succeeds: () => false,
    isWorking: async () => world.isWorking,
    startWorker: async () => 2,
    recordWorker: nothing,
    report: nothing,
    logError: nothing,
  });
  const locks = new Map(NODES.map((node) => [node, new JobKeeper(hostOf(node), world.clock)]));
  const lockOf = (node: string): JobKeeper => locks.get(node) as JobKeeper;
  const on = (from: string): JobClient =>
    new JobClient(machine, (request, nodes = [...new Set([from, ...NODES])]) =>
      Promise.all(
        nodes.map((node) =>
          (node === world.dead ? Promise.reject(new Error("dead")) : lockOf(node).answer(request, from)).then(
            (value) => ({ node, ok: true, value }) as const,
            (error: Error) => ({ node, ok: false, code: "failed", reason: error.message }) as const,
          ),
        ),
      ),
    );
  const begin = (by: string) => on(by).begin({ order: ORDER, by, node: "alpha", ignore: [] });
  return { world, lockOf, jobs: on("alpha"), begin, begun: async () => (await begin("alpha")) as Job };
}

describe("the lock of updates and drills", () => {
  it("goes to exactly one of several operators", async () => {
    const results = await Promise.all(NODES.map(cluster().begin));
    expect(results.map((result) => typeof result).toSorted()).toEqual(["object", "string", "string"]);
  });

  it("needs every node, and is free again after a refusal", async () => {
    const { world, begin } = cluster();
    world.dead = "bravo";
    expect(await begin("alpha")).toBe("every node must answer; bravo: dead");
    Object.assign(world, { dead: "", refusing: "charlie" });
    await expect(begin("alpha")).rejects.toThrow("charlie: no");
    world.refusing = "";
    expect(await begin("bravo")).toMatchObject({ state: "running" });
  });

  it("forgets the lock of a command that died", async () => {
    const { world, lockOf, begin } = cluster();
    await lockOf("bravo").answer({ action: "lock", job: await cluster().begun() }, "bravo");
    expect(await begin("charlie")).toContain("is under way");
    world.clock.advance(RESERVATION_MS);
    expect(await begin("charlie")).toMatchObject({ state: "running" });
  });

  it("accepts no command that the node was not asked about", async () => {
    const { jobs, begun } = cluster();
    const job = await begun();
    const other = { ...changed(job, {}), order: { ...ORDER, command: ["false"] } };
    expect((await jobs.write(other)).failures).toHaveLength(3);
    await jobs.write({ ...other, state: "done" });
    expect((await jobs.write({ ...other, round: 9 })).newest?.state).toBe("done");
    expect((await jobs.write({ ...other, number: 2 })).failures).toHaveLength(3);
  });

  it("keeps a stop against later progress, until an operator continues", async () => {
    const { jobs, begun, begin } = cluster();
    const job = changed(await begun(), { step: "reboot" });
    await jobs.write(halted(job, "late"));
    expect((await jobs.write({ ...job, revision: 99 })).newest?.state).toBe("stopped");
    expect(await begin("bravo")).toContain("has stopped at alpha");
    expect((await jobs.write(changed(job, { round: 1 }))).newest?.state).toBe("running");
  });

  it("is free after an abandonment that a node has missed, when its command has ended", async () => {
    const { world, jobs, begun, begin } = cluster();
    const job = await begun();
    world.dead = "bravo";
    await jobs.write(changed(job, { state: "abandoned" }));
    Object.assign(world, { dead: "", isWorking: true });
    expect(await begin("bravo")).toContain("still runs a step");
    world.isWorking = false;
    expect(await begin("bravo")).toMatchObject({ number: 2 });
  });

  it("keeps only the last lines", async () => {
    let job = await cluster().begun();
    for (let line = 0; line < 2 * JOB_LIMITS.lines; line += 1) job = changed(job, {}, "x".repeat(5000));
    expect(JSON.stringify(halted(job, "x".repeat(99_999))).length).toBeLessThan(25_000);
  });
});
