// An address with a lease beside heartbeat: when Systole's daemon is killed, the address is gone before heartbeat takes over.
import { afterAll, expect, it } from "vitest";
import { runAct, settled, situation } from "../lab-kit/acts.js";
import { NODE_NAMES } from "../lab-kit/cluster-files.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair } from "../lab-kit/pair.js";
import { monotonicMs, waitFor } from "../lab-kit/wait.js";
import { COLD_START } from "./acts.js";
import { ACT_TIMEOUT_MS } from "./chain-run.js";
import { describeInterop } from "./describe-chain.js";

const SETTLED_FOR_MS = 800;

describeInterop("an address with a lease, beside heartbeat", () => {
  let lab: Lab | undefined;

  it("is gone after kill -9, before heartbeat has it", async () => {
    const opened = await openPair({
      implementation: "heartbeat",
      implementations: { master: "systole" },
      variant: { deadtimeSeconds: 3, initdeadSeconds: 4 },
      // The address guard is off, so that only the kernel can remove the address.
      files: {
        master: [{ path: "/etc/ha.d/systole.yaml", text: "addresses: { guard: off }\n" }],
        cluster1: [],
      },
    });
    lab = opened;
    const { reason } = await runAct(opened, COLD_START, { timeoutMs: ACT_TIMEOUT_MS });
    expect(reason).toBeUndefined();

    const { holders } = opened;
    const sinceMs = monotonicMs();
    await opened.node("master").killHard();
    await waitFor("heartbeat to take the address", () => holders.now().includes("cluster1"), {
      timeoutMs: ACT_TIMEOUT_MS,
      describe: () => situation(opened),
    });
    expect(holders.now()).toEqual(["cluster1"]);
    await settled(opened, "cluster1", SETTLED_FOR_MS, ACT_TIMEOUT_MS);
    expect(holders.timeWith((count) => count === NODE_NAMES.length, sinceMs, monotonicMs())).toBe(0);
  });

  it("the lab leaves nothing behind", async () => {
    await expect(lab?.close()).resolves.toBeUndefined();
    lab = undefined;
  });

  afterAll(() => lab?.close());
});
