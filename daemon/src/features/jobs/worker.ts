// A worker does the steps of a job while it is its node's turn, and tells all nodes of each step before it begins.
import { errorText } from "@systole/core/errors";
import { EXIT_CODES } from "../../kit/exit-codes.js";
import { changed, halted, isNewer, type Job, type JobChange } from "./job.js";
import { JobClient, refusal, STEP_MS } from "./job-client.js";
import { LocalDaemon, SETTLE_MS, untilClear } from "./local-daemon.js";
import type { Place } from "./worker-process.js";

export class Worker {
  readonly daemon: LocalDaemon;

  constructor(
    readonly place: Place,
    readonly jobs: JobClient,
    public job: Job,
  ) {
    this.daemon = new LocalDaemon(place.runDir);
  }

  /** Resolves when every node has the change. Throws when one does not answer, or the job was stopped or abandoned meanwhile. */
  async publish(change: JobChange, line?: string): Promise<void> {
    this.job = changed(this.job, { withinMs: STEP_MS, ...change }, line);
    await this.confirm();
  }

  /** Like `publish`, for the job as it is. */
  async confirm(): Promise<void> {
    const { job } = this;
    let isTaken = false;
    await untilClear(async () => {
      const { newest = job, failures } = await this.jobs.write(job);
      // The next node may have begun its turn already.
      const goesOn =
        newest.id === job.id &&
        newest.round === job.round &&
        newest.state === "running" &&
        job.node !== this.place.node;
      isTaken = isNewer(newest, job) && !goesOn;
      return isTaken ? undefined : failures[0];
    }, SETTLE_MS);
    if (isTaken) throw new JobTaken();
  }

  /** Writes the last change to the nodes that answer. The others get it at the next read. */
  async finish(job: Job): Promise<void> {
    await untilClear(() => this.jobs.write(job).then(() => undefined), SETTLE_MS);
  }
}

/** An operator or a daemon has changed the job, so this worker has nothing more to say. */
class JobTaken extends Error {}

/** Runs `work` on the job of this node, and turns an error into the job's problem. Returns the exit code. */
export async function runWorker(place: Place, work: (worker: Worker) => Promise<void>): Promise<number> {
  // Loaded now, because the command may replace the files of this program before a daemon of another version answers.
  await import("../../node/control/answer-schema.js");
  const jobs = JobClient.at(place.runDir);
  const job = await jobs.copyOn(place.node);
  if (job?.state !== "running" || job.node !== place.node)
    throw refusal("no update or drill waits for this node");
  const worker = new Worker(place, jobs, job);
  try {
    await work(worker);
  } catch (error) {
    if (error instanceof JobTaken) await jobs.read();
    else await worker.finish(halted(worker.job, errorText(error)));
  }
  return EXIT_CODES.ok;
}
