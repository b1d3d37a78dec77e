// Keeps the archive whole across changes of the primary. PostgreSQL takes all that a standby has received for archived, whether it is or not. So:
//
// 1. The primary tells its standbys from where on its log is not archived, and they keep that log.
// 2. A new primary inherits it, and hands its archiver what the archive lacks.
// 3. A former primary archives the files that it had not archived yet.
//
// A file may so be offered twice, which many commands refuse. That must not hold up the files after it.
import { join } from "node:path";
import { defineEvent, eventReporter, timeLimit, waitFor } from "@systole/sdk";
import { ArchiveStore } from "./archive-store.js";
import { Chore } from "./chore.js";
import type { Installation } from "./installation.js";
import { lastMessage } from "./server-log.js";
import { isPlaceholder } from "./timelines.js";
import { isHistory, isSegment, newestTimeline, startOf, timelineOf, walPath } from "./wal.js";

/** @limit Databases: Time for which one file may wait for the archive, or a third of it if its command fails. The status has a problem. */
const STUCK_MS = 30_000;
/** An archive that has never taken a file may be set up after `init`, as the stanza of pgBackRest is. */
const SETUP_MS = 120_000;
const FETCH_MS = 20_000;
const RETRY_MS = 60_000;
/** An inherited file counts as archived when it was refused so often, and the archive has taken another each time in between. */
const REFUSALS = 3;

export const ARCHIVER = `select archived_count::float8 as archived, failed_count::float8 as failed, last_failed_wal as "lastFailed",
  (select min(pid) from pg_stat_activity where backend_type = 'archiver') as pid,
  pg_size_bytes(current_setting('wal_segment_size'))::int as "segmentBytes", (pg_current_wal_flush_lsn() - '0/0')::float8 as position from pg_stat_archiver`;

export interface Archiver {
  readonly archived: number;
  readonly failed: number;
  readonly lastFailed: string | null;
  readonly pid: number | null;
  readonly segmentBytes: number;
  readonly position: number;
}

const EVENTS = {
  "postgresql.archive-skipped": defineEvent(
    "warn",
    { file: "text" },
    "takes {file} of the former primary for archived, because the archive refuses only that",
    {
      advice: "check that the archive has it; with a `restore_command` Systole does that itself",
    },
  ),
};

/** The files of pg_wal. */
interface Files {
  readonly all: readonly string[];
  /** Those that the archiver is to take, in its order. */
  readonly ready: readonly string[];
  readonly done: ReadonlySet<string>;
  /** The complete files of earlier timelines. */
  readonly inherited: readonly string[];
}

export class Archive {
  /** Of a primary: the position from which on its log is not archived. */
  unarchived: number | undefined;
  /** See `CopyState.trouble`. */
  trouble: string | undefined;
  /** When the database was taken into the cluster. */
  foundedAtMs = -Infinity;
  private readonly chore = new Chore();
  private first: { readonly name: string; readonly sinceMs: number } | undefined;
  private failed = 0;
  private readonly refusals = new Map<
    string,
    { readonly count: number; readonly archived: number; readonly atMs: number }
  >();

  constructor(private readonly here: Installation) {}

  /** For a server that does not archive. */
  forget(): void {
    this.unarchived = this.trouble = this.first = undefined;
    this.refusals.clear();
  }

  /** For a standby. */
  async noteUnarchived(position: number): Promise<void> {
    await this.here.account.write(this.notePath(), String(position));
  }

  /** For a former primary. Never rejects: what cannot be archived is tried again at the next call. */
  async flush(signal: AbortSignal): Promise<void> {
    const flushed = this.chore.run(async (limit) => {
      const { ready } = await this.files();
      const store = ready.length === 0 ? undefined : await ArchiveStore.of(this.here, limit);
      if (store === undefined || store.mode === "off" || store.mode === "always") return;
      for (const name of ready) {
        if (!((await store.hasSame(name, limit)) || (await store.put(name, limit)))) return;
        await this.mark(name, "done");
      }
    });
    await waitFor(flushed, { signal });
  }

  /** For a primary. When this has resolved, PostgreSQL itself keeps all that is not archived. */
  async tend(archiver: Archiver): Promise<void> {
    const { segmentBytes, position } = archiver;
    await this.inherit(segmentBytes);
    const files = await this.files();
    const open = [...files.ready, ...files.inherited.filter((name) => !files.done.has(name))];
    this.unarchived = open
      .filter(isSegment)
      .reduce(
        (least, name) => Math.min(least, startOf(name, segmentBytes)),
        position - (position % segmentBytes),
      );
    this.trouble = await this.whyStuck(files.ready, archiver);
    void this.chore.run((signal) => this.settle(files, archiver, signal));
  }

  private async inherit(segmentBytes: number): Promise<void> {
    const { account } = this.here;
    const noted = await account.read(this.notePath());
    if (noted === undefined) return;
    const { all, inherited, ready, done } = await this.files();
    const isOpen = (name: string): boolean => isSegment(name) && startOf(name, segmentBytes) >= Number(noted);
    const firstTimeline = timelineOf(all.find((name) => isOpen(name.slice(0, 24))) ?? "");
    for (const name of inherited.filter((one) => !ready.includes(one)))
      if (
        isOpen(name) ||
        (!done.has(name) && (await isPlaceholder(this.here, name))) ||
        (isHistory(name) && timelineOf(name) > firstTimeline)
      )
        await this.mark(name, "aside");
      else if (!done.has(name)) await this.mark(name, "done");
    await account.remove(this.notePath());
  }

  /** Decides about the files that are set aside, and about one that has just failed. */
  private async settle(files: Files, archiver: Archiver, signal: AbortSignal): Promise<void> {
    const [{ here }, { ready, done }] = [this, files];
    const placeholders = await this.settlePlaceholders(files, signal);
    const inherited = files.inherited.filter((name) => !placeholders.includes(name));
    const failing =
      archiver.failed === this.failed ? undefined : ready.find((name) => name === archiver.lastFailed);
    this.failed = archiver.failed;
    const due = inherited.filter(
      (name) => !done.has(name) && !ready.includes(name) && this.isDue(name, archiver),
    );
    if (failing === undefined && due.length + placeholders.length === 0) return;
    const store = await ArchiveStore.of(here, signal);
    const queue = failing === undefined ? [...due] : ready.slice(ready.indexOf(failing));
    let isSame: boolean | undefined;
    for (; queue[0] !== undefined; queue.shift()) {
      isSame = await store.hasSame(queue[0], timeLimit(FETCH_MS, signal));
      if (isSame !== true) break;
      await this.mark(queue[0], "done");
    }
    if (failing === undefined) for (const name of queue) await this.mark(name, "ready");
    else if (queue[0] === failing) {
      if (isSame === false || !inherited.includes(failing)) return;
      for (const name of queue.filter((one) => inherited.includes(one))) await this.mark(name, "aside");
      await this.noteRefusal(failing, archiver);
    }
    if (archiver.pid !== null) await here.account.kill(archiver.pid, "SIGHUP");
  }

  /**
   * A restore finds the latest timeline only if the archive has each number before it. But no placeholder may replace a real file, so they wait until
   * the archive can be read. Returns them.
   */
  private async settlePlaceholders(
    { all, inherited, done }: Files,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const names: string[] = [];
    for (const name of inherited)
      if (!done.has(name) && (await isPlaceholder(this.here, name))) names.push(name);
    const store = names.length === 0 ? undefined : await ArchiveStore.of(this.here, signal);
    for (const name of names) {
      const isThere = await store?.hasTimeline(timelineOf(name), signal);
      if (!isThere && !(await store?.hasTimeline(newestTimeline(all), signal))) break;
      await this.mark(name, isThere ? "done" : "ready");
    }
    return names;
  }

  private isDue(name: string, { archived }: Archiver): boolean {
    const last = this.refusals.get(name);
    return last?.archived !== archived || this.here.host.clock.nowMs() - last.atMs >= RETRY_MS;
  }

  private async noteRefusal(file: string, { archived }: Archiver): Promise<void> {
    const [{ clock, log }, last] = [this.here.host, this.refusals.get(file)];
    const count = (last?.count ?? 0) + Number(last?.archived !== archived);
    this.refusals.set(file, { count, archived, atMs: clock.nowMs() });
    if (count < REFUSALS) return;
    await this.mark(file, "done");
    eventReporter(EVENTS, log)("postgresql.archive-skipped", { file });
  }

  private async whyStuck(
    [name]: readonly string[],
    { lastFailed, archived }: Archiver,
  ): Promise<string | undefined> {
    const nowMs = this.here.host.clock.nowMs();
    if (archived === 0 && nowMs - this.foundedAtMs < SETUP_MS) return undefined;
    if (this.first?.name !== name) this.first = name === undefined ? undefined : { name, sinceMs: nowMs };
    if (nowMs - (this.first?.sinceMs ?? nowMs) < (name === lastFailed ? STUCK_MS / 3 : STUCK_MS))
      return undefined;
    const pattern = name === lastFailed ? /^archive (?:command|file)/ : /^"?archive_mode"? enabled/;
    const otherwise = name === lastFailed ? "the server's log says why" : "its command does not end";
    return `the archiver is stuck at ${name}: ${(await lastMessage(this.here, pattern)) ?? otherwise}`;
  }

  private async files(): Promise<Files> {
    const { account, paths } = this.here;
    const all = (await account.readdir(walPath(paths))).toSorted();
    const marks = await account.readdir(walPath(paths, "archive_status"));
    const marked = (end: string): string[] =>
      marks.flatMap((name) => (name.endsWith(end) ? name.slice(0, -end.length) : [])).toSorted();
    const ready = marked(".ready").toSorted(
      (one, other) => Number(isHistory(other)) - Number(isHistory(one)),
    );
    return { all, ready, done: new Set(marked(".done")), inherited: inheritedAmong(all) };
  }

  /** A file that is set aside has no mark. PostgreSQL neither archives nor removes it, but may mark it as ready. */
  private async mark(name: string, state: "ready" | "done" | "aside"): Promise<void> {
    const { account, paths } = this.here;
    const pathOf = (end: string): string => walPath(paths, `archive_status/${name}.${end}`);
    if (state !== "aside") await account.write(pathOf(state), "");
    for (const other of ["ready", "done"]) if (other !== state) await account.remove(pathOf(other));
  }

  private notePath(): string {
    return join(this.here.paths.work, "unarchived");
  }
}

/** `names`: sorted. The segment in which a later timeline begins is incomplete on the earlier one. */
export function inheritedAmong(names: readonly string[]): readonly string[] {
  const [segments, newest] = [names.filter(isSegment), newestTimeline(names)];
  const firsts = segments.filter((name, index) => timelineOf(name) !== timelineOf(segments[index - 1] ?? ""));
  const isComplete = (name: string): boolean =>
    firsts.every((first) => timelineOf(first) <= timelineOf(name) || name.slice(8) < first.slice(8));
  return names.filter(
    (name) => timelineOf(name) < newest && (isHistory(name) || (isSegment(name) && isComplete(name))),
  );
}
