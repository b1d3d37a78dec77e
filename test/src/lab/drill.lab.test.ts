// `systole drill` on real daemons with nginx. A client on another host checks the gap that the drill reports.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { type Result, resultOf } from "../lab-kit/cluster-commands.js";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { THREE, WEB } from "../lab-kit/machine-files.js";
import { powerFiles } from "../lab-kit/power.js";
import { openWithReboots, joinedThree, HEARTBEAT_PAIR } from "../lab-kit/reboots.js";
import { waitFor } from "../lab-kit/wait.js";

vi.setConfig({ testTimeout: 300_000 });

let lab: Lab;
/** Every drill that ends must leave the group where it was. */
async function drill(name: string, ...args: readonly string[]): Promise<Result> {
  const result = await resultOf(lab.node(name), ["drill", ...args]);
  if ("measured" in result) await lab.until("web on alpha", () => lab.holdersOf(WEB).join() === "alpha");
  return result;
}

const passed = (gaps: object) => ({ code: 0, result: "passed", measured: { takenOverBy: "bravo", ...gaps } });
const WITHOUT_GAP = passed({ fault: { gapMs: 0 }, back: { gapMs: 0 } });
const WITH_GAP = passed({ fault: { gapMs: expect.toSatisfy((ms: number) => ms > 0) } });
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
    const answer = await drill("alpha", "--kill-daemon");
    lab.node("bravo").write([{ path, text: nginxConf() }]);
    expect(answer).toMatchObject({
      code: 1,
      result: "refused",
      problem: expect.stringMatching(/bravo[^]*lissten/),
    });
    expect(
      lab
        .node("alpha")
        .logTail(500)
        .match(/daemon.starting/g),
    ).toHaveLength(1);
  });

  it("moves the group and back without a gap, and leaves no ban", async () => {
    expect(await drill("alpha")).toMatchObject(WITHOUT_GAP);
    expect(await lab.status("alpha")).toHaveProperty("record.wishes", []);
  });

  it("fails when the node that takes over answers with errors", async () => {
    const path = "/etc/nginx/nginx.conf";
    lab.node("bravo").write([{ path, text: nginxConf().replace("listen 80;", "listen 80; return 502;") }]);
    const answer = await drill("alpha");
    lab.node("bravo").write([{ path, text: nginxConf() }]);
    expect(answer).toMatchObject({
      code: 1,
      result: "failed",
      problem: expect.stringMatching(/no other node answered/),
    });
  });

  it("stops the service, judges the gap, and clears the failure", async () => {
    expect(await drill("bravo", "--stop-service", "--max-gap", "1ms")).toMatchObject({
      code: 1,
      result: "failed",
      problem: expect.stringMatching(/--max-gap/),
    });
    expect(await lab.run("alpha", "status", "--check")).toMatchObject({ code: 0 });
  });

  it("kills the daemon and starts it again", async () => {
    expect(await drill("alpha", "web", "--kill-daemon")).toMatchObject(WITH_GAP);
    await lab.servedBy("alpha");
  });

  it("measures the gap of a cut as users see it, although its command is killed", async () => {
    const attempts = lab.askAlways(WEB);
    const command = drill("alpha", "--cut-link");
    await cutBegun();
    lab.node("alpha").signal("--cut-link");
    await command;
    const answer = await drill("bravo", "--follow");
    expect(answer).toMatchObject(WITH_GAP);
    const times = attempts.filter(({ answeredBy }) => answeredBy !== undefined).map(({ doneMs }) => doneMs);
    const seenMs = Math.max(...times.map((ms, index) => ms - (times[index - 1] ?? ms)));
    process.stdout.write(`the lab's client saw a gap of ${Math.round(seenMs)} ms\n`);
    expect(answer).toHaveProperty(
      "measured.fault.gapMs",
      expect.toSatisfy((ms: number) => Math.abs(ms - seenMs) < 500),
    );
    expect(await tables()).not.toContain("systole_drill");
    expect(await lab.systole("alpha", "drill", "--list")).toMatch(
      /kill-daemon +refused.*move +passed.*cut-link +passed/s,
    );
  });
});

describeInLab("a drill of two nodes with heartbeat's files", () => {
  beforeAll(async () => void (lab = await openWithReboots(HEARTBEAT_PAIR)));
  afterAll(() => lab.close());

  it("begins at the planned time, also under a new daemon", async () => {
    await drill("alpha", "--at", "2h");
    expect(await drill("bravo", "--cancel")).toMatchObject({ code: 0, cancelled: [{ node: "alpha" }] });
    expect(await drill("alpha", "--at", "20s")).toMatchObject({ code: 0, result: "planned" });
    await lab.run("alpha", "restart-daemon");
    await waitFor("the drill", () => lab.node("bravo").logTail().includes("drill.started"), PATIENCE);
    expect(await drill("bravo", "--follow")).toMatchObject(WITHOUT_GAP);
  });

  it("cuts the link and brings the group back", async () => {
    expect(await drill("alpha", "--cut-link", "--url", `tcp://${WEB}:80`)).toMatchObject(WITH_GAP);
  });

  it("leaves the end of a cut to the kernel, so that it ends without any process", async () => {
    void drill("alpha", "--cut-link", "--for", "10s");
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
    expect(await drill("bravo", "--kill-daemon")).toMatchObject({
      code: 1,
      result: "refused",
      problem: expect.stringMatching(/fenced/),
    });
    expect(await drill("bravo", "--kill-daemon", "--ignore", "node-fenced")).toMatchObject(WITH_GAP);
    expect(lab.power.asked.find(({ action }) => action !== "status")?.node).toBe("alpha");
  });
});
