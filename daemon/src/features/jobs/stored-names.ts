// Names in the state directory. A job that has ended has another name, so that a starting daemon loads no code for it.
import { existsSync } from "node:fs";
import { join } from "node:path";

export const STORED = {
  openJob: "job",
  endedJob: "last-job",
  plannedDrill: "planned-drill",
  signOfLife: "drill-sign-of-life",
  madeEdit: "made-edit",
  appliedFiles: "applied-files",
  triedSettings: "tried-settings",
} as const;

/** Whether a job has begun and not ended. */
export const hasOpenJob = (stateDirectory: string): boolean =>
  existsSync(join(stateDirectory, STORED.openJob));
