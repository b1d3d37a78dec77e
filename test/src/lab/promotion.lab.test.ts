// Two real daemons with an agent of Pacemaker's: one copy is promoted and the address is on its node. The second copy is promoted when that
// node leaves, and a copy that was demoted by hand is promoted again.
import { afterAll, beforeAll, expect, it } from "vitest";
import { NODE_NAMES, type NodeName } from "../lab-kit/cluster-files.js";
import { describeInLab, PATIENCE_MS } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair, reachableHolders } from "../lab-kit/pair.js";

const STATE = "/run/stateful";
const CONFIGURATION = `preset: lan
nodes:
  master: { address: 10.10.180.221 }
  cluster1: { address: 10.10.180.222 }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
groups:
  db: { resources: [store], promotable: {} }
  front: { resources: [10.10.180.220/24/eth0] }
constraints:
  - { together: [db, front], role: promoted }
  - { start: front, after: db, role: promoted }
resources:
  store: { agent: "ocf:pacemaker:Stateful", parameters: { state: ${STATE} }, monitor: { every: 1s } }
logging: { file: /var/log/ha-log }
`;

describeInLab("a clone that is promoted", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openPair({ yaml: CONFIGURATION });
  });
  afterAll(() => lab.close());

  /** The role that the agent has stored on each node, and the nodes that have the address. */
  async function roles(): Promise<Readonly<Record<string, string>>> {
    const said = NODE_NAMES.map(async (name) => {
      const { stdout } = await lab.node(name).host.run(["sh", "-c", `cat ${STATE} 2>/dev/null`]);
      return [name, stdout.trim() || "stopped"] as const;
    });
    return { ...Object.fromEntries(await Promise.all(said)), address: lab.holders.now().join("+") };
  }
  async function untilRoles(expected: Readonly<Record<string, string>>): Promise<void> {
    await expect.poll(roles, { timeout: PATIENCE_MS }).toEqual(expected);
  }
  const other = (name: NodeName): NodeName => (name === "master" ? "cluster1" : "master");

  it("is promoted on one node, with the address, and on the second node when the first one leaves", async () => {
    await lab.start();
    await expect.poll(() => lab.holders.now().length, { timeout: PATIENCE_MS }).toBe(1);
    const [first = "master"] = reachableHolders(lab);
    await untilRoles({ [first]: "Promoted", [other(first)]: "Unpromoted", address: first });
    expect(await lab.node(first).stop()).toBe(0);
    await untilRoles({ [first]: "stopped", [other(first)]: "Promoted", address: other(first) });
  });

  it("is promoted again after it was demoted by hand", async () => {
    const [leader = "master"] = reachableHolders(lab);
    await lab.node(leader).host.must(["sh", "-c", `echo Unpromoted > ${STATE}`]);
    await untilRoles({ [leader]: "Promoted", [other(leader)]: "stopped", address: leader });
    expect(lab.node(leader).read("/var/log/ha-log")).toContain("resource.role-changed");
  });
});
