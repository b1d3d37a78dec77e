// Lets a new daemon go on with an update or a drill, and keep the time of a planned drill.
import { existsSync } from "node:fs";
import { join } from "node:path";
import type { DaemonHook } from "../../node/peers/service.js";
import { STORED } from "./stored-names.js";

export const updateHook: DaemonHook = (context) => {
  const has = (name: string): boolean => existsSync(join(context.directories.state, name));
  if (!has(STORED.openJob) && !has(STORED.plannedDrill)) return undefined;
  return (async () => {
    const keeper = await (await import("./update-service.js")).keeperOf(context);
    const planner = await (await import("./drill-service.js")).plannerOf(context);
    return { stop: () => [keeper, planner].forEach((task) => task.stop()) };
  })();
};
