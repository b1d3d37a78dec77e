// The daemon's part in a job: it keeps this node's copy, takes and frees the lock, and supervises the worker.
//
// Invariants:
// - There is one open job at a time, and its order stays as it was when this node accepted it.
// - A copy is replaced only by a newer one, and is on disk before the answer.
// - A step that exceeds its time limit stops or ends the job, however often its worker has started.
import { isDeepStrictEqual } from "node:util";
import { durationText } from "@systole/core/durations";
import { Mutex, type Clock, type Store } from "@systole/core/ports";
import type { JobLock } from "./job-lock.js";
import {
  busyText,
  changed,
  halted,
  hasEnded,
  isForAllNodes,
  isNewer,
  Job,
  readStored,
  writeStored,
  JUST_ENDED,
} from "./job.js";
import type { JobAnswer, JobRequest } from "./job.js";
import { STORED } from "../../node/peers/open-job.js";

/** A lock whose job has not begun expires, because the command that took it may have died. */
export const RESERVATION_MS = 30_000;
const POLL_MS = 500;
/** How often one daemon starts a worker for one step. */
const MAX_STARTS = 3;

/** All that a keeper can see and do. */
export interface KeeperHost {
  readonly node: string;
  readonly store: Store;
  readonly lock: JobLock;
  /** Throws when this node does not accept the job from that node. */
  authorize(job: Job, from: string): Promise<void>;
  /** The copies of the nodes that answer. */
  copies(): Promise<readonly (Job | undefined)[]>;
  /** Whether that node is dead, and this one is the first of those that may go on. */
  succeeds(node: string): boolean;
  isWorking(): Promise<boolean>;
  /** Returns the process id. */
  startWorker(): Promise<number>;
  recordWorker(pid: number): Promise<void>;
  /** Logs that the job has a new state. */
  report(job: Job): Promise<void>;
  logError(error: unknown): void;
}

export class JobKeeper {
  private job: Job | undefined;
  private previous: Job | undefined;
  /** The job that this node has accepted, and not got yet. */
  private reserved: Job | undefined;
  private locked: { readonly id: string; readonly untilMs: number } | undefined;
  private readonly requests = new Mutex();
  private step = { sinceMs: 0, starts: 0 };
  private cancelPoll: (() => void) | undefined;
  private isStopped = false;

  constructor(
    private readonly host: KeeperHost,
    private readonly clock: Clock,
  ) {}

  /** Resumes with the stored job. */
  async start(): Promise<void> {
    const { store } = this.host;
    this.adopt(
      (await readStored(store, STORED.openJob, Job)) ?? (await readStored(store, STORED.endedJob, Job)),
    );
  }

  /** The latest job that this node knows of. */
  latest(): Job | undefined {
    return this.job;
  }

  stop(): void {
    this.isStopped = true;
    this.cancelPoll?.();
  }

  /** Answers one request after the other. Throws an error with the reason of a refusal. */
  answer(request: JobRequest, from: string): Promise<JobAnswer> {
    const perform = (): Promise<JobAnswer> => this.perform(request, from);
    // These wait for the record, and must not keep a copy from being written.
    return request.action === "lock" || request.action === "release" ? perform() : this.requests.run(perform);
  }

  private async perform(request: JobRequest, from: string): Promise<JobAnswer> {
    switch (request.action) {
      case "read":
        return {
          job: this.previous && this.previous.id === request.id ? this.previous : this.job,
          busy: this.whyBeginning(),
        };
      case "lock": {
        const { job } = request;
        return {
          busy:
            this.whyOpen(job) ??
            this.whyBeginning() ??
            (await this.host.lock.set({ id: job.id, text: busyText(job) })),
        };
      }
      case "reserve":
        return { busy: await this.reserve(request.job, from) };
      case "release":
        if (from === this.host.node) await this.release(request.job);
        return {};
      case "write":
        if (isNewer(request.job, this.job)) await this.write(request.job);
        return { job: this.job };
    }
  }

  private async reserve(job: Job, from: string): Promise<string | undefined> {
    const { host } = this;
    await host.authorize(job, from);
    if (this.whyOpen(job) !== undefined) return this.whyOpen(job);
    if (this.job?.state === "abandoned" && (await host.isWorking()))
      return `${this.job.node} still runs a step of an abandoned update; wait until it has ended`;
    this.reserved = job;
    return undefined;
  }

  private async release({ id }: Job): Promise<void> {
    if (this.host.lock.holder()?.id === id) await this.host.lock.set(undefined);
  }

  /** Why the latest job keeps this one from beginning. */
  private whyOpen(job: Job): string | undefined {
    if (this.job !== undefined && !hasEnded(this.job)) return busyText(this.job);
    return isNewer(job, this.job) ? undefined : JUST_ENDED;
  }

  /** A job has the lock, and has not reached this node yet. */
  private whyBeginning(): string | undefined {
    const holder = this.host.lock.holder();
    if (holder === undefined || [this.job?.id, this.previous?.id].includes(holder.id)) return undefined;
    if (this.locked?.id !== holder.id)
      this.locked = { id: holder.id, untilMs: this.clock.nowMs() + RESERVATION_MS };
    return this.clock.nowMs() < this.locked.untilMs ? holder.text : undefined;
  }

  private async write(job: Job): Promise<void> {
    const before = this.job;
    const isAccepted = [before, this.reserved].some(
      (known) =>
        known?.id === job.id && known.number === job.number && isDeepStrictEqual(known.order, job.order),
    );
    if (!isAccepted && !hasEnded(job)) throw new Error(`it was not asked when this ${job.order.kind} began`);
    await writeStored(this.host.store, hasEnded(job) ? STORED.endedJob : STORED.openJob, job);
    if (hasEnded(job)) await this.host.store.remove(STORED.openJob);
    if (job.id !== before?.id || job.state !== before.state) await this.host.report(job);
    if (before?.id !== job.id) this.previous = before;
    if (this.reserved?.id === job.id) this.reserved = undefined;
    if (hasEnded(job) && job.node === this.host.node) void this.release(job);
    this.adopt(job);
  }

  private adopt(job: Job | undefined): void {
    // A line of progress is no new step: each new worker writes it again.
    if ((["id", "round", "node", "step"] as const).some((key) => job?.[key] !== this.job?.[key]))
      this.step = { sinceMs: this.clock.nowMs(), starts: 0 };
    this.job = job;
    this.schedulePoll();
  }

  private schedulePoll(): void {
    if (this.isStopped || this.job?.state !== "running") return;
    this.cancelPoll ??= this.clock.wakeAt(this.clock.nowMs() + POLL_MS, async () => {
      await this.supervise().catch(this.host.logError);
      this.cancelPoll = undefined;
      this.schedulePoll();
    });
  }

  private async supervise(): Promise<void> {
    const { job, host, step } = this;
    if (job?.state !== "running") return;
    if (this.clock.nowMs() - step.sinceMs > job.withinMs) return this.timeOut(job);
    if ((job.revision === 0 || isForAllNodes(job)) && this.clock.nowMs() - step.sinceMs > RESERVATION_MS)
      await this.endIfHalfBegun(job);
    if (this.job !== job) return;
    if (isForAllNodes(job) && host.succeeds(job.node)) {
      const line = `${host.node} takes over the job from ${job.node}`;
      const next = changed(job, { node: host.node, round: job.round + 1 }, line, this.clock.wallMs());
      return void (await this.answer({ action: "write", job: next }, host.node));
    }
    if (job.node !== host.node || (await host.isWorking())) return;
    // The peers may have the end of the job, because this machine was off, or its disk was full.
    if (job.step === "reboot" || step.starts > 0) await this.takeNewerCopy(job);
    if (this.job !== job || step.starts >= MAX_STARTS) return;
    step.starts += 1;
    await host.recordWorker(await host.startWorker());
  }

  /** A node that has lost its reservation before the job arrived never takes it. Nothing has been changed yet, so the job ends. */
  private async endIfHalfBegun(job: Job): Promise<void> {
    const copies = (await this.host.copies()).map((copy) => (copy?.id === job.id ? copy : undefined));
    const newer = copies.find((copy) => copy !== undefined && isNewer(copy, job));
    if (newer === undefined && !copies.includes(undefined)) return;
    const problem = "it was interrupted before it had reached every node; run the command again";
    if (this.job === job)
      await this.answer({ action: "write", job: newer ?? halted(job, problem) }, this.host.node);
  }

  private async takeNewerCopy({ id }: Job): Promise<void> {
    for (const copy of await this.host.copies())
      if (copy?.id === id) await this.answer({ action: "write", job: copy }, this.host.node);
  }

  /** Asks the peers first, because this node may have missed a step. */
  private async timeOut(job: Job): Promise<void> {
    const { host, step } = this;
    step.sinceMs = this.clock.nowMs();
    await this.takeNewerCopy(job);
    if (this.step !== step || this.job?.state !== "running") return;
    const what =
      job.step === "reboot" ? "is not back from its reboot" : `has not finished the step "${job.step}"`;
    const problem = `${job.node} ${what} after ${durationText(job.withinMs)}; check its machine and its daemon`;
    await this.answer({ action: "write", job: halted(this.job, problem) }, host.node);
  }
}
