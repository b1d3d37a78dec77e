// Compares and copies the files of services.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";
import { settings } from "./settings.js";

export const sync: Feature = {
  name: "sync",
  commands,
  settings,
  calls: { sync: async () => (await import("./sync-service.js")).syncService },
  task: (context) =>
    context.model().sync &&
    import("./sync-service.js").then(({ syncTaskOf }) => {
      // `systole diff` or `doctor` may have created the task while the configuration had no `sync`.
      const task = syncTaskOf(context);
      task.reconfigured();
      return task;
    }),
};

export { KEEPS_FILES } from "./settings.js";
export type { Comparison } from "./differing-files.js";
export const loadAwaitCopy = () => import("./await-copy.js");
export const loadFirstCopy = () => import("./first-copy.js");
export const loadFoundFiles = () => import("./found-files.js");
export const loadComparison = () => import("./differing-files.js");
export type { Needs } from "./service-needs.js";
export const loadNeeds = () => import("./service-needs.js");
export const loadLeftData = () => import("./left-data.js");
export const loadSync = () => import("./diff-and-sync.js");

export type { Consent, Losses } from "./losses.js";
export const loadLosses = () => import("./losses.js");
