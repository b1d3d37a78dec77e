// The problems that plugins have reported on this node, for its status.
import { type Clock, type NodeProblems, withoutSecrets } from "../ports/index.js";

const SHOWN_FOR_MS = 3_600_000;
/** @limit Resources: Problems that plugins report to the status. The oldest is dropped. */
const MAX_PROBLEMS = 16;

export class ReportedProblems implements NodeProblems {
  /** The last sentence about each subject, the oldest first. */
  private readonly problems = new Map<string, { readonly sentence: string; readonly atMs: number }>();

  constructor(private readonly clock: Clock) {}

  report(subject: string, sentence: string | undefined): void {
    this.problems.delete(subject);
    if (sentence === undefined) return;
    this.problems.set(subject, { sentence: withoutSecrets(sentence), atMs: this.clock.nowMs() });
    for (const oldest of [...this.problems.keys()].slice(0, -MAX_PROBLEMS)) this.problems.delete(oldest);
  }

  sentences(): readonly string[] {
    const sinceMs = this.clock.nowMs() - SHOWN_FOR_MS;
    return [...this.problems.values()].filter(({ atMs }) => atMs > sinceMs).map(({ sentence }) => sentence);
  }
}
