// A node of a pair comes back with another key. Its peer runs, and does not look dead to it.
import { expect, it, onTestFinished } from "vitest";
import { describeInLab } from "../lab-kit/in-lab.js";
import { Lab } from "../lab-kit/lab.js";

describeInLab("a node with another key", () => {
  it(
    "starts nothing, says why, and takes over when the frames have ended",
    { timeout: 180_000 },
    async () => {
      const lab = await Lab.open({ nodes: ["alpha", "bravo"], settings: "timings: { initdead: 10s }" });
      onTestFinished(() => lab.close());
      await lab.inject({ kind: "stop", node: "bravo" });
      await lab.systole("bravo", "keys", "new", "--replace");
      await lab.start(["bravo"]);
      const why = async (): Promise<string> => JSON.stringify((await lab.status("bravo"))?.groups);
      await lab.until("bravo to wait", async () =>
        (await why()).includes("alpha sends frames that this node cannot open"),
      );
      expect(lab.node("bravo").logTail(100)).toContain("node.unreadable");
      await lab.inject({ kind: "power-off", node: "alpha" });
      await lab.servedBy("bravo", ["bravo"]);
    },
  );
});
