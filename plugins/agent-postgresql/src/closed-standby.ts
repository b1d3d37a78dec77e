// A standby that has applied its whole log and still takes no connection. That happens after a restart during a transaction with more than 64
// subtransactions: only a primary can tell it that this has ended. Its position must be read from its files, or after a power failure none could be elected.
import type { CopyState } from "@systole/sdk";
import { ofProcess } from "./account.js";
import { autoFile } from "./auto-conf.js";
import { controlData } from "./data-directory.js";
import type { Installation } from "./installation.js";
import type { Postmaster, Recovery } from "./postmaster.js";
import { endOfLog, startOf, timelineOf } from "./wal.js";

/** The startup process has done nothing for so long. */
const IDLE_MS = 1000;

export class ClosedStandby {
  private idle: { readonly mark: string; readonly sinceMs: number; position?: number } | undefined;
  private last: { readonly pid: number; readonly position: number } | undefined;

  constructor(private readonly here: Installation) {}

  /** Undefined: the server may still open. */
  async inspect(
    { pid }: Postmaster,
    { startup, segment, receives }: Recovery,
    signal: AbortSignal,
  ): Promise<CopyState | undefined> {
    const { account, paths, host } = this.here;
    const hasSource = receives || !(await account.textOf(autoFile(paths)))?.includes("primary_conninfo = ''");
    // Its state, and the processor time that it has used.
    const [state, ...rest] = ofProcess(startup, "stat")
      .replace(/^.*\) /s, "")
      .split(" ");
    const mark = [startup, segment, rest[10], rest[11]].join();
    if (hasSource || state !== "S") this.idle = undefined;
    else if (this.idle?.mark !== mark) this.idle = { mark, sinceMs: host.clock.nowMs() };
    const { idle } = this;
    const isDrained = idle !== undefined && host.clock.nowMs() - idle.sinceMs >= IDLE_MS;
    if (isDrained) this.last = { pid, position: (idle.position ??= await this.endOfLog(segment, signal)) };
    if (this.last?.pid !== pid) return undefined;
    return { server: "running", position: this.last.position, isDrained, isClosed: true };
  }

  /** The segment may have no record of its own yet, so the one before it is tried too. */
  private async endOfLog(segment: string, signal: AbortSignal): Promise<number> {
    const { here } = this;
    const bytes = Number((await controlData(here, signal))["Bytes per WAL segment"]);
    for (const back of [0, bytes]) {
      const end = await endOfLog(here, timelineOf(segment), startOf(segment, bytes) - back, signal);
      if (end !== undefined) return end;
    }
    throw new Error(`pg_waldump finds no end of WAL near ${segment}`);
  }
}
