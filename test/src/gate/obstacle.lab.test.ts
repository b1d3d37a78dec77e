// The cable of the users' network is pulled while the nodes hear each other on another one.
import { afterEach, expect, it } from "vitest";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { yamlFiles } from "../lab-kit/machine-files.js";
import { openPair } from "../lab-kit/pair.js";

const ADDRESS = "10.10.181.220";
/** So long that no failover in this test can come from it. */
const FILE = `timings: { keepalive: 500ms, deadtime: 120s, initdead: 240s }
nodes:
  master: { address: 10.10.180.221 }
  cluster1: { address: 10.10.180.222 }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups: { web: { resources: [${ADDRESS}/24/users], prefer: [master, cluster1], failback: auto } }
`;

describeInLab("an interface of an address", () => {
  let lab: Lab;
  afterEach(() => lab?.close());

  const ip = (name: NodeName, ...lines: readonly string[]): Promise<string> =>
    lab.node(name).host.must(["ip", "-batch", "-"], lines.join("\n"));
  const PLUG_IN = ["link add users type veth peer name port", "link set port up", "link set users up"];

  async function holders(): Promise<string> {
    const shown = await Promise.all(NODE_NAMES.map((name) => ip(name, "address show")));
    return NODE_NAMES.filter((_, at) => shown[at]?.includes(ADDRESS)).join();
  }

  const alerts = async (): Promise<unknown> =>
    (await statusOf(lab, "cluster1")).alerts?.map(({ level, text }) => `${level}: ${text.split(";")[0]}`);

  it.each(["haresources", "placement"])(
    "loses its link, and is made again, with policy %s",
    async (policy) => {
      const files = yamlFiles(`policy: ${policy}\n${FILE}`);
      lab = await openPair({ files });
      for (const name of NODE_NAMES) {
        for (const file of ["ha.cf", "haresources", "authkeys"]) lab.node(name).remove(`/etc/ha.d/${file}`);
        await ip(name, ...PLUG_IN);
      }
      await Promise.all(NODE_NAMES.map((name) => lab.node(name).start()));
      for (const name of NODE_NAMES) await joined(lab, name);
      await expect.poll(holders).toBe("master");

      await ip("master", "link set port down");
      await expect.poll(holders).toBe("cluster1");
      await expect.poll(alerts).toEqual(["degraded: master cannot serve web: users has no link"]);

      await ip("master", "link del users");
      await ip("cluster1", "link set port down");
      await expect.poll(alerts).toContain("outage: cluster1 runs, but cannot serve web: users has no link");

      await ip("master", ...PLUG_IN);
      await expect.poll(holders).toBe("master");
      await ip("cluster1", "link set port up");
      await expect.poll(alerts).toEqual([]);
      expect((await statusOf(lab, "master")).groups[0]?.failures).toBeUndefined();
    },
  );
});
