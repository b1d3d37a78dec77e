// Three real daemons with as many groups as a cluster can have. The work for the groups must not keep a node from hearing its peers.
// @module-tag soak
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { THREE } from "../lab-kit/machine-files.js";
import { openManyGroups, runningOn } from "../lab-kit/many-groups.js";
import { waitFor } from "../lab-kit/wait.js";

const GROUPS = 1000;
const PATIENCE_MS = 300_000;

describeInLab("1000 groups with rules of placement", () => {
  it(
    "all start, and the survivors stop none at a reload or when the coordinator is lost",
    { timeout: 2 * PATIENCE_MS },
    async () => {
      const lab = await openManyGroups(THREE, GROUPS, "policy: placement\n");
      onTestFinished(() => lab.close());
      const allRunOn = (names: readonly string[]) =>
        waitFor(
          `all groups to run on ${names.join(", ")}`,
          () => names.reduce((sum, name) => sum + runningOn(lab.node(name)), 0) === GROUPS,
          { timeoutMs: PATIENCE_MS, everyMs: 500, describe: () => lab.node("bravo").logTail() },
        );
      const survivors = ["bravo", "charlie"];

      await lab.start();
      await allRunOn(THREE);
      for (const name of THREE) await lab.systole(name, "reload");
      await lab.inject({ kind: "power-off", node: "alpha" });
      await allRunOn(survivors);

      for (const name of survivors) {
        const log = lab.node(name).logTail(Infinity);
        expect(log.match(/node\.changed node=\w+ from=\w+ to=dead/g)).toEqual([
          "node.changed node=alpha from=active to=dead",
        ]);
        expect(log.slice(log.indexOf("to=dead")).match(/resource\.stopped .*/g)).toBeNull();
      }
    },
  );
});
