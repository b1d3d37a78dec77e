// Checks that run only when the status is requested: whether the daemon can write its files, and whether each quorum answers.
import { open, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock, QuorumCheck } from "@systole/core/ports";
import { timeLimit } from "@systole/sdk";

/** How long a result is reused. */
export const CHECK_AGAIN_MS = 5000;

interface AskedChecksInit {
  readonly clock: Pick<Clock, "nowMs">;
  readonly places: readonly KeptPlace[];
  /** Never rejects, and ends in bounded time. */
  readonly checkQuorums: () => Promise<readonly QuorumCheck[]>;
}

export class AskedChecks {
  disks: readonly FullDisk[] = [];
  quorums: readonly QuorumCheck[] = [];
  private readonly probe: WriteProbe;
  private nextAtMs = Number.NEGATIVE_INFINITY;
  private looking: Promise<void> | undefined;

  constructor(private readonly init: AskedChecksInit) {
    this.probe = new WriteProbe(init.places);
  }

  /** Resolves when `disks` and `quorums` are no older than `CHECK_AGAIN_MS`. Never rejects. */
  async look(): Promise<void> {
    if (this.init.clock.nowMs() >= this.nextAtMs)
      this.looking ??= this.lookNow().finally(() => (this.looking = undefined));
    await this.looking;
  }

  private async lookNow(): Promise<void> {
    const { checkQuorums, clock } = this.init;
    [this.disks, this.quorums] = await Promise.all([this.probe.look(), checkQuorums()]);
    this.nextAtMs = clock.nowMs() + CHECK_AGAIN_MS;
  }
}

export interface KeptPlace {
  readonly holds: "state" | "journal" | "log";
  /** The file for `log`, else the directory. */
  readonly path: string;
}

export interface FullDisk extends KeptPlace {
  /** Why the daemon cannot write there. */
  readonly reason: string;
}

/** Large enough to need a data block of the file system, so that a full disk is noticed. */
const PROBE = new Uint8Array(4096);
const PROBE_NAME = ".systole-probe";
const PROBE_MS = 1000;

const WORDS: Readonly<Record<string, string>> = {
  EDQUOT: "the disk quota of the daemon's user is used up",
  ENOSPC: "the disk is full",
  EROFS: "the file system is mounted read-only",
};

interface WriteFailure {
  /** The error code of the system, e.g. `ENOSPC`; empty: none. */
  readonly code: string;
  readonly message: string;
}

export class WriteProbe {
  /** Probes under way, by directory. On a disk that hangs, no second one is started. */
  private readonly underWay = new Map<string, Promise<WriteFailure | undefined>>();

  constructor(private readonly places: readonly KeptPlace[]) {}

  /** Returns the places that cannot be written to. Never rejects, and takes at most one second. */
  async look(): Promise<readonly FullDisk[]> {
    const found = this.places.map(async (place) => {
      const directory = place.holds === "log" ? dirname(place.path) : place.path;
      const failure = await this.inTime(directory);
      if (failure === undefined || isHarmless(failure.code, place)) return [];
      return [{ ...place, reason: WORDS[failure.code] ?? failure.message }];
    });
    return (await Promise.all(found)).flat();
  }

  private inTime(directory: string): Promise<WriteFailure | undefined> {
    const probe = this.underWay.get(directory) ?? failureOf(directory);
    this.underWay.set(directory, probe);
    void probe.then(() => this.underWay.delete(directory));
    const limit = timeLimit(PROBE_MS);
    return new Promise((resolve) => {
      const late = { code: "", message: `a test file could not be written within ${PROBE_MS} ms` };
      limit.addEventListener("abort", () => resolve(late), { once: true });
      void probe.then(resolve);
    });
  }
}

/**
 * Some errors of the probe are no problem: the daemon creates missing directories itself, and an existing log may be writable in a directory where no
 * file can be created.
 */
function isHarmless(code: string, { holds }: KeptPlace): boolean {
  return holds === "log" ? code === "EACCES" || code === "EPERM" : code === "ENOENT";
}

/** Writes and removes a test file. Returns the error, or undefined after success. Never rejects. */
async function failureOf(directory: string): Promise<WriteFailure | undefined> {
  const path = join(directory, PROBE_NAME);
  try {
    await rm(path, { force: true });
    // With `wx`, a symbolic link at that path is not followed.
    const file = await open(path, "wx", 0o600);
    try {
      await file.writeFile(PROBE);
    } finally {
      await file.close();
      await rm(path, { force: true });
    }
    return undefined;
  } catch (error) {
    const { code = "", message = String(error) } = error as Partial<WriteFailure>;
    return { code, message };
  }
}
