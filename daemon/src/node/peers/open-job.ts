// Names in the state directory. A job that has ended has another name, so that a starting daemon loads no code for it.
import { join } from "node:path";
import type { Files } from "@systole/core/files";
import { oncePerProcess } from "../../kit/once-per-process.js";

export const STORED = {
  openJob: "job",
  endedJob: "last-job",
  plannedDrill: "planned-drill",
  signOfLife: "drill-sign-of-life",
} as const;

/** Whether a job has begun and not ended. */
export const hasOpenJob = (files: Files, stateDirectory: string): boolean =>
  files.blocking.exists(join(stateDirectory, STORED.openJob));

/** How many nodes this daemon is adding or deleting. No job begins meanwhile, because it might wait for a node that has gone. */
export const memberChanges = oncePerProcess(() => ({ count: 0 }));
