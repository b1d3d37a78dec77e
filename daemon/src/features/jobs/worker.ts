// What the steps of a job have in common: they publish the job, retry, and wait for the cluster.
import { errorText } from "@systole/core/errors";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { changed, isNewer, refusal, STEP_MS, type Job, type JobChange } from "./job.js";
import type { JobClient } from "./job-client.js";
import { ownersIn, SETTLE_MS, type Machine, type Owners } from "./machine.js";

const RETRY_MS = 250;

/** `line` describes the change for the operator. */
export type Transition = JobChange & { readonly line?: string | undefined };
export type Steps = Readonly<Record<string, () => Promise<Transition>>>;

/** An operator or a daemon has stopped or ended the job. */
export class Superseded extends Error {}

export class Worker {
  constructor(
    readonly machine: Machine,
    readonly jobs: JobClient,
    public job: Job,
  ) {}

  /** Resolves when every node has the change. Throws when one does not answer, or the job was stopped or abandoned meanwhile. */
  async publish({ line, ...change }: Transition): Promise<void> {
    const job = changed(this.job, { withinMs: STEP_MS, ...change }, line, this.jobs.clock.wallMs());
    this.job = job;
    await (job.state === "running" ? this.replicate() : this.finish(job));
  }

  /** Like `publish`, for the job as it is. */
  async replicate(): Promise<void> {
    const { job } = this;
    let isSuperseded = false;
    await this.retry(async () => {
      const { newest = job, failures } = await this.jobs.write(job);
      const isSameRound = newest.id === job.id && newest.round === job.round && newest.state === "running";
      // A newer copy is in order when the next node has begun its turn.
      isSuperseded = isNewer(newest, job) && !(isSameRound && job.node !== this.machine.node);
      return isSuperseded ? undefined : failures[0];
    });
    if (isSuperseded) throw new Superseded();
  }

  /** Writes the last change to the nodes that answer. The others get it at the next read. */
  finish(job: Job): Promise<void> {
    return this.retry(async () => void (await this.jobs.write(job)));
  }

  /** Repeats `attempt` until it neither returns nor throws a problem. Throws the last problem when the time is over. */
  async retry(
    attempt: () => Promise<string | void>,
    withinMs = SETTLE_MS,
    everyMs = RETRY_MS,
  ): Promise<void> {
    const deadlineMs = this.jobs.clock.nowMs() + withinMs;
    for (;;) {
      const problem = await attempt().catch(errorText);
      if (problem === undefined) return;
      if (this.jobs.clock.nowMs() >= deadlineMs) throw refusal(problem);
      await this.jobs.pause(everyMs);
    }
  }

  async status(): Promise<StatusDocument> {
    return (await this.machine.daemon()).status;
  }

  /** Waits until all nodes are active, no group moves, and the connections of groups that have left this node have ended. */
  async settled(): Promise<StatusDocument> {
    const unrest = async (): Promise<string | undefined> => unrestIn(await this.status());
    // Twice, because a node is at rest for a moment between a move and its drain.
    await this.retry(async () => (await unrest()) ?? (await this.jobs.pause(2 * RETRY_MS).then(unrest)));
    return this.status();
  }

  /** Moves groups back to their nodes. An operator's `move`, `ban` or `standby` takes precedence. */
  async restore(owners: Owners): Promise<StatusDocument> {
    let status = await this.settled();
    for (const [group, to] of Object.entries(owners)) {
      const { record } = status;
      const isPlaced =
        record?.wishes.some((wish) => wish.group === group) === true || record?.modes[to] !== undefined;
      if (isPlaced || (ownersIn(status)[group] ?? to) === to) continue;
      try {
        await this.machine.operate({ command: "move", group, to, ...(record && { forMs: SETTLE_MS }) });
      } finally {
        if (record !== undefined) await this.machine.operate({ command: "clear", group });
      }
      status = await this.status();
    }
    return this.settled();
  }
}

function unrestIn({ nodes, stable, why, operations = [] }: StatusDocument): string | undefined {
  const absent = nodes.find(({ kind, state }) => kind === "normal" && state !== "active");
  if (absent !== undefined) return `${absent.name} is not active in the cluster`;
  if (!stable) return `the cluster does not come to rest: ${why}`;
  const last = operations.find(({ action }) => action === "drain" || action === "stop");
  return (
    last && `${last.resource} ${last.action === "drain" ? "still has connections" : "is still stopping"}`
  );
}
