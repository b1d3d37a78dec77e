// The cable of the users' network is pulled while the nodes hear each other on another one.
import { it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { yamlFiles, memberLines, TWO } from "../lab-kit/machine-files.js";

const ADDRESS = "10.10.181.220";
/** So long that no failover in this test can come from it. */
const FILE = `timings: { keepalive: 500ms, deadtime: 120s, initdead: 240s }
${memberLines(TWO)}
groups: { web: { resources: [${ADDRESS}/24/users], prefer: [alpha, bravo], failback: auto } }
`;

const PLUG_IN = ["link add users type veth peer name port", "link set port up", "link set users up"];

describeInLab("an interface of an address", () => {
  it.concurrent.for(["haresources", "placement"])(
    "loses its link, and is made again, with policy %s",
    async (policy, { expect, onTestFinished }) => {
      const lab = await Lab.withFiles({ nodes: TWO, files: yamlFiles(`policy: ${policy}\n${FILE}`) });
      onTestFinished(() => lab.close());
      const ip = (name: string, ...lines: readonly string[]) =>
        lab.node(name).host.must(["ip", "-batch", "-"], lines.join("\n"));
      const holders = () => lab.holdersOf(ADDRESS).join();
      const alerts = async () =>
        (await lab.status("bravo"))?.alerts?.map(
          ({ level, name, text }) => `${level} ${name} ${text.split(" ")[0]}`,
        );
      for (const name of TWO) await ip(name, ...PLUG_IN);
      await lab.start();
      await lab.servedBy("alpha");
      await expect.poll(holders).toBe("alpha");

      await ip("alpha", "link set port down");
      await expect.poll(holders).toBe("bravo");
      await expect.poll(alerts).toEqual(["degraded cannot-serve alpha"]);

      await ip("alpha", "link del users");
      await ip("bravo", "link set port down");
      await expect.poll(alerts).toContain("outage cannot-serve bravo");

      await ip("alpha", ...PLUG_IN);
      await expect.poll(holders).toBe("alpha");
      await ip("bravo", "link set port up");
      await expect.poll(alerts).toEqual([]);
      expect((await lab.status("alpha"))?.groups[0]).not.toHaveProperty("failures");
    },
  );
});
