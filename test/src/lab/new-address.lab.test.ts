// The sockets of a running daemon follow another address of its machine. test/src/daemons/apply-settings.long.sim.test.ts has the protocol.
// @module-tag soak
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, YAML_FILE } from "../lab-kit/machine-files.js";

const [FIRST, SECOND] = ["10.10.180.11", "10.10.180.52"];
const PATIENCE = { timeout: 60_000 };

describeInLab("another address for the node that serves", () => {
  it("is reported, and applied afterwards", async () => {
    const lab = await Lab.open({ nodes: TWO });
    onTestFinished(() => lab.close());
    await lab
      .node("alpha")
      .shell(`ip address del ${FIRST}/24 dev eth0; ip address add ${SECOND}/24 dev eth0`);
    const alert = expect.objectContaining({ name: "address-differs", text: expect.stringContaining(SECOND) });
    await expect.poll(async () => (await lab.status("bravo"))?.alerts, PATIENCE).toContainEqual(alert);
    const bravo = lab.node("bravo");
    bravo.write([{ path: YAML_FILE, text: bravo.read(YAML_FILE).replace(FIRST, SECOND) }]);
    await lab.systole("bravo", "apply");
    for (const name of TWO)
      await expect.poll(() => lab.run(name, "status", "--check"), PATIENCE).toMatchObject({ code: 0 });
  });
});
