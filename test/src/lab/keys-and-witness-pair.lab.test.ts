// Two nodes with heartbeat's three files get a new shared key, a witness and sealed frames, by one command each, while a client sends requests.
import { afterAll, afterEach, beforeAll, expect, it } from "vitest";
import { interrupt, type LabWitness, resultOf, startWitness } from "../lab-kit/cluster-commands.js";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, openStarted, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { YAML_FILE } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { monotonicMs } from "../lab-kit/wait.js";

const AUTHKEYS = "/etc/ha.d/authkeys";
const WITNESS_KEY = "/etc/ha.d/witness.key";
const DONE = { code: 0, ok: true, changed: true };
const UNCHANGED = { code: 0, ok: true, changed: false };

describeInLab("two nodes with heartbeat's files", () => {
  let lab: Lab;
  let witness: LabWitness;
  let sinceMs: number | undefined;

  beforeAll(async () => {
    const variant = { deadtimeSeconds: 6, initdeadSeconds: 7 } as const;
    lab = await openStarted({ variant, clientIntervalMs: 20 });
    witness = await startWitness(lab, 10);
    await joined(lab, "cluster1");
    sinceMs = monotonicMs();
  });
  afterAll(() => lab.close());
  afterEach(() => {
    if (sinceMs === undefined) return;
    const attempts = lab.answers.since(sinceMs);
    expect(attempts.length).toBeGreaterThan(10);
    expect(attempts.filter(({ answeredBy }) => answeredBy !== "master")).toEqual([]);
    for (const name of NODE_NAMES) expect(logOf(name)).not.toMatch(/node\.changed.* to=dead/);
  });

  const logOf = (name: NodeName): string => lab.node(name).read("/var/log/daemon.log");
  const addWitness = (): string[] => ["witness", "add", witness.url, "--cluster", "shop"];

  it("get a new key in authkeys, although the command is killed", async () => {
    const isSigning = () => !lab.node("master").read(AUTHKEYS).startsWith("auth 3");
    expect((await interrupt(lab.node("master"), ["keys", "rotate"], isSigning)).ok).toBe(false);
    expect(await lab.systole("cluster1", "update", "--follow")).toContain("share a new key");
    const text = lab.node("master").read(AUTHKEYS);
    expect(text).toMatch(/^auth 2\n#1 crc\n#2 sha1 HI!\n2 sha1 [0-9a-f]{64}\n$/);
    expect(lab.node("cluster1").read(AUTHKEYS)).toBe(text);
  });

  it("stay as they are if the witness refuses the key, or would not grant in time", async () => {
    const wrong = await resultOf(lab.node("master"), addWitness(), "f".repeat(64));
    expect(wrong).toMatchObject({ code: 1, changed: false });
    expect(wrong.reason).toContain("does not answer to this key");
    const early = await resultOf(lab.node("master"), [...addWitness(), "--timeout", "5"], witness.key);
    expect(early).toMatchObject({ code: 1, changed: false });
    expect(early.reason).toContain("grants nothing to a new cluster");
    for (const name of NODE_NAMES)
      expect([lab.node(name).has(YAML_FILE), lab.node(name).has(WITNESS_KEY)]).toEqual([false, false]);
  });

  it("get a witness, whose key is in no log", async () => {
    expect(await resultOf(lab.node("master"), addWitness(), witness.key)).toMatchObject(DONE);
    expect(await resultOf(lab.node("cluster1"), addWitness(), witness.key)).toMatchObject(UNCHANGED);
    for (const name of NODE_NAMES) {
      expect(logOf(name)).toMatch(/witness\.reached.* readyInMs=0/);
      expect(logOf(name)).not.toContain(witness.key);
    }
  });

  it("are sealed, and stay so through a reload and a new daemon", async () => {
    expect(await resultOf(lab.node("cluster1"), ["keys", "seal"])).toMatchObject(DONE);
    await lab.systole("master", "reload");
    await lab.systole("master", "restart-daemon");
    await joined(lab, "master");
    expect(await resultOf(lab.node("master"), ["keys", "seal"])).toMatchObject(UNCHANGED);
    expect(await resultOf(lab.node("master"), ["keys", "status"])).toMatchObject({
      mode: "enforce",
      peers: [{ node: "cluster1", sends: "sealed", mode: "enforce" }],
    });
  });

  it("run no update of a peer without permission, because their first key was short", async () => {
    const update = [process.execPath, LAUNCHER, "update", "--", "true"];
    const { code, stderr } = await lab.node("master").host.run(update, "", 60_000);
    expect(code).toBe(1);
    expect(stderr).toMatch(/cluster1: it runs no commands for other nodes.*short key.*allow-updates/);
  });

  it("let the witness decide when they are cut from each other, and when one fails", async () => {
    const cutAtMs = monotonicMs();
    sinceMs = undefined;
    await lab.inject({ kind: "cut", left: "master", right: "cluster1" });
    await expect.poll(() => logOf("cluster1")).toMatch(/witness\.denied[^]*node\.changed.* to=dead/);
    expect(lab.holders.now()).toEqual(["master"]);
    expect(lab.answers.longestGap(cutAtMs, monotonicMs())).toBe(0);
    await lab.inject({ kind: "power-off", node: "master" });
    await settledOn(lab, "cluster1");
  });
});
