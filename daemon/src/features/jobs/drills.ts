// What jobs ask of the plugin `drill`. The order of a drill is part of job.ts, because every node stores it, also one without that plugin.
import { ownToken } from "../../kit/token.js";
import type { DaemonContext } from "../../node/peers/service.js";
import type { DrillOrder, Job } from "./job.js";
import type { Steps, Worker } from "./worker.js";

export interface Drills {
  steps(worker: Worker, order: DrillOrder): Promise<Steps>;
  ended(job: Job, order: DrillOrder, context: DaemonContext): Promise<void>;
}

export const Drills = ownToken<Drills>("drills");
