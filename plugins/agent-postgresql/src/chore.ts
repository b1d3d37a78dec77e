// Work beside the steps of the agent, because it may wait for another machine, and no election should wait for that.
import { errorText, timeLimit } from "@systole/sdk";

const LIMIT_MS = 60_000;

export class Chore {
  /** Why the last run has failed. */
  failure: string | undefined;
  private running: Promise<void> | undefined;

  isRunning(): boolean {
    return this.running !== undefined;
  }

  /** Joins the run that is under way, if there is one. Never rejects. */
  run(work: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
    return (this.running ??= work(timeLimit(LIMIT_MS))
      .then(() => undefined, errorText)
      .then((failure) => void ([this.failure, this.running] = [failure, undefined])));
  }
}
