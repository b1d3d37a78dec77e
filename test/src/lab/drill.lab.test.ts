// `systole drill` on real daemons with nginx. A client on another host checks the gap that the drill reports.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { THREE, WEB } from "../lab-kit/machine-files.js";
import { powerFiles } from "../lab-kit/power.js";
import { openWithReboots, joinedThree, outputOf, HEARTBEAT_PAIR } from "../lab-kit/reboots.js";
import { waitFor } from "../lab-kit/wait.js";

vi.setConfig({ testTimeout: 300_000 });

let lab: Lab;
const PATIENCE = { timeoutMs: 120_000, everyMs: 200 } as const;
const tables = (): Promise<string> => lab.node("alpha").host.must(["nft", "list", "tables"]);
const cutBegun = (): Promise<unknown> =>
  waitFor("the cut", async () => (await tables()).includes("systole_drill"), PATIENCE);

describeInLab("a drill of three nodes with placement", () => {
  beforeAll(async () => void (lab = await openWithReboots(joinedThree("auto"))));
  afterAll(() => lab.close());

  it("is refused when the standby is not fit", async () => {
    const path = "/etc/nginx/nginx.conf";
    lab.node("bravo").write([{ path, text: nginxConf().replace("listen", "lissten") }]);
    const answer = await outputOf(lab, "alpha", "drill", "--kill-daemon");
    lab.node("bravo").write([{ path, text: nginxConf() }]);
    expect(answer).toMatch(/^1: .*refused, and nothing was changed: .*bravo.*lissten/);
    expect(
      lab
        .node("alpha")
        .logTail(500)
        .match(/daemon.starting/g),
    ).toHaveLength(1);
  });

  it("moves the group and back without a gap, and leaves no ban", async () => {
    expect(await outputOf(lab, "alpha", "drill")).toMatch(
      /^0: .*served by bravo, and runs on alpha now.*fault: no gap.*return: no gap/,
    );
    expect(await lab.status("alpha")).toHaveProperty("record.wishes", []);
  });

  it("fails when the node that takes over answers with errors", async () => {
    const path = "/etc/nginx/nginx.conf";
    lab.node("bravo").write([{ path, text: nginxConf().replace("listen 80;", "listen 80; return 502;") }]);
    const answer = await outputOf(lab, "alpha", "drill");
    lab.node("bravo").write([{ path, text: nginxConf() }]);
    expect(answer).toMatch(/^1: .*runs on alpha now.*no other node answered for web/);
  });

  it("stops the service, judges the gap, and clears the failure", async () => {
    expect(await outputOf(lab, "bravo", "drill", "--stop-service", "--max-gap", "1ms")).toMatch(
      /^1: .*longer than --max-gap/,
    );
    expect(await outputOf(lab, "alpha", "status", "--check")).toMatch(/^0/);
  });

  it("kills the daemon and starts it again", async () => {
    expect(await outputOf(lab, "alpha", "drill", "web", "--kill-daemon")).toMatch(
      /^0: .*served by bravo.*fault: a gap of.*earlier drills/,
    );
    await lab.servedBy("alpha");
  });

  it("measures the gap of a cut as users see it, although its command is killed", async () => {
    const attempts = lab.askAlways(WEB);
    const command = outputOf(lab, "alpha", "drill", "--cut-link");
    await cutBegun();
    lab.node("alpha").signal("--cut-link");
    await command;
    const answer = await outputOf(lab, "bravo", "drill", "--follow");
    expect(answer).toMatch(/^0: .*runs on alpha now/);
    const times = attempts.filter(({ answeredBy }) => answeredBy !== undefined).map(({ doneMs }) => doneMs);
    const seenMs = Math.max(...times.map((ms, index) => ms - (times[index - 1] ?? ms)));
    process.stdout.write(`the lab's client saw a gap of ${Math.round(seenMs)} ms\n`);
    expect(Math.abs(1000 * Number(/fault: a gap of (\S+) s/.exec(answer)?.[1]) - seenMs)).toBeLessThan(500);
    expect(await tables()).not.toContain("systole_drill");
    expect(await outputOf(lab, "alpha", "drill", "--list")).toMatch(
      /kill-daemon refused.*move passed.*cut-link passed/,
    );
  });
});

describeInLab("a drill of two nodes with heartbeat's files", () => {
  beforeAll(async () => void (lab = await openWithReboots(HEARTBEAT_PAIR)));
  afterAll(() => lab.close());

  it("begins at the planned time, also under a new daemon", async () => {
    await outputOf(lab, "alpha", "drill", "--at", "2h");
    expect(await outputOf(lab, "bravo", "drill", "--cancel")).toMatch(/^0: cancelled on alpha/);
    expect(await outputOf(lab, "alpha", "drill", "--at", "20s")).toMatch(/^0/);
    await outputOf(lab, "alpha", "restart-daemon");
    await waitFor("the drill", () => lab.node("bravo").logTail().includes("drill.started"), PATIENCE);
    expect(await outputOf(lab, "bravo", "drill", "--follow")).toMatch(
      /^0: .*runs on alpha now.*fault: no gap.*return: no gap/,
    );
  });

  it("cuts the link and brings the group back", async () => {
    expect(await outputOf(lab, "alpha", "drill", "--cut-link", "--url", `tcp://${WEB}:80`)).toMatch(
      /^0: .*runs on alpha now.*a gap of/,
    );
  });

  it("leaves the end of a cut to the kernel, so that it ends without any process", async () => {
    void outputOf(lab, "alpha", "drill", "--cut-link", "--for", "10s");
    await cutBegun();
    await lab.node("alpha").killAll();
    const reaches = async (): Promise<boolean> =>
      (await lab.client.run(["ping", "-c1", "-W1", "10.10.180.11"])).code === 0;
    expect(await reaches()).toBe(false);
    await waitFor("the end of the cut", reaches, PATIENCE);
  });
});

describeInLab("a drill with fencing", () => {
  beforeAll(async () => {
    lab = await openWithReboots({
      ...joinedThree("manual", "plugins: [{ use: ./power }]\nfence: [power]"),
      files: powerFiles(THREE),
    });
    lab.power.bootMs = 5000;
  });
  afterAll(() => lab.close());

  it("needs consent, and goes on when the fenced node is back", async () => {
    expect(await outputOf(lab, "bravo", "drill", "--kill-daemon")).toMatch(/^1: .*alpha will be fenced/);
    expect(await outputOf(lab, "bravo", "drill", "--kill-daemon", "--ignore", "node-fenced")).toMatch(
      /^0: .*alpha is back after a restart.*runs on alpha now/,
    );
    expect(lab.power.asked.find(({ action }) => action !== "status")?.node).toBe("alpha");
  });
});
