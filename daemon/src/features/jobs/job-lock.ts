// This node's copy of the job, and the rules by which it changes: one job at a time, whose order stays as it was when this node accepted it.
import { isDeepStrictEqual } from "node:util";
import { busyText, hasEnded, isNewer, type Job, type JobAnswer, type JobRequest } from "./job.js";

/** A reservation ends by itself, because the command that made it may have died. */
export const RESERVATION_MS = 30_000;

export interface LockParts {
  readonly nowMs: () => number;
  /** Resolves when the job would survive a power failure. */
  readonly save: (job: Job, before: Job | undefined) => Promise<void>;
  /** Whether a worker process runs on this node. */
  readonly isWorking: () => Promise<boolean>;
  /** Why this node does not accept the job from that node. Undefined: it does. */
  readonly refusal: (job: Job, from: string) => Promise<string | undefined> | string | undefined;
}

export class JobLock {
  private previous: Job | undefined;
  private reserved: { readonly job: Job; readonly untilMs: number } | undefined;
  private lastRequest: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly parts: LockParts,
    public job?: Job,
  ) {}

  /** Answers one request after the other. Throws an error with the reason of a refusal. */
  answer(request: JobRequest, from: string): Promise<JobAnswer> {
    const answer = this.lastRequest.then(() => this.perform(request, from));
    this.lastRequest = answer.catch(() => undefined);
    return answer;
  }

  private async perform(request: JobRequest, from: string): Promise<JobAnswer> {
    switch (request.action) {
      case "read":
        return {
          job: request.id !== undefined && request.id === this.previous?.id ? this.previous : this.job,
        };
      case "reserve":
        return { busy: await this.reserve(request.job, from) };
      case "release":
        if (this.reserved?.job.id === request.job.id) this.reserved = undefined;
        return {};
      case "write":
        if (isNewer(request.job, this.job)) await this.write(request.job);
        return { job: this.job };
    }
  }

  private async reserve(job: Job, from: string): Promise<string | undefined> {
    const { parts, reserved } = this;
    const refusal = await parts.refusal(job, from);
    if (refusal !== undefined) throw new Error(refusal);
    if (this.job !== undefined && !hasEnded(this.job)) return busyText(this.job);
    if (reserved !== undefined && parts.nowMs() < reserved.untilMs) return busyText(reserved.job);
    if (!isNewer(job, this.job)) return "another update or drill has just ended; try again";
    if (this.job?.state === "abandoned" && (await parts.isWorking()))
      return `${this.job.node} still runs a step of an abandoned update; wait until it has ended`;
    this.reserved = { job, untilMs: parts.nowMs() + RESERVATION_MS };
    return undefined;
  }

  private async write(job: Job): Promise<void> {
    const before = this.job;
    const isAccepted = [before, this.reserved?.job].some(
      (known) =>
        known?.id === job.id && known.number === job.number && isDeepStrictEqual(known.order, job.order),
    );
    if (!isAccepted && !hasEnded(job)) throw new Error(`it was not asked when this ${job.order.kind} began`);
    await this.parts.save(job, before);
    if (before?.id !== job.id) this.previous = before;
    if (this.reserved?.job.id === job.id) this.reserved = undefined;
    this.job = job;
  }
}
