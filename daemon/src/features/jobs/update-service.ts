// The daemon's part in updates and drills: it keeps the job, starts a worker when it is this node's turn, and stops a job that makes no progress.
import { readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { FileStore } from "@systole/core/node";
import * as v from "valibot";
import type { DaemonContext, Service } from "../../node/peers/service.js";
import { keepReport, reportOf } from "./drill-report.js";
import { halted, hasEnded, Job, JobAnswer, JobRequest } from "./job.js";
import { JobLock } from "./job-lock.js";
import { STORED } from "./stored-names.js";
import {
  oncePerDaemon,
  placeOf,
  directoryOptions,
  readStored,
  startDetached,
  writeStored,
} from "./worker-process.js";

const LOOK_EVERY_MS = 500;
/** How often a worker is started for one step. */
const MAX_STARTS = 3;
const WORKER_COMMAND = "job-worker";

export const updateService: Service<JobRequest> = {
  input: JobRequest,
  // Not even to read: a command line may contain a secret.
  forReaders: () => false,
  answer: async (request, context) => (await keeperOf(context)).lock.answer(request, context.from),
};

export const keeperOf = oncePerDaemon(async (context) => {
  const store = new FileStore(context.directories.state);
  const job =
    (await readStored(store, STORED.openJob, Job)) ?? (await readStored(store, STORED.endedJob, Job));
  return new JobKeeper(context, store, job);
});

/**
 * A command of a peer runs as root. With `policy: placement` the shared key already allows that, through `systole apply`. The key in heartbeat's
 * authkeys never did, and is often weak, so there root must allow it.
 */
async function commandRefusal(
  { order }: Job,
  from: string,
  { model, isSealed, directories }: DaemonContext,
): Promise<string | undefined> {
  const { self, placement } = model();
  if (order.kind !== "update" || !order.nodes.includes(self) || from === self) return undefined;
  const permission = join(directories.ha, "allow-updates");
  if (placement !== undefined || isSealed() || (await stat(permission).catch(() => undefined)) !== undefined)
    return undefined;
  return `it runs no commands for other nodes. If the cluster's key is long and secret, allow it with \`touch ${permission}\` on each node; or use --local on each`;
}

class JobKeeper {
  readonly lock: JobLock;
  private changedAtMs = performance.now();
  private starts = 0;
  private timer: NodeJS.Timeout | undefined;
  private isStopped = false;

  constructor(
    private readonly context: DaemonContext,
    private readonly store: FileStore,
    stored: Job | undefined,
  ) {
    this.lock = new JobLock(
      {
        nowMs: () => performance.now(),
        save: (job, before) => this.save(job, before),
        isWorking: () => this.isWorking(),
        refusal: (job, from) => commandRefusal(job, from, context),
      },
      stored,
    );
    void context.handle.done.then(() => this.stop());
    this.lookSoon();
  }

  stop(): void {
    this.isStopped = true;
    clearTimeout(this.timer);
  }

  private async save(job: Job, before: Job | undefined): Promise<void> {
    await writeStored(this.store, hasEnded(job) ? STORED.endedJob : STORED.openJob, job);
    if (hasEnded(job)) await this.store.remove(STORED.openJob);
    if (job.id !== before?.id || job.state !== before.state) await this.report(job);
    this.changedAtMs = performance.now();
    this.starts = 0;
    this.lookSoon();
  }

  private async report(job: Job): Promise<void> {
    const { order, state, by, node, problem } = job;
    const { log } = this.context;
    if (order.kind === "drill") {
      if (hasEnded(job)) await keepReport(reportOf(job, order), this.context);
      else log.info("drill.started", { by, group: order.group, fault: order.fault });
    } else if (state === "running") log.info("update.started", { by, program: order.command[0], node });
    else if (state === "done" || state === "abandoned") log.info("update.ended", { result: state });
    // Further lines are the output of the command, which is only for root.
    else log.warn("update.stopped", { node, reason: problem?.split("\n")[0] });
  }

  private lookSoon(): void {
    if (this.isStopped) return;
    const look = async (): Promise<void> => {
      await this.look().catch((error: unknown) =>
        this.context.log.error("daemon.service.failed", { service: "update", reason: String(error) }),
      );
      this.timer = undefined;
      if (this.lock.job?.state === "running") this.lookSoon();
    };
    this.timer ??= setTimeout(() => void look(), LOOK_EVERY_MS).unref();
  }

  private async look(): Promise<void> {
    const { job } = this.lock;
    if (job?.state !== "running") return;
    if (performance.now() - this.changedAtMs > job.withinMs) return this.giveUp(job);
    const place = placeOf(this.context);
    if (job.node !== place.node || this.starts >= MAX_STARTS || (await this.isWorking())) return;
    this.starts += 1;
    const pid = await startDetached(
      [WORKER_COMMAND, "--node", place.node, ...directoryOptions(place)],
      place,
    );
    await writeFile(this.pidPath(), String(pid), { mode: 0o600 });
  }

  /** Asks the peers first, because this node may have missed a step. */
  private async giveUp(job: Job): Promise<void> {
    const { call, model } = this.context;
    const { self, nodes } = model();
    this.changedAtMs = performance.now();
    for (const answer of await Promise.all(nodes.map((node) => call(node, "update", { action: "read" })))) {
      const copy = answer.ok && v.is(JobAnswer, answer.value) ? answer.value.job : undefined;
      if (copy?.id === job.id) await this.lock.answer({ action: "write", job: copy }, answer.node);
    }
    if (this.lock.job !== job) return;
    const what =
      job.step === "reboot" ? "is not back from its reboot" : `has not finished the step "${job.step}"`;
    const problem = `${job.node} ${what} after ${Math.round(job.withinMs / 1000)} s; check its machine and its daemon`;
    await this.lock.answer({ action: "write", job: halted(job, problem) }, self);
  }

  private pidPath(): string {
    return join(this.context.directories.run, "job-worker.pid");
  }

  /** An earlier daemon may have started the worker. */
  private async isWorking(): Promise<boolean> {
    try {
      const pid = Number(await readFile(this.pidPath(), "utf8"));
      return (await readFile(`/proc/${pid}/cmdline`, "utf8")).split("\0").includes(WORKER_COMMAND);
    } catch {
      return false;
    }
  }
}
