// Peers ask the address as a client would. Two nodes are the harder case, because the former node cannot ask while it drains.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";

const LONG = { timeout: 180_000 };
const SOON = { timeout: 90_000, interval: 500 };
const nginx = (...listens: string[]) => ({
  path: "/etc/nginx/nginx.conf",
  text: `pid /run/nginx.pid;\nevents {}\nhttp { access_log off; server { ${listens.map((one) => `listen ${one};`).join(" ")} return 200 "this is $hostname!\\n"; } }\n`,
});
const firewall = (verdict: string): string =>
  `nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }; add rule inet own in iifname eth0 tcp dport { 80, 81 } ${verdict}'`;
const FIREWALL = firewall("drop");

describeInLab("the address of a group", () => {
  let lab: Lab;

  const problems = async () => (await lab.status("alpha", { peers: true }))?.alerts?.map(({ name }) => name);
  const wishes = async () => JSON.parse(await lab.systole("alpha", "status", "--json")).record;
  async function expectBackOnAlpha(): Promise<void> {
    await expect.poll(() => lab.holdersOf(WEB), SOON).toEqual(["alpha"]);
    await expect.poll(problems, SOON).toEqual([]);
    const { wishes: all, modes } = await wishes();
    expect([all, modes]).toEqual([[], {}]);
  }

  beforeAll(async () => {
    lab = await Lab.open({
      nodes: TWO,
      init: ["--address", WEB, "--service", "nginx"],
      files: [nginx("80", "81")],
    });
    // A test gives bravo a file of its own.
    editConfiguration(lab.node("alpha"), "sync: {}");
    await lab.systole("alpha", "apply");
  }, 240_000);
  afterAll(() => lab.close());

  it("has a warm standby, whose closed port is a problem before a failover", LONG, async () => {
    await lab.node("bravo").shell(FIREWALL);
    // The serving node looks again when a resource has started.
    await lab.systole("alpha", "restart", "nginx");
    await expect.poll(problems, SOON).toEqual(["warm-unreachable"]);
    await lab.node("bravo").shell("nft delete table inet own");
    await expect.poll(problems, SOON).toEqual([]);
  });

  it.each(["reject", "reject with tcp reset"])(
    "has a standby whose `%s` doctor finds",
    LONG,
    async (verdict) => {
      await lab.node("bravo").shell(firewall(verdict));
      const { findings } = JSON.parse((await lab.run("alpha", "doctor", "--json")).stdout);
      await lab.node("bravo").shell("nft delete table inet own");
      // The status may have noticed it first.
      expect(findings).toContainEqual(
        expect.objectContaining({ name: expect.stringMatching(/^(port-blocked|warm-unreachable)$/) }),
      );
      await expect.poll(problems, SOON).toEqual([]);
    },
  );

  it("is probed by a node that tells ICMP from the reset of a closed port", LONG, async () => {
    const module = new URL("../../../daemon/dist/linux/syn-probe.js", import.meta.url).href;
    const script = `const { probe } = await import("${module}"), keep = setTimeout(() => {}, 9000);
      console.log(await probe("127.0.0.1", 82), await probe("127.0.0.1", 83), await probe("::1", 82), await probe("::1", 83));
      clearTimeout(keep);`;
    const bravo = lab.node("bravo");
    await bravo.shell(`${FIREWALL}; nft add rule inet own in tcp dport 83 reject`);
    const results = await bravo.shell(`${process.execPath} --input-type=module -e '${script}'`);
    await bravo.shell("nft delete table inet own");
    expect(results.trim()).toBe("refused rejected refused rejected");
  });

  it("is probed without a connection that the service could log", LONG, async () => {
    const accepted = () =>
      lab.node("alpha").shell("nstat -asz TcpPassiveOpens TcpOutSegs | awk '/Tcp/ { print $2 }'");
    const [opens, segments] = (await accepted()).trim().split("\n");
    await lab.systole("bravo", "move", "web", "alpha");
    await lab.systole("bravo", "clear", "web");
    const after = (await accepted()).trim().split("\n");
    expect([after[0] === opens, after[1] === segments]).toEqual([true, false]);
  });

  it(
    "goes back from a node that listens only on the loopback interface",
    { ...LONG, tags: "soak" },
    async () => {
      lab.node("bravo").write([nginx("127.0.0.1:80")]);
      expect(await lab.run("alpha", "move", "web", "bravo")).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("listens only on 127.0.0.1:80"),
      });
      await expectBackOnAlpha();
    },
  );

  it("is not stopped when it becomes unreachable", LONG, async () => {
    await lab.node("alpha").shell(FIREWALL);
    await expect.poll(problems, SOON).toEqual(["group-unreachable"]);
    expect(lab.holdersOf(WEB)).toEqual(["alpha"]);
  });
});
