// The settings in which two ha.cf differ: the medium, the method of signing, and auto_failback.
import { afterAll, beforeAll, expect, it } from "vitest";
import type { Variant } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, runNamedAct, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";

const VARIANTS: readonly (readonly [name: string, variant: Variant])[] = [
  ["bcast and crc", { medium: "bcast", auth: "crc" }],
  ["mcast and sha1", { medium: "mcast", auth: "sha1" }],
];

for (const [name, variant] of VARIANTS) {
  describeInLab(`a cluster with ${name}`, () => {
    let lab: Lab;

    beforeAll(async () => {
      lab = await openPair({ variant });
    });

    for (const id of ["cold-start", "stop", "failback", "cable-pulled", "cable-back"] as const) {
      it(`${id}`, async () => {
        expect((await runNamedAct(lab, id)).reason).toBeUndefined();
      });
    }

    afterAll(() => lab.close());
  });
}

describeInLab("a cluster with auto_failback off", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openPair({ variant: { autoFailback: "off" } });
  });

  it("serves on the home node first, and on the other one when that daemon stops", async () => {
    expect((await runNamedAct(lab, "cold-start")).reason).toBeUndefined();
    expect((await runNamedAct(lab, "stop")).reason).toBeUndefined();
  });

  it("leaves the group where it is when the home node returns", async () => {
    await lab.node("master").start();
    await joined(lab, "master");
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
  });

  it("moves the group back when the second daemon stops", async () => {
    expect(await lab.node("cluster1").stop()).toBe(0);
    expect(await settledOn(lab, "master")).toBe("master");
  });

  it("moves the group back when the second node's cable is pulled", async () => {
    await lab.node("cluster1").start();
    await joined(lab, "cluster1");
    expect(await settledOn(lab, "master")).toBe("master");
    expect(await lab.node("master").stop()).toBe(0);
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
    await lab.node("master").start();
    await joined(lab, "master");
    expect(await settledOn(lab, "cluster1")).toBe("cluster1");
    await lab.inject({ kind: "pull-cable", node: "cluster1" });
    expect(await settledOn(lab, "master")).toBe("master");
  });

  afterAll(() => lab.close());
});
