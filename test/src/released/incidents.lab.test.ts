// Incidents in a cluster whose first node runs 1.0.0, which knows none.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab/in-lab.js";
import { IncidentLab, MAJORITY } from "../lab/incident-lab.js";
import { programAt, releasedLauncher } from "./released-program.js";

describeInLab("incidents beside 1.0.0", () => {
  it("are reported by the first node that knows them", { timeout: 1_200_000 }, async () => {
    const released = programAt(await releasedLauncher("1.0.0"));
    const cluster = await IncidentLab.open({ names: ["alpha", "bravo", "charlie"], yaml: MAJORITY });
    onTestFinished(() => cluster.lab.close());
    const [alpha, path] = [cluster.lab.node("alpha"), "/etc/ha.d/systole.yaml"];
    alpha.write([{ path, text: alpha.read(path).replace("on: [incident]", "on: [fencing]") }]);
    alpha.become(released);
    await cluster.start();
    await cluster.cutPower("charlie");
    await cluster.untilTold(/charlie is not heard/);
    await cluster.lab.restorePower("charlie");
    await cluster.untilTold(/Resolved/);
    expect(cluster.titles).toEqual(["bravo: charlie is not heard", "bravo: Resolved: charlie is not heard"]);
  });
});
