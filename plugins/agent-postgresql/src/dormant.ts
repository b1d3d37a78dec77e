// A primary that was shut down in order. A start as a standby would empty its unlogged tables and keep limits that were lowered, and another
// primary may lack its slots. So it stands for election without a server: its log ends with the last checkpoint.
import { join } from "node:path";
import { type CopyState, errorText } from "@systole/sdk";
import { controlData, hasUnloggedTables, isStandby, slotsOfOwner } from "./data-directory.js";
import { controlFile } from "./identity.js";
import type { Installation } from "./installation.js";
import { higherLimits } from "./limits.js";
import { isForced } from "./timelines.js";
import { endOfLog, positionOf } from "./wal.js";

/** After a start has failed, the other copies get so much time to be elected. */
const RETRY_MS = 20_000;

export class Dormant {
  private known: { readonly position: number; readonly writtenMs: number | undefined } | undefined;
  private failure: { readonly reason: string; readonly untilMs: number } | undefined;

  constructor(private readonly here: Installation) {}

  /** For a server that is stopped. False: it has nothing to lose, or needs a recovery anyway. */
  async begin(signal: AbortSignal): Promise<boolean> {
    const { here, failure } = this;
    const { account, paths } = here;
    if ((await isStandby(here)) || (await isForced(here))) return false;
    const [writtenMs, control] = [await this.writtenMs(), await controlData(here, signal)];
    if (
      control["Database cluster state"] !== "shut down" ||
      (await account.exists(join(paths.data, "recovery.signal"))) ||
      !(await this.wouldLose(signal))
    )
      return false;
    if (failure !== undefined && here.host.clock.nowMs() < failure.untilMs) throw new Error(failure.reason);
    const timeline = Number(control["Latest checkpoint's TimeLineID"]);
    const position = await endOfLog(
      here,
      timeline,
      positionOf(control["Latest checkpoint location"]),
      signal,
    );
    this.known = position === undefined ? undefined : { position, writtenMs };
    return position !== undefined;
  }

  /** Undefined: it is not dormant, or somebody has started or replaced it meanwhile. */
  async state(): Promise<CopyState | undefined> {
    const { known } = this;
    if (known === undefined || known.writtenMs !== (await this.writtenMs())) return undefined;
    return {
      server: "running",
      isDormant: true,
      isPrimary: false,
      isDrained: true,
      position: known.position,
    };
  }

  /** `error`: why it has not started. */
  end(error?: unknown): void {
    this.known = undefined;
    if (error !== undefined)
      this.failure = { reason: errorText(error), untilMs: this.here.host.clock.nowMs() + RETRY_MS };
  }

  private async wouldLose(signal: AbortSignal): Promise<boolean> {
    const { here } = this;
    if ((await slotsOfOwner(here)).length > 0 || (await hasUnloggedTables(here, signal))) return true;
    return Object.keys(await higherLimits(here, signal).catch(() => ({}))).length > 0;
  }

  private async writtenMs(): Promise<number | undefined> {
    const { account, paths } = this.here;
    return (await account.stat(controlFile(paths)))?.mtimeMs;
  }
}
