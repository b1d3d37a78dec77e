// Connects the keeper of jobs to a running daemon. The call `update` carries both kinds of job.
import { errorText } from "@systole/core/errors";
import { logEvent, newEvent } from "@systole/core/events";
import * as v from "valibot";
import { refusal } from "../../kit/exit-codes.js";
import { storeIn } from "../../kit/stored.js";
import { oncePerDaemon } from "../../node/peers/once-per-daemon.js";
import type { DaemonContext, Service } from "../../node/peers/service.js";
import type { DaemonTask } from "../../node/peers/lazy-providers.js";
import { distrustOfPeers } from "../../node/peers/weak-key.js";
import { newAlert } from "../../node/problems/problems.js";
import { wantedIn } from "../../node/reconfigure/decide.js";
import { runsFormerRelease } from "../../node/reconfigure/questions.js";
import { applyingText, isChanging, recordedIn } from "../../node/reconfigure/revision.js";
import { lockIn } from "./job-lock.js";
import { busyText, hasEnded, isForAllNodes, JobAnswer, JobRequest, type Job } from "./job.js";
import { JobKeeper, type KeeperHost } from "./job-keeper.js";
import { memberChanges } from "../../node/peers/open-job.js";
import { recordedWorker, recordWorker, startWorker } from "./worker-process.js";
import { offered } from "../../kit/plugins.js";
import { Drills } from "./drills.js";

export const jobService: Service<JobRequest> = {
  input: JobRequest,
  // Not even to read: a command line may contain a secret.
  forReaders: () => false,
  async answer(request, context) {
    if (request.action === "reserve" && memberChanges(context.machine).count > 0)
      return { busy: applyingText(context.model().self) };
    const changing = request.action === "lock" ? recordedIn(context.handle.status())?.state : undefined;
    if (changing && isChanging(context.handle.status()))
      return { busy: applyingText(wantedIn(changing).by?.node ?? "a node") };
    return (await taskOf(context)).keeper.answer(request, context.from);
  },
};

type Task = DaemonTask & { readonly keeper: JobKeeper };
const running = oncePerDaemon((): { task?: Promise<Task> } => ({}));

/** One for each daemon. After a failure the next call tries again. */
export function taskOf(context: DaemonContext): Promise<Task> {
  const task = (running(context).task ??= startTask(context));
  task.catch(() => delete running(context).task);
  return task;
}

async function startTask(context: DaemonContext): Promise<Task> {
  const keeper = new JobKeeper(hostOf(context), context.machine.clock);
  const stop = (): void => keeper.stop();
  void context.handle.done.then(stop);
  await keeper.start();
  context.handle.problemSources.add(() => {
    const job = keeper.latest();
    if (job?.state === "running" && !isForAllNodes(job))
      return [
        newAlert("node-standby", [job.node], {
          node: job.node,
          why: busyText(job),
          advice: "wait until that is over",
        }),
      ];
    return job?.state === "stopped"
      ? [newAlert("update-stopped", [job.node], { reason: busyText(job) })]
      : [];
  });
  return { keeper, stop };
}

function hostOf(context: DaemonContext): KeeperHost {
  const { model, directories, call, log } = context;
  const { self: node } = model();
  const place = { node, haDir: directories.ha, stateDir: directories.state, runDir: directories.run };
  return {
    node,
    store: storeIn(context.machine.files, directories.state),
    lock: lockIn(context.handle, context.machine.clock, (one) => runsFormerRelease(context, one)),
    authorize: async (job, from) => authorize(job, from, context),
    async copies() {
      const answers = await Promise.all(model().nodes.map((one) => call(one, "update", { action: "read" })));
      return answers.map((one) => (one.ok && v.is(JobAnswer, one.value) ? one.value.job : undefined));
    },
    succeeds(lost) {
      const { nodes, policy } = context.handle.status();
      const living = nodes
        .filter(({ kind, state }) => kind === "normal" && state === "active")
        .map(({ name }) => name);
      const isDead = nodes.some(({ name, state }) => name === lost && state === "dead");
      return isDead && policy.isolation?.serves !== false && living.toSorted()[0] === node;
    },
    isWorking: async () => (await recordedWorker(context.machine.files, place)) !== undefined,
    startWorker: () => startWorker(context.machine, place),
    recordWorker: (pid) => recordWorker(context.machine.files, place, pid),
    report: (job) => report(job, context),
    logError: (error) => log.error("daemon.service.failed", { service: "update", reason: errorText(error) }),
  };
}

/**
 * A peer's command runs as root. Where systole.yaml is the whole configuration, the shared key already allows that, through `systole apply`.
 * The key in heartbeat's authkeys never did, and is often weak, so there root must allow it.
 */
function authorize({ order }: Job, from: string, context: DaemonContext): void {
  const { self } = context.model();
  if (order.kind === "drill" && offered(context.machine.installation, Drills).size === 0)
    throw refusal("its program lacks the plugin drill");
  if (order.kind !== "update" || !order.nodes.includes(self) || from === self) return;
  const distrust = distrustOfPeers(context.machine.files, context);
  if (distrust !== undefined)
    throw refusal(`it runs no commands for other nodes. ${distrust}; or use --local on each`);
}

async function report(job: Job, context: DaemonContext): Promise<void> {
  const { id, order, state, by, node, problem } = job;
  const { log } = context;
  if (isForAllNodes(job)) return;
  if (order.kind === "drill") {
    const drills = offered(context.machine.installation, Drills).get("drill");
    if (hasEnded(job)) await drills?.ended(job, order, context);
    else logEvent(log, newEvent("drill.started", { by, group: order.group, fault: order.fault, job: id }));
  } else if (state === "running")
    logEvent(log, newEvent("update.started", { by, program: order.command[0], node, job: id }));
  else if (state === "done" || state === "abandoned")
    logEvent(log, newEvent("update.ended", { result: state, job: id }));
  // Further lines are the output of the command, which is only for root.
  else
    logEvent(
      log,
      newEvent("update.stopped", { node, reason: problem?.split("\n")[0], result: state, job: id }),
    );
}
