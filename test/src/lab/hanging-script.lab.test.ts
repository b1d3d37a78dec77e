// A resource script that hangs is killed with every process it started, and the other node takes the group over.
import { afterAll, beforeAll, expect, it } from "vitest";
import { settled } from "../lab-kit/acts.js";
import { CLUSTER_ADDRESS } from "../lab-kit/cluster-files.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import type { Lab } from "../lab-kit/lab.js";
import { resourceScript } from "../lab-kit/machine-files.js";
import { openPair, reachableHolders } from "../lab-kit/pair.js";
import { waitFor } from "../lab-kit/wait.js";

/** Longer than the daemon's time limit for a start and the move after it. */
const PATIENCE_MS = 100_000;

/** Hangs in `start` on master. Its child process would survive a kill of the script alone. */
const SCRIPT = `#!/bin/sh
case "$1-$(uname -n)" in
  start-master) sleep 3601 & sleep 3602 ;;
  start-*) touch /run/hangs-on-master.started ;;
  stop-*) rm -f /run/hangs-on-master.started ;;
  status-*) if [ -e /run/hangs-on-master.started ]; then echo running; else echo stopped; exit 3; fi ;;
esac
`;

describeInLab("a resource script that hangs in start", () => {
  let lab: Lab;

  beforeAll(async () => {
    const script = resourceScript("hangs-on-master", SCRIPT);
    lab = await openPair({
      variant: { resources: `${CLUSTER_ADDRESS}/24/eth0:0 nginx hangs-on-master` },
      files: [script],
    });
    await lab.start();
  });

  const sleepers = (): number =>
    lab
      .node("master")
      .host.processes()
      .filter((one) => /^sleep 360[12]/.test(one.commandLine)).length;

  it(
    "is killed with its whole process group, and the other node serves",
    { timeout: 2 * PATIENCE_MS },
    async () => {
      await waitFor("the script to hang", () => sleepers() === 2, { timeoutMs: PATIENCE_MS });
      expect(reachableHolders(lab)).toEqual(["master"]);
      await waitFor("the script and its child to be ended", () => sleepers() === 0, {
        timeoutMs: PATIENCE_MS,
        everyMs: 100,
        describe: () => lab.node("master").logTail(),
      });
      await settled(lab, "cluster1", 800, PATIENCE_MS);
    },
  );

  afterAll(() => lab.close());
});
