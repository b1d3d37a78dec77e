// A real PostgreSQL as `init` and `join` make it.
import { expect, it, onTestFinished } from "vitest";
import type { Machine } from "./database.js";
import { NativeLab } from "./native-lab.js";
import { sendSignal } from "../lab-kit/host.js";
import { describeInLab } from "../lab-kit/in-lab.js";
import { TWO } from "../lab-kit/machine-files.js";

describeInLab("PostgreSQL", () => {
  it.runIf(process.getuid?.() === 0)(
    "fails over with every row, although a report holds its standby up",
    async () => {
      const native = await NativeLab.open({ nodes: TWO });
      onTestFinished(() => native.lab.close());
      const [alpha, bravo] = native.lab.nodes as [Machine, Machine];
      native.write();
      await native.writesAgain();
      expect(await native.sql(alpha, "show synchronous_standby_names")).toMatch(/^ANY 1 \("bravo\/\w{8}"\)$/);
      const { ended } = await native.holdUpReplay(alpha, bravo);
      for (const pid of native.serverOf(alpha)) sendSignal(pid, "SIGKILL");
      expect(await ended).toContain("administrator command");
      await native.writesAgain();
      expect(await native.lostRows()).toEqual([]);
    },
  );
});
