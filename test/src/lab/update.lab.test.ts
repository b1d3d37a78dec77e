// `systole update` on real daemons with nginx, whose hosts reboot.
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, beforeEach, expect, it, vi } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { LastingConnections } from "../lab-kit/lasting-connections.js";
import { THREE, TWO, WEB } from "../lab-kit/machine-files.js";
import {
  program,
  type RebootOptions,
  openWithReboots,
  joinedThree,
  HEARTBEAT_PAIR,
} from "../lab-kit/reboots.js";
import { monotonicMs, pause } from "../lab-kit/wait.js";

vi.setConfig({ testTimeout: 480_000 });

/** A connection counts as cut after this silence. In the minutes of an update, a busy machine can hold nginx up for a second. */
const SILENT_MS = 3000;
const RUNS = "/var/log/runs";
/** Records each run, and ends nginx as the upgrade of its package would. */
const UPGRADE = program(
  "upgrade",
  `echo "$SYSTOLE_NODE" >> ${RUNS}
[ ! -s /run/nginx.pid ] || nginx -s stop
[ ! -e /run/broken ] || { echo "E: no space left" >&2; exit 100; }
[ "$1" != kernel ] || touch /run/reboot-required`,
);
const inCheckout = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));

let lab: Lab;
const update = (name: string, ...args: readonly string[]) => resultOf(lab.node(name), ["update", ...args]);
/** The hosts that were rebooted, in order. */
const reboots: string[] = [];
/** False: a host stays off after its shutdown. */
let boots = true;
const runs = (names: readonly string[]): string =>
  names
    .map((name) => lab.node(name).read(RUNS))
    .join("")
    .trim()
    .replaceAll("\n", " ");

function withCluster(options: RebootOptions): void {
  const files = [...(options.files ?? []), UPGRADE];
  const onReboot = (node: string): boolean => (reboots.push(node), boots);
  beforeAll(async () => void (lab = await openWithReboots({ ...options, files, onReboot })));
  beforeEach(() => {
    [reboots.length, boots] = [0, true];
    for (const node of lab.nodes) node.remove(RUNS);
  });
  afterAll(() => lab.close());
}

/** What users lose during `work`: requests on new connections, downloads, and a kept connection. */
async function lossesDuring(work: () => Promise<void>): Promise<readonly unknown[]> {
  const attempts = lab.askAlways(WEB);
  const lasting = LastingConnections.from(lab.client, WEB, { silentMs: SILENT_MS });
  try {
    await lab.until("the first answers", () => attempts.length > 100);
    await lasting.downloadAgain();
    await work();
    await pause(SILENT_MS);
  } finally {
    lasting.close();
    lab.stopAsking();
  }
  process.stdout.write(`${attempts.length} requests\n`);
  expect(attempts.some(({ answeredBy }) => answeredBy === "bravo")).toBe(true);
  return [
    ...attempts.filter(({ answeredBy }) => answeredBy === undefined),
    ...lasting.cutBetween(0, monotonicMs()),
  ];
}

describeInLab("an update of three nodes with placement", () => {
  withCluster(joinedThree("manual"));

  it("reboots each, the starting node too, and users lose nothing", async () => {
    const losses = await lossesDuring(async () => {
      // Each of these commands dies with its host.
      await update("bravo", "--", "upgrade", "kernel");
      expect(await update("charlie", "--follow")).toMatchObject({ code: 0, state: "done" });
    });
    expect(losses).toEqual([]);
    expect(reboots).toEqual(["charlie", "bravo", "alpha"]);
    expect(runs(THREE)).toBe("alpha bravo charlie");
    await lab.servedBy("alpha");
    expect(await lab.run("alpha", "status", "--check")).toMatchObject({ code: 0 });
  });

  it("stops at a failed command, keeps the lock, continues, and leaves a node in standby that was so", async () => {
    await lab.run("charlie", "node", "standby");
    lab.node("bravo").write([{ path: "/run/broken", text: "" }]);
    expect(await update("alpha", "--nodes", "bravo,charlie", "--", "upgrade")).toMatchObject({
      code: 1,
      state: "stopped",
      node: "bravo",
      waiting: ["charlie"],
      problem: expect.stringMatching(/100[^]*E: no space left/),
    });
    expect(await lab.run("charlie", "drill")).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/bravo/),
    });
    lab.node("bravo").remove("/run/broken");
    expect(await update("charlie", "--continue")).toMatchObject({ code: 0, state: "done" });
    expect(runs(THREE)).toBe("bravo bravo charlie");
    expect(await lab.status("alpha")).toHaveProperty("record.modes", { charlie: "standby" });
    expect(reboots).toEqual([]);
  });

  it("does not take the last node that is online out of service", async () => {
    await lab.run("bravo", "node", "standby");
    expect(await update("alpha", "--local", "--", "upgrade")).toMatchObject({
      code: 1,
      state: "refused",
      problem: expect.stringMatching(/without alpha no other node can serve web/),
    });
    for (const name of THREE) await lab.run(name, "node", "online");
  });

  it("stops when a node does not come back, and a node that returns after it was abandoned does not go on", async () => {
    boots = false;
    expect(await update("alpha", "--reboot-timeout", "10s", "--", "upgrade", "kernel")).toMatchObject({
      code: 1,
      state: "stopped",
      node: "bravo",
      problem: expect.stringMatching(/reboot/),
    });
    expect(await update("charlie", "--abandon")).toMatchObject({ code: 0, state: "abandoned" });
    expect(await update("alpha", "--", "upgrade")).toMatchObject({
      code: 1,
      reason: expect.stringMatching(/must answer; bravo/),
    });
    await lab.inject({ kind: "start", node: "bravo" });
    await lab.until("bravo to learn of the end", () => !lab.node("bravo").has("/var/lib/systole/job"));
    expect(await update("bravo", "--status")).toMatchObject({ state: "abandoned" });
    expect(runs(THREE)).toBe("bravo");
  });
});

describeInLab("an update of two nodes with heartbeat's files", () => {
  withCluster(HEARTBEAT_PAIR);

  it("runs as the hook of unattended-upgrades on both at once, one after the other, and only if there are upgrades", async () => {
    const standIn = `[ "$1" = --dry-run ] || exec upgrade\n[ ! -e ${RUNS} ] || echo "No packages found that can be upgraded unattended and no pending auto-removals"`;
    for (const name of TWO) lab.node(name).write([program("unattended-upgrade", standIn)]);
    const hook = [
      "env",
      "SYSTOLE_UPDATE_OPTIONS=--wait 5m",
      inCheckout("packaging/unattended-upgrades/unattended-upgrade"),
    ];
    const onBoth = () => Promise.all(TWO.map((name) => lab.node(name).host.run(hook, "", 300_000)));
    const results = await onBoth();
    expect(results).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect(results.filter(({ stderr }) => stderr.startsWith("waiting: an update"))).toHaveLength(1);
    expect(await onBoth()).toEqual(TWO.map(() => ({ code: 0, stdout: "", stderr: "" })));
    expect(runs(TWO)).toBe("alpha bravo");
  });

  it("runs a peer's command only with permission, and then users lose nothing", async () => {
    expect(await update("alpha", "--", "upgrade")).toMatchObject({
      code: 1,
      reason: expect.stringMatching(/bravo: it runs no commands/),
    });
    for (const name of TWO) lab.node(name).write([{ path: "/etc/ha.d/allow-updates", text: "" }]);
    const losses = await lossesDuring(async () => {
      await update("alpha", "--reboot", "always", "--", "upgrade");
      expect(await update("bravo", "--follow")).toMatchObject({ code: 0, state: "done" });
    });
    expect(losses).toEqual([]);
    expect(reboots).toEqual(["bravo", "alpha"]);
    await lab.servedBy("alpha");
  });

  it("does not reboot a node whose service the command has broken", async () => {
    const command = ["sed", "-i", "s/listen/lissten/", "/etc/nginx/nginx.conf"];
    expect(await update("alpha", "--reboot", "always", "--", ...command)).toMatchObject({
      code: 1,
      state: "stopped",
      node: "bravo",
      problem: expect.stringMatching(/lissten/),
    });
    expect(reboots).toEqual([]);
    lab.node("bravo").write([{ path: "/etc/nginx/nginx.conf", text: nginxConf() }]);
    await update("alpha", "--abandon");
  });

  it("does not repeat a command that a reboot has interrupted", async () => {
    expect(await update("alpha", "--", "sh", "-c", "upgrade; reboot; sleep 60")).toMatchObject({
      code: 1,
      state: "stopped",
      node: "bravo",
      problem: expect.stringMatching(/unknown/),
    });
    expect(runs(TWO)).toBe("bravo");
    expect(await lab.systole("alpha", "update", "--abandon")).toMatchInlineSnapshot(`
      "update of bravo, alpha, started on alpha: sh -c upgrade; reboot; sleep 60
      the update was abandoned at bravo, in the step "command"
      updated: no node; not begun: alpha
      bravo is in standby; when it is fit, run \`systole node online bravo\`
      "
    `);
    await lab.run("alpha", "node", "online", "bravo");
  });

  it("replaces the daemons when the command installs another version of Systole", async () => {
    const manifest = inCheckout("daemon/dist/version.json");
    const text = JSON.stringify({ version: "9.9.9" });
    for (const name of TWO) lab.node(name).write([{ path: "/var/www/version.json", text }]);
    expect(
      await update("alpha", "--wait", "30s", "--", "mount", "--bind", "/var/www/version.json", manifest),
    ).toMatchObject({ code: 0, state: "done" });
    for (const name of TWO) expect(lab.node(name).logTail(500)).toMatch(/daemon.starting .*version=9.9.9/);
  });
});
