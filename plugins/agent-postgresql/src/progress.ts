// Tells from one observation to the next whether a server gets on with its log. It makes no commit of its own, which would keep an idle database
// writing and archiving. While the log stands still, it tries the disks instead.
import { join } from "node:path";
import { type CopyState, errnoOf } from "@systole/sdk";
import { processAt } from "@systole/sdk/node";
import type { Installation } from "./installation.js";
import type { ServerState } from "./server-state.js";

const PROBE_EVERY_MS = 2000;
/** A standby answers as soon as it has written, so one that has not for so long is stuck. */
const STUCK_MS = 2000;

type Found = Pick<CopyState, "stall" | "stuckFollowers" | "awaitsConfirmation">;

export class Progress {
  private before: ServerState | undefined;
  private probeAtMs = 0;
  /** Set while a probe is under way, and after one has failed. */
  private diskProblem: string | undefined;
  /** By standby: since when it has been behind at the same position. */
  private behindSinceMs: ReadonlyMap<string, number> = new Map();

  constructor(private readonly here: Installation) {}

  /** `state`: undefined if the server has not answered. */
  observe(state: ServerState | undefined): Found {
    const { before } = this;
    const hasAdvanced = state && (state.position !== before?.position || state.received !== before.received);
    const isFrozen = processAt(state?.startup ?? 0, () => true)?.frozen === true;
    const stall = isFrozen
      ? "the process that replays its WAL was stopped by a signal"
      : hasAdvanced
        ? undefined
        : this.whyStalled(state);
    const stuckFollowers = state === undefined ? [] : this.stuckFollowers(state);
    this.before = state ?? before;
    return {
      ...(stall !== undefined && { stall }),
      ...(stuckFollowers.length > 0 && { stuckFollowers }),
      ...(state?.unconfirmed && state.unconfirmed === before?.unconfirmed && { awaitsConfirmation: true }),
    };
  }

  private whyStalled(state: ServerState | undefined): string | undefined {
    const { diskProblem } = this;
    if (this.here.host.clock.nowMs() >= this.probeAtMs) void this.probe();
    return diskProblem ?? (state?.awaitsLog === true ? "it cannot write its WAL" : undefined);
  }

  private async probe(): Promise<void> {
    const { account, paths, host } = this.here;
    const unanswered = new Set([paths.data, join(paths.data, "pg_wal")]);
    let failure: string | undefined;
    this.probeAtMs = Infinity;
    this.diskProblem ??= `the disk of ${paths.data} does not answer`;
    const touch = async (path: string): Promise<void> => {
      await account.touch(path).catch((error: unknown) => {
        const code = errnoOf(error);
        if (code === "EIO" || code === "EROFS") failure = `the disk of ${path} cannot be written (${code})`;
      });
      unanswered.delete(path);
      const [other] = unanswered;
      this.diskProblem = failure ?? (other && `the disk of ${other} does not answer`);
    };
    await Promise.all([...unanswered].map(touch));
    this.probeAtMs = host.clock.nowMs() + PROBE_EVERY_MS;
  }

  private stuckFollowers({ flushed, position }: ServerState): readonly string[] {
    const nowMs = this.here.host.clock.nowMs();
    const behind = Object.entries(flushed ?? {}).filter(([, end]) => end < position);
    this.behindSinceMs = new Map(
      behind.map(([name, end]) => [
        name,
        (end === this.before?.flushed?.[name] ? this.behindSinceMs.get(name) : undefined) ?? nowMs,
      ]),
    );
    return [...this.behindSinceMs].flatMap(([name, sinceMs]) => (nowMs - sinceMs >= STUCK_MS ? name : []));
  }
}
