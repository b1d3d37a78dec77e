// Commands that answer for all nodes wherever they are typed, on three real daemons: status, explain, events, restart, cleanup, doctor and report,
// also while nodes are frozen, dead or stopped.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { findingsOf, resultOf } from "../lab-kit/cluster-commands.js";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { explained, expectInOrder, type JournalEntry, type Step, stepOf } from "../lab-kit/explained.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { formCluster } from "../lab-kit/init-and-join.js";
import { giveClock } from "../lab-kit/lab-node.js";
import { Lab } from "../lab-kit/lab.js";
import { memberLines, THREE, WEB, resourceScript, YAML_FILE, yamlFiles } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";

const NGINX_CONF = "/etc/nginx/nginx.conf";
const SOS = "/usr/lib/python3/dist-packages/sos";
const PATIENCE = { timeout: 60_000, interval: 500 };
/** Four full files of a journal. */
const OLD_ENTRIES = 48_000;

const PASSWORD = "a-password-of-this-test";
const SETTINGS = `logging: { file: /var/log/systole.log }
security: { mode: enforce, readers: nogroup }
`;
const GROUPS = `groups:
  web: { resources: [${WEB}/24/eth0, nginx, shop], prefer: [alpha, bravo], failback: auto }
resources:
  shop: { agent: "heartbeat:shop", arguments: [password=${PASSWORD}] }
`;
/** A careless script, which prints a secret when it fails. */
const SHOP = `#!/bin/sh
case "$2" in
  start) if [ -e /run/expired ]; then echo "the licence of customer-42 has expired, ${PASSWORD}" >&2; exit 1; fi; touch /run/shop ;;
  stop) rm -f /run/shop ;;
  status) if [ -e /run/shop ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

/** bravo has a long journal. Without `byHand`, a whole systole.yaml, `init` and `join` make the cluster. */
async function openLab(byHand?: string): Promise<Lab> {
  const files = [resourceScript("shop", SHOP), ...(byHand === undefined ? [] : yamlFiles(byHand))];
  const lab = await Lab.withFiles({ files });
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
  return lab.prepare(async () => {
    await (byHand === undefined ? formCluster(lab, { settings: SETTINGS, apply: GROUPS }) : lab.start());
    await lab.settled("web alpha", THREE);
  });
}

async function oldEntriesSeenBy(lab: Lab, name: string): Promise<number> {
  const command = `'${process.execPath}' '${LAUNCHER}' events --node bravo --json | grep -c old.entry`;
  return Number((await lab.node(name).host.run(["sh", "-c", command], "", 120_000)).stdout);
}

describeInLab("the whole cluster from any node", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openLab();
  }, 240_000);
  afterAll(() => lab.close());

  const on = (name: string, ...args: readonly string[]) => resultOf(lab.node(name), args);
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
        [process.execPath, LAUNCHER, "events", "--follow", "--since", "10m", "--json"],
        ["ignore", "pipe", "ignore"],
      );
    let followed = "";
    follower.stdout?.on("data", (bytes: Buffer) => (followed += bytes.toString()));
    const seen = (step: Step): readonly Step[] =>
      followed
        .split("\n")
        .slice(0, -1)
        .map((line) => stepOf(JSON.parse(line) as JournalEntry))
        .filter((one) => Object.entries(step).every(([key, value]) => one[key] === value));
    await expect
      .poll(() => seen({ on: "alpha", event: "resource.started", resource: "nginx" }), PATIENCE)
      .not.toEqual([]);
    const before = lab.node("alpha").read("/run/nginx.pid");
    const { code, reason } = await on("charlie", "restart", "nginx");
    expect(code).toBe(0);
    expect(reason).toMatchInlineSnapshot(`"on alpha: nginx was restarted"`);
    expect(lab.node("alpha").read("/run/nginx.pid")).not.toBe(before);
    const restart = { on: "alpha", kind: "restart", name: "nginx", from: "charlie" };
    await expect.poll(() => seen({ ...restart, event: "operator.done" }), PATIENCE).toHaveLength(1);
    expect(seen({ ...restart, event: "operator.requested" })).toHaveLength(1);
    follower.kill("SIGKILL");
  });

  it("shows why a resource failed on another node, and clears failures node by node", async () => {
    await lab.node("alpha").host.must(["touch", "/run/expired"]);
    expect(await on("charlie", "restart", "shop")).toMatchObject({
      code: 1,
      reason: expect.stringContaining("on alpha: shop was stopped"),
    });
    await lab.settled("web bravo", THREE);
    const expired = expect.stringMatching(/the licence of customer-42 has expired/);
    expectInOrder(
      await explained(lab, "charlie", "web"),
      { on: "alpha", event: "resource.start-failed", resource: "shop", reason: expired },
      { on: "bravo", event: "resource.started", resource: "shop" },
    );
    const { code, reason } = await on("charlie", "cleanup", "--node", "bravo");
    expect(code).toBe(0);
    expect(reason).toMatchInlineSnapshot(`"on bravo: the failures of web are cleared"`);
    await expect
      .poll(() => on("charlie", "status"), PATIENCE)
      .toMatchObject({ groups: [{ failures: [{ node: "alpha", reason: expired }] }] });
    await lab.node("alpha").host.must(["rm", "/run/expired"]);
    await lab.systole("charlie", "cleanup", "--node", "ALPHA");
    await lab.settled("web alpha", THREE);
    expect(await on("charlie", "status", "--check", "--node", "bravo")).toMatchObject({
      node: "bravo",
      stable: true,
    });
    for (const command of ["status", "events", "doctor", "cleanup"])
      expect(await lab.run("charlie", command, "--node", "zulu")).toMatchObject({
        code: 1,
        stderr: expect.stringContaining("the cluster has no such node"),
      });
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
    expectInOrder(JSON.parse((await asReader("explain", "web", "--json")).stdout), {
      on: "alpha",
      event: "resource.started",
    });
    await lab.node("charlie").host.must(["mkdir", "-m", "777", "/run/open"]);
    expect((await asReader("report", "/run/open/report.tar.gz")).stderr).toContain("root");
    expect(lab.node("charlie").has("/run/open/report.tar.gz")).toBe(false);
  });

  it("finds a standby's broken nginx, and files that differ", async () => {
    lab.node("bravo").write([
      { path: NGINX_CONF, text: nginxConf().replace("listen 80;", "lissten 80;") },
      { path: "/var/www/only-here", text: "" },
    ]);
    const found = await findingsOf(lab.node("alpha"), "--compare", "/var/www");
    for (const finding of [
      { name: "resource-unfit", node: "bravo", about: ["nginx"], text: expect.stringContaining('"lissten"') },
      {
        name: "files-differ",
        about: ["web"],
        text: expect.stringContaining(`${NGINX_CONF} (differs between alpha and bravo)`),
      },
      {
        name: "files-differ",
        text: expect.stringContaining("/var/www/only-here (on bravo, but not on alpha)"),
      },
    ])
      expect(found).toContainEqual(expect.objectContaining(finding));
    lab.node("bravo").write([{ path: NGINX_CONF, text: nginxConf() }]);
    // The daemon of bravo may have found the fault too, and reports it until its next check.
    const findings = async () => JSON.stringify(await findingsOf(lab.node("alpha")));
    await expect.poll(findings, PATIENCE).not.toContain("cannot-serve");
    expect(await findings()).not.toMatch(/nginx|clocks-differ/);
  });

  it("writes a report of all nodes without secrets", async () => {
    expect(await on("charlie", "report", "/var/log/all.tar.gz", "--mask", "customer-\\d+")).toMatchObject({
      code: 0,
      nodes: ["charlie", "alpha", "bravo"],
      unanswered: [],
    });
    expect(statSync(lab.node("charlie").outside("/var/log/all.tar.gz")).mode & 0o777).toBe(0o600);
    expect(lab.node("alpha").read(YAML_FILE)).toContain(PASSWORD);
    expect(lab.node("alpha").read("/var/log/systole.log")).toContain("customer-42");
    expect(tar("all", "-xzOf").match(new RegExp(`${PASSWORD}|customer-42`))?.[0]).toBeUndefined();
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
    expect(await on("charlie", "status")).toMatchObject({ unanswered: [{ node: "bravo" }] });
    await lab.inject({ kind: "power-off", node: "bravo" });
    await expect
      .poll(() => explained(lab, "charlie", "web"), PATIENCE)
      .toMatchObject({ unanswered: [{ node: "bravo", code: "dead" }] });
    expect(await on("charlie", "cleanup")).toMatchObject({
      code: 0,
      reason: expect.stringContaining("except bravo (not heard)"),
    });
  });

  it("finds a clock that is wrong", async () => {
    const node = lab.node("bravo");
    giveClock(node);
    node.setClock(90_000);
    await lab.inject({ kind: "start", node: "bravo" });
    await lab.settled("web alpha", THREE);
    expect(await findingsOf(lab.node("alpha"))).toContainEqual(
      expect.objectContaining({
        name: "clocks-differ",
        about: ["bravo", expect.any(String)],
        text: expect.stringMatching(/ (89|90|91) s /),
      }),
    );
  });

  it("reports on this machine while its daemon is stopped", async () => {
    await lab.node("charlie").stop();
    expect(await on("charlie", "report", "/var/log/down.tar.gz")).toMatchObject({
      code: 0,
      nodes: ["charlie"],
      unanswered: [{ node: "alpha" }, { node: "bravo" }],
    });
    expect(tar("down", "-xzOf", "events.txt")).toContain("charlie was stopped");
  });
});

describeInLab("with membership swim", () => {
  it("a long journal arrives whole", async () => {
    // With swim, nodes cannot join a running cluster.
    const swim = "preset: vm\nmembership: swim\nplugins: [{ use: membership-swim }]";
    const lab = await openLab([swim, memberLines(THREE), GROUPS].join("\n"));
    try {
      expect(await oldEntriesSeenBy(lab, "charlie")).toBe(OLD_ENTRIES);
    } finally {
      await lab.close();
    }
  });
});
