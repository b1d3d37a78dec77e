// PostgreSQL on two machines fails over by the vote of an arbiter, which has no copy.
// @module-tag soak
import { expect, it, onTestFinished } from "vitest";
import { addArbiter } from "../hosts/function-node/deployed-arbiter.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { NativeLab } from "./native-lab.js";

describeInLab("PostgreSQL with an arbiter", () => {
  it("has two copies, and loses no acknowledged row with its primary", { timeout: 600_000 }, async () => {
    const native = await NativeLab.open({ nodes: ["alpha", "bravo"] });
    const { lab } = native;
    onTestFinished(() => lab.close());
    await addArbiter(lab, "workers");
    const primary = await native.whole();
    expect((await native.view("alpha"))?.copies.map(({ node }) => node)).toEqual(lab.names);
    await lab.until("no problem", async () => (await lab.status("bravo"))?.alerts?.length === 0);
    native.write();
    await native.writesAgain();
    await lab.inject({ kind: "power-off", node: primary.name });
    await native.until("another primary", () => ![undefined, primary].includes(native.primary()));
    await native.writesAgain();
    expect(await native.lostRows()).toEqual([]);
  });
});
