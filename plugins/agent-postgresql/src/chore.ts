// Work beside the steps of the agent, because it may wait for another machine, and no election should wait for that.
import { errorText, timeLimit } from "@systole/sdk";

const LIMIT_MS = 60_000;
/** Fewer in a row happen whenever a server stops. */
const FAILURES = 3;

export class Chore {
  /** Why the last runs have failed. */
  failure: string | undefined;
  private failures = 0;
  private running: Promise<void> | undefined;

  isRunning(): boolean {
    return this.running !== undefined;
  }

  /** Joins the run that is under way, if there is one. Never rejects. */
  run(work: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
    return (this.running ??= this.note(work(timeLimit(LIMIT_MS))));
  }

  private async note(work: Promise<unknown>): Promise<void> {
    const failure = await work.then(() => undefined, errorText);
    this.failures = failure === undefined ? 0 : this.failures + 1;
    [this.failure, this.running] = [this.failures < FAILURES ? undefined : failure, undefined];
  }
}
