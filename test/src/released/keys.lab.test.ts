// The commands for keys in a cluster of a release and today's program, given on either node.
import { afterAll, beforeAll, expect, it } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab, joined, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { programAt, releasedLauncher } from "./released-program.js";

const DONE = { code: 0, ok: true, changed: true };
/** A rotation has three steps on each node. */
const LONGEST_MS = 120_000;

describeInLab("release ae89503 on cluster1, and today's program on master", () => {
  let lab: Lab;
  let launcher: string;

  const released = (...args: readonly string[]) =>
    lab.node("cluster1").host.must([process.execPath, launcher, ...args], "", LONGEST_MS);
  const todays = (...args: readonly string[]) => resultOf(lab.node("master"), args);
  const authkeys = () => lab.nodes.map((node) => node.read("/etc/ha.d/authkeys"));

  beforeAll(async () => {
    launcher = await releasedLauncher("ae89503");
    lab = await openPair({ variant: { deadtimeSeconds: 6, initdeadSeconds: 7 } });
    lab.node("cluster1").become(programAt(launcher));
    await lab.start();
    await settledOn(lab, "master");
    await joined(lab, "cluster1");
  }, 1_000_000);
  afterAll(() => lab.close());

  it("get a new shared key by either command", async () => {
    const first = authkeys();
    expect(await todays("keys", "rotate")).toMatchObject(DONE);
    const second = authkeys();
    expect(await released("keys", "rotate")).toContain("share a new key");
    expect(new Set([...first, ...second, ...authkeys()]).size).toBe(3);
  });

  it("are sealed, and rotate all keys by either command", async () => {
    expect(await todays("keys", "seal")).toMatchObject(DONE);
    expect(await released("keys", "seal")).toContain("only sealed frames already");
    expect(await todays("keys", "rotate", "--all")).toMatchObject(DONE);
    expect(await released("keys", "rotate", "--all")).toContain("have new keys");
  });
});
