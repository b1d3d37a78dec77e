// `systole drill` on real daemons with nginx. A client on another host checks the gap that the drill reports.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { type Result, resultOf } from "../lab-kit/cluster-commands.js";
import { nginxConf } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { WEB } from "../lab-kit/machine-files.js";
import { openWithReboots, joinedThree } from "../lab-kit/reboots.js";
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
const WITH_GAP = passed({ fault: { gapMs: expect.toSatisfy((ms: number) => ms > 0) } });
const PATIENCE = { timeoutMs: 120_000, everyMs: 200 } as const;
const tables = (): Promise<string> => lab.node("alpha").host.must(["nft", "list", "tables"]);
const cutBegun = (): Promise<unknown> =>
  waitFor("the cut", async () => (await tables()).includes("systole_drill"), PATIENCE);

describeInLab("a drill of three nodes with placement", () => {
  beforeAll(async () => void (lab = await openWithReboots(joinedThree("auto"))));
  afterAll(() => lab.close());

  it("fails when the node that takes over answers with errors", { tags: "soak" }, async () => {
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

  it("kills the daemon and starts it again", { tags: "soak" }, async () => {
    expect(await drill("alpha", "web", "--kill-daemon")).toMatchObject(WITH_GAP);
    await lab.servedBy("alpha");
  });

  it(
    "measures the gap of a cut as users see it, although its command is killed",
    { tags: "soak" },
    async () => {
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
    },
  );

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
