// Debian's unmodified agents that write attributes, on two real daemons: what they measure on one node is seen on the other.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab, PATIENCE_MS } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";

const PROGRAMS = "/run/systole/pacemaker";
const PATIENCE = { timeout: 3 * PATIENCE_MS, interval: 500 };

/** Each agent with its parameters, and the attribute that it must have written on alpha. */
const AGENTS = [
  ["pacemaker:ping", "host_list: 192.0.2.1, multiplier: 100, dampen: 1s, attempts: 1", "pingd", /^100$/],
  ["pacemaker:HealthCPU", "yellow_limit: 0, red_limit: 0", "#health-cpu", /^green$/],
  ["pacemaker:HealthIOWait", "yellow_limit: 101, red_limit: 101", "#health-iowait", /^green$/],
  // Its validate-all fails without this parameter, and `apply` then refuses it.
  ["pacemaker:SysInfo", "min_disk_free: 1M", "cpu_cores", /^\d+$/],
  ["pacemaker:attribute", "name: marked, active_value: here", "marked", /^here$/],
  ["pacemaker:ifspeed", "iface: eth0, dampen: 0", "ifspeed", /^\d+$/],
  ["heartbeat:SysInfo", "", "arch", /^\w+$/],
  [
    "heartbeat:ethmonitor",
    "interface: probed, link_status_only: true, repeat_count: 1",
    "ethmonitor-probed",
    /^1$/,
  ],
  // /dev/null is not a disk, so the agent's read fails.
  ["heartbeat:storage-mon", "drives: /dev/null", "#health-heartbeat-storage-mon", /^red$/],
] as const;

const nameOf = (agent: string): string => agent.replace(":", "-");

const CONFIGURATION = `defaults: { monitor: { every: 5s } }
groups:
${AGENTS.map(([agent]) => `  ${nameOf(agent)}: { resources: [${nameOf(agent)}], clone: {} }`).join("\n")}
resources:
${AGENTS.map(([agent, parameters]) => `  ${nameOf(agent)}: { agent: "ocf:${agent}", parameters: { ${parameters} } }`).join("\n")}
`;

describeInLab("agents that write attributes", () => {
  let lab: Lab;

  const seenOnBravo = async (attribute: string): Promise<string> =>
    (
      await lab.node("bravo").shell(`${PROGRAMS}/crm_attribute -N alpha -l reboot -n '${attribute}' -q || :`)
    ).trim();

  beforeAll(async () => {
    lab = await Lab.withFiles({ nodes: TWO });
    for (const name of TWO) {
      await lab.node(name).shell("ip link add probed up type veth peer name far; ip link set far up");
      await lab.node(name).shell("ip address add 192.0.2.1/32 dev lo");
    }
    await formCluster(lab, { init: ["--address", WEB, "--preset", "cloud"], apply: CONFIGURATION });
  });
  afterAll(() => lab.close());

  it.each(AGENTS)("%s writes its attribute", async (_agent, _parameters, attribute, value) => {
    await expect.poll(() => seenOnBravo(attribute), PATIENCE).toMatch(value);
  });

  it("follow a lost host and a lost link", async () => {
    await lab.node("alpha").shell("ip address del 192.0.2.1/32 dev lo; ip link set far down");
    await expect.poll(() => seenOnBravo("pingd"), PATIENCE).toBe("0");
    await expect.poll(() => seenOnBravo("ethmonitor-probed"), PATIENCE).toBe("0");
  });

  it("have made no call that is not supported, which the status of every node would show", async () => {
    const calls = async () => (await lab.run("bravo", "status")).stdout.match(/has called `\w+/g);
    expect(await calls()).toBeNull();
    await lab.node("alpha").shell(`! ${PROGRAMS}/crm_simulate -Ls`);
    await expect.poll(calls, PATIENCE).toEqual(["has called `crm_simulate"]);
  });
});
