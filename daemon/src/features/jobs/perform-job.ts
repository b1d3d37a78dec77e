// Performs the steps of a job while it is this node's turn. worker.ts has the invariants.
import { errorText } from "@systole/core/errors";
import { withoutSecrets } from "@systole/core/ports";
import { refusal } from "../../kit/exit-codes.js";
import { halted, isForAllNodes } from "./job.js";
import { JobClient } from "./job-client.js";
import type { WorkerHost } from "./worker-host.js";
import { procedureSteps } from "./procedures.js";
import { updateSteps } from "./update-steps.js";
import { RESTART_MS, type Steps, type Attempt, Superseded, Worker } from "./worker.js";
import { offered } from "../../kit/plugins.js";
import { Drills } from "./drills.js";

const UNRECORDED = "the daemon has not recorded this worker";

/** Performs the job that waits for this node. */
export async function performJob(host: WorkerHost): Promise<void> {
  const jobs = new JobClient(host.machine, host.ask);
  const job = await jobs.copyOn(host.node);
  if (job?.state !== "running" || job.node !== host.node)
    throw refusal("no update or drill waits for this node");
  const worker = new Worker(host, jobs, job);
  // If the daemon dies before it has recorded this worker, the next daemon starts another one.
  const recorded: Attempt = async () => ((await host.isRecordedWorker()) ? undefined : UNRECORDED);
  await worker.retry(recorded, RESTART_MS);
  try {
    const steps = await stepsOf(worker);
    // Another node may have gone on meanwhile.
    if (isForAllNodes(job)) await worker.replicate();
    while (worker.job.state === "running" && worker.job.node === host.node) {
      const step = steps[worker.job.step];
      if (step === undefined) throw refusal(`this version of Systole has no step "${worker.job.step}"`);
      await worker.publish(await step());
    }
  } catch (error) {
    if (error instanceof Superseded) await jobs.read();
    else await worker.finish(halted(worker.job, withoutSecrets(errorText(error))));
  }
}

async function stepsOf(worker: Worker): Promise<Steps> {
  const { order } = worker.job;
  if (order.kind === "drill")
    return (await offered(worker.machine.installation, Drills).get("drill")?.steps(worker, order)) ?? {};
  if (order.procedure !== undefined) return procedureSteps(worker, order.procedure);
  return updateSteps(worker, order);
}
