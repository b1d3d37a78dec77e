// Two real daemons with an agent of Pacemaker's: one copy is promoted and the address is on its node. The second copy is promoted when that
// node leaves, and a copy that was demoted by hand is promoted again.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab, PATIENCE_MS } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";

const STATE = "/run/stateful";
const GROUPS = `groups:
  db: { resources: [store], promotable: {} }
  web: { resources: [${WEB}/24/eth0] }
constraints:
  - { together: [db, web], role: promoted }
  - { start: web, after: db, role: promoted }
resources:
  store: { agent: "ocf:pacemaker:Stateful", parameters: { state: ${STATE} }, monitor: { every: 1s } }
`;

describeInLab("a clone that is promoted", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await Lab.open({ nodes: TWO, settings: "logging: { file: /var/log/ha-log }", apply: GROUPS });
  });
  afterAll(() => lab.close());

  /** The role that the agent has stored on each node, and the nodes that have the address. */
  async function roles(): Promise<Readonly<Record<string, string>>> {
    const said = TWO.map(async (name) => {
      const { stdout } = await lab.node(name).host.run(["sh", "-c", `cat ${STATE} 2>/dev/null`]);
      return [name, stdout.trim() || "stopped"] as const;
    });
    return { ...Object.fromEntries(await Promise.all(said)), address: lab.holdersOf(WEB).join("+") };
  }
  async function untilRoles(expected: Readonly<Record<string, string>>): Promise<void> {
    await expect.poll(roles, { timeout: PATIENCE_MS }).toEqual(expected);
  }
  const other = (name: string): string => (name === "alpha" ? "bravo" : "alpha");

  it("is promoted on one node, with the address, and on the second node when the first one leaves", async () => {
    await expect.poll(() => lab.holdersOf(WEB).length, { timeout: PATIENCE_MS }).toBe(1);
    const [first = "alpha"] = lab.holdersOf(WEB);
    await untilRoles({ [first]: "Promoted", [other(first)]: "Unpromoted", address: first });
    expect(await lab.run(first, "stop")).toMatchObject({ code: 0 });
    await untilRoles({ [first]: "stopped", [other(first)]: "Promoted", address: other(first) });
  });

  it("is promoted again after it was demoted by hand", async () => {
    const [leader = "alpha"] = lab.holdersOf(WEB);
    await lab.node(leader).host.must(["sh", "-c", `echo Unpromoted > ${STATE}`]);
    await untilRoles({ [leader]: "Promoted", [other(leader)]: "stopped", address: leader });
    expect(lab.node(leader).read("/var/log/ha-log")).toContain("resource.role-changed");
  });
});
