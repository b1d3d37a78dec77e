// A node of ae89503 cannot use a bucket, and must not break a cluster that wants one or has one.
import { symlinkSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { resultOf } from "../lab-kit/cluster-commands.js";
import { activeCount } from "../lab-kit/daemon-status.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { ENDPOINT, KEYS, startBucket } from "../lab-kit/lab-bucket.js";
import { Lab } from "../lab-kit/lab.js";
import { TWO, WEB } from "../lab-kit/machine-files.js";
import { LAUNCHER } from "../lab-kit/programs.js";
import { writeFact } from "../lab-kit/record-commands.js";
import { releasedLauncher } from "./released-program.js";

/** A link to the launcher, which an upgrade replaces. */
const INSTALLED = "/var/log/systole";
const COMMAND_MS = 120_000;

describeInLab("a bucket and an older release", () => {
  it(
    "is refused until all nodes are updated, and then refuses an older node",
    { timeout: 1_500_000 },
    async () => {
      const released = await releasedLauncher("ae89503");
      const lab = await Lab.withFiles();
      onTestFinished(() => lab.close());
      const systole = (name: string, ...args: readonly string[]): Promise<string> =>
        lab.node(name).host.must([process.execPath, INSTALLED, ...args], "", COMMAND_MS);
      const join = async (name: string): Promise<string> => {
        const { token } = JSON.parse(await systole("alpha", "invite", "--json")) as { token: string };
        return systole(name, "join", lab.node("alpha").address, token);
      };
      const update = (name: string): Promise<string> => {
        lab.node(name).remove(INSTALLED);
        symlinkSync(LAUNCHER, lab.node(name).outside(INSTALLED));
        return systole(name, "restart-daemon");
      };
      const args = ["witness", "add", "s3://votes", "--cluster", "shop", "--endpoint", ENDPOINT];
      for (const node of lab.nodes) symlinkSync(released, node.outside(INSTALLED));
      await systole("alpha", "init", "--address", WEB, "--preset", "vm");
      await join("bravo");
      await startBucket(lab);
      await update("alpha");
      expect(await resultOf(lab.node("alpha"), args, KEYS.write)).toMatchObject({
        changed: false,
        reason: expect.stringContaining("the release on bravo cannot use a bucket"),
      });
      await update("bravo");
      expect(await resultOf(lab.node("alpha"), args, KEYS.write)).toMatchObject({ code: 0 });
      await expect(join("charlie")).rejects.toThrow("charlie cannot run this configuration");
      await lab.settled("2", TWO, activeCount);
      await writeFact(lab, "alpha", "whole");
    },
  );
});
