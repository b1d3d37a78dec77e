// How commands and workers reach the copies of the job: read the newest, take the lock, write a change, and follow the progress.
import { advised } from "@systole/core/command-lines";
import type { Clock } from "@systole/core/ports";
import { EXIT_CODES, refusal } from "../../kit/exit-codes.js";
import type { Machine } from "../../kit/machine.js";
import { randomUuid } from "../../kit/random.js";
import { clockText, sanitize } from "../../kit/terminal.js";
import { pause } from "../../kit/time.js";
import { checked, type NodeAnswer } from "../../node/control/call-answers.js";
import { askNodes } from "../../node/peers/ask-nodes.js";
import { busyText, halted, hasEnded, isNewer, JobAnswer, STEP_MS, type Job, type JobRequest } from "./job.js";

const FOLLOW_EVERY_MS = 400;
const FIRST_STEP = { round: 0, revision: 0, state: "running", step: "check", withinMs: STEP_MS } as const;

/** Without `nodes`: all of them. */
export type Ask = (
  request: JobRequest,
  nodes?: readonly string[],
) => Promise<readonly NodeAnswer<JobAnswer>[]>;

export type JobStart = Pick<Job, "order" | "by" | "node" | "ignore">;

interface Copies {
  readonly newest: Job | undefined;
  readonly nodes: readonly string[];
  /** One sentence for each node that gave no answer. */
  readonly failures: readonly string[];
  /** Why the lock is not free: a job has not ended, or is about to begin. */
  readonly busy: string | undefined;
}

export function askThrough(machine: Machine, runDir: string): Ask {
  return async (request, nodes) =>
    (await askNodes(machine, runDir, "update", request, { nodes })).map((answer) =>
      checked(answer, JobAnswer),
    );
}

/** Why nothing else may change all nodes now. It asks them all, because this node may have missed the end of a job. `mends`: a stopped update is no obstacle. */
export async function whyLocked(
  machine: Machine,
  runDir: string,
  { mends = false } = {},
): Promise<string | undefined> {
  const { newest, busy } = await new JobClient(machine, askThrough(machine, runDir)).read();
  return mends && newest?.state === "stopped" ? undefined : busy;
}

export class JobClient {
  readonly clock: Clock;

  constructor(
    private readonly machine: Machine,
    private readonly ask: Ask,
  ) {
    this.clock = machine.clock;
  }

  pause(forMs: number): Promise<void> {
    return pause(this.clock, forMs);
  }

  /** Also gives the newest copy to nodes that have missed it. */
  async read(): Promise<Copies> {
    const answers = await this.ask({ action: "read" });
    const copies = copiesIn(answers);
    const { newest } = copies;
    if (newest !== undefined && answers.some((one) => one.ok && isNewer(newest, one.value.job)))
      await this.write(newest);
    return copies;
  }

  /** The copy of one node. Undefined: it has none, or does not answer. */
  async copyOn(node: string, id?: string): Promise<Job | undefined> {
    return copiesIn(await this.ask({ action: "read", id }, [node]).catch(() => [])).newest;
  }

  async write(job: Job, nodes?: readonly string[]): Promise<Copies> {
    return copiesIn(await this.ask({ action: "write", job }, nodes));
  }

  /** Takes the lock and starts the job, or returns why it must wait. Throws when a node refuses the job. */
  async begin(start: JobStart): Promise<Job | string> {
    const { newest, nodes, failures } = await this.read();
    if (newest !== undefined && !hasEnded(newest)) return busyText(newest);
    // The command may have waited for the lock.
    const gone =
      start.order.kind === "update" ? start.order.nodes.find((node) => !nodes.includes(node)) : undefined;
    if (gone !== undefined)
      throw refusal(`nothing was changed: ${gone} has just left the cluster; run the command again`);
    if (failures.length > 0) return `every node must answer; ${failures.join("; ")}`;
    const identity = {
      id: randomUuid(this.machine.system),
      number: (newest?.number ?? 0) + 1,
      beganAtMs: this.clock.wallMs(),
    };
    const job: Job = { ...start, ...identity, ...FIRST_STEP, lines: [] };
    let hasBegun = false;
    try {
      const [locked] = await this.ask({ action: "lock", job }, [start.by]);
      // A daemon of 1.2 does not know the request, and locks when it is asked to reserve.
      if (locked?.ok === false && locked.code !== "bad-input") return locked.reason;
      if (locked?.ok === true && locked.value.busy !== undefined) return locked.value.busy;
      for (const answer of await this.ask({ action: "reserve", job })) {
        if (!answer.ok) throw refusal(`nothing was changed, because of ${answer.node}: ${answer.reason}`);
        if (answer.value.busy !== undefined) return answer.value.busy;
      }
      // The worker begins as soon as its node has the job, and then something has changed.
      let problem = "";
      for (const some of [nodes.filter((node) => node !== job.node), [job.node]])
        if (some.length > 0) problem ||= (await this.write(job, some)).failures.join("; ");
      hasBegun = problem === "";
      if (hasBegun) return job;
      await this.write(halted(job, problem));
      throw refusal(`nothing was changed: ${problem}`);
    } finally {
      if (!hasBegun) await this.ask({ action: "release", job });
    }
  }

  /** Prints the lines of the job until it no longer runs, and returns it. The daemon of this node, `self`, may be away for a step. */
  async follow(
    first: Job,
    self: string,
    output: { write(text: string): unknown } | undefined,
    afterRevision = -1,
  ): Promise<Job> {
    let [job, shown, heardAtMs] = [first, afterRevision, this.clock.nowMs()];
    for (;;) {
      output?.write(linesText(job, shown));
      shown = job.revision;
      if (job.state !== "running") return job;
      await this.pause(FOLLOW_EVERY_MS);
      let copy = await this.copyOn(self, job.id);
      // A job that was interrupted while it began may never reach this node.
      if (copy?.id !== job.id && job.revision === 0)
        copy = (await this.read().catch(() => undefined))?.newest;
      if (copy?.id === job.id) [job, heardAtMs] = [copy, this.clock.nowMs()];
      else if (this.clock.nowMs() - heardAtMs > job.withinMs)
        throw refusal(
          `the daemon of this node does not answer; run ${advised`systole ${job.order.kind} --follow`} on another node`,
          EXIT_CODES.timeout,
        );
    }
  }
}

export function linesText({ lines }: Job, afterRevision = -1): string {
  return lines
    .filter(({ revision }) => revision > afterRevision)
    .map(({ atMs, text }) => `${clockText(atMs).slice(0, 8)}  ${sanitize(text)}\n`)
    .join("");
}

function copiesIn(answers: readonly NodeAnswer<JobAnswer>[]): Copies {
  let newest: Job | undefined;
  for (const answer of answers)
    if (answer.ok && answer.value.job !== undefined && isNewer(answer.value.job, newest))
      newest = answer.value.job;
  const failures = answers.flatMap((answer) => (answer.ok ? [] : `${answer.node}: ${answer.reason}`));
  return {
    newest,
    nodes: answers.map(({ node }) => node),
    failures,
    busy:
      newest && !hasEnded(newest)
        ? busyText(newest)
        : answers.flatMap((one) => (one.ok && one.value.busy) || [])[0],
  };
}
