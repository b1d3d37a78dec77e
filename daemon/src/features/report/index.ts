// Collects an archive of all nodes for support.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const report: Feature = {
  name: "report",
  commands,
  examples: { report: "write one archive of all nodes for support" },
  calls: { report: async () => (await import("./report-service.js")).reportService },
};
