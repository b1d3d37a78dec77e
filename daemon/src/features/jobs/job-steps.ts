// A worker performs the steps of a job while it is its node's turn. It is a state machine whose state is the job's `step`.
//
// Invariants:
// - A node has at most one worker.
// - A step begins only when every node has stored it, as in a write-ahead log. So a new worker resumes at that step, and steps must be repeatable.
// - An error stops or ends the job, and becomes its `problem`.
import { errorText } from "@systole/core/errors";
import { NodeClock } from "@systole/core/node";
import type { Clock } from "@systole/core/ports";
import { faultSteps } from "./faults.js";
import { halted, refusal } from "./job.js";
import { JobClient } from "./job-client.js";
import type { Machine } from "./machine.js";
import { observerSteps } from "./observer.js";
import { updateSteps } from "./update-steps.js";
import { Superseded, Worker } from "./worker.js";

const RECORDED_WITHIN_MS = 30_000;

/** Performs the job that waits for this node. */
export async function performJob(machine: Machine, clock: Clock = new NodeClock()): Promise<void> {
  const jobs = new JobClient(machine.ask, clock);
  const job = await jobs.copyOn(machine.node);
  if (job?.state !== "running" || job.node !== machine.node)
    throw refusal("no update or drill waits for this node");
  const worker = new Worker(machine, jobs, job);
  // If the daemon dies before it has recorded this worker, the next daemon starts another one.
  const unrecorded = async (): Promise<string | undefined> =>
    (await machine.isRecordedWorker()) ? undefined : "the daemon has not recorded this worker";
  await worker.retry(unrecorded, RECORDED_WITHIN_MS);
  try {
    const { order } = job;
    const drillSteps = order.kind === "drill" && order.owner === machine.node ? faultSteps : observerSteps;
    const steps = order.kind === "update" ? await updateSteps(worker, order) : drillSteps(worker, order);
    while (worker.job.state === "running" && worker.job.node === machine.node) {
      const step = steps[worker.job.step];
      if (step === undefined) throw refusal(`this version of Systole has no step "${worker.job.step}"`);
      await worker.publish(await step());
    }
  } catch (error) {
    if (error instanceof Superseded) await jobs.read();
    else await worker.finish(halted(worker.job, errorText(error)));
  }
}
