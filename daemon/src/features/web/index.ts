// Answers browsers, load balancers and Prometheus.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const web: Feature = {
  name: "web",
  commands,
  examples: { web: "answer health checks and Prometheus" },
  calls: { page: async () => (await import("./page-service.js")).pageService },
};
