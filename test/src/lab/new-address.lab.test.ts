// The first node, which serves and coordinates, gets another address, before or after `systole apply` has named it.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, TWO, YAML_FILE } from "../lab-kit/machine-files.js";

const [FIRST, SECOND] = ["10.10.180.11", "10.10.180.52"];
const PATIENCE = { timeout: 60_000 };

for (const nodes of [THREE, TWO])
  describeInLab(`another address for one of ${nodes.length} nodes`, () => {
    let lab: Lab;

    const readdress = (from: string, to: string) =>
      lab.node("alpha").shell(`ip address del ${from}/24 dev eth0; ip address add ${to}/24 dev eth0`);
    const apply = async (from: string, to: string): Promise<void> => {
      const bravo = lab.node("bravo");
      bravo.write([{ path: YAML_FILE, text: bravo.read(YAML_FILE).replace(from, to) }]);
      await lab.systole("bravo", "apply");
    };
    const expectReported = async (address: string) => {
      await expect
        .poll(async () => (await lab.status("bravo"))?.alerts, PATIENCE)
        .toContainEqual(
          expect.objectContaining({ name: "address-differs", text: expect.stringContaining(address) }),
        );
    };
    const healthy = async (): Promise<void> => {
      for (const name of nodes)
        await expect.poll(() => lab.run(name, "status", "--check"), PATIENCE).toMatchObject({ code: 0 });
    };

    beforeAll(async () => {
      lab = await Lab.open({ nodes });
    }, 240_000);
    afterAll(() => lab.close());

    it("is reported, and applied afterwards", async () => {
      await healthy();
      await readdress(FIRST, SECOND);
      await expectReported(SECOND);
      expect((await lab.run("bravo", "status")).stdout).not.toMatch(/firewall|older Systole/);
      await apply(FIRST, SECOND);
      await healthy();
      expect(lab.node("alpha").read(YAML_FILE)).toContain(SECOND);
    }, 180_000);

    it("is applied first", async () => {
      await apply(SECOND, FIRST);
      await expectReported(SECOND);
      await readdress(SECOND, FIRST);
      await healthy();
    }, 180_000);
  });
