// Keeps a promotion from taking a timeline that the archive has already. PostgreSQL takes the first number without a history file, but it would also
// follow the real file onto the log of a lost primary. So each number that is taken gets a file without entries.
import { join } from "node:path";
import { timeLimit } from "@systole/sdk";
import { ArchiveStore } from "./archive-store.js";
import type { Installation, Paths } from "./installation.js";
import { historyOf, isHistory, newestTimeline, walPath } from "./wal.js";

const PLACEHOLDER = "# Systole has skipped this timeline, because another primary may have had it.\n";
/** @limit Databases: Wait of a promotion for the archive, which knows the timelines that are taken. It goes on with the next that it knows to be free. */
const ASK_MS = 2000;
/** A forced promotion is far more likely to meet one. */
const FORCED_ASK_MS = 60_000;
/** @limit Databases: Timelines that a forced promotion skips while it cannot read the archive. If lost primaries have had more, the archiver gets stuck. */
const UNSEEN_TIMELINES = 16;

const forcedMark = ({ work }: Paths): string => join(work, "forced");

/** Whether the log may go on elsewhere, so that the next primary needs a timeline of its own. */
export function isForced({ account, paths }: Installation): Promise<boolean> {
  return account.exists(forcedMark(paths));
}

export async function setForced(here: Installation, isSo: boolean): Promise<void> {
  const { account, paths } = here;
  if (isSo) await account.write(forcedMark(paths), "");
  else if (await isForced(here)) await account.remove(forcedMark(paths));
}

/** For a standby that is about to be promoted. */
export async function skipTakenTimelines(here: Installation, signal: AbortSignal): Promise<void> {
  const { account, paths } = here;
  const [store, isByForce] = [await ArchiveStore.of(here, signal), await isForced(here)];
  const has = (timeline: number): Promise<boolean> =>
    store.hasTimeline(timeline, timeLimit(isByForce ? FORCED_ASK_MS : ASK_MS, signal));
  const own = newestTimeline(await account.readdir(walPath(paths)));
  // A command that cannot reach the archive answers as for a file that is missing.
  const margin = isByForce && store.reader !== "" && !(await has(own)) ? UNSEEN_TIMELINES : 0;
  for (let next = own + 1; next <= own + margin || (await has(next)); next += 1)
    await account.write(walPath(paths, historyOf(next)), PLACEHOLDER);
}

/** No server starts while the last history file is a placeholder. The others stay, because standbys ask for each number. */
export async function dropLastPlaceholders(here: Installation): Promise<void> {
  const { account, paths } = here;
  for (const name of (await account.namesIn(walPath(paths))).filter(isHistory).toSorted().toReversed()) {
    if (!(await isPlaceholder(here, name))) return;
    await account.remove(walPath(paths, name));
    await account.remove(walPath(paths, `archive_status/${name}.done`));
  }
}

export async function isPlaceholder({ account, paths }: Installation, name: string): Promise<boolean> {
  return isHistory(name) && (await account.textOf(walPath(paths, name))) === PLACEHOLDER;
}
