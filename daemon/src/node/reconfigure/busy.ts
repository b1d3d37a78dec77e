// Tells incidents and other work that the cluster is being changed on purpose.
import { hasOpenJob } from "../peers/open-job.js";
import type { DaemonContext } from "../peers/service.js";
import { isChanging } from "./revision.js";

/** Whether planned work is under way: a job, or a change of the configuration. */
export const isBusy = ({
  machine,
  handle,
  directories,
}: Pick<DaemonContext, "machine" | "handle" | "directories">): boolean =>
  hasOpenJob(machine.files, directories.state) || isChanging(handle.status());
