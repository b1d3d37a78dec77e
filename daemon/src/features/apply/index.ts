// Changes the configuration of a running cluster.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";

export const apply: Feature = {
  name: "apply",
  commands,
  calls: { revisions: async () => (await import("./service.js")).revisionsService },
  task: (context, isAtStart) =>
    // Each change of a plugin starts a new daemon.
    isAtStart && context.model().plugins.some(({ from }) => from?.digest !== undefined)
      ? import("./plugin-folders.js").then(({ copyFoldersTask }) => copyFoldersTask(context))
      : undefined,
  examples: { "plan new.yaml": "show what a changed file would do; `systole apply` applies it" },
};

export const loadApply = () => import("./plan-and-apply.js");
export const loadRequestApply = () => import("./request-apply.js");
