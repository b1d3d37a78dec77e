// The settings of a replicated resource have one writer, the leader of the sync set. While it serves, it publishes them in the cluster state, with a
// number. Every other copy takes them, also before it stands for election, and reports that number. A switchover waits for it.
import {
  dataOf,
  type Facts,
  heardPeers,
  isOfEarlierRelease,
  type Report,
} from "../../engine/replication/facts.js";
import type { PublishedSettings } from "../../engine/replication/read.js";
import { type CopySettings, errorText } from "../../ports/index.js";

/** The pause after a failure. */
const RETRY_MS = 5000;

interface SharedSettingsInit {
  readonly recorded: () => PublishedSettings | undefined;
  readonly publish: (settings: PublishedSettings) => Promise<void>;
  readonly take: (values: CopySettings) => Promise<void>;
  /** A change that was made on this standby is gone. */
  readonly replaced: (names: readonly string[]) => void;
}

export class SharedSettings {
  /** The last ones that this copy has had. They are ahead of the record after that was restored from a backup. */
  had: PublishedSettings | undefined;
  private failure: { readonly reason: string; readonly of: string; readonly retryAtMs: number } | undefined;
  /** What it had when it could not take the primary's. As a primary it publishes only after a change, or the others would lose theirs. */
  private lacking: CopySettings | undefined;
  private isPublishing = false;

  constructor(private readonly init: SharedSettingsInit) {}

  /** Resolves to whether it has changed the copy. Never rejects. */
  async keep(facts: Facts, isServing: boolean): Promise<boolean> {
    const { self, note, copy, nowMs } = facts;
    const { settings: own, identity = "" } = copy;
    const [recorded, had] = [this.init.recorded(), this.had].map((one) =>
      one?.identity === identity ? one : undefined,
    );
    const latest = (had?.number ?? 0) > (recorded?.number ?? 0) ? had : recorded;
    if (own === undefined || !["current", "earlier"].includes(dataOf(facts))) return false;
    const isWriter = note.syncSet?.leader === self;
    if (isSame(own, (isWriter ? recorded : latest)?.values)) {
      [this.had, this.failure, this.lacking] = [isWriter ? recorded : latest, undefined, undefined];
      return false;
    }
    const task = JSON.stringify([own, latest?.number, isWriter]);
    if (this.failure?.of === task && nowMs < this.failure.retryAtMs) return false;
    const failed = (error: unknown): false => {
      this.failure = { reason: errorText(error), of: task, retryAtMs: nowMs + RETRY_MS };
      return false;
    };
    if (isWriter) {
      if (isServing && !isSame(own, this.lacking))
        void this.publish({ identity, number: (latest?.number ?? 0) + 1, values: own }).catch(failed);
      return false;
    }
    // A primary of 1.2 publishes nothing, so the record may be behind it.
    if (heardPeers(facts).some(({ report }) => report.state === "primary" && isOfEarlierRelease(report)))
      return false;
    const isIdle = facts.isMaintained || facts.wish === "stopped" || copy.server === "unmanaged";
    if (latest === undefined || isIdle || copy.server === "silent" || copy.stall !== undefined) return false;
    this.lacking = own;
    return this.take(own, had, latest).catch(failed);
  }

  /** Adds the settings number and the last failure to the report. */
  addedTo(report: Report, { copy, note, self }: Facts): Report {
    const { had, failure } = this;
    const isWriter = note.syncSet?.leader === self;
    return {
      ...report,
      ...(had && isSame(copy.settings, had.values) && { settingsNumber: had.number }),
      ...(failure &&
        isWriter && {
          trouble: report.trouble ?? `its settings do not reach the standbys: ${failure.reason}`,
        }),
      ...(failure && !isWriter && { lacks: `the primary's settings: ${failure.reason}` }),
    };
  }

  /** Whether a switchover need not wait for the standbys, because they have the settings and files of this primary, or cannot get them. */
  areShared(facts: Facts, own: Report): boolean {
    const { settings } = facts.copy;
    const behind = heardPeers(facts).filter(
      ({ report }) =>
        report.state === "following" &&
        report.lacks === undefined &&
        !isOfEarlierRelease(report) &&
        (own.settingsNumber === undefined ||
          report.settingsNumber !== own.settingsNumber ||
          report.filesDigest !== own.filesDigest),
    );
    const isHopeless = settings === undefined ? own.trouble !== undefined : this.failure !== undefined;
    return behind.length === 0 || isHopeless || isSame(settings, this.lacking);
  }

  private async publish(settings: PublishedSettings): Promise<void> {
    if (this.isPublishing) return;
    this.isPublishing = true;
    await this.init.publish(settings).finally(() => (this.isPublishing = false));
  }

  private async take(
    own: CopySettings,
    had: PublishedSettings | undefined,
    next: PublishedSettings,
  ): Promise<true> {
    await this.init.take(next.values);
    const ownChanges = changedNames(had?.values ?? own, own).filter(
      (name) => own[name] !== next.values[name],
    );
    if (ownChanges.length > 0) this.init.replaced(ownChanges);
    [this.had, this.failure, this.lacking] = [next, undefined, undefined];
    return true;
  }
}

function changedNames(one: CopySettings, other: CopySettings): readonly string[] {
  return Object.keys({ ...one, ...other }).filter((name) => one[name] !== other[name]);
}

function isSame(one: CopySettings | undefined, other: CopySettings | undefined): boolean {
  return one !== undefined && other !== undefined && changedNames(one, other).length === 0;
}
