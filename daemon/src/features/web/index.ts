// Answers browsers, load balancers and Prometheus.
import { join } from "node:path";
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";
import { settings } from "./settings.js";

export const web: Feature = {
  name: "web",
  commands,
  examples: { "web enable": "serve the page, health checks and metrics on every node" },
  settings,
  calls: {
    page: async () => (await import("./page-service.js")).pageService,
    "page-setup": async () => (await import("./page-keeper.js")).setupService,
  },
  // The folder is left of a page that was disabled while this daemon did not run.
  task: (context) =>
    context.model().web !== undefined ||
    context.machine.files.blocking.exists(join(context.directories.run, "web"))
      ? import("./page-keeper.js").then(({ taskOf }) => taskOf(context))
      : undefined,
  giveBack: (machine, { haDir, runDir }) =>
    import("./page-unit.js").then(({ PageUnit }) =>
      new PageUnit(machine, { ha: haDir, run: runDir }).remove(),
    ),
};
