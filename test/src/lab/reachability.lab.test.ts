// Peers ask the address as a client would. Two nodes are the harder case, because the former node cannot ask while it drains.
import { afterAll, beforeAll, expect, it } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { editConfiguration } from "../lab-kit/init-and-join.js";
import { Lab } from "../lab-kit/lab.js";
import { THREE, TWO, WEB } from "../lab-kit/machine-files.js";
import { pause } from "../lab-kit/wait.js";

const OTHER = "10.10.180.29";
const LONG = { timeout: 180_000 };
const SOON = { timeout: 90_000, interval: 500 };
const nginx = (...listens: string[]) => ({
  path: "/etc/nginx/nginx.conf",
  text: `pid /run/nginx.pid;\nevents {}\nhttp { access_log off; server { ${listens.map((one) => `listen ${one};`).join(" ")} return 200 "this is $hostname!\\n"; } }\n`,
});
const FIREWALL =
  "nft 'add table inet own; add chain inet own in { type filter hook input priority 0; }; add rule inet own in iifname eth0 tcp dport { 80, 81 } drop'";
const NO_FIREWALL = "nft delete table inet own";

for (const nodes of [TWO, THREE])
  describeInLab(`the address of a group of ${nodes.length} nodes`, () => {
    let lab: Lab;

    const problems = async () =>
      (await lab.status("alpha", { peers: true }))?.alerts?.map(({ name }) => name);
    const wishes = async () => JSON.parse(await lab.systole("alpha", "status", "--json")).record;
    async function expectBackOnAlpha(): Promise<void> {
      await expect.poll(() => lab.holdersOf(WEB), SOON).toEqual(["alpha"]);
      await expect.poll(problems, SOON).toEqual([]);
      const { wishes: all, modes } = await wishes();
      expect([all, modes]).toEqual([[], {}]);
    }

    beforeAll(async () => {
      lab = await Lab.open({
        nodes,
        init: ["--address", WEB, "--service", "nginx"],
        files: [nginx("80", "81")],
      });
      // Each test gives bravo a file of its own.
      editConfiguration(lab.node("alpha"), "sync: {}");
      await lab.systole("alpha", "apply");
    }, 240_000);
    afterAll(() => lab.close());

    it("is probed without a connection that the service could log", LONG, async () => {
      const accepted = () =>
        lab.node("alpha").shell("nstat -asz TcpPassiveOpens TcpOutSegs | awk '/Tcp/ { print $2 }'");
      const [opens, segments] = (await accepted()).trim().split("\n");
      await lab.systole("bravo", "move", "web", "alpha");
      await lab.systole("bravo", "clear", "web");
      const after = (await accepted()).trim().split("\n");
      expect([after[0] === opens, after[1] === segments]).toEqual([true, false]);
    });

    it.each([
      ["127.0.0.1:80", "listens only on 127.0.0.1:80"],
      ["8080", "does not listen on 80/tcp, 81/tcp"],
    ])("goes back from a node that listens on %s", LONG, async (listen, words) => {
      lab.node("bravo").write([nginx(listen)]);
      expect(await lab.run("alpha", "move", "web", "bravo")).toMatchObject({
        code: 1,
        stderr: expect.stringContaining(words),
      });
      await expectBackOnAlpha();
    });

    it("goes back from a node whose firewall drops its ports, and stops an update", LONG, async () => {
      lab.node("bravo").write([nginx("80", "81")]);
      const others = nodes.slice(1).map((name) => lab.node(name));
      for (const node of others) await node.shell(FIREWALL);
      const { code, stdout, stderr } = await lab.run(
        "alpha",
        "update",
        "--local",
        "--reboot",
        "never",
        "--",
        "touch",
        "/run/updated",
      );
      expect([code, stdout + stderr]).toEqual([1, expect.stringContaining("firewall")]);
      expect(lab.node("alpha").has("/run/updated")).toBe(false);
      await lab.systole("alpha", "update", "--abandon");
      await expectBackOnAlpha();
      for (const node of others) await node.shell(NO_FIREWALL);
    });

    it("stays on a node that lacks one of its ports, which the status names", LONG, async () => {
      lab.node("bravo").write([nginx("80")]);
      await lab.systole("alpha", "move", "web", "bravo");
      await expect.poll(problems, SOON).toEqual(["group-listens-otherwise"]);
      await lab.systole("alpha", "add", "--group", "other", "--address", OTHER);
      await pause(3000);
      expect(await problems()).toEqual(["group-listens-otherwise"]);
      await lab.systole("alpha", "cleanup", "web");
      await expect.poll(problems, SOON).toEqual([]);
      await lab.systole("alpha", "move", "web", "alpha");
      await lab.systole("alpha", "clear", "web");
      await expectBackOnAlpha();
    });

    it("goes back although another group is moved meanwhile", LONG, async () => {
      lab.node("bravo").write([nginx("127.0.0.1:80")]);
      const moved = lab.run("alpha", "move", "web", "bravo");
      await expect.poll(() => lab.holdersOf(WEB), { ...SOON, interval: 50 }).toContain("bravo");
      await lab.systole("alpha", "move", "other", "bravo");
      expect((await moved).code).toBe(1);
      await lab.systole("alpha", "clear", "other");
      await expectBackOnAlpha();
    });

    it("is not stopped when it becomes unreachable, and can be left unprobed", LONG, async () => {
      await lab.node("alpha").shell(FIREWALL);
      await expect.poll(problems, SOON).toEqual(["group-unreachable"]);
      expect(lab.holdersOf(WEB)).toEqual(["alpha"]);
      editConfiguration(lab.node("bravo"), "reachability: { except: [web] }");
      await lab.systole("bravo", "apply");
      await expectBackOnAlpha();
    });
  });
