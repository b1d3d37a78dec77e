// A program that may run for hours, and outlives the daemon. Its files in the agent's directory tell the next daemon how it is doing.
import { join } from "node:path";
import { parsedJson } from "@systole/sdk";
import { isAlive, processAt, type ProcessIdentity } from "@systole/sdk/node";
import type { Installation } from "./installation.js";

/** It waits until the agent has noted it, so that no job can run unnoticed. */
const RUN =
  'for _ in $(seq 600); do [ -e job ] && break; sleep 0.05; done; [ -e job ] && "$@" >job.log 2>&1; echo $? >job.exit';
const DETACH = `cd "$1"; shift; setsid sh -c '${RUN}' systole-job "$@" </dev/null >/dev/null 2>&1 & echo $!`;
const OUTPUT_END_BYTES = 2048;

type Noted = ProcessIdentity & { readonly key: string };

export class BackgroundJob {
  constructor(private readonly here: Installation) {}

  /** Whether the job with this key runs or has ended. */
  async is(key: string): Promise<boolean> {
    return (await this.noted())?.key === key;
  }

  /** Undefined: no job runs. */
  async progress(): Promise<number | undefined> {
    const job = await this.noted();
    if (job === undefined || !isJob(job)) return undefined;
    return Math.min(Number([...(await this.output()).matchAll(/\((\d+)%\)/g)].at(-1)?.[1] ?? 0) / 100, 1);
  }

  async start(key: string, [name = "", ...args]: readonly string[], signal: AbortSignal): Promise<void> {
    const { here } = this;
    const { work, programs } = here.paths;
    const command = ["sh", "-c", DETACH, "sh", work, join(programs, name), ...args];
    const pid = Number(await here.account.run(command, signal, { scope: name }));
    await here.account.write(
      this.path("job"),
      JSON.stringify({ key, pid, startedAt: processAt(pid, () => true)?.startedAt }),
    );
  }

  /** Resolves to whether it has succeeded. */
  async ended(signal: AbortSignal): Promise<boolean> {
    const job = await this.noted();
    await this.here.until(() => job === undefined || !isJob(job), signal);
    return (await this.here.account.textOf(this.path("job.exit")))?.trim() === "0";
  }

  /** The end of what it has printed. */
  output(): Promise<string> {
    return this.here.account.endOf(this.path("job.log"), OUTPUT_END_BYTES);
  }

  /** Ends it, and forgets it. */
  async clear(signal: AbortSignal): Promise<void> {
    const job = await this.noted();
    if (job !== undefined && isJob(job)) await this.here.account.kill(-job.pid, "SIGKILL");
    await this.ended(signal);
    // On a frozen file system, removing waits even for a file that is missing.
    for (const path of ["job", "job.exit", "job.log"].map((name) => this.path(name)))
      if (await this.here.account.exists(path)) await this.here.account.remove(path);
  }

  private async noted(): Promise<Noted | undefined> {
    return parsedJson((await this.here.account.textOf(this.path("job"))) ?? "") as Noted | undefined;
  }

  private path(name: string): string {
    return join(this.here.paths.work, name);
  }
}

/** After a reboot another process may have the same number and time. */
function isJob(job: Noted): boolean {
  return (
    Number.isInteger(job.pid) &&
    isAlive(job) &&
    processAt(job.pid, (args) => args.join().includes("systole-job") || args.length === 1) !== undefined
  );
}
