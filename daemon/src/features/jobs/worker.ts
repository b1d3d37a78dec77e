// A worker performs the steps of a job while it is its node's turn. It is a state machine whose state is the job's `step`.
//
// Invariants:
// - A node has at most one worker.
// - A step begins only when every node has stored it, as in a write-ahead log. So a new worker resumes at that step, and steps must be repeatable.
// - An error stops or ends the job, and becomes its `problem`.
import { errorText } from "@systole/core/errors";
import { refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { shortfallOf } from "../../node/status/replication.js";
import type { StatusDocument } from "../../node/status/status-schema.js";
import { changed, isNewer, procedureOf, STEP_MS, type Job, type JobChange } from "./job.js";
import type { JobClient } from "./job-client.js";
import { ownersIn, placedIn, SETTLE_MS, type WorkerHost, type Owners } from "./worker-host.js";

/** Time for a daemon that was killed to start again. */
export const RESTART_MS = 30_000;
/** @limit Databases: Wait of an update or a drill for a standby to follow again. The job stops. */
const CATCH_UP_MS = 10 * 60_000;
const RETRY_MS = 250;

/** `line` describes the change for the operator. */
export type Transition = JobChange & { readonly line?: string | undefined };
export type Steps = Readonly<Record<string, () => Promise<Transition>>>;
export type Attempt = () => Promise<string | void>;

/** An operator or a daemon has stopped or ended the job. */
export class Superseded extends Error {}

export class Worker {
  constructor(
    readonly host: WorkerHost,
    readonly jobs: JobClient,
    public job: Job,
  ) {}

  get machine(): Machine {
    return this.host.machine;
  }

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
      isSuperseded = isNewer(newest, job) && !(isSameRound && job.node !== this.host.node);
      return isSuperseded ? undefined : failures[0];
    }, procedureOf(job)?.timeoutMs);
    if (isSuperseded) throw new Superseded();
  }

  /** Writes the last change to the nodes that answer. The others get it at the next read. */
  finish(job: Job): Promise<void> {
    return this.retry(async () => void (await this.jobs.write(job)));
  }

  /** Repeats `attempt` until it neither returns nor throws a problem. Throws the last problem when the time is over. */
  async retry(attempt: Attempt, withinMs = SETTLE_MS, everyMs = RETRY_MS): Promise<void> {
    const deadlineMs = this.jobs.clock.nowMs() + withinMs;
    for (;;) {
      const problem = await attempt().catch(errorText);
      if (problem === undefined) return;
      if (this.jobs.clock.nowMs() >= deadlineMs) throw refusal(problem);
      await this.jobs.pause(everyMs);
    }
  }

  /** Runs an idempotent action that undoes something, even if the daemon is just restarting. */
  cleanUp(action: () => Promise<void>): Promise<void> {
    return this.retry(action, RESTART_MS, 1000);
  }

  async status(): Promise<StatusDocument> {
    return (await this.host.daemon()).status;
  }

  /** Waits until the copies of replicated resources that followed `before` do so again, and a failover is as safe. */
  async replicated(before: StatusDocument["replication"]): Promise<void> {
    if (before !== undefined)
      await this.retry(async () => shortfallOf(before, await this.status()), CATCH_UP_MS);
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
      const isPlaced = placedIn(status, group) !== undefined || record?.modes[to] !== undefined;
      if (isPlaced || (ownersIn(status)[group] ?? to) === to) continue;
      // Under the home rule a move leaves nothing behind, and clearing one would cause a failback.
      const lasts = status.coordinator !== undefined;
      try {
        // A node that has just come back is active a moment before it can take a group.
        await this.cleanUp(() =>
          this.host.operate({ command: "move", group, to, ...(lasts && { forMs: SETTLE_MS }) }),
        );
      } finally {
        if (lasts) await this.cleanUp(() => this.host.operate({ command: "clear", group }));
      }
      status = await this.status();
    }
    return this.settled();
  }
}

function unrestIn({ nodes, stable, why, operations = [] }: StatusDocument): string | undefined {
  const absent = nodes.find(({ kind, state }) => kind !== "ping" && state !== "active");
  if (absent !== undefined) return `${absent.name} is not active in the cluster`;
  if (!stable) return `the cluster does not settle: ${why}`;
  const last = operations.find(({ action }) => action === "drain" || action === "stop");
  const activity = last?.action === "drain" ? "still has connections" : "is still stopping";
  return last && `${last.resource} ${activity}`;
}
