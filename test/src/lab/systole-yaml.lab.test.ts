// The example's systole.yaml as the only configuration besides its key: two real daemons serve the address and nginx, and the second one
// takes over when the first is stopped.
// @module-tag soak
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, it } from "vitest";
import { settled } from "../lab-kit/acts.js";
import { NODE_NAMES } from "../lab-kit/cluster-files.js";
import { describeInLab, joined, PATIENCE_MS, statusOf } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { openPair, reachableHolders } from "../lab-kit/pair.js";
import { monotonicMs } from "../lab-kit/wait.js";

const EXAMPLE = fileURLToPath(new URL("../../../examples/two-node-nginx/systole.yaml", import.meta.url));
const SETTLE_MS = 500;

describeInLab("systole.yaml as the whole configuration", () => {
  let lab: Lab;

  beforeAll(async () => {
    lab = await openPair({ yaml: readFileSync(EXAMPLE, "utf8") });
  });

  it("passes `systole check` on both nodes", async () => {
    for (const name of NODE_NAMES) expect(await lab.run(name, "check")).toMatchObject({ code: 0 });
  });

  it("places the group on the preferred node, and on the other one when that is stopped", async () => {
    await lab.start();
    await settled(lab, "master", SETTLE_MS, PATIENCE_MS);
    await joined(lab, "master");
    const { groups } = await statusOf(lab, "cluster1");
    expect(groups.map(({ key }) => key)).toEqual(["web"]);
    const stoppedMs = monotonicMs();
    expect(await lab.node("master").stop()).toBe(0);
    await settled(lab, "cluster1", SETTLE_MS, PATIENCE_MS);
    const gapMs = lab.answers.longestGap(stoppedMs, monotonicMs());
    process.stdout.write(`stopped: no answer for ${String(Math.round(gapMs))} ms\n`);
    expect(reachableHolders(lab)).toEqual(["cluster1"]);
  });

  afterAll(() => lab.close());
});
