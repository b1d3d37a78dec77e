// The walk-through as a test: its six acts on its own three files. The test checks which node answers; `npm run bench:failover` measures
// how fast.
import { existsSync } from "node:fs";
import { afterAll, beforeAll, expect, it } from "vitest";
import { ACTS } from "../lab-kit/acts.js";
import { NODE_NAMES } from "../lab-kit/cluster-files.js";
import { describeInLab, implementationUnderTest, runNamedAct, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair, reachableHolders } from "../lab-kit/pair.js";

const implementation = implementationUnderTest();

describeInLab(`two nodes, one address, nginx: ${implementation}`, () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openPair({ implementation, clientIntervalMs: 20 });
  });

  it("gives the hosts the names and addresses of the walk-through", async () => {
    for (const name of NODE_NAMES) {
      const { host } = lab.node(name);
      expect((await host.must(["uname", "-n"])).trim()).toBe(name);
      const addresses = JSON.parse(
        await host.must(["ip", "-json", "address", "show", "dev", "eth0"]),
      ) as unknown;
      expect(JSON.stringify(addresses)).toContain(name === "master" ? "10.10.180.221" : "10.10.180.222");
    }
    expect(lab.holders.now()).toEqual([]);
  });

  for (const { id, title } of ACTS) {
    it(`${title}`, async () => {
      const result = await runNamedAct(lab, id);
      expect(result.reason).toBeUndefined();
      expect(result.answeredBy.at(-1)).toBe(result.expected);
    });
  }

  it("the address has the label that haresources gives it", async () => {
    const [holder] = reachableHolders(lab);
    const shown = await lab
      .node(holder ?? "master")
      .host.must(["ip", "-oneline", "address", "show", "dev", "eth0"]);
    const line = shown.split("\n").find((text) => text.includes("10.10.180.220/24"));
    expect(line).toContain("eth0:0");
  });

  if (implementation === "systole")
    it("the status of both nodes names the node that has the address", async () => {
      const [holder] = reachableHolders(lab);
      for (const name of NODE_NAMES) {
        const status = await statusOf(lab, name);
        expect(status.node).toBe(name);
        expect(status.groups.map((group) => group.owner)).toEqual([holder]);
      }
    });

  it("the lab leaves no process and no file behind", async () => {
    await expect(lab.close()).resolves.toBeUndefined();
    expect(existsSync(lab.directory)).toBe(false);
  });

  afterAll(() => lab.close());
});
