// Commands that answer for all nodes wherever they are typed, on three real daemons: status, explain, events, restart, cleanup, doctor and report,
// also while nodes are frozen, dead or stopped.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { giveClock } from "../lab-kit/lab-node.js";
import { Lab } from "../lab-kit/lab.js";
import { memberLines, THREE, WEB, SHARED_KEY, yamlFiles, resourceScript } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";

const NGINX_CONF = "/etc/nginx/nginx.conf";
const SOS = "/usr/lib/python3/dist-packages/sos";
const PATIENCE = { timeout: 60_000, interval: 500 };
/** Four full files of a journal. */
const OLD_ENTRIES = 48_000;

const SYSTOLE_YAML = `cluster: shop
preset: vm
policy: placement
${memberLines(THREE)}
logging: { file: /var/log/systole.log }
security: { readers: nogroup }
groups:
  web: { resources: [${WEB}/24/eth0, nginx, shop], prefer: [alpha, bravo], failback: auto }
`;
/** A careless script, which prints a secret when it fails. */
const SHOP = `#!/bin/sh
case "$1" in
  start) if [ -e /run/expired ]; then echo "the licence of customer-42 has expired, ${SHARED_KEY}" >&2; exit 1; fi; touch /run/shop ;;
  stop) rm -f /run/shop ;;
  status) if [ -e /run/shop ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

function openLab(settings = ""): Promise<Lab> {
  const files = [...yamlFiles(SYSTOLE_YAML + settings), resourceScript("shop", SHOP)];
  return Lab.withFiles({ files });
}

/** Starts all daemons, that of bravo with a long journal. */
async function start(lab: Lab): Promise<void> {
  const lines = Array.from({ length: OLD_ENTRIES }, (_, at) => {
    const time = new Date(Date.now() - 86_400_000 + at * 1000).toISOString();
    const fields = { reason: crypto.randomUUID() };
    return `${JSON.stringify({ seq: at + 1, time, node: "bravo", level: "info", name: "old.entry", fields })}\n`;
  });
  for (const age of [4, 3, 2, 1])
    lab.node("bravo").write([
      {
        path: `/var/lib/systole/journal/journal.${age}.jsonl`,
        text: lines.splice(0, OLD_ENTRIES / 4).join(""),
      },
    ]);
  await lab.start();
  await lab.settled("web alpha", THREE);
}

async function oldEntriesSeenBy(lab: Lab, name: string): Promise<number> {
  const command = `'${process.execPath}' '${LAUNCHER}' events --node bravo --json | grep -c old.entry`;
  return Number((await lab.node(name).host.run(["sh", "-c", command], "", 120_000)).stdout);
}

describeInLab("the whole cluster from any node", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openLab();
    await start(lab);
  });
  afterAll(() => lab.close());

  /** Both outputs on one line. */
  async function said(name: string, ...args: readonly string[]): Promise<string> {
    const { stdout, stderr } = await lab.run(name, ...args);
    return (stdout + stderr).replaceAll(/\s+/g, " ");
  }
  const tar = (name: string, flags: string, ...files: readonly string[]): string =>
    execFileSync(
      "tar",
      [
        flags,
        lab.node("charlie").outside(`/var/log/${name}.tar.gz`),
        ...files.map((file) => `${name}/${file}`),
      ],
      { encoding: "utf8", maxBuffer: 2 ** 26 },
    );

  it("fetches a long journal whole, and no status message is late", async () => {
    expect(await oldEntriesSeenBy(lab, "charlie")).toBe(OLD_ENTRIES);
    for (const name of THREE) expect(JSON.stringify(await lab.status(name))).not.toContain('"late":');
  });

  it("restarts a resource where it runs, and a follower on a third node sees it once", async () => {
    const follower = lab
      .node("bravo")
      .host.spawn(
        [process.execPath, LAUNCHER, "events", "--follow", "--since", "10m"],
        ["ignore", "pipe", "ignore"],
      );
    let followed = "";
    follower.stdout?.on("data", (bytes: Buffer) => (followed += bytes.toString()));
    await expect.poll(() => followed, PATIENCE).toContain("alpha has started nginx");
    const before = lab.node("alpha").read("/run/nginx.pid");
    expect(await said("charlie", "restart", "nginx")).toBe("on alpha: nginx was restarted ");
    expect(lab.node("alpha").read("/run/nginx.pid")).not.toBe(before);
    await expect.poll(() => followed, PATIENCE).toContain("alpha has finished restart");
    expect(followed.split("command from charlie: restart nginx")).toHaveLength(2);
    follower.kill("SIGKILL");
  });

  it("shows why a resource failed on another node, and clears failures node by node", async () => {
    await lab.node("alpha").host.must(["touch", "/run/expired"]);
    expect(await said("charlie", "restart", "shop")).toContain("on alpha: shop was stopped");
    await lab.settled("web bravo", THREE);
    const remembered = /failed [\w ]+ on alpha \(shop: [^)]*has expired/;
    expect(await said("charlie", "explain", "web")).toMatch(
      /alpha [^→]*shop[^→]*has expired.*bravo has started shop/,
    );
    expect(await said("charlie", "cleanup", "--node", "bravo")).toContain(
      "on bravo: the failures of web are cleared",
    );
    await expect.poll(() => said("charlie", "status"), PATIENCE).toMatch(remembered);
    await lab.node("alpha").host.must(["rm", "/run/expired"]);
    await said("charlie", "cleanup", "--node", "ALPHA");
    await lab.settled("web alpha", THREE);
    expect(await said("charlie", "status", "--check", "--node", "bravo")).toMatch(/^bravo is stable/);
    for (const command of ["status", "events", "doctor", "cleanup"])
      expect(await said("charlie", command, "--node", "zulu")).toContain("the cluster has no such node");
  });

  it("lets a reader explain, but not report", async () => {
    const asReader = (...args: readonly string[]) =>
      lab
        .node("charlie")
        .host.run(
          [
            "setpriv",
            "--reuid=nobody",
            "--regid=nogroup",
            "--clear-groups",
            process.execPath,
            LAUNCHER,
            ...args,
          ],
          "",
          60_000,
        );
    expect((await asReader("explain", "web")).stdout).toContain("alpha has started");
    await lab.node("charlie").host.must(["mkdir", "-m", "777", "/run/open"]);
    expect((await asReader("report", "/run/open/report.tar.gz")).stderr).toContain("root");
    expect(lab.node("charlie").has("/run/open/report.tar.gz")).toBe(false);
  });

  it("finds a standby's broken nginx, and files that differ", async () => {
    lab.node("bravo").write([
      { path: NGINX_CONF, text: nginxConf().replace("listen 80;", "lissten 80;") },
      { path: "/var/www/only-here", text: "" },
    ]);
    const found = await said("alpha", "doctor", "--compare", "/var/www");
    expect(found).toMatch(/On bravo ! nginx cannot run on this node: .*"lissten"/);
    expect(found).toContain(`${NGINX_CONF} (differs between alpha and bravo)`);
    expect(found).toContain("/var/www/only-here (on bravo, but not on alpha)");
    lab.node("bravo").write([{ path: NGINX_CONF, text: nginxConf() }]);
    expect(await said("alpha", "doctor")).not.toMatch(/nginx|ahead of/);
  });

  it("writes a report of all nodes without secrets", async () => {
    expect(await said("charlie", "report", "/var/log/all.tar.gz", "--mask", "customer-\\d+")).toContain(
      "the report of charlie, alpha, bravo",
    );
    expect(statSync(lab.node("charlie").outside("/var/log/all.tar.gz")).mode & 0o777).toBe(0o600);
    expect(lab.node("alpha").read("/var/log/systole.log")).toContain(SHARED_KEY);
    expect(tar("all", "-xzOf").match(new RegExp(`${SHARED_KEY}|customer-42`))?.[0]).toBeUndefined();
    expect(tar("all", "-xzOf", "nodes/alpha/logs/logfile.log")).toContain(
      "the licence of *** has expired, ***",
    );
    expect(tar("all", "-xzOf", "nodes/alpha/network/interfaces.txt")).toContain(WEB);
    expect(tar("all", "-xzOf", "nodes/bravo/machine.json")).toMatch(/"nginx[\w-]*": "\d/);
    expect(tar("all", "-xzOf", "moves.txt")).toContain("bravo has started shop");
  });

  it("reports through the plug-in for sos", async () => {
    if (!existsSync(SOS)) throw new Error("sos is missing; run `npm run setup -- --comparison`");
    const node = lab.node("alpha");
    node.write([
      {
        path: "/var/www/bin/systole",
        text: `#!/bin/sh\nexec '${process.execPath}' '${LAUNCHER}' "$@"\n`,
        mode: 0o755,
      },
    ]);
    // The host has mounts of its own, so the machine's directories stay as they are.
    const plugins = `${SOS}/report/plugins`;
    cpSync(`${plugins}/__init__.py`, node.outside("/var/www/plugins/__init__.py"));
    cpSync(
      fileURLToPath(new URL("../../../packaging/sos/systole.py", import.meta.url)),
      node.outside("/var/www/plugins/systole.py"),
    );
    await node.host.must(["mount", "--bind", "/var/www/plugins", plugins]);
    await node.host.must(["mount", "--bind", "/var/www/bin", "/usr/local/sbin"]);
    const script =
      "sos report --batch --build -o systole --since 20200101 --tmp-dir /var/log && cat /var/log/sosreport-*/sos_commands/systole/report/summary.txt";
    const { stdout, stderr } = await node.host.run(["sh", "-c", script], "", 120_000);
    expect(stdout + stderr).toMatch(/Report of alpha\nfrom 20(19|20)/);
  });

  it("names a node that is frozen, and then dead", async () => {
    lab.node("bravo").freeze();
    expect(await said("charlie", "status", "--json")).toMatch(/"unanswered": \[[^\]]*"node": "bravo"/);
    await lab.inject({ kind: "power-off", node: "bravo" });
    await expect
      .poll(() => said("charlie", "explain", "web"), PATIENCE)
      .toContain("no answer from bravo: the node is dead");
    expect(await said("charlie", "cleanup")).toContain("except bravo (not heard)");
  });

  it("finds a clock that is wrong", async () => {
    const node = lab.node("bravo");
    giveClock(node);
    node.setClock(90_000);
    await lab.inject({ kind: "start", node: "bravo" });
    await lab.settled("web alpha", THREE);
    expect(await said("alpha", "doctor")).toMatch(/the clock of bravo is (89|90|91) s ahead/);
  });

  it("reports on this machine while its daemon is stopped", async () => {
    await lab.node("charlie").stop();
    expect(await said("charlie", "report", "/var/log/down.tar.gz")).toContain("no answer from alpha, bravo");
    expect(tar("down", "-xzOf", "events.txt")).toContain("charlie was stopped");
  });
});

describeInLab("with membership swim", () => {
  it("a long journal arrives whole", async () => {
    const lab = await openLab("membership: swim\nplugins: [{ use: membership-swim }]\n");
    try {
      await start(lab);
      expect(await oldEntriesSeenBy(lab, "charlie")).toBe(OLD_ENTRIES);
    } finally {
      await lab.close();
    }
  });
});
