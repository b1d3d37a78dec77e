// Incidents in a cluster whose first node runs 1.0.0, which knows none.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { openIncidentLab, untilTold, titlesIn } from "../lab-kit/incidents.js";
import type { Lab } from "../lab-kit/lab.js";
import { YAML_FILE, THREE } from "../lab-kit/machine-files.js";
import { programAt, releasedLauncher } from "./released-program.js";

describeInLab("incidents beside 1.0.0", () => {
  it("are reported by the first node that knows them", { timeout: 1_200_000 }, async () => {
    const released = programAt(await releasedLauncher("1.0.0"));
    const prepare = (opened: Lab): void => {
      const alpha = opened.node("alpha");
      alpha.write([
        { path: YAML_FILE, text: alpha.read(YAML_FILE).replace("on: [incident]", "on: [fencing]") },
      ]);
      alpha.become(released);
    };
    const byHand = "plugins: [{ use: quorum-majority }]\nquorum: [majority]\nisolation: release";
    const lab = await openIncidentLab({ names: THREE, byHand, prepare });
    onTestFinished(() => lab.close());
    await lab.inject({ kind: "power-off", node: "charlie" });
    await untilTold(lab, /charlie is not heard/);
    await lab.inject({ kind: "start", node: "charlie" });
    await untilTold(lab, /Resolved/);
    expect(titlesIn(lab)).toEqual(["bravo: charlie is not heard", "bravo: Resolved: charlie is not heard"]);
  });
});
