// Finds a machine that was deleted or replaced while it was away, and runs its daemon again.
import type { DaemonContext } from "../../node/peers/service.js";
import { newAlert } from "../../node/problems/problems.js";
import type { Source } from "./source.js";

const CAUSE = {
  reason: "a machine that was deleted or replaced still runs Systole, and may serve the groups too",
  advice:
    "Find its address with `systole events` (revoked-key), and run `systemctl disable --now systole` there.",
};

export function revokedSenders({ handle, model }: DaemonContext): Source {
  let [refused, hadGrown] = [0, false];
  return {
    everyMs: Math.max(5000, model().timings.deadMs),
    async examine() {
      const before = refused;
      refused = handle.status().counters.framesRefused["revoked-key"] ?? 0;
      // The last frames of a member may be under way when its key is revoked.
      const goesOn = hadGrown && refused > before;
      hadGrown = refused > before;
      return {
        alerts: goesOn ? [newAlert("node-problem", [], { node: model().self, ...CAUSE })] : [],
        awaitsEvent: refused === 0,
      };
    },
  };
}
