// Examines in the background whether this node could take over, and reports each change of the list of problems as an event.
import type { Feature } from "../../node/feature.js";

export const readiness: Feature = {
  name: "readiness",
  calls: { readiness: async () => (await import("./readiness.js")).readinessService },
  task: (context) => import("./readiness.js").then(({ startReadiness }) => startReadiness(context)),
};
