// Updates and drills, which the nodes carry out one step after the other.
import type { Feature } from "../../node/feature.js";
import { commands } from "./commands.js";
import { updateHook } from "./update-hook.js";

export const jobs: Feature = {
  name: "jobs",
  commands,
  calls: {
    update: async () => (await import("./update-service.js")).updateService,
    drill: async () => (await import("./drill-service.js")).drillService,
  },
  task: updateHook,
};
