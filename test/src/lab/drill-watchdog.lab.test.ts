// `systole drill` on real daemons that fence by watchdog, with stand-ins for the devices.
import { afterAll, beforeAll, expect, it, vi } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { WEB } from "../lab-kit/machine-files.js";
import { openWithReboots, joinedThree } from "../lab-kit/reboots.js";
import { waitFor, pause } from "../lab-kit/wait.js";
import { STAND_IN, WatchdogStandIn } from "../lab-kit/watchdog-stand-in.js";

vi.setConfig({ testTimeout: 300_000 });

const TIMEOUT_MS = 5000;
const between = (least: number, most: number) => expect.toSatisfy((ms: number) => ms >= least && ms < most);
const CONSENT = ["--ignore", "node-fenced"] as const;

describeInLab("a drill with fencing by watchdog", () => {
  let lab: Lab;
  const drill = (name: string, ...args: readonly string[]) => resultOf(lab.node(name), ["drill", ...args]);
  let watchdogs: readonly WatchdogStandIn[] = [];
  /** Long enough for the peers to take over. */
  let bootMs = 20_000;
  /** So many resets of a watchdog have no effect. */
  let duds = 0;

  beforeAll(async () => {
    const reset = async (node: string): Promise<void> => {
      if (duds > 0) return void (duds -= 1);
      await lab.inject({ kind: "power-off", node });
      await pause(bootMs);
      await lab.inject({ kind: "start", node });
    };
    lab = await openWithReboots({
      ...joinedThree("manual", `watchdog: ${STAND_IN}`),
      init: ["--address", WEB, "--watchdog"],
      prepare: ({ nodes }) => {
        watchdogs = nodes.map((node) => new WatchdogStandIn(node, TIMEOUT_MS, () => reset(node.name)));
      },
    });
    const allArmed = async (): Promise<boolean> =>
      (await lab.status("bravo"))?.nodes.filter(({ watchdog }) => watchdog?.state === "armed").length === 3;
    await waitFor("armed watchdogs", allArmed, { timeoutMs: 30_000, everyMs: 200 });
  });
  afterAll(async () => {
    for (const watchdog of watchdogs) watchdog.close();
    await lab.close();
  });

  const ownWatchdog = async () =>
    (await lab.status("alpha"))?.nodes.find(({ name }) => name === "alpha")?.watchdog;

  it("shows that a frozen node is reset, and that the takeover comes afterwards", async () => {
    expect(await ownWatchdog()).not.toHaveProperty("provenAt");
    expect(await drill("bravo", "--freeze-daemon")).toMatchObject({
      code: 1,
      result: "refused",
      problem: expect.stringMatching(/reset/),
    });
    expect(await drill("bravo", "--freeze-daemon", ...CONSENT)).toMatchObject({
      code: 0,
      measured: {
        reset: { happened: true, afterMs: between(4000, 6000), takeoverAfterMs: between(10_000, 30_000) },
      },
    });
    await lab.servedBy("alpha");
    expect(await ownWatchdog()).toMatchObject({ state: "armed", provenAt: expect.any(String) });
    expect(watchdogs.map(({ resets }) => resets.join())).toEqual(["starved", "", ""]);
  });

  it("shows that a node which is cut off stays up", async () => {
    expect(await drill("bravo", "--cut-link", ...CONSENT)).toMatchObject({
      code: 0,
      measured: { reset: { happened: false } },
    });
    expect(watchdogs.map(({ resets }) => resets.join())).toEqual(["starved", "", ""]);
  });

  it("fails if the watchdog does nothing, although the daemon then resets the machine itself", async () => {
    [duds, bootMs] = [1, 0];
    expect(await drill("bravo", "--freeze-daemon", ...CONSENT)).toMatchObject({
      code: 1,
      result: "failed",
      problem: expect.stringMatching(/did not reset/),
    });
  });

  it("leaves that device unused until the operator has deleted its note", async () => {
    await expect.poll(ownWatchdog, { timeout: 60_000 }).toMatchObject({ state: "not-armed" });
    const [path = ""] = /\/\S+watchdog-drill/.exec((await ownWatchdog())?.reason ?? "") ?? [];
    await lab.node("alpha").shell('rm "$1"', path);
    await expect.poll(ownWatchdog, { timeout: 60_000 }).toMatchObject({ state: "armed" });
    expect(await ownWatchdog()).not.toHaveProperty("provenAt");
  });
});
