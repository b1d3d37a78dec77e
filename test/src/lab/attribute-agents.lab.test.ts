// Debian's unmodified agents that write attributes, on two real daemons: what they measure on one node is seen on the other.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab, PATIENCE_MS } from "./in-lab.js";
import { PlacementLab } from "./placement-lab.js";

const NODES = { alpha: "10.10.180.221", bravo: "10.10.180.222" };
const NAMES = ["alpha", "bravo"] as const;
const PROGRAMS = "/run/systole/pacemaker";
const PATIENCE = { timeout: 3 * PATIENCE_MS, interval: 500 };

/** Each agent with its parameters, and the attribute that it must have written on alpha. */
const AGENTS = [
  ["pacemaker:ping", "host_list: 192.0.2.1, multiplier: 100, dampen: 1s, attempts: 1", "pingd", /^100$/],
  ["pacemaker:HealthCPU", "yellow_limit: 0, red_limit: 0", "#health-cpu", /^green$/],
  ["pacemaker:HealthIOWait", "yellow_limit: 101, red_limit: 101", "#health-iowait", /^green$/],
  ["pacemaker:SysInfo", "", "cpu_cores", /^\d+$/],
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

const CONFIGURATION = `cluster: attributes
timings: { keepalive: 500ms, deadtime: 10s, initdead: 20s }
nodes: { alpha: { address: ${NODES.alpha} }, bravo: { address: ${NODES.bravo} } }
media: [{ unicast: { interface: eth0 } }]
authentication: { method: sha1, key: { file: cluster.key } }
defaults: { monitor: { every: 5s } }
groups:
${AGENTS.map(([agent]) => `  ${nameOf(agent)}: { resources: [${nameOf(agent)}], clone: {} }`).join("\n")}
resources:
${AGENTS.map(([agent, parameters]) => `  ${nameOf(agent)}: { agent: "ocf:${agent}", parameters: { ${parameters} } }`).join("\n")}
`;

describeInLab("agents that write attributes", () => {
  let lab: PlacementLab<keyof typeof NODES>;
  const shell = (name: keyof typeof NODES, line: string) => lab.node(name).host.must(["sh", "-ec", line]);
  const seenOnBravo = async (attribute: string): Promise<string> =>
    (await shell("bravo", `${PROGRAMS}/crm_attribute -N alpha -l reboot -n '${attribute}' -q || :`)).trim();

  beforeAll(async () => {
    const files = [
      { path: "/etc/ha.d/systole.yaml", text: CONFIGURATION },
      { path: "/etc/ha.d/cluster.key", text: "a-key-of-this-test\n", mode: 0o600 },
    ];
    lab = await PlacementLab.open({ nodes: NODES, files, held: [] });
    for (const name of NAMES) {
      await shell(name, "ip link add probed up type veth peer name far; ip link set far up");
      await shell(name, "ip address add 192.0.2.1/32 dev lo");
    }
    await Promise.all(NAMES.map((name) => lab.node(name).start()));
  });
  afterAll(() => lab.close());

  it.each(AGENTS)("%s writes its attribute", async (_agent, _parameters, attribute, value) => {
    await expect.poll(() => seenOnBravo(attribute), PATIENCE).toMatch(value);
  });

  it("follow a lost host and a lost link", async () => {
    await shell("alpha", "ip address del 192.0.2.1/32 dev lo; ip link set far down");
    await expect.poll(() => seenOnBravo("pingd"), PATIENCE).toBe("0");
    await expect.poll(() => seenOnBravo("ethmonitor-probed"), PATIENCE).toBe("0");
  });

  it("have made no call that is not supported, which the status of every node would show", async () => {
    const calls = async () => (await lab.run("bravo", "status")).stdout.match(/has called `\w+/g);
    expect(await calls()).toBeNull();
    await shell("alpha", `! ${PROGRAMS}/crm_simulate -Ls`);
    await expect.poll(calls, PATIENCE).toEqual(["has called `crm_simulate"]);
  });
});
