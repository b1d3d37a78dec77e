// A cluster that `init` and `join` have made gets a witness, is cut in two, takes a third machine, and rotates all keys.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { type LabWitness, resultOf, startWitness } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { joinCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { waitFor } from "../lab-kit/wait.js";

const ALL = ["mike", "bravo", "charlie"] as const;
const ADDRESS = "10.10.180.220";
const DONE = { code: 0, ok: true, changed: true };
const LONG = { timeout: 240_000 };
const SOON = { timeout: 30_000 };

describeInLab("a cluster made by init and join", () => {
  let lab: Lab;
  let witness: LabWitness;
  let attempts: ReturnType<typeof lab.askAlways>;

  const on = (name: string, ...args: readonly string[]) => resultOf(lab.node(name), args);
  const addWitness = (name: string) =>
    resultOf(lab.node(name), ["witness", "add", witness.url, "--cluster", "shop"], witness.key);
  const eventsOf = (name: string) => lab.node(name).read("/var/lib/systole/systole.log");
  const lost = () => attempts.filter(({ answeredBy }) => answeredBy !== "mike");
  const moreRequests = (count: number) => {
    const { length } = attempts;
    return waitFor(`${count} requests`, () => attempts.length > length + count, { timeoutMs: 60_000 });
  };

  async function expectHealthy(...names: readonly string[]): Promise<void> {
    for (const name of names)
      await expect.poll(() => lab.run(name, "status", "--check"), SOON).toMatchObject({ code: 0 });
  }

  beforeAll(async () => {
    lab = await Lab.open({
      nodes: ALL,
      members: ["mike", "bravo"],
      init: ["--address", ADDRESS, "--service", "nginx"],
    });
    witness = await startWitness(lab, 10);
    attempts = lab.askAlways(ADDRESS, 3000, 20);
    await moreRequests(10);
  }, LONG.timeout);
  afterAll(() => lab.close());

  it("gets a witness without losing a request", LONG, async () => {
    expect(await addWitness("mike")).toMatchObject(DONE);
    expect(await addWitness("bravo")).toMatchObject({ ...DONE, changed: false });
    await expectHealthy("mike", "bravo");
    expect(lost()).toEqual([]);
  });

  it("gives no node a key that the witness refuses", LONG, async () => {
    const file = "/etc/ha.d/witness.key";
    const key = lab.node("mike").read(file);
    lab.node("mike").write([{ path: file, text: `${"0123456789abcdef".repeat(4)}\n` }]);
    expect(await on("mike", "apply")).toMatchObject({
      ok: false,
      reason: expect.stringContaining("does not answer to this key"),
    });
    expect(lab.node("bravo").read(file)).toBe(key);
    lab.node("mike").write([{ path: file, text: key }]);
  });

  it("lets exactly one of two nodes serve while they are cut from each other", LONG, async () => {
    await lab.inject({ kind: "cut", left: "mike", right: "bravo" });
    await expect.poll(() => eventsOf("bravo"), SOON).toContain("witness.denied");
    // Longer than deadtime and a lease.
    await moreRequests(750);
    expect(lab.holdersOf(ADDRESS)).toEqual(["mike"]);
    expect(eventsOf("bravo")).not.toContain("resource.started");
    await lab.inject({ kind: "mend" });
    await expectHealthy("mike", "bravo");
    expect(lost()).toEqual([]);
  });

  it("gives the key of the witness to a third machine, and rotates the keys of all", LONG, async () => {
    await joinCluster(lab, "charlie", "mike");
    expect(lab.node("charlie").read("/etc/ha.d/witness.key")).toBe(`${witness.key}\n`);
    await expect.poll(() => eventsOf("charlie"), SOON).toContain("witness.reached");
    const keysOn = (node: string) =>
      ALL.flatMap((name) => lab.node(node).read(`/etc/ha.d/keys/${name}.pub`).split("\n").slice(1, -1));
    const before = keysOn("mike");
    expect(await on("charlie", "keys", "rotate", "--all")).toMatchObject(DONE);
    await expect.poll(() => keysOn("mike"), SOON).toHaveLength(3);
    expect(keysOn("mike").filter((key) => before.includes(key))).toEqual([]);
    for (const name of ALL) await expect.poll(() => keysOn(name), SOON).toEqual(keysOn("mike"));
    await expectHealthy(...ALL);
    expect(lost()).toEqual([]);
  });
});
