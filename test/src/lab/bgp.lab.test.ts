// docs/recipes/bgp.md on three nodes in three subnets. The client's host is their router, and reaches the address only by the routes that BIRD learns.
// @module-tag soak
import { afterAll, beforeAll, expect, it } from "vitest";
import { cutsBetween } from "../lab-kit/faults.js";
import type { Host } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";
import { YAML_FILE } from "../lab-kit/machine-files.js";
import { documented, formAsPrinted } from "../lab-kit/page-steps.js";
import { hasProgram } from "../lab-kit/requirements.js";

const SUBNETS = { alpha: "192.0.2", bravo: "198.51.100", charlie: "198.18.0" };
type Name = keyof typeof SUBNETS;
const NAMES = ["alpha", "bravo", "charlie"] as const;
const ADDRESS = "203.0.113.10";
const LONG = { timeout: 240_000 };
const block = (name: string) => `${documented("docs/recipes/bgp.md", name)}\n`;

const ROUTER = `protocol device {}
protocol kernel { ipv4 { export all; }; }
protocol bfd {}
${NAMES.map(
  (name) => `protocol bgp ${name} {
  local as 65000; neighbor ${SUBNETS[name]}.1 as 65001; bfd on; error wait time 1, 10;
  ipv4 { import all; export none; };
}`,
).join("\n")}
`;

/** Its files are in the host's own /run. */
async function startBird(host: Host, text: string): Promise<void> {
  const script =
    "mkdir -p /run/bird && cat > /run/bird/bird.conf && bird -c /run/bird/bird.conf >/dev/null 2>&1";
  await host.must(["sh", "-c", script], text);
}

describeInLab("the guide to BGP", () => {
  let lab: Lab;
  const routes = async () => (await lab.client.run(["birdc", "show", "route", `${ADDRESS}/32`])).stdout;
  /** The nodes that announce the address, and the one whose page the client gets. */
  const served = async () => {
    const announcing = [...(await routes()).matchAll(/unicast \[(\w+)/g)].map(([, name]) => name);
    const { stdout } = await lab.client.run(["curl", "-s", "-m", "1", `http://${ADDRESS}/`]);
    return `${announcing.join()} ${stdout.trim()}`;
  };
  /** Resolves to the one node that announces and serves. */
  const servedByOneBut = async (...others: string[]): Promise<Name> => {
    const wanted = NAMES.filter((name) => !others.includes(name)).map((name) => `${name} ${name}`);
    let last = "";
    await expect.poll(async () => (last = await served()), { timeout: 60_000 }).toBeOneOf(wanted);
    return last.split(" ")[0] as Name;
  };

  beforeAll(async () => {
    expect(hasProgram("bird"), "run `npm run setup -- --comparison`").toBe(true);
    lab = await Lab.withFiles();
    await lab.inject(...cutsBetween(NAMES));
    const sysctls = "cd /proc/sys/net/ipv4 && echo 1 > ip_forward && echo 0 | tee conf/*/send_redirects";
    await lab.client.must(["sh", "-c", sysctls]);
    for (const name of NAMES) {
      const [node, subnet] = [lab.node(name), SUBNETS[name]];
      await lab.client.must(["ip", "address", "add", `${subnet}.254/24`, "dev", "eth0"]);
      const lines = `address flush dev eth0\naddress add ${subnet}.1/24 dev eth0\nroute replace default via ${subnet}.254\n`;
      await node.host.must(["ip", "-batch", "-"], lines);
      node.write([{ path: "/var/www/html/index.html", text: name }]);
      await startBird(node.host, block("bird").replace("192.0.2.254", `${subnet}.254`));
    }
    await startBird(lab.client, ROUTER);
  }, 120_000);
  afterAll(() => lab.close());

  it("makes a cluster of which one node announces the address", LONG, async () => {
    await formAsPrinted(lab, block("init"));
    expect(await servedByOneBut()).toBe("alpha");
  });

  it("moves the address from a node that has lost its session", LONG, async () => {
    const node = lab.node("bravo");
    node.write([
      {
        path: YAML_FILE,
        text: node.read(YAML_FILE).replace(/^sync:|$(?![^])/m, (end) => block("check") + end),
      },
    ]);
    expect(await lab.run("bravo", "apply")).toMatchObject({ code: 0, stderr: "" });
    const first = await servedByOneBut();
    await lab.node(first).host.must(["birdc", "disable", "uplink"]);
    await servedByOneBut(first);
    expect(await lab.systole(first, "status")).toContain("bgp");
    await lab.node(first).host.must(["birdc", "enable", "uplink"]);
  });

  it("moves it in a switchover, from a daemon that hangs, and from a dead machine", LONG, async () => {
    const first = await servedByOneBut();
    await lab.run(first, "node", "standby");
    const second = await servedByOneBut(first);
    expect(await lab.run(first, "node", "online")).toMatchObject({ code: 0 });
    lab.node(second).freeze();
    const third = await servedByOneBut(second);
    lab.node(second).thaw();
    await expect
      .poll(async () => (await lab.run(third, "status", "--json")).stdout, { timeout: 60_000 })
      .not.toContain('"dead"');
    await lab.inject({ kind: "pull-cable", node: await servedByOneBut() });
    await servedByOneBut(third);
  });
});
