// A node that has lost control of its service lets the machine's watchdog reset it. Lab hosts have no watchdog: a file stands in for the
// device and records what the daemon writes.
import { afterAll, beforeAll, expect, it } from "vitest";
import { situation } from "../lab-kit/acts.js";
import { nodeFiles } from "../lab-kit/cluster-files.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab, joined, openStarted, PATIENCE_MS, settledOn } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { pause, waitFor } from "../lab-kit/wait.js";

const DEVICE = "/var/log/watchdog";
const FILES = [
  { path: "/etc/ha.d/ha.cf", text: `${nodeFiles("master").haCf}watchdog ${DEVICE}\n` },
  {
    path: "/etc/ha.d/systole.yaml",
    text: `plugins: [{ use: fence-suicide, with: { watchdog: true, waitMs: 1000 } }]
fence: [suicide]
resources:
  nginx: { on-fail: fence, monitor: { every: 300ms } }
`,
  },
  { path: DEVICE, text: "" },
];

describeInLab("a node with a watchdog", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openStarted({ files: { master: FILES, cluster1: [] } });
    await joined(lab, "master");
  });

  const deviceText = (): string => lab.node("master").read(DEVICE);
  const logged = (event: string): Promise<true> =>
    waitFor(`master to log ${event}`, () => lab.node("master").logTail(200).includes(event) || undefined, {
      timeoutMs: PATIENCE_MS,
      describe: () => `${situation(lab)}\n${lab.node("master").logTail()}`,
    });

  it("feeds the watchdog while its service runs", async () => {
    await settledOn(lab, "master");
    const before = deviceText().length;
    const isFed = () => deviceText().length > before + 5 || undefined;
    expect(await waitFor("the watchdog to be fed", isFed, { timeoutMs: PATIENCE_MS })).toBe(true);
  });

  it("stops feeding it when its service is out of control, and does not disarm it, not even when the daemon stops", async () => {
    const nginx = lab.node("master").nginx();
    for (const { pid } of nginx) sendSignal(pid, "SIGKILL");
    await logged("watchdog.starved");
    const last = deviceText().length;
    await pause(1000);
    expect(deviceText().length).toBe(last);
    // Reported after deadtime, rounded up, and the plugin's `waitMs`.
    await logged("fence.device-failed node=master device=suicide");
    await lab.node("master").stop();
    expect(deviceText()).toMatch(/^\0+$/);
  });

  afterAll(() => lab.close());
});
